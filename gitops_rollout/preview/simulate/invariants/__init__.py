"""The safety and liveness properties that a simulation checks.

Start at `catalog`, which lists every `Invariant` (see `definition`) with its check function. A check returns
a description of the violation, or an empty string. `commit_checks` run on each commit of the service,
`step_checks` after each step, and `pass_checks` on each pass. `parallel_checks`, `in_place_checks` and
`router_checks` cover the Parallel strategy, graph partitions and router policies. `liveness` bounds the
time and the commits that a rollout may take without progress.

`capacity_checks` covers GPUs and the pace of an abort, `shortfall` missing capacity, and `unattended_checks`
the commits made without a merge. `excuses` lists the events that suspend an invariant, and `coverage` counts
how often each was judged. `replica_sizes` compares replicas of different sizes.
"""
