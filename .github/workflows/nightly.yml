name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed that an earlier job printed, to repeat it
        default: fresh
  workflow_call:
    inputs:
      seed:
        type: string
        required: true
permissions:
  contents: read
env:
  GITOPS_ROLLOUT_REQUIRE_PROGRAMS: "1"
  SEED: ${{ inputs.seed || 'fresh' }}
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-slow SHARD=1/8
          - test-slow SHARD=2/8
          - test-slow SHARD=3/8
          - test-slow SHARD=4/8
          - test-slow SHARD=5/8
          - test-slow SHARD=6/8
          - test-slow SHARD=7/8
          - test-slow SHARD=8/8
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
          GITOPS_ROLLOUT_ALL_SNAPSHOTS: "1"
  # The image's tests mount file systems, and the canary has a network namespace of its own.
  as-root:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target:
          - test-image
          - canary GITOPS_ROLLOUT_LONG=1
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}
  readme:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      # As for a new user, who has no test servers and gives no seed.
      GITOPS_ROLLOUT_REQUIRE_PROGRAMS: ""
      SEED: ""
      PYTHON: python
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x"
          check-latest: true
      - run: make demo
      - run: make test
