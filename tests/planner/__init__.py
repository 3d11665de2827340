"""Tests of the pure planner, mostly run against an in-memory output branch. Start at `Stage` in `support`."""
