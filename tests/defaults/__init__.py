"""Workloads without a policy, or with the shortest one."""
