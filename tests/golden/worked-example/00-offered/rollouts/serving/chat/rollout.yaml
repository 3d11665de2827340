apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 2-b79e697a65
approved: null
state:
  format: 8
  seq: 2
  workload:
    kind: ModelServing
  accepted:
    commit: edf65b82994932a302f35f7f8dcdc0d2a3c53b79
    controls:
      replicas: 4
      roles:
        decode:
          replicas: 1
    policy:
      deletion: Gate
      proof: Manual
      revisionHistoryLimit: 10
      soak: 0s
      steps:
      - gate: Merge
        name: "1"
        replicas: 1
        soak: 0s
      - gate: Merge
        name: 50pct
        replicas: 50%
        soak: 0s
      - gate: Merge
        name: 100pct
        replicas: 100%
        soak: 0s
      suspend: false
  stable: rb35e033c1a
  offered: r7ed98bca66
  attempt: 1
  published: {}
  since:
    changed: "2026-05-01T12:00:00Z"
  controller: main
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: de3cdc8dadc071b4117347a54167c9254531072e1d7aee2a7d95369309a593c8
