"""Return a workload to stable.

`machine` `evidence` `observe` `publish` `stable_capacity` `broken_replicas` `lost_workers` `shutdown_order`
"""
