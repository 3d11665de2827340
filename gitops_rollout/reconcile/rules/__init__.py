"""The safety rules around the planner, which the service and the simulator share. No I/O.

Start with `decide`, which applies all of them in order. They read the cluster and Git only through the
protocols in `surroundings`.

- `controller_hold` stops a rollout that its controller's version cannot continue safely.
- `former_names` postpones a restart that a kustomize rename would cause.
- `stable_guard` keeps the pods of stable that nothing could replace. `stranded_senders` and `growth` find
  the reasons for that.
- `running_revisions` keeps the records of revisions that pods still run.
- `dry_run` holds a step that the API server refuses.
- `config_warning` warns that a rollout does not cover a workload's ConfigMaps.
"""
