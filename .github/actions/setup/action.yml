name: Set up
description: Put Python and micromamba on the PATH. The make targets install the rest.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
