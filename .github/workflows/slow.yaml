name: Slow suites

on:
  schedule:
  - cron: '17 3 * * 6'
  workflow_dispatch:

permissions:
  contents: read

# All suites together exceed the time limit of a job, so each has its own.
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
    - uses: actions/checkout@v7
    - id: list
      run: echo "suites=$(hack/testing/slow.sh --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  upstream-releases:
    runs-on: ubuntu-24.04
    steps:
    - uses: actions/checkout@v7
    - run: hack/verify/releases.sh https://github.com/kubernetes/kubernetes.git

  suite:
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    steps:
    - uses: actions/checkout@v7
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true
        cache: false
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - run: sudo --preserve-env env "PATH=$PATH" make test-slow SUITES=${{ matrix.suite }}
      # Leave time to upload the logs.
      timeout-minutes: 350
    - if: always()
      run: |
        cat _output/test/slow/${{ matrix.suite }}.log
        grep -v 'not run' _output/test/slow/results.md >>"$GITHUB_STEP_SUMMARY"
    # The other files can hold credentials and large binaries.
    - if: failure()
      run: |
        sudo find _output/test/slow _output/cluster/logs -type f '(' -name '*.log' -o -name '*.xml' \
          -o -name '*.yaml' -o -name 'report.*' ')' | sudo tar --create --file=logs.tar --files-from=-
    - if: failure()
      uses: actions/upload-artifact@v7
      with:
        name: ${{ matrix.suite }}
        path: logs.tar
