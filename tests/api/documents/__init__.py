"""Tests of reading and writing YAML and JSON."""
