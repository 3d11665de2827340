"""Tests of rollouts that replace only the routers of a graph and share its workers."""
