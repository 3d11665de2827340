apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata:
  name: chat
spec:
  workload: Deployment/chat
  renames: Accepted
  route: Service/chat
  gate: Automatic
  steps: [50%, 100%]
  # These times suit a trial. A real model needs soaks of many minutes.
  soak: 45s
  timeouts: {drain: 30s, settle: 5s}
  checks: [probe, errors, ttft, itl]  # without the default warm-up of two minutes
