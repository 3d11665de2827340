# One pass of gitops-rollout on a schedule. Copy it to .github/workflows/ in the repository of your specs.
name: rollout

on:
  schedule:
    - cron: "3-59/5 * * * *"
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

# A second pass waits: cancelling one could delay an abort.
concurrency:
  group: gitops-rollout
  cancel-in-progress: false

jobs:
  pass:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    # Restrict this environment to the branch main, so that no other branch can read the key.
    environment: rollout
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: Install gitops-rollout
        env:
          TOOL_URL: ${{ vars.ROLLOUT_TOOL_URL }}
          TOOL_COMMIT: ${{ vars.ROLLOUT_TOOL_COMMIT }}
        run: |
          git clone --quiet "$TOOL_URL" "$RUNNER_TEMP/tool"
          git -C "$RUNNER_TEMP/tool" checkout --quiet "$TOOL_COMMIT"
          pip install --quiet --constraint "$RUNNER_TEMP/tool/.ci/constraints.txt" "${RUNNER_TEMP}/tool[image]"
      - name: Run one pass
        env:
          APP_KEY: ${{ secrets.ROLLOUT_APP_KEY }}
        run: |
          trap 'rm -f app.pem' EXIT
          (umask 077 && printf '%s\n' "$APP_KEY" > app.pem)
          gitops-rollout once
