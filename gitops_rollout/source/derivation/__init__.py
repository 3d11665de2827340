"""Derive the fields that a workload's policy leaves out, from its manifests, the settings and the cluster.

Start with `derive`, which takes the first of the `options` to which `objections` finds nothing. Each option
is a `canary`, and `subject` holds what is known about the workload. `between_offers` keeps a stored result
until the next revision. `cluster_facts` interprets the cluster's objects. No I/O.

- Size: `steps` chooses the steps, and `capacity` fits them to the free GPUs.
- Traffic: `routes` finds a route, and `service_routes` a Service that can act as one. `frontend`,
  `server_ports` and `pickers` choose its component, port and endpoint picker. `route_options` ranks them.
- Checks: `checks` chooses the metric checks.
"""
