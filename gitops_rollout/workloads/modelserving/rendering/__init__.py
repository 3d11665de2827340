"""Build the ModelServing objects to publish.

`workload` renders one object from a revision, its controls and a partition. `parallel` supports strategy
Parallel, in which each revision is a separate object. `limits` fits fields such as `maxUnavailable` to the
published counts.
"""
