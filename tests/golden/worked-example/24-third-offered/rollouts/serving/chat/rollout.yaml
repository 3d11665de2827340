apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 7-0e0a608a06
approved: null
state:
  format: 8
  seq: 7
  workload:
    kind: ModelServing
  accepted:
    commit: b74e31dd06621b9e7d876095ebc0c37eb9238216
    controls:
      replicas: 4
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
  offered: r8420dd9873
  attempt: 2
  published:
    lowest: 2
    partition: 2
  since:
    changed: "2026-05-01T12:00:00Z"
    proven: "2026-05-01T12:00:00Z"
  controller: v1.1
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-r8420dd9873
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: 7cd6899f3687fea21155aac7d15b458d2a8004425429909495bff74fcb33ace0
