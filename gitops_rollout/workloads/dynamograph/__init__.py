"""NVIDIA Dynamo's DynamoGraphDeployment (a "graph") as a workload kind.

A graph consists of components: routers (frontends, and endpoint pickers of type `epp`), workers (optionally
split into prefill and decode) and planners, which autoscale the workers. Start with `kind`, which has one
class per rollout strategy and delegates to `validation`, `revision`, `rendering` and `observation`.

`schema` and `constants` list the fields, defaults and annotations. `manifest` presents both API versions as
one `GraphManifest`, using `conversion`. `controllers` records how each operator mode behaves, and
`runtime_version` finds a component's Dynamo runtime. The only I/O is `schema` loading the bundled CRDs.

`command_line`, `roles` and `replica_limits` each read one part of a component. `planner` finds the workers
that a planner scales, and `grove` describes the objects of a graph that Grove runs.
"""
