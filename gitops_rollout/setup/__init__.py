"""Set up an installation, check it, and leave it: the work of `init`, `install`, `doctor` and `export`.

For `init`, start with `planner`, which inspects a repository and a cluster and proposes settings and
policies. The decisions are in `proposal`, which is pure, and the sub-package `init` writes the result.

- The repository: `repository` opens it, and `source.survey` reads it. `synced` starts from the folders that
  Flux or Argo CD deploys.
- Charts: `releases` proposes ChartReleases, and `remote_charts` finds the model servers in remote charts.
- Live systems: `live_cluster` reads the cluster, and `live_metrics` asks Prometheus. `shared_prometheus`
  tells the clusters in it apart.
- The files: `policies` chooses each workload's policy. `extend_settings` adds to existing settings, and
  `deploy` generates the installation.
- Warnings: `left_out` finds the workloads that remain, and `source_warnings` the values that would not reach
  the cluster as expected.

`install` applies the installation, and `retirement` records a hand-over in Git. `doctor` checks that a
pipeline can do its work, and `sync_secrets` judges a sync tool's login. `export` is the way out again.
"""
