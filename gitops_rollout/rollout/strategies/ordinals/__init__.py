"""The default strategy: one object whose replicas below the partition stay on stable, as in a StatefulSet.

An ordinal is the number of a replica or ServingGroup. `strategy` defines `Ordinals`. It delegates to
`next_gate`, `partition` and `scaling`, which the InPlace strategy reuses.
"""
