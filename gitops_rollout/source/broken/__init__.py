"""Decide which workloads a broken file, build or policy document concerns.

`outlines` recognises objects in text that cannot be parsed. `search` applies that to everything that a commit
failed to deliver, and `suspects` matches the results with workloads. They can hold a rollout, but never
supply a policy or permit a deletion.
"""
