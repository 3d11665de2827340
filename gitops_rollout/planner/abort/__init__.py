"""Every return to stable: a person's abort, a failed check, a newer commit and a postponement.

Read it in the order in which an abort happens:

1. `causes`: a phase reports the event, and the abort gets its cause. `state.abort` has the stored value.
2. `observe` collects the `evidence`. `broken_replicas` finds the candidate's replicas that do not serve.
3. `machine` decides the next stage, the traffic and stable's size.
4. `publish` writes that step. `stable_capacity` restores stable in a shared object, and `lost_workers` the
   workers that a Dynamo planner has removed.
5. `stop_candidate` stops the candidate's pods. `shutdown` has the phases of that for an object of its own,
   and `shutdown_order` the components that go first.

`waits` has the other events that start or end a wait. Only this package uses `record`, which writes the cause
and the wait.
"""
