"""React to commits that others made on the output branch.

Start with `merges`, which applies a merged gate. `reverted_approvals` handles a reverted merge.
`candidate_edits` and `manual_edits` handle manual edits during and outside a rollout. `orphans` removes
objects that were committed without approval.
"""
