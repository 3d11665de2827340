"""Describe the result of a pass for users, scripts and logs.

Start with `pass_report`, which defines `Report` and `WorkloadReport`. `reasons` has the table of states, and
`workload_status` picks one. `workload_view` builds the view that every display reads, and `status_formatter`
adapts it to a dry run. `json_output` serializes reports, `command_result` decides whether a command took
effect, and `printed_commands` makes suggested commands ready to paste. Only two modules do I/O: `pass_log`
writes the service's log, and `failures` stores the last pass's failures in the cache.
"""
