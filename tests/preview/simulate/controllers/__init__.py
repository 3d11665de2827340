"""Tests that the simulated Kthena and Dynamo controllers behave like the real ones."""
