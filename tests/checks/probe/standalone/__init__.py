"""Tests of the probe outside a rollout."""
