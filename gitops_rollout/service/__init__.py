"""The long-running service behind `gitops-rollout run`, which polls every pipeline and reports on it.

`pipeline` connects one pipeline and runs a pass over it, also for commands. For the service, start at
`Service.run` in `main_loop`. `JobScheduler` in `scheduler` decides when a pass runs, and `ServiceJobs` in
`jobs` runs it and records the result. `trigger` starts a pass early on behalf of webhooks and
`cluster_watches`. `sharding` divides the pipelines among replicas, `settings_reload` follows the settings
file, and `liveness` tracks the passes. `steady_scheduler` keeps their pace when the clock is set.
`urgent_passes` publishes aborts during a long pass, and `outages` watches the workloads whose pods no pass
reads.

The results are served by `dashboard` and `metrics` through the listeners in `http`, and sent out by
`notifications`. `history` reads the audit log of a workload. `trigger`, `liveness` and `sharding` do no I/O
of their own.
"""
