# Copy it to .github/workflows/ on the default branch of the output repository, and the two scripts to evaluation/.
name: rollout-evaluation

# The service sets a status on each new commit of a gate. For that event, GitHub runs this file from the default
# branch. For a push or a pull request, it would look for the file in the gate, which may not have it.
on:
  status:
  workflow_dispatch:

permissions:
  contents: read
  pull-requests: read
  statuses: write

jobs:
  evaluate:
    if: >-
      github.event_name == 'workflow_dispatch' ||
      (github.event.context == 'gitops-rollout/gate' && contains(github.event.commit.commit.message, 'eval=ready'))
    # The runner must be able to reach the gateway.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    concurrency: rollout-evaluation
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: Evaluate the candidate
        env:
          FORGE_TOKEN: ${{ github.token }}
          GATEWAY_TOKEN: ${{ secrets.GATEWAY_TOKEN }}
        run: |
          pip install --quiet requests
          python evaluation/evaluate_gates.py --branch rollouts --workload serving/ModelServing/chat \
            --url https://chat.example.com --model /models/chat-8b
