"""Gates as Git branches. Each rollout step is a branch with one commit, and merging it approves the step.

Start with `branches`, which reads the gate branches and plans which to create, rebuild or delete. `metadata`
has the types for a gate read from Git (GateBranch) and for its trailers (GateMetadata). `manual_edits`
distinguishes a user's edits from "Update branch". `groups` combines the gates of several workloads into one.
`blocking_branch` explains a branch name that Git cannot create. A gate's wording is in `text`.

`branches` and `manual_edits` read through the Repository protocol, and the rest is pure. Nothing here pushes
or calls a forge.
"""
