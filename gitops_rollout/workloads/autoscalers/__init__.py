"""The autoscalers of Kubernetes, KEDA and Kthena, and the replica counts that they own.

`targets` reads and rewrites an autoscaler's references to workloads, and `metric_selectors` the object names
in its metrics. `counts` decides which counts of a workload can be autoscaled in a parallel rollout.
"""
