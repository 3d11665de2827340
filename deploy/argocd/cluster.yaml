# Namespaces, CRDs and other cluster-scoped objects. They are never pruned, because deleting a namespace deletes
# everything in it. Delete obsolete ones yourself.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: gitops-rollout-cluster
spec:
  goTemplate: true
  goTemplateOptions: ["missingkey=error"]
  generators:
  - git:
      repoURL: https://git.example.com/serving/rollouts.git
      revision: main
      directories:
      - path: rollouts/_cluster
  syncPolicy:
    preserveResourcesOnDeletion: true
  template:
    metadata:
      # rollouts.cluster
      name: '{{.path.path | replace "/" "." | replace "_" ""}}'
      annotations:
        argocd.argoproj.io/compare-options: ServerSideDiff=true
    spec:
      project: default
      source:
        repoURL: https://git.example.com/serving/rollouts.git
        targetRevision: main
        path: '{{.path.path}}'
      destination:
        server: https://kubernetes.default.svc
        # Nothing is created in it, but the AppProject must allow it.
        namespace: serving
      syncPolicy:
        automated:
          # No `prune`: Argo CD drops an explicit false, and the set would then stay out of sync.
          selfHeal: true
        retry:
          limit: 20
          refresh: true
          backoff: {duration: 5s, factor: 2, maxDuration: 30s}
        syncOptions:
        - ServerSideApply=true
        - FailOnSharedResource=true
