"""Tests that apply to both workload kinds, and the helpers that the tests of each kind share."""
