"""The stages of one plan, grouped by the input that they react to.

A phase takes the `PlanInput` and a `PlanBuilder` and returns a new builder. They run in the order
`output_branch`, `commands`, `source_spec`, `observation`. Phases never check which strategy is in use; they
call `RolloutStrategy`.

`settle` makes traffic, partitions and pools consistent after a decision. `due_gate` picks the next gate,
`timing` decides when it may open, and `notes` adds explanations. `adoption` handles a first publication, and
`blocked` a workload whose history is damaged.

- Gates without a merge: `unattended` has the rule for all of them. `promotion` finds those that `promote`
  covers, and `cleanup` takes those that only remove unused objects. `outlook` predicts where they lead.
- Rejected changes: `vetoes` keeps their values out after an abort or a rollback.
- Waits: `soak_demand` decides how long a step soaks, and `startup_deadlines` extends timeouts for slow
  starts. `postponement` holds a rollout that got no room.
- Stable has no pods: `fix_forward` lets a newer revision replace the candidate, and `waking` starts only the
  new revision of a workload at zero replicas.
- Between rollouts: `parking` delays Kthena's parked partition while it would do harm.
"""
