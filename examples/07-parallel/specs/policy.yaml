apiVersion: gitops-rollout.io/v1alpha1
kind: RolloutPolicy
metadata:
  name: beside
spec:
  strategy: Parallel
  renames: Accepted
  steps: [1, 50%, 100%]
  # At most one extra group: five GPUs in all.
  capacity: {maxSurge: 1}
