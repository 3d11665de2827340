"""The service's own Prometheus metrics. The metric checks of rollouts are in `checks.metrics`.

Start at `MetricsStore` in `store`, which defines the counters and per-pipeline gauges and is updated after
each pass. `workload_metrics` defines the per-workload gauges. Neither does I/O. `endpoint` serves /metrics,
and `parking` reads the cluster to count the restarts that a parked partition avoided.
"""
