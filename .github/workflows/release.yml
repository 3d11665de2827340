name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
env:
  TAG: ${{ github.ref_name }}
jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make check-tag
  tests:
    needs: tag
    uses: ./.github/workflows/tests.yml
  long-suite:
    needs: tag
    uses: ./.github/workflows/nightly.yml
    with:
      seed: "0" # the fixed examples, so that a release can be repeated
  publish:
    needs: [tests, long-suite]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # the release
      packages: write # the image
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      # The runner has Helm and Docker, so no third party's action runs with these permissions.
      - run: make dist image
      - run: make publish
        env:
          GH_TOKEN: ${{ github.token }}
