"""Tests of the rollout timeline and its SVG rendering."""
