name: Tests
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
env:
  GITOPS_ROLLOUT_REQUIRE_PROGRAMS: "1"
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        target:
          - test
          - test-wheel
          - test-slow LONG=0 TESTS=tests/simulate
          - test-slow LONG=0 TESTS=--ignore=tests/simulate
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests run earlier releases
      - uses: ./.github/actions/setup
      - run: make apt-update programs prometheus browser
      - run: make ${{ matrix.target }}
