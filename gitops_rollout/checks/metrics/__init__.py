"""Evaluate a rollout's metric checks against Prometheus.

Checks run during a step's soak, the time that must pass before the next gate opens. Start with
`MetricsObserver` in `observer`, which calls `evaluate` for each check. `preset_check` handles the built-in
checks (presets), and `custom_check` the queries that users write.

- Reading metrics: `preset_queries` has the PromQL and returns `counts`, which `units` converts to requests.
  `stored_labels` chooses how to select pods, and `exported_engines` detects their engine.
  `series_origin` detects series of another cluster, and `deleted_pods` keeps it from doubting our own.
- Statistics: `comparisons` derives limits from stable, and `significance` rules out chance.
- Errors: `lost_requests` compares refused and unfinished requests, and `client_mistakes` allows for bad ones.
  `silence` detects a candidate that completes nothing, and `answer_endings` one whose answers end wrongly.
- Latency: `work` and `equal_work` allow for unequal load and caches, and `sizing_load` for load that the
  rollout causes. `token_time` handles engines without a histogram.
- Too few requests: `low_traffic` judges a small sample, and `starvation` times out an undecided check.
  `unscraped` detects a workload that Prometheus lacks altogether.
- `soak: Auto`: `early_pass` passes early.
- Draining: `in_flight_query` counts running requests, and `arrivals` new ones.
- Display: `wording` formats values, and `check_series` measures a check over time for the dashboard.

The presets' metric names are in the `api` package. Only `prometheus_client` does I/O itself; `observer` calls
it through the `Metrics` protocol.
"""
