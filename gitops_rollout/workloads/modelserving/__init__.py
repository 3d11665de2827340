"""Kthena's ModelServing as a workload kind.

A ModelServing runs `replicas` serving groups. Each group has instances of every role, and an instance is one
entry pod plus its worker pods. Start with `kind`, whose `ModelServingKind` delegates to `validation`,
`revision`, `rendering` and `observation`.

`schema` lists the fields and defaults, `manifest` is a view of one document, and `int_or_percent` resolves
partitions and limits. `controllers` records how each Kthena version behaves, and `guarantees` derives from
that which rollout steps are safe. The only I/O is `schema` loading the bundled CRD.
"""
