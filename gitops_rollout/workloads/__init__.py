"""The workload kinds (ModelServing, DynamoGraphDeployment and Deployment), their revisions and their routes.

The rest of the program sees a kind only through the `Kind` protocol. Start with `protocol`, which also
defines the terms "source text" (the fields that make a revision) and "controls" (replicas, partition and the
like). `registry` looks kinds up, `guarantees` describes controller behaviour, `capabilities` checks policies
and `values` reads manifests leniently. `chart_labels` keeps a Helm chart's version out of a revision, and
`config_map_diff` adds the changed lines of ConfigMaps to a kind's diff. `accelerators` counts GPUs,
`worker_counts` counts workers, and `pod_sets` lists pod templates. `autoscalers` knows which replica counts
an autoscaler owns. `replica_size` compares the replicas of two revisions, and `own_counts` stores the counts
of revisions that differ in it.

`modelserving`, `dynamograph` and `deployment` implement the protocol; `deployment` is the shortest. The first
two have the same four sub-packages. The code that they share is in `validation`, `changes`, `rendering` and
`observation`. `single_count` implements strategy Parallel for objects that scale by `spec.replicas`.
`revisions` identifies and records the revisions of any kind, and `routes` builds routes and pools. Nothing
does I/O, apart from loading the bundled CRD schemas.
"""
