"""Clients for the Kubernetes API server, built on the `kubernetes` package. Most modules do I/O.

Start with `connection`, which handles credentials, deadlines, Retry-After and error translation for the rest.
`reader` implements the `Cluster` protocol, and `batching` wraps it to replace many reads by one list.
`applier` implements `Applier`, and `revision_rollouts` implements `Rollouts`. `watch` reports changes, and
`watched_versions` keeps the answers that none has outdated. `permissions` checks our RBAC permissions.
`leases` and `shared_state` coordinate the replicas of the service.

`editor` patches single objects. `sync_objects` reaches the objects of Flux and Argo CD. `node_pods` lists
pods by their node, and `proxy_access` lets the probe reach pods through the API server.
"""
