"""Advance or roll back a rollout based on what was observed in the cluster.

Start with `advance`, which takes a gate once its facts hold. `health`, `replacements`, `checks` and `soak`
judge the candidate. `unhealthy_stable` and `stuck_rollback` let a corrected revision through when stable or a
rollback is broken. `router_updates` records new router policy versions. Observations arrive as values;
nothing here contacts a cluster.
"""
