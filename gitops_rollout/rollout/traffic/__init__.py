"""Decide when traffic moves between stable and the candidate. `allocation` decides how much.

`routing` reads the route and a shared object's replicas, and `route_gates` builds the gates that move
traffic. `draining` publishes the steps of an abort, and `pool_lifecycle` creates and retires
pools, the backends of the revisions. The top-level `traffic` package renders the resulting objects.

- Routes: `route_kinds` has one class for each kind of route; start there. `route_edits` and `model_servers`
  handle edited settings, and `own_routes` keeps the pods that a user's own route needs.
- Services: `service_share` refuses rounds that a Service cannot follow. `selected_revisions` chooses
  its selector, and `adopted_selectors` translates that for adopted pods. `shutdown_order` stops a graph's
  frontends before its workers.
- A full cluster: `rounds` tracks replicas that stop before their successors start, and `step_back` shrinks a
  postponed rollout.
- Aborts: `observe_abort` collects the evidence. `stable_capacity` restores stable in place, and
  `lost_workers` the workers that a Dynamo planner removed. `broken_replicas` lets the candidate's replicas
  that do not serve go first.
"""
