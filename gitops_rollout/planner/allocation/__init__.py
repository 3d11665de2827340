"""Decide how replicas and traffic are divided between stable and the candidate.

One function, `next_move`, takes an `Allocation` (both revisions, the budget and the route) and a `Goal`, and
returns a `Move`. A step, a hold, a postponement and an abort are different goals. Surge, downtime and a full
cluster are different budgets. Approvals, soaks and deadlines decide only when a move is published.
docs/internals/terms.md explains the planner's other terms, such as a gate and a partition.

These modules work on plain numbers. Read them in this order:

- `model`: the arguments and the result.
- `next_move`: the rules, in their order.
- `limits`: the arithmetic of a step. `return_limits` has that of an abort, and `service_limits` the shares
  that a Service can give.
- `refit`: the replicas after the source has changed the counts or the budget.

These connect them to the planner:

- `describe` builds an allocation from the rollout file, as if every published replica were ready. A gate is
  the next move of that allocation, and the gate's facts prove the assumption.
- `observe` adds what the cluster shows, and makes every assumption that stands in for a cluster.
- `publish` writes a move to the state.

If both revisions share one object, only the traffic of a hold or an abort is decided here. A partition is not
a count: raising it brings no pod back, and the controller chooses which pods it replaces, and when.
"""
