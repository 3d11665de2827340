"""Identify and count the pods of a ModelServing.

Start with `observer`, whose `ServingObserver` groups live pods into replicas. `pod_labels` predicts labels
and the serving endpoint, and `metrics` describes the roles for Prometheus queries. `in_place_state` reads the
progress of a pod's update in place. `unrecorded_pods` finds the pods that Kthena cannot update.
Nothing here contacts a cluster.
"""
