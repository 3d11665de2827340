"""Tests of Kubernetes semantic equality, semantic diffs and resource quantities."""
