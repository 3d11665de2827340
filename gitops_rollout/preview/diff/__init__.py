"""Compute semantic diffs for the `diff` and `history` commands, pull request previews and the dashboard.

Start with `workloads`, where `compare_workloads` compares two versions of the source (`Side`) and predicts
what a merge would restart. `objects` does the same for pass-through objects, and `revisions` compares two
recorded revisions of one workload. `policies` compares two effective policies, and `new_size` warns of the
cost of resized replicas. These are pure.

`without_policy` compares the model servers that have none, and `headline` writes the first line of a comment.

The rest reads local files for `diff` and `validate`. `locations` opens an argument, `read_side` reads it as a
pass would with its `own_settings`, and `unread` names what that leaves out. `changed_builds` avoids building
what cannot differ, and `comparison` assembles the result of `diff`. `validation` assembles that of
`validate`, and `hand_over` reviews the repository's Flux and Argo CD objects.
"""
