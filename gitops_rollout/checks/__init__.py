"""Judge whether a candidate is good.

`metrics` evaluates its metric checks against Prometheus, and `probe` sends it test requests. The planner sees
only their verdicts. Policies declare checks in `api.policy`, and `cluster.observe` judges whether pods are
healthy.
"""
