"""The stored format's number, apart from the model so that `--version` starts quickly."""

FORMAT = 7
"""The version of the rollout file's format. Raise it with every new key or value, in the policy too.

A release drops the keys that it does not know, then takes the file for damaged and restores an earlier state.
Only a higher format makes it leave the workload alone.
"""
