"""A one-node Kubernetes with a real kubelet, for `make test-node`."""
