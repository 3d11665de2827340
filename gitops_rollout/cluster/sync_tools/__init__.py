"""Flux and Argo CD as seen in a cluster: what they sync, why they fail, and how to take objects from them.

Start at `syncers`, which reads their objects. `owners` finds those that hold objects of the output without
syncing it, `edits` builds the patches that end this, and `messages` describes both. Those three are pure.
`holds` and `lacking_fields` add the reasons not to take from an owner, and `hand_over` sends the patches, for
`adopt --take`. `giving_back` reverses them, and `unretired` finds the owners that Git would start again.
`self_heal` finds the last sync of a stopped Application. `sync_requests` asks the tools to sync a new commit
at once. `sync_cluster` reads them in another cluster. `pausing` builds the commands that pause and resume
one. `rolling_sync` finds the Applications that wait for a skipped one.

`sync_state` gives the planner the sync's status. `live_variables` substitutes Flux's variables for `adopt`.
"""
