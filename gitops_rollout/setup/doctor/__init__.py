"""The checks behind `gitops-rollout doctor`: can a pipeline do its work, and what would a controller upgrade
restart?

Start at `run_doctor_checks` in `pipeline_checks`, which tests the repositories, the forge and Prometheus and
then calls the other modules. `fleet` previews the objects that will be published. Each check returns a
`Finding`.

- Git and the forge: `forge_checks` reads permissions and branch rules.
- The source: `effect_checks` reports the fields without effect.
- The cluster: `cluster_checks` and `permissions` compare it with the published objects. `sync_checks` covers
  Flux and Argo CD.
- The service's port, and the sync tool's login: `installation_checks`.
- Metrics: `metric_checks` tries each policy's queries with `series_probe`.
- `doctor upgrade`: `upgrade_impact`.

The checks query real systems; the only write is one temporary branch.
"""
