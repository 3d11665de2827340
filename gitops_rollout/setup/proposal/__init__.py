"""Decide what `init` proposes: the pipelines, a canary for each workload, and the text of the files.

Start with `result`, which defines the request and the proposal. Each rollout comes from `source.derivation`.
No I/O.

- Pipelines: `layout` groups folders, and `settings` fills in the settings. `order` chooses the first
  production cluster, and `home` the service's. `cluster_labels` finds each cluster's series in a shared
  Prometheus.
- Policies: `choices` finds the fields that cannot be derived, and `policy_file` writes them.
- Text: `advice` adds notes to a rollout, `probe` those on the probe, and `summary` describes the proposal.
"""
