apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 7-251ffbefb6
approved: null
state:
  format: 7
  seq: 7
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
  candidate: r7ed98bca66
  offered: null
  attempt: 2
  published:
    header: null
    lowest: 2
    partition: {}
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
    proven: "2026-05-01T12:00:00Z"
  adopted: null
  baselines: []
  stables: []
  controller: main
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: a758f3e4493bf7f553e3434441abe43c7b89a059d96b74b155b99d49933e21ad
