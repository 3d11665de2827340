"""Pairs of real servers on which the probe is measured. `python -m tests.bench.probe_cases` runs them."""
