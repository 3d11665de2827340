apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 9-1357e6f3c7
approved: null
state:
  format: 8
  seq: 9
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
  attempt: 2
  published: {}
  rejected:
    attempt: 1
    digest: 7ed98bca6652c8f7c4fdc90c82563e2773c6806604fb798ee8af3f62191e4ba8
    revision: r7ed98bca66
    step: 100pct
    why: aborted
  since:
    changed: "2026-05-01T12:00:00Z"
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
seal: e94d6e7ab209a676cba8c156cce29250375b2692e735b64434abbe8153bfd193
