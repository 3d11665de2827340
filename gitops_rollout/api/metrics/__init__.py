"""Knowledge about the metrics of inference engines, from which metric checks build their queries.

`engines` infers the engine (vLLM, SGLang, TensorRT-LLM, Dynamo) from a workload. `presets` lists the built-in
checks and each engine's counters for them; start there. `pod_selectors` builds the PromQL label matchers for
the pods of one revision. No I/O: `checks.metrics` runs the queries.

`router_counters` lists the request counters of routers and gateways. `comparison_queries` builds the queries
that a reviewer runs when the service has no Prometheus. `scoping` restricts any query to one cluster.
"""
