"""Tests of the caches on the local disk."""
