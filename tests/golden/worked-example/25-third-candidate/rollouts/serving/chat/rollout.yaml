apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 9-b631f1ac2e
approved:
  attempt: 2
  base: 7-0e0a608a06
  revision: r8420dd9873
  digest: 8420dd9873f929f9f22cd48531dfadf00c3fa048738563fb1f4dfd2670e33e53
  step: 50pct
  allows:
    replicas: 50%
  effect: 82c5e860d8b0a11be1f04a5c41715e7c
state:
  format: 8
  seq: 9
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
  candidate: r8420dd9873
  offered: r8420dd9873
  attempt: 2
  published:
    lowest: 2
    partition: 2
    step: 50pct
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
seal: e5ce7b2644c293e133c442273b7b10077d20830c9a187f95c4c2e3e6c1cee82a
