"""Decide when traffic moves between stable and the candidate. `allocation` decides how much.

`routing` reads the route and a shared object's replicas, and `route_gates` builds the gates that move
traffic. `pool_lifecycle` creates and retires pools, the backends of the revisions. `workloads.routes` renders
the resulting objects.

- Routes: `route_kinds` has one class for each kind of route; start there. `route_edits` and `model_servers`
  handle edited settings, and `own_routes` keeps the pods that a user's own route needs.
- Services: `service_share` refuses rounds that a Service cannot follow. `selected_revisions` chooses its
  selector, and `adopted_selectors` translates that for adopted pods.
- A full cluster: `rounds` tracks replicas that stop before their successors start, and `step_back` shrinks a
  postponed rollout.
"""
