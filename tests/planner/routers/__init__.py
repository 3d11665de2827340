"""Tests of router policies: bindings, versions, delivery and their order within a rollout."""
