"""The ways to run the stable revision and a candidate (the revision being rolled out) at the same time.

`RolloutStrategy` in `protocol` is the interface, and `registry` selects one of its implementations:
`in_place_update`, `parallel`, or the experimental `graph_partitions`. `traits` describes them to code that
cannot import them. `bounds` works out which replicas a rollout updates, `empty_steps` keeps one of them in
each step, `candidate_size` describes its progress, and `graphs` looks up the workload objects of a revision.

`autoscaling` sizes objects through their autoscalers. For the workers of a Dynamo planner, `planned_sizes`
decides when to resize them, and `planned_counts` how to publish that. `live_ordinals` corrects a plan for
gaps in the replicas' numbers.

`pacing` divides a step in place into rounds. `own_sizes` converts between replicas of different sizes.
"""
