"""Tests of ModelServing rollouts by partition, of groups or of roles."""
