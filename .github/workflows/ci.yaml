name: CI

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # Together, the jobs run every group of hack/test.sh. 'make verify' checks that.
        include:
        - name: checks
          make: test TEST_GROUPS='verify'
        - name: lint
          make: verify WHAT='lint codegen'
        - name: unit-and-integration
          make: test TEST_GROUPS='unit integration sim control-plane'
        - name: local-cluster
          make: test TEST_GROUPS='network fuzz sim-runtime e2e e2e-disk docs'
        - name: kind
          make: test TEST_GROUPS='e2e-kind'
        - name: client-and-integrations
          make: test TEST_GROUPS='client-unit client'
    env:
      GOCACHE: /tmp/go-build
      TEST_REQUIRE_ALL: 'true'
    steps:
    - uses: actions/checkout@v7
      with:
        # Without the history, the group verify would repeat the full lint of the job lint.
        fetch-depth: 0
    - id: go
      uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true
        # That cache has one key for all jobs, but each job builds other packages.
        cache: false
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - uses: actions/cache@v6
      with:
        path: ${{ env.GOCACHE }}
        key: ${{ matrix.name }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('**/go.sum', 'staging/**', 'pkg/**') }}
        restore-keys: ${{ matrix.name }}-${{ steps.go.outputs.go-version }}-
    # The targets need root to install packages and to start clusters.
    - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.make }}
    - name: Let the later steps read root's files
      if: always()
      run: sudo chown --recursive "$USER" _output "$GOCACHE"
    - if: failure() || cancelled()
      uses: actions/upload-artifact@v7
      with:
        name: ${{ matrix.name }}
        path: |
          _output/test/*.xml
          _output/test/*.log
          _output/test/logs
          _output/test/fuzz
          _output/test/sim
          _output/cluster/logs
          _output/kind/*.log
          _output/kind/logs
