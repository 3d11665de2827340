apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 10-5e81048b86
approved: null
state:
  format: 7
  seq: 10
  workload:
    kind: ModelServing
    uid: null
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
  stable: r7ed98bca66
  candidate: null
  offered: null
  attempt: 1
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
  stables:
  - rb35e033c1a
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: f56114d0bdfa673e2e7111ee3856d96fe2a8675d7e04b21b564877ddf1ae0d6d
