- id: gitops-rollout-validate
  name: gitops-rollout validate
  description: Check specs and policies with the rules of a pass. Name your source folders in `args`.
  language: python
  entry: gitops-rollout validate
  args: [specs]
  # A changed or deleted file can break an unchanged one, so whole folders are checked.
  pass_filenames: false
  always_run: true
  stages: [pre-commit, pre-merge-commit, pre-push, manual]
  minimum_pre_commit_version: 3.2.0
