"""Run one pipeline: connect its repositories, forge and cluster, and do a pass over them.

Start with `PipelineRunner.run_pass` in `runner`, which lists the steps of a pass from top to bottom. `wiring`
and `forge_wiring` construct the objects that those steps use, and `connections` opens each outside system
from its settings. `settings_file` loads those settings, with this machine's `local_files`. `diagnosis` finds
a pipeline's failures without running a pass, and `settings_drift` compares Git's settings with the service's.
All of these modules do I/O.

`single_pass` runs the pass of a command such as `once`. `borrowed_cache` copies a cache that another pass has
locked. `schemas` chooses each kind's schema, from `crd_files`, the cluster or the bundled ones.
`other_pipelines` reads the pipelines that `after` connects with this one. `unowned_roots` warns of
published folders that have lost their pipeline. `outage_watch` goes on without the output branch, and
`outage_log` keeps its findings. `old_owners` warns of sync objects that apply the source beside the output.
"""
