"""The kind Deployment. Start with `kind`.

A Deployment is a workload only if a RevisionRollout names it, and it rolls out only under strategy Parallel.

`manifest` splits a Deployment into its revision and its controls. `defaults` and `restarts` remove the API
server's defaults and other tools' restart marks, which make no revision. `check` validates the Deployment and
its policy, and `observer` counts its pods.
"""
