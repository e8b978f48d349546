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

# The targets need root to install packages and to start clusters.
jobs:
  verify:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
    - uses: actions/checkout@v6
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        check-latest: true
        cache: false
    - run: sudo --preserve-env env "PATH=$PATH" make verify-all verify-series

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v6
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        check-latest: true
        cache: false
    - run: sudo --preserve-env env "PATH=$PATH" make test TEST_REQUIRE_ALL=true
