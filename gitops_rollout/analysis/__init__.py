"""Evaluate a rollout's metric checks against Prometheus.

Checks run during a step's soak, the time that must pass before the next gate opens. Start with
`MetricsObserver` in `observer`, which calls `evaluate_check` in `evaluate` for each check. `preset_check`
handles the built-in checks (presets) with the statistical test in `significance`. `custom_check` handles
queries that users write. `check_series` measures a check over time for the dashboard's plots.

The built-in PromQL is in `preset_queries` (errors and latency) and `in_flight_query` (draining). The presets'
metric names are in the `api` package. Only `prometheus_client` does I/O itself; `observer` calls it through
the `Metrics` protocol.
"""
