"""Tests that the invariants hold under faults, and that they catch planner bugs."""
