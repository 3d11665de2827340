apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 7-0cd5004a11
approved: null
state:
  format: 8
  seq: 7
  workload:
    kind: ModelServing
  accepted:
    commit: edf65b82994932a302f35f7f8dcdc0d2a3c53b79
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
  rejected:
    attempt: 1
    digest: 7ed98bca6652c8f7c4fdc90c82563e2773c6806604fb798ee8af3f62191e4ba8
    revision: r7ed98bca66
    step: 50pct
    why: aborted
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
  vetoes:
  - attempt: 1
    command: abort
    commit: edf65b82994932a302f35f7f8dcdc0d2a3c53b79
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
      image: vllm:0.10.2
      marks:
      - a49c4f783e9f05f5
seal: 89bccedae93acce50408ea5edf8203c8aee72d9df11cd28b2b82b4c018a69a87
