"""Rollout policies: the RolloutPolicy, RevisionRollout and Freeze documents, and the values that they
produce.

Start with `Policy` in `policy`, the effective policy of one workload. Its parts are in `steps`, `amounts`,
`checks`, `calendar`, `gateway`, `soak`, `probe`, `strategy` and `router_settings`. A document is validated by
the pydantic models in `schema`, `calendar_schema`, `checks_schema` and `gateway_schema`, converted by
`parsing`, and combined with the other applicable documents by `merge`. A field is declared on `Policy`, with
the tools of `fields`. `chart_release_schema` is the model of a ChartRelease, and `probe_requests` parses
ProbeRequests. `crds` generates the CRDs from the models, and `weakening` reports where a new policy protects
less than the old one. `skipped_steps` reports the same for a rollout that skips steps. No I/O.
"""
