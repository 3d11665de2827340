"""Turn a workload's routing settings into a route and its backends.

Start with `resolve`, which builds a validated route configuration from a `RouteInput` (in `route_input`),
using `validation` and `step_traffic`. `pools` defines each revision's backend, and `pool_roles` the roles
in it. `gateway_api` and `kthena` render and check the Kubernetes objects, and `objects` chooses between the
two. `planner.traffic` decides when weights change. Nothing here does I/O.

`service_route` resolves a route that is only a Service. `pickers` gives each InferencePool an endpoint
picker. `neighbours` looks up the namespace's other objects, and `metadata` copies their labels and
annotations. `shared_backends` refuses a workload that is only one part of a model server.
"""
