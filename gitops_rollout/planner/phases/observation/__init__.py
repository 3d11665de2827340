"""Advance or roll back a rollout based on what was observed in the cluster.

Start with `advance`, which takes a gate once its facts hold. `health`, `replacements`, `checks` and `soak`
judge the candidate, and `unjudged` ends the checks without a verdict. `unhealthy_stable` and `stuck_rollback`
let a corrected revision through when stable or a rollback is broken. `router_updates` records new router
policy versions. Observations arrive as values; nothing here contacts a cluster.

`start_errors` tells a pod that cannot start from a slow one. `waiting_for_room` postpones a rollout whose
wait does harm. `protection` responds to lost pods, and `idle_replicas` keeps ready ones at work. `autoscaler`
and `planned_totals` follow the replica counts of an autoscaler and of Dynamo's planners, and
`autoscaler_stages` moves and caps the autoscaler. `unplaced_stable` keeps stable's pending pods from blocking
an abort in place.
"""
