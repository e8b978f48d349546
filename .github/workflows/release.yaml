name: Release

on:
  push:
    tags: ['v*\+dynamic.*']

permissions:
  contents: write

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
    - uses: actions/checkout@v7
      with:
        # Fetch all tags, because 'make publish' requires the tag of the client module.
        fetch-depth: 0
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true
        cache: false
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - run: sudo --preserve-env env "PATH=$PATH" make publish
      env:
        GH_TOKEN: ${{ github.token }}
        KUBE_GIT_VERSION: ${{ github.ref_name }}
        KUBE_BUILD_PLATFORMS: linux/amd64 darwin/arm64 windows/amd64
        RELEASE_INTEGRATIONS: 'true'
