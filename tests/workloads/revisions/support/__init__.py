"""Helpers that build revision histories and random workload lifecycles."""
