"""Describe the result of a pass for users, scripts and logs.

Start with `pass_report`, which defines `Report` and `WorkloadReport`. `reasons` has the table of states, and
`workload_status` picks one. `workload_view` builds the view that every display reads, and `status_formatter`
adapts it to a dry run. `json_output` serializes reports, `command_result` decides whether a command took
effect, and `printed_commands` makes suggested commands ready to paste. Only two modules do I/O: `pass_log`
writes the service's log, and `failures` stores the last pass's failures in the cache. `combined` joins the
reports of consecutive passes.

- Health: `health` judges it, and `incidents` finds outages and stuck rollbacks. `conditions` computes the
  detailed status conditions.
- Progress: `outline` has the steps, and `check_rows` the checks. `revision_rows` and `replica_counts` have
  each revision's pods and traffic. `pipeline_groups` finds a workload in the other pipelines.
- Explanations: `room_wait` describes a wait for room, and `merge_reasons` lists the reasons for an extra
  merge. `summaries` rewords a stored summary for display. `due_rollback` describes a rollback that
  cannot be pushed, and `new_defaults` the defaults that a next revision gets.
"""
