"""Rollouts on nodes with a fixed number of GPUs, under the real kube-scheduler."""
