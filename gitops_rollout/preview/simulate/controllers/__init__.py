"""Simulated workload controllers, which turn live objects into pods.

Start at `protocol`, which defines `SimulatedController` and `Pod`. Kthena is in `kthena_groups` (updates
whole groups) and `kthena_roles` (updates each role), which share `kthena_revisions`; `per_object` runs one of
them for each of several ModelServings. Dynamo's operator is in `dynamo`, with its parser in `dynamo_spec` and
its rolling update arithmetic in `deployment`. Differences between controller versions come from the tables in
the `workloads` package, which the planner reads too.

`plain_deployment` is the controller of a Deployment that is itself a workload. `webhooks` refuses invalid
replica counts, and `v1_1_updates` adds the surge and the update rules of Kthena v1.1.
"""
