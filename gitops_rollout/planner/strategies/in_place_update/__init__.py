"""The strategies InPlace and Whole: the controller updates one object, which both revisions share.

Replicas whose ordinal is below the partition stay on stable, as in a StatefulSet. A whole graph counts as one
replica. `strategy` defines `InPlaceUpdate`. It delegates to `next_gate`, `partition` and `scaling`, which
`graph_partitions` reuses.
"""
