"""Tests of Cluster proof, checks, soak clocks and candidate health."""
