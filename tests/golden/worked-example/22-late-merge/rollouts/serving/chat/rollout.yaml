apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 8-07dd8e9d3b
approved: null
state:
  format: 7
  seq: 8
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
seal: ad8e731a815a5f8b529270df0681134d3b77e50c99413edefc0620d10694a2ba
