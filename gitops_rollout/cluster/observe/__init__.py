"""Read a workload's live objects, and derive the facts that its rollout waits for.

A fact is a condition such as "the route is accepted". An object is published if it is on the output branch,
and live if it is in the cluster. Each fact is yes, no or unknown, and a failed read (`Unreadable` in
`read_results`) never counts as a yes. Start with `ClusterObserver` in `observer`, which does the reading, and
`FactEvaluator` in `facts`, which combines the individual checks: `sync_status` and the sub-packages
`replicas`, `routing` and `fields`. `adoption` inspects a workload that runs before it is first published, and
`config_maps` adds its live ConfigMaps. `read_log` records the reads, so that a later pass can tell whether
their answers changed.

- Replica counts: `autoscalers` observes those that an autoscaler sets, and `planned_counts` those of a Dynamo
  planner.
- Failing pods: `pod_evidence` gathers their events, and `failed_pods` keeps them after their deletion.
- Metrics: `pod_identifiers` tells the pods from their namesakes in other clusters.
- A full cluster: `room` predicts where pods would be placed.
- Other objects: `senders` lists those that send requests to a workload, and `attached_policies` those that
  attach to its route. `optional_reads` helps with lists that may be unreadable.
- Recovery: `own_objects` finds the objects of a workload whose rollout file is gone.

`pod_probes` does I/O too, and `controller_version` and `failed_pods` use cache files. `facts`, `sync_status`,
`adoption` and the sub-packages are pure.
"""
