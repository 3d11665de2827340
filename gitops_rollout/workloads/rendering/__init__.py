"""Labels and annotations for published objects, shared by all workload kinds.

`injection` defines the revision labels added to pod templates. `metadata` adds and removes them, and filters
out the bookkeeping of deployment tools. `prune_protection` keeps Argo CD and Flux from deleting an object.
"""
