"""The planner's data model.

Start with `model`, which defines the content of `rollout.yaml`; `rollout_file` parses and serializes it, and
`format_version` numbers its format. `migrations` reads older formats, and sets the rules that are `inherited`
from them. `inputs` holds the planner's inputs, and `builder` the state under construction. `gate` defines
gates and steps, `facts` the cluster observations, and `partition_math` the arithmetic of steps.

The other modules each cover one part of the state:

- Progress: `phase`, `abort`, `approvals`, `origin` (the source commits), `pipeline_order` and `retention`.
- People's decisions against a change: `veto`. An abort that Git lacks: `emergency_stop`.
- Time: `clocks`, `timestamps` and `time_limits`.
- Checks: `external_checks`, `check_verdict`, `metric_window`, `metric_subjects`, `quiet_steps` (steps with
  too little traffic) and `inconclusive` (checks that a person must decide).
- The probe: `stable_answers` and `load_test_record`.
- Replica counts: `autoscaling` and `planned_counts` (Dynamo's planner). `ready_replicas` and `live_groups`
  convert units.
- A full cluster: `room`, `room_use` and `postponement`.
- Users' objects: `followed_service` (a Service's selector) and `kept_fields` (deferred edits).
- Router policies: `router_bindings` and `router_state`.
- The commands that messages print: `suggested_commands`.
"""
