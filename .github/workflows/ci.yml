name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: # the suite installs Debian's packages, and makes namespaces and overlay mounts
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host
      volumes: [/tmp, /var/tmp, "/lib/modules:/lib/modules"]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build the last release
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
