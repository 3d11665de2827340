"""Read workload specs, policies and pass-through objects from a commit of the source repository.

Start with `SourceReader` in `reader`, which produces a `Source` (`parsed_source`) in three stages:

1. `file_discovery` and `symlinks` find the files. `kustomize` builds folders and `helm` renders charts, both
   through `confined_process`.
2. `cached_parser` parses the results, and `classify` turns each document into a `SourceItem` (`items`).
3. `duplicates`, `name_collisions` and `restriction_enforcement` check the documents together, the last
   against the pipeline's `restriction`.

`passthrough` compares the objects that are no workloads, and `survey` reads a repository that no pipeline
reads yet. `derivation` supplies the fields that a policy leaves out.

The other modules answer questions about a `Source`. `policy_requirements` and `lint` check a
workload's merged policy, and `ineffective` finds what has no effect on any workload. `config_maps` and
`unversioned_config` look up the ConfigMaps that pods use. `counterparts` matches the workloads of two
pipelines. `hydrator` finds the commit behind a rendered branch, and `change_search` the one that last changed
a workload.

- Deployments: `opt_in` makes workloads of those that a RevisionRollout names. `model_servers` recognises
  those that run an engine.
- Unreadable files: `broken` decides which workloads they concern, and `workload_mentions` recognises a
  workload without parsing.
- Flux and Argo CD: `sync_folders` finds the objects that apply each folder, and `sync_overlays` expresses
  their changes as a kustomization. `application_sets` generates Applications, with `go_template`.
  `retired_owners` reads the record of those that a hand-over has retired. `flux_scalars` finds the unquoted
  values that Flux reads differently.

Only the first stage runs programs. The other modules at most read the local clone and use the cache.

`withheld_secrets` refuses a withheld Secret that pods need.
"""
