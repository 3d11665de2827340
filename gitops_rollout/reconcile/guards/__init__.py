"""The safety rules around the planner, which the service and the simulator share. No I/O.

Start with `decide`, which applies all of them in order. They read the cluster and Git only through the
protocols in `surroundings`.

- `derived_policy` derives the policy for a revision that is first offered.
- `controller_hold` stops a rollout that its controller's version cannot continue safely.
- `former_names` postpones a restart that a kustomize rename would cause.
- `recorded_budgets` leaves Grove's update budgets where an earlier release recorded them.
- `stable_guard` keeps the pods of stable that nothing could replace. `stranded_senders` finds the reasons.
- `running_revisions` keeps the records of revisions that pods still run.
- `dry_run` holds a step that the API server refuses.
- `uncounted_groups` holds routed steps in place whose autoscaled groups no cluster shows.
- `unrecorded_pods` holds an update in place of pods that Kthena has no record of.
- `smaller_workers` holds a rollout in one object whose planned workers would lose GPUs.
- `count_guard` holds the gate `replicas` until the count has another owner.
- `config_warning` warns that a rollout does not cover a workload's ConfigMaps.

`recovery` rebuilds a lost rollout file. The other rules belong to larger features:

- A full cluster: `room_guard` stops a serving pod only if its successor will get the room, and
  `lower_count` does the same for a lower count. `turns` lets rollouts take turns, each described as a
  `contender`. `serving_first` keeps freed GPUs from other canaries. `neighbours` withdraws a canary for a
  workload that lacks replicas, which `managed_pods` finds.
- Services: `service_discovery` finds those that follow a rollout, and `selector_overlap` lets one select both
  revisions for a while. `address_hand_back` leaves a graph's Service to its operator again after an abort.
- Routes: `policy_guard` and `idle_routes` keep requests away until a gateway's policies apply. `targets`
  finds the revisions that a user's own route reaches.
- Without Git: `outage` judges a rollout from the last known commit, and `live_changes` selects the part of an
  abort that may reach the cluster. `stop_marks` records that abort afterwards.
- Adoption: `adopted_pods` tells adopted pods from their successors.
- Deferred edits: `deferred_edits` records the fields of other objects that a revision still needs.
"""
