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
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        target:
          - test
          - test-wheel
          - test-ci
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests run earlier releases
      - uses: ./.github/actions/setup
      - run: make apt-update programs prometheus browser
      - run: make ${{ matrix.target }}
