"""The parallel (blue/green) strategy: one object for each revision.

`strategy` defines `Parallel`. `creation` names the candidate's object, `next_gate` turns a move into a gate,
and `lifecycle` shuts the objects down. `sizing` finds the components to divide, and `manual_edits` handles
replica counts that users changed on the output branch. `no_surge` and `downtime` are for a cluster without
spare GPUs. `surge` forecasts the most extra pods and GPUs.
"""
