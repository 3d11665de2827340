"""Rollout policies: the RolloutPolicy, RevisionRollout and Freeze documents, and their effective values.

Each field is declared once, on a frozen pydantic model. Start with `policy`. Its parts are in `steps`,
`amounts`, `soak`, `checks` (with `check_entries` and `check_limits`), `probe`, `calendar`, `strategy`,
`router_settings` and `gateway`. `gateway_schema` has the fields from which a route is resolved.

`parsing` reads a document, and `merge` combines those that apply to a workload with its `derivation`.
`freezes` and `probe_requests` read the other kinds, and `chart_release_schema` models a ChartRelease.

`fields` derives the stored form from the models, and `short_form` shortens it for digests and reports. `crds`
generates the CRDs, and `weakening` reports where a new policy protects less than the old one. `skipped_steps`
reports the same for a rollout that skips steps. No I/O.
"""
