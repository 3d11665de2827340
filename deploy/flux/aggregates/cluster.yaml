# Namespaces, CRDs and other cluster-scoped objects. They are never pruned, because deleting a namespace deletes
# everything in it. Delete obsolete ones yourself.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: rollouts-cluster
spec:
  sourceRef:
    kind: GitRepository
    name: rollouts
  path: ./rollouts/_cluster
  interval: 10m
  retryInterval: 15s
  timeout: 1m
  prune: false
  deletionPolicy: Orphan
