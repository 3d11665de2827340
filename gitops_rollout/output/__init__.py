"""Read the output branch, and render the files that are published on it.

`listing` shows the branch's layout and reads it at one commit (`Output`). `workload_folder` reads one
workload's folder at any commit (`WorkloadLocation`, `FolderAtCommit`). On top of that, `published_state`
finds the state from which the planner continues, even after manual edits or a force push; `own_commits` tells
it which folders are untouched. `lineage` reads a workload's earlier states, `manifests` reads the objects to
apply to a cluster, and `path_conflicts` detects users' files at generated paths. `config_map_mode` finds the
`configMaps` setting of the last pass. All of these read a local clone through the `Repository` port and never
push. The subpackage `render` produces the files, and `gates` has the branches whose merge approves a step.

`commit_message` words a pass's commits, with a `change_summary` for each workload. `attempts` reads how
earlier attempts went, and `object_names` identifies published objects. `dropped_folders` records source
folders that lost their last reference. `unrecorded_coordination` completes the revisions of earlier releases.
`other_roots` finds the outputs of other pipelines on the branch.
"""
