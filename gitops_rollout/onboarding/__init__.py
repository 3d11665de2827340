"""The work behind `init`: inspect a repository and a cluster, and propose settings and canary policies.

Start with `planner`, which ties the other modules together. The decisions are in `proposal`, which is pure.
Nothing here writes a file.

- The repository: `repository` reads it, and `survey` runs the source reader (and so kustomize and helm).
  `synced` starts from the folders that Flux or Argo CD deploys.
- Charts: `releases` judges them, and `remote_charts` finds the model servers in remote ones.
- Live systems: `live_cluster` reads the cluster, and `live_metrics` asks Prometheus. `shared_prometheus`
  tells the clusters in it apart.
- The files: `policies` chooses each workload's policy. `extend_settings` adds to existing settings, and
  `deploy` generates the installation.
- Warnings: `left_out` finds the workloads that remain, and `source_warnings` the values that would not reach
  the cluster as expected.

`retirement` records a hand-over in Git.
`export` is the way out again. `repository_diff` lets `diff` find model servers in the same way.
"""
