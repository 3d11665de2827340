"""Kind-independent types that describe a workload's pods.

Start with `observer`, whose `WorkloadObserver` protocol groups live pods into replicas. `endpoint` describes
the pods that routes send traffic to, and `pod_labels` the labels by which other objects select them.
`owner_label` ties a pod to its Deployment, and `ports` predicts the container behind a Service's port.
`selector_index` finds the Services that may select some pods. Nothing here contacts a cluster.
"""
