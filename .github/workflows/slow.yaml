name: Slow suites

on:
  schedule:
  - cron: '17 3 * * 6'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suite:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        # See "Slow suites" in docs/development/contributing.md.
        target:
        - test TEST_LONG=true
        - test-client
        - test-conformance
        - test-controllers
        - test-e2e FOCUS='Dynamic.Containers.*Slow'
        - test-e2e-vm
        - test-gvisor
        - test-kuberay
        - test-model FLAGS="-duration=30m -seed=${GITHUB_RUN_NUMBER}000"
        - test-policy-engines
        - test-ray
        - test-sim FLAGS="-duration=30m -seed=${GITHUB_RUN_NUMBER}00000"
        - test-skew
        - test-slurm
        - test-swap
        - test-upstream
    steps:
    - uses: actions/checkout@v6
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        check-latest: true
        cache: false
    - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}
