"""Decide what `init` proposes: the pipelines, a canary for each workload, and the text of the files."""
