"""Read a workload's past from the output branch, for the `history` command and the dashboard.

Start with `output_history`, which opens a read-only view of the branch (`OutputHistory`) and reads a
workload's recorded revisions. `events` builds the audit log from the commits, `reviews` adds the mergers and
approvers known to the forge, and `rollout_timeline` reconstructs the latest rollout step by step.
`latest_attempt` finds its metric checks, for the plots. `output_history` fetches from the remote and
`reviews` queries the forge; the others read the local clone. `stops` finds all workloads' aborts and
rollbacks, for the log and the notifications.
"""
