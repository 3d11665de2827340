"""Identify and count the pods of a DynamoGraphDeployment, and decide whether they can serve.

Start with `observer`, whose `GraphObserver` groups live pods into replicas. `frontend_readiness` checks that
a frontend serves its workers' models; its HTTP requests go through a callback, so nothing here does I/O.
`live_object` reads a cluster object for comparison with Git. `pod_labels` predicts labels and the serving
endpoint, and `metrics` describes the components for Prometheus queries.
"""
