# One Kustomization for each folder of the output, so that an object that the API server rejects holds up no
# other folder. The output lists the folders (`output.flux: true` in the settings), and the patches below configure
# their Kustomizations.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: rollouts
spec:
  sourceRef:
    kind: GitRepository
    name: rollouts
  path: ./rollouts/_flux
  targetNamespace: flux-system
  interval: 10m
  retryInterval: 15s
  timeout: 1m
  # Removing a folder deletes its Kustomization, which deletes its unprotected objects.
  prune: true
  deletionPolicy: Orphan
  patches:
  # Settings for all folders.
  - target:
      kind: Kustomization
      labelSelector: gitops-rollout.io/part
    patch: |
      apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      metadata:
        name: every
      spec:
        sourceRef:
          kind: GitRepository
          name: rollouts
        interval: 10m
        retryInterval: 15s
        timeout: 1m
  - target:
      kind: Kustomization
      labelSelector: gitops-rollout.io/part in (capacity, traffic)
    patch: |
      apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      metadata:
        name: every
      spec:
        prune: true
        deletionPolicy: MirrorPrune
        # Waiting would occupy one of Flux's few workers while pods load, and so delay aborts and other teams.
        # The health checks below take effect only if you turn it on.
        wait: false
  # Pass-through objects stay when their folder is removed.
  - target:
      kind: Kustomization
      labelSelector: gitops-rollout.io/part=others
    patch: |
      apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      metadata:
        name: every
      spec:
        prune: true
        deletionPolicy: Orphan
        # SOPS-encrypted Secrets are published unchanged. A cloud KMS, or a key mounted in the controller,
        # needs nothing more. For an age or OpenPGP key, name its Secret in flux-system.
        decryption:
          provider: sops
          # secretRef:
          #   name: sops-keys
  # Cluster-scoped objects are never pruned, because deleting a namespace or CRD deletes everything in it.
  - target:
      kind: Kustomization
      labelSelector: gitops-rollout.io/part=cluster
    patch: |
      apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      metadata:
        name: every
      spec:
        prune: false
        deletionPolicy: Orphan
  - target:
      kind: Kustomization
      labelSelector: gitops-rollout.io/part=capacity
    patch: |
      apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      metadata:
        name: every
      spec:
        healthCheckExprs:
        # Kthena reports Available whenever no group is updating, regardless of the partition. So also require that
        # all groups above the partition are updated. Under RoleRollingUpdate each role has its own partition, and
        # only the condition is checked.
        - apiVersion: workload.serving.volcano.sh/v1alpha1
          kind: ModelServing
          # has(status.…) fails on an object without a status, so check managedFields for one first.
          inProgress: |-
            has(metadata.managedFields)
            && !metadata.managedFields.exists(m, has(m.fieldsV1) && 'f:status' in m.fieldsV1)
          current: |-
            has(status.observedGeneration) && status.observedGeneration == metadata.generation
            && has(status.conditions) && status.conditions.exists(c, c.type == 'Available' && c.status == 'True')
            && (has(spec.rolloutStrategy) && has(spec.rolloutStrategy.type)
                && spec.rolloutStrategy.type == 'RoleRollingUpdate'
              || [[
                has(spec.replicas) ? spec.replicas : 1,
                has(status.updatedReplicas) ? status.updatedReplicas : 0
              ]].all(n, has(spec.rolloutStrategy) && has(spec.rolloutStrategy.rollingUpdateConfiguration)
                  && has(spec.rolloutStrategy.rollingUpdateConfiguration.partition)
                ? [spec.rolloutStrategy.rollingUpdateConfiguration.partition].all(p, type(p) == int
                  ? n[1] >= n[0] - p
                  : [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10].exists(t, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].exists(u,
                    string(10 * t + u) + '%' == p && 100 * (n[1] + 1) > n[0] * (100 - 10 * t - u))))
                : n[1] >= n[0]))
        # Ready refers to the generation that the operator has observed. Until then, the graph is in progress.
        # Flux uses this check for every API version of the kind, and refuses a second one.
        - apiVersion: nvidia.com/v1beta1
          kind: DynamoGraphDeployment
          inProgress: |-
            has(metadata.managedFields)
            && !metadata.managedFields.exists(m, has(m.fieldsV1) && 'f:status' in m.fieldsV1)
          failed: |-
            has(status.observedGeneration) && status.observedGeneration == metadata.generation
            && (has(status.state) && status.state == 'failed'
              || has(status.rollingUpdate) && has(status.rollingUpdate.phase)
                && status.rollingUpdate.phase == 'Failed')
          current: |-
            has(status.observedGeneration) && status.observedGeneration == metadata.generation
            && has(status.state) && status.state == 'successful'
            && has(status.conditions) && status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
            && !(has(status.rollingUpdate) && has(status.rollingUpdate.phase)
              && status.rollingUpdate.phase in ['Pending', 'InProgress', 'Failed'])
  - target:
      kind: Kustomization
      labelSelector: gitops-rollout.io/part=traffic
    patch: |
      apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      metadata:
        name: every
      spec:
        # has(status.parents) fails on an object without a status, so check managedFields for one first.
        healthCheckExprs:
        # A route is Accepted as soon as one of its rules is. PartiallyInvalid means that another was dropped.
        - apiVersion: gateway.networking.k8s.io/v1
          kind: HTTPRoute
          inProgress: |-
            has(metadata.managedFields)
            && !metadata.managedFields.exists(m, has(m.fieldsV1) && 'f:status' in m.fieldsV1)
          failed: |-
            has(status.parents) && status.parents.exists(p, has(p.conditions) && p.conditions.exists(c,
              has(c.observedGeneration) && c.observedGeneration == metadata.generation
              && (c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False'
                || c.type == 'PartiallyInvalid' && c.status == 'True')))
          current: |-
            has(spec.parentRefs) && spec.parentRefs.size() > 0
            && has(status.parents) && spec.parentRefs.all(r, status.parents.exists(p,
              p.parentRef.name == r.name
              && (has(p.parentRef.group) ? p.parentRef.group : 'gateway.networking.k8s.io')
                == (has(r.group) ? r.group : 'gateway.networking.k8s.io')
              && (has(p.parentRef.kind) ? p.parentRef.kind : 'Gateway') == (has(r.kind) ? r.kind : 'Gateway')
              && (has(p.parentRef.namespace) ? p.parentRef.namespace : metadata.namespace)
                == (has(r.namespace) ? r.namespace : metadata.namespace)
              && (has(p.parentRef.sectionName) ? p.parentRef.sectionName : '')
                == (has(r.sectionName) ? r.sectionName : '')
              && (has(p.parentRef.port) ? p.parentRef.port : 0) == (has(r.port) ? r.port : 0)
              && has(p.conditions)
              && ['Accepted', 'ResolvedRefs'].all(t, p.conditions.exists(c, c.type == t && c.status == 'True'
                && has(c.observedGeneration) && c.observedGeneration == metadata.generation))
              && !p.conditions.exists(c, c.type == 'PartiallyInvalid' && c.status == 'True')))
        # A gateway writes no status to a pool until a route names it, so a pool without a status is healthy.
        - apiVersion: inference.networking.k8s.io/v1
          kind: InferencePool
          failed: |-
            has(metadata.managedFields)
            && metadata.managedFields.exists(m, has(m.fieldsV1) && 'f:status' in m.fieldsV1)
            && has(status.parents) && status.parents.exists(p, has(p.conditions) && p.conditions.exists(c,
              c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False'
              && has(c.observedGeneration) && c.observedGeneration == metadata.generation))
          current: |-
            !(has(metadata.managedFields)
              && metadata.managedFields.exists(m, has(m.fieldsV1) && 'f:status' in m.fieldsV1))
            || !has(status.parents) || status.parents.all(p, has(p.conditions)
              && ['Accepted', 'ResolvedRefs'].all(t, p.conditions.exists(c, c.type == t && c.status == 'True'
                && has(c.observedGeneration) && c.observedGeneration == metadata.generation)))
