"""Tests of the simulator, and complete rollouts run in it."""
