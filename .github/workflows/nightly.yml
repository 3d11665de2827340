name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed that an earlier job printed, to repeat it
        default: fresh
permissions:
  contents: read
env:
  GITOPS_ROLLOUT_REQUIRE_PROGRAMS: "1"
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-slow LONG=1 TESTS=tests/simulate
          - test-slow LONG=1 TESTS="tests/cluster tests/journeys"
          - test-slow LONG=1 TESTS="--ignore=tests/simulate --ignore=tests/cluster --ignore=tests/journeys"
          - test-oldest
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the upgrade tests run earlier releases
      - uses: ./.github/actions/setup
      - run: make apt-update programs prometheus browser
      - run: make ${{ matrix.target }}
        env:
          SEED: ${{ inputs.seed || 'fresh' }}
