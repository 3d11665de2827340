apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 7-de82e3edea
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
  offered: r8420dd9873
  attempt: 2
  published:
    lowest: 2
    partition: 2
  since:
    changed: "2026-05-01T12:00:00Z"
    proven: "2026-05-01T12:00:00Z"
  controller: main
  inventory:
  - ControllerRevision/chat-r7ed98bca66
  - ControllerRevision/chat-r8420dd9873
  - ControllerRevision/chat-rb35e033c1a
  - ModelServing/chat
  renderer: 1
  installation: test
seal: 02f1d198146925c0788ddbb2b8f69fe63a68c253a79d8d8ec477c5acad8944ae
