"""Reconcile the pass-through objects: ConfigMaps, Services and other manifests published beside the
workloads.

Start with `passthrough`, which compares them with the output (`PassThrough`) and computes the file changes.
`stored_objects` reads the output for the workloads that a pass did not plan. These modules read the local
clone and push nothing.

- Removed objects: `still_needed` finds those that a workload still references, and `packed_needs` stores the
  references compactly. `former_products` keeps a Secret whose producer was pointed at another name.
- ConfigMaps: `config_maps` holds the plain name of a versioned one for running pods, with `plain_name_cache`.
- Routes: `routes_and_folders` finds source routes that generated ones replace or conflict with, and the
  folders that the aggregate kustomizations list. `shared_routes` removes the rules that were taken over, and
  `attached_policies` extends a gateway's policies to the generated routes.
- Services: `service_publishing` writes the selectors that follow a rollout, and `service_move` moves those
  Services to their own folder.
- Other rewrites: `autoscalers` points autoscalers at the current object. `rendered_origins` stops a
  HelmRelease or Application whose chart the pipeline renders.
- Becoming a workload and back: `new_kinds` moves an object into a workload's folder, and `opted_out` out of
  it. `running_templates` then avoids a restart. `unknown_kinds` leaves another build's workloads alone.
- Freezes: `frozen_servers` holds the new pods of a model server without a policy.
- Flux's variables: `open_variables` withholds an object from a sync that would not substitute them.
- Indexes: `written_references` has the objects' references, and `published_senders` the senders of requests.
- Warnings only: `ungated_config` and `renames`.
"""
