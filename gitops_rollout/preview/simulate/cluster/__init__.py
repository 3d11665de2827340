"""The simulated Kubernetes cluster, apart from the workload controllers.

`sync_agent` (Argo CD or Flux) applies `manifests` from the output branch to the `api_server`; start there.
`gateway` turns the live route into a traffic split and tracks requests in flight, `routers` models routers
with a management API, and `pod_status` the kubelet's reports. `api_view` presents all this as Kubernetes
objects to the production observer.

`scheduler` places pods in a finite pool of GPUs, `nodes` gives them a node, and `model_loading` keeps them
unready while they load. `service_traffic` divides a Service's requests. `controller_counts` models what a
sync does to replica counts that a controller has set.
"""
