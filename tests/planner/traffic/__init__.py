"""Tests of route gates and of traffic during rollouts and rollbacks."""
