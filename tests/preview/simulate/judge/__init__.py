"""The invariants of a simulation, and the `Judge` that checks them through the simulator's `Monitor` hook.

Tests start a simulation with `runs`, and read `world.monitor.violations`. `strict` judges the simulations
that the product starts itself, such as those of `simulate` and of previews. `monitor` has the `Judge`.

`catalog` lists every `Invariant` (see `definition`) with its check function. A check returns a description of
the violation, or an empty string. `commit_checks` run on each commit of the service, `step_checks` after each
step, and `pass_checks` on each pass. `parallel_checks`, `in_place_checks` and `router_checks` cover the
Parallel strategy, graph partitions and router policies. `capacity_checks` covers GPUs and the pace of an
abort, `shortfall` missing capacity, and `unattended_checks` the commits made without a merge. `liveness`
checks that a rollout ends, within bounds on time and commits.

The checks read a `snapshot` with further facts, and the `ledger` of past events, which `bookkeeping` fills.
`lost_stable` tells a lost stable from one that reloads.
`shortfall_clock` times missing capacity, and `pool_member` counts a workload's GPUs. `excuses` lists the
events that suspend an invariant, and `coverage` counts how often each was judged. `replica_sizes` compares
replicas of different sizes, and `deletion` finds the components that cannot be scaled to zero.
"""
