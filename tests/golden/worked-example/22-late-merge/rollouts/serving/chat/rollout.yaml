apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 8-bc364801ad
approved: null
state:
  format: 8
  seq: 8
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
  attempt: 2
  published:
    lowest: 2
    partition: {}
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
seal: bb07114956ed1d7f3b5c58477a8c336bd4e6a58859f612b477eb469e71686990
