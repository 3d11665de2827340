"""Tests of the rollout strategies. Those of the Whole strategy are directly in this folder."""
