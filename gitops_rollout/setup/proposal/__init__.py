"""Decide what `init` proposes: the pipelines, a canary for each workload, and the text of the files.

Start with `result`, which defines the request and the proposal, and then `canary`, which lists the rollouts
that could suit a workload. `cluster_facts` interprets the cluster's objects. No I/O.

- Pipelines: `layout` groups folders, and `settings` fills in the settings. `order` chooses the first
  production cluster, and `home` the service's. `cluster_labels` finds each cluster's series in a shared
  Prometheus.
- Size: `steps` chooses the steps, and `capacity` limits them to the room that `free_gpus` finds.
- Traffic: `routes` finds a route, and `service_routes` a Service that can act as one. `frontend`,
  `server_ports` and `pickers` choose its component, port and endpoint picker.
- Checks: `checks` chooses the metric checks, and `probe` decides on the probe.
- Text: `policy_file` writes the RevisionRollout, and `summary` describes the proposal.
"""
