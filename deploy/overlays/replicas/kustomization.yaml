# Three replicas that divide the output branches among them: docs/operate/deploy.md#several-replicas.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gitops-rollout
resources:
- ../../base
- rights.yaml
- disruption.yaml
configMapGenerator:
- name: gitops-rollout
  behavior: replace
  files:
  - gitops-rollout.yaml
patches:
- target:
    kind: Deployment
    name: gitops-rollout
  patch: |
    - {op: replace, path: /spec/replicas, value: 3}
    - {op: replace, path: /spec/strategy, value: {type: RollingUpdate}}
    - {op: replace, path: /spec/template/spec/automountServiceAccountToken, value: true}
    - op: add
      path: /spec/template/spec/topologySpreadConstraints
      value:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {app.kubernetes.io/name: gitops-rollout}}
# Allow the API server's own port, which is usually 443 or 6443.
- target:
    kind: NetworkPolicy
    name: gitops-rollout
  patch: |
    - {op: add, path: /spec/egress/1/ports/-, value: {protocol: TCP, port: 6443}}
