# The quick checks, which need neither root nor the history. .ci/run has the others.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          cache-dependency-path: "**/go.sum"
      - name: Allow user namespaces, which Chromium's sandbox needs
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make build
      - run: make lint
      - run: make test
        env:
          GOFLAGS: -count=1 # the restored cache also holds test results
          TEST_TIMEOUT: 20m # a test that hangs shows its goroutines before the job ends

  libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
          cache: maven
      - run: make test SUITE='sdk java'

  # A job of its own, so that a new advisory does not hide the results of the tests.
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true # the runner's own copy may lack the standard library's fixes
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
