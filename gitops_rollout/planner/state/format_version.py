"""The versions of the stored output, apart from the model so that `--version` starts quickly."""

FORMAT = 8
"""The version of the rollout file's format. Raise it with every new key or value, in the policy too.

A release takes a file with a key that it does not know for damaged, and restores an earlier state. Only a
higher format makes it leave the workload alone.
"""
RENDERER = 1
"""The version of the rules by which the output's objects are rendered."""
