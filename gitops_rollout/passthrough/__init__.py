"""Compare pass-through objects, and decide which removed ones a workload still needs.

Pass-through objects are the ConfigMaps, Services and other manifests beside the workloads. They are published
without a gate, but one that was removed from the source stays published while a workload needs it.

Start with `Dependencies` in `dependencies`. It searches the references that `references` extracts from
objects and `workload_needs` from revisions. `replacement` tells whether another route or Service takes over.
`normalization` makes equivalent spellings equal, `deletion_confirmations` resolves the `confirmDeletion`
setting, and `display_names` formats names. `selectors` and `stale_selectors` find the objects that would lose
their pods in a rollout. These modules do no I/O.
"""
