# Add it to .gitlab-ci.yml on the default branch of the output project, and copy the two scripts to evaluation/.
# A gate may have no CI file, so a webhook starts the pipeline on the default branch:
#
# 1. Create a project access token with the role Developer and the scope api. Store it in the protected, masked
#    variable FORGE_TOKEN. CI_JOB_TOKEN cannot set commit statuses.
# 2. Create a pipeline trigger token, as a user who may run pipelines on the default branch.
# 3. Add a webhook for merge request events only. GitLab sends no push event if more than three branches change.
#    https://gitlab.com/api/v4/projects/PROJECT_ID/ref/main/trigger/pipeline?token=TRIGGER_TOKEN
# 4. Test the webhook. If GitLab refuses it for lack of permission to set pipeline variables, set "Minimum role to
#    use pipeline variables" to Maintainer: the webhook's payload is such a variable.
#
# The webhook also starts the other jobs of the default branch, unless their rules exclude the source "trigger".
rollout-evaluation:
  rules:
    - if: $CI_PIPELINE_SOURCE == "trigger" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  # The runner must be able to reach the gateway.
  image: python:3.15
  resource_group: rollout-evaluation
  timeout: 30m
  script:
    - pip install --quiet requests
    - python evaluation/evaluate_gates.py --branch rollouts --workload serving/ModelServing/chat
      --url https://chat.example.com --model /models/chat-8b
