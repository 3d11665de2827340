# All workloads in one Kustomization.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: rollouts-capacity
spec:
  sourceRef:
    kind: GitRepository
    name: rollouts
  path: ./rollouts/_capacity
  interval: 10m
  retryInterval: 15s
  timeout: 1m
  prune: true
  deletionPolicy: Orphan
  # Waiting for pods would delay an abort. The health checks take effect only if you turn it on.
  wait: false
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
