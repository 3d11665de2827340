apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 9-aa7d8ee736
approved: null
state:
  format: 7
  seq: 9
  workload:
    kind: ModelServing
    uid: null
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
  candidate: null
  offered: null
  attempt: 2
  published:
    header: null
    lowest: null
    partition: null
    split: null
    step: null
    weight: null
  rejected: null
  held: null
  withdraw: null
  routerPolicy: null
  since:
    changed: "2026-05-01T12:00:00Z"
    drain: null
    proven: null
  adopted: null
  baselines: []
  stables: []
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: e1e9759b44cbf2b3bba5b07f1f86934808f8fd7b34dc7104859d024b5edbcb8a
