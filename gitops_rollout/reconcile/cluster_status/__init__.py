"""Connect the report of a pass with the cluster. No rollout decision depends on this package.

`StatusMirror` in `mirror` writes a RevisionRollout for each workload, with its status and Events.
`LiveStatus` in `live_status` goes the other way, and adds each workload's sync status to a report. `mirror`
and `live_status` do I/O.
"""
