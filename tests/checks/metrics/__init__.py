"""Tests of metric checks: queries, verdicts and the Prometheus client."""
