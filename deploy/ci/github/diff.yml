# Keep one comment on each pull request that concerns a model, with the pods and GPUs that it restarts.
# Copy it to .github/workflows/. It needs no settings file, policy or secret.
name: rollout-diff

# Not pull_request_target. A fork's pull request gets a read-only token, and so only the job summary.
on:
  pull_request:

permissions:
  contents: read
  pull-requests: write

concurrency:
  group: rollout-diff-${{ github.event.pull_request.number }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  diff:
    runs-on: ubuntu-24.04 # it has helm, kustomize, curl and jq
    timeout-minutes: 10
    steps:
      # HEAD is the merge of the pull request, and its first parent is the base branch.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 2
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: Install gitops-rollout
        env: # A fork's pull request gets no variables. If you have forks, write both values here.
          TOOL_URL: ${{ vars.ROLLOUT_TOOL_URL }}
          TOOL_COMMIT: ${{ vars.ROLLOUT_TOOL_COMMIT }}
        run: |
          git clone --quiet "$TOOL_URL" "$RUNNER_TEMP/tool"
          git -C "$RUNNER_TEMP/tool" checkout --quiet "$TOOL_COMMIT"
          pip install --quiet --constraint "$RUNNER_TEMP/tool/.ci/constraints.txt" "${RUNNER_TEMP}/tool[image]"
      # Add --fetch-charts to render remote charts, or --pipeline NAME if your settings have several.
      - name: Compare
        run: |
          base=$(git rev-parse HEAD~1) merge=$(git rev-parse HEAD) status=0
          git checkout --quiet "$base" # so that the pull request cannot change the settings
          report=$RUNNER_TEMP/report.md
          gitops-rollout diff "$base" "$merge" --exit-code -o markdown >"$report" || status=$?
          [ -s "$report" ] || echo '## The comparison failed' >"$report"
          head -c 1000000 "$report" >>"$GITHUB_STEP_SUMMARY"
          [ "$status" = 4 ] || exit "$status"
      - name: Comment
        if: ${{ !cancelled() && github.event.pull_request.head.repo.full_name == github.repository }}
        env:
          TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.pull_request.number }}
        run: |
          cd "$RUNNER_TEMP"
          marker='<!-- gitops-rollout diff -->'
          api() {
            curl --silent --show-error --fail --max-time 60 --header "Authorization: Bearer $TOKEN" \
              "$GITHUB_API_URL/repos/$GITHUB_REPOSITORY/issues/$1" "${@:2}"
          }
          [ -f report.md ] || echo '## The comparison failed' >report.md
          {
            echo "$marker"
            if [ "$(wc -c <report.md)" -le 60000 ]; then # a comment holds 65,536 characters
              cat report.md
            else
              head -c 60000 report.md | sed '$d'
              printf '\n**The rest is in the job summary.**\n'
            fi
            printf '\n[Job summary](%s)\n' "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
          } | jq --raw-input --slurp '{body: .}' >comment.json
          id='' page=0
          while [ -z "$id" ]; do
            page=$((page + 1))
            api "$NUMBER/comments?per_page=100&page=$page" >page.json
            id=$(jq --arg marker "$marker" 'first(.[] | select(.user.login == "github-actions[bot]")
              | select(.body | startswith($marker)) | .id)' page.json)
            [ "$(jq length page.json)" = 100 ] || break
          done
          if [ -n "$id" ]; then
            api "comments/$id" --request PATCH --json @comment.json >/dev/null
          elif [ "$(tail -n 1 report.md)" != '<!-- gitops-rollout: nothing to report -->' ]; then
            api "$NUMBER/comments" --json @comment.json >/dev/null
          fi
