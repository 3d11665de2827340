# All routes, pools and ReferenceGrants. Do not add dependsOn between this and rollouts-capacity: in an abort,
# traffic must leave an unhealthy candidate. Do not add targetNamespace: Flux would move a ReferenceGrant out of
# the namespace of its backend.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: rollouts-traffic
spec:
  sourceRef:
    kind: GitRepository
    name: rollouts
  path: ./rollouts/_traffic
  interval: 10m
  retryInterval: 15s
  timeout: 1m
  prune: true
  deletionPolicy: Orphan
  wait: false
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
