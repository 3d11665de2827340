apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 9-6a62fe9652
approved: null
state:
  format: 8
  seq: 9
  workload:
    kind: ModelServing
  accepted:
    commit: 80e728911df11b65cb8b8e4781f3203518690d73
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
  attempt: 2
  published: {}
  since:
    changed: "2026-05-01T12:00:00Z"
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: 6d52a335d8aed2c07da72fba971cdd98b18dd66af97b9e485c2c82ceb14d7de4
