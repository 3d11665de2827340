"""Let the cluster's own validation take part in a pass.

`server_dry_run` asks the API server whether it accepts a step. `unread_crd` keeps a workload from being
reported as refused only because the cluster's CRD cannot be read.
"""
