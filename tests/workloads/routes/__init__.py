"""Tests of routing settings and revision pools."""
