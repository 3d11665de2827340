"""The planner's data model.

Start with `model`, which defines the content of `rollout.yaml`; `rollout_file` parses and serializes it.
`inputs` holds the planner's inputs, and `builder` the state under construction. `gate` defines gates and
steps, `facts` the cluster observations, and `partition_math` the arithmetic of steps.

The other modules each cover one part of the state: `phase`, `clocks` and `timestamps`, `retention`,
`router_bindings` and `router_state`, `external_checks` and `check_verdict`, `metric_window` and
`metric_subjects`.
"""
