"""Apply the output branch to a cluster and prune removed objects, for pipelines with `apply: true`.

Start with `apply_output_branch` in `branch`. It calls `folder` for each changed folder, which calls
`single_object` for each manifest. `prune` then deletes the objects whose files are gone, as `prune_rules`
decides.

An inventory in the cluster lists the applied objects: `inventory` has its types, `inventory_config_maps` its
storage format, and `inventory_reader` loads and migrates it. `ownership`, `field_conflicts`, `restriction`,
`ordering` and `run_to_completion` hold the other rules. `followed_services` recognises the Services that
count as traffic. `results` and `messages` report the outcome. `adoption` implements the `adopt` command, and
`unfinished` diagnoses an incomplete apply. `emergency` applies an abort that cannot be pushed.

The cluster is reached only through the `Applier` protocol in `port`. `inventory`, `inventory_config_maps`,
`ownership`, `prune_rules`, `ordering`, `run_to_completion`, `results` and `messages` do no I/O.
"""
