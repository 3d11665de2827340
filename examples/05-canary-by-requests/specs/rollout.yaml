apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata:
  name: chat
  namespace: serving
spec:
  workload: ModelServing/chat
  steps:
  - {name: canary, replicas: 1, traffic: {header: true}}
  - {name: tenth, replicas: 25%, traffic: {header: true, weight: 10}}
  - {name: half, replicas: 50%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  route: chat
  gateway:
    canaryHeader: {name: x-chat-canary, value: "true"}
    endpointPicker: {template: chat-picker}
    implementation: istio
  adopt:
    # The label of the pods that run today:
    # kubectl get pods -l modelserving.volcano.sh/name=chat -L modelserving.volcano.sh/revision
    revisionLabel: {key: modelserving.volcano.sh/revision, value: 6d8f9b7c5}
