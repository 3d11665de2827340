"""Scenarios, planner mutations and harnesses for the simulator tests."""
