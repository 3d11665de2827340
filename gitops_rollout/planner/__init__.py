"""The pure planner: compute a workload's next state and the gate that is due.

`plan` takes a `PlanInput` (the source's spec and policy, a user command, a cluster observation, the time) and
the `PublishedState` of the output branch, and returns a `Plan`. Start reading at `PHASES` in `plan`, then
`State` in `state.model`. Nothing in this package does I/O or reads a clock.

The lifecycle of a rollout: a workload runs its *stable* revision. The source's policy and controls (replicas
and other fields outside a revision) are *accepted* once they are valid and recorded in the rollout file. The
*wanted* revision is the one in the source, or the target of a `rollback` command. If it is not stable, it is
*offered*: recorded, with a first gate due and no pod changed. Taking that gate makes it the *candidate*,
whose replicas are *published*, that is, committed to the output branch but not necessarily applied yet.
Further gates give it more replicas and traffic, until `complete` makes it stable. Most gates require *facts*,
such as "the candidate serves requests". The policy's *proof* setting decides who establishes them: the
service by observation (Cluster), or the user by merging (Manual).

A due gate can wait in these ways, which the `Plan` reports:

- For a known time (`gate_from`): the end of a soak, of a freeze or of the gap between rollout windows.
- For an obstacle to go (`hold`): a freeze, a closed window, an earlier environment or other rollouts.
- For facts or external checks (`unproven`). Facts that miss the progress deadline are reported as `stuck`.
- For a scaling change, which itself waits for traffic to move (`waits_for_scaling`).
- Finally for approval (`gate_to_open`), unless it needs none (`follows`).

The layers, from top to bottom:

- `route_sync`: delays a plan's gate `drained` while an unobserved route may not be in effect.
- `plan`: the entry points.
- `controller_profile`: keeps a running rollout on the controller behaviour that it began with.
- `phases`: the stages of one plan.
- `abort`: every return to stable.
- `allocation`: the function that decides the next move of replicas and traffic.
- `strategies`, `traffic`, `routers` and `transitions`: how a move becomes objects, routes and router
  policies, and which facts it requires.
- `state`: the data model.

`timeline` is apart from these: it plots a rollout for the simulator and the dashboard.
"""
