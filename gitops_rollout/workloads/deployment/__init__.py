"""The kind Deployment. Start with `kind`.

A Deployment is a workload only if a RevisionRollout names it, and it rolls out only under strategy Parallel.

`manifest` splits a Deployment into its revision and its controls. `restarts` removes other tools' restart
marks, which make no revision. `check` validates the Deployment and its policy.
"""
