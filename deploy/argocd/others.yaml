# The pass-through objects of each namespace. There is no finalizer, so objects stay when their folder is removed.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: gitops-rollout-others
spec:
  goTemplate: true
  goTemplateOptions: ["missingkey=error"]
  generators:
  - git:
      repoURL: https://git.example.com/serving/rollouts.git
      revision: main
      directories:
      - path: rollouts/*/_others
  syncPolicy:
    preserveResourcesOnDeletion: true
  template:
    metadata:
      # rollouts.serving.others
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
        namespace: '{{index .path.segments 1}}'
      syncPolicy:
        automated:
          prune: true
          selfHeal: true
          # The last object is often the route that a generated one replaces.
          allowEmpty: true
        retry:
          limit: 20
          refresh: true
          backoff: {duration: 5s, factor: 2, maxDuration: 30s}
        syncOptions:
        - ServerSideApply=true
        - FailOnSharedResource=true
