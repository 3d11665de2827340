"""The kind Deployment. Start with `kind`.

A Deployment is a workload only if a RevisionRollout names it, and it rolls out only under strategy Parallel.
"""
