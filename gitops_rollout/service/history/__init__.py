"""Read a workload's past from the output branch, for the `history` command and the dashboard.

Start with `output_history`, which opens a read-only view of the branch (`OutputHistory`) and reads a
workload's recorded revisions. `folder_changes` walks the branch's commits, and `events` builds the audit log
from them. `since` parses the start of its period, and `reviews` adds the mergers and approvers known to the
forge. `revisions` says how each revision ended, and `rollout_timeline` reconstructs the latest rollout.
`latest_attempt` finds its metric checks, for the plots. `output_history` fetches from the remote and
`reviews` queries the forge; the others read the local clone. `stops` finds all workloads' aborts and
rollbacks, for the log and the notifications.
"""
