apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 7-8dff7f84e1
approved:
  attempt: 1
  base: 4-3ed1bacf6c
  revision: r7ed98bca66
  digest: 7ed98bca6652c8f7c4fdc90c82563e2773c6806604fb798ee8af3f62191e4ba8
  step: 50pct
  allows:
    replicas: 50%
  effect: 82c5e860d8b0a11be1f04a5c41715e7c
state:
  format: 8
  seq: 7
  workload:
    kind: ModelServing
  accepted:
    commit: f2d3eb920fbed5d15282eb4f96e2f954b0e77f73
    controls:
      replicas: 6
      roles:
        decode:
          replicas: 1
    policy:
      capacity:
        downtime: false
        keepStable: false
        maxUnavailable: 0
      cleanup: Merge
      compatibility: []
      deletion: Gate
      failureThreshold: 3
      onNewRevision: Replace
      parking: false
      proof: Manual
      releaseGroups: []
      renamesGraph: false
      replicasFrom: Source
      retireDelay: 0s
      revisionHistoryLimit: 10
      rollbackWindow: 3
      routerPolicy:
        mode: Isolation
      soak: 0s
      steps:
      - autoSoak: false
        checks: []
        gate: Merge
        name: "1"
        replicas: 1
        soak: 0s
      - autoSoak: false
        checks: []
        gate: Merge
        name: 50pct
        replicas: 50%
        soak: 0s
      - autoSoak: false
        checks: []
        gate: Merge
        name: 100pct
        replicas: 100%
        soak: 0s
      suspend: false
      timeouts:
        drain: 10m
        progress: 1h
        rollback: 10m
        settle: 10s
      windows: []
  stable: rb35e033c1a
  candidate: r7ed98bca66
  offered: r7ed98bca66
  attempt: 1
  published:
    lowest: 2
    partition: 6
    step: 50pct
  since:
    changed: "2026-05-01T12:00:00Z"
    proven: "2026-05-01T12:00:00Z"
  controller: v1.1
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: ab6e63f5db072691866755730e0fc8d7f6b47d0de628b166296916e9d90a9abc
