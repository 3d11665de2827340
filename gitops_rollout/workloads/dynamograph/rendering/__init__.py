"""Build the DynamoGraphDeployment objects to publish under each rollout strategy.

Start with `workload`, which renders one graph. `in_place` adds per-component partitions for strategy InPlace.
`parallel` names and scales the separate graphs of strategy Parallel, and `router_only` lets a new graph reuse
existing workers. `strategies` exposes these through the `ParallelObjects` and `ComponentPartitions`
protocols. `own_name` updates a renamed graph's references to itself.
"""
