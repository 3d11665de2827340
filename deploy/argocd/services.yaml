# The Services that follow a rollout. They sync by themselves, so that no other object or hook delays an abort.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: gitops-rollout-services
spec:
  goTemplate: true
  goTemplateOptions: ["missingkey=error"]
  generators:
  - git:
      repoURL: https://git.example.com/serving/rollouts.git
      revision: main
      directories:
      - path: rollouts/*/_services
  syncPolicy:
    preserveResourcesOnDeletion: true
  # On call sets these to pause one Application while Git is unavailable.
  preservedFields:
    annotations: [argocd.argoproj.io/skip-reconcile, gitops-rollout.io/paused-for]
  template:
    metadata:
      # rollouts.serving.services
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
          allowEmpty: true
        retry:
          limit: 20
          refresh: true
          backoff: {duration: 5s, factor: 2, maxDuration: 30s}
        # Do not add FailOnSharedResource: each Service is taken over from the Application of `_others`.
        syncOptions:
        - ServerSideApply=true
