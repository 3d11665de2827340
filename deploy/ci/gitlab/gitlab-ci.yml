# Copy it to .gitlab-ci.yml in the project of your specs, and add a pipeline schedule for the default branch.
default:
  image: python:3.15
  before_script:
    - tool=$(mktemp -d)
    - git clone --quiet "$ROLLOUT_TOOL_URL" "$tool"
    - git -C "$tool" checkout --quiet "$ROLLOUT_TOOL_COMMIT"
    - pip install --quiet --constraint "$tool/.ci/constraints.txt" "${tool}[image]"

# One pass: on the schedule, after a push, and by "Run pipeline".
rollout:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  resource_group: gitops-rollout
  interruptible: false
  timeout: 10m
  script:
    - gitops-rollout once

# Show what a merge request would restart, and fail if a spec would be refused. It needs no secret
# or settings file. For charts and kustomizations, use an image that also has helm and kustomize.
rollout-diff:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  variables:
    GIT_DEPTH: "0"
  timeout: 10m
  script:
    - head=$(git rev-parse HEAD)
    # In a merged-results pipeline, HEAD also has the newer commits of the target branch.
    - base=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-$CI_MERGE_REQUEST_DIFF_BASE_SHA}
    # So that the merge request cannot change the settings.
    - git checkout --quiet "$base"
    - gitops-rollout diff "$base" "$head"
