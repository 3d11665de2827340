apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 9-91dfbf8261
approved: null
state:
  format: 7
  seq: 9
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
  rejected:
    attempt: 1
    digest: 7ed98bca6652c8f7c4fdc90c82563e2773c6806604fb798ee8af3f62191e4ba8
    revision: r7ed98bca66
    step: 100pct
    why: aborted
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
  vetoes:
  - attempt: 1
    by: ""
    command: abort
    commit: edf65b82994932a302f35f7f8dcdc0d2a3c53b79
    completed: false
    reason: ""
    revision: r7ed98bca66
    values:
    - digest: c949296b4e519717
      field:
      - decode
      - main
      - role
      - entryTemplate
      - spec
      - containers
      - image
seal: 268bbb1146b9a20cf909d551cd549e6bf4aad6ed0058c16c2343c67cf718e24d
