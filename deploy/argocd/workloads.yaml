# One Application for each capacity/ and each traffic/ of the output branch. They never wait for each
# other, because commits set the order. Names are joined with dots, which a namespace cannot contain.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: gitops-rollout-workloads
spec:
  goTemplate: true
  goTemplateOptions: ["missingkey=error"]
  generators:
  - git:
      repoURL: https://git.example.com/serving/rollouts.git
      revision: main
      directories:
      - path: rollouts/*/*/capacity
      - path: rollouts/*/*/traffic
  # On call sets these to pause one Application while Git is unavailable.
  preservedFields:
    annotations: [argocd.argoproj.io/skip-reconcile, gitops-rollout.io/paused-for]
  template:
    metadata:
      name: '{{index .path.segments 1}}.{{index .path.segments 2}}.{{.path.basename}}'
      annotations:
        # Only a server-side diff knows the defaults inside lists, such as roles and containers.
        argocd.argoproj.io/compare-options: ServerSideDiff=true
      finalizers:
      # Removing a folder deletes its objects, except those with Delete=false.
      - resources-finalizer.argocd.argoproj.io
    spec:
      project: default
      source:
        repoURL: https://git.example.com/serving/rollouts.git
        targetRevision: main
        path: '{{.path.path}}'
      destination:
        server: https://kubernetes.default.svc
        # Only for files without a namespace. A ReferenceGrant is in the namespace of its backend.
        namespace: '{{index .path.segments 1}}'
      # Do not add ignoreDifferences. An autoscaler's count is not in the file (`replicasFrom: Cluster`). Ignoring a
      # published count would leave a partition that was computed for another number of replicas.
      syncPolicy:
        automated:
          prune: true
          selfHeal: true
        # Without `refresh` (Argo CD 3.2), a retry keeps its commit, and an abort waits behind it. Keep the limit
        # finite: an Application is not deleted while it retries.
        retry:
          limit: 20
          refresh: true
          backoff: {duration: 5s, factor: 2, maxDuration: 30s}
        syncOptions:
        - ServerSideApply=true
        # Refuse to fight another Application for an object. `gitops-rollout adopt --take` hands objects over.
        - FailOnSharedResource=true
