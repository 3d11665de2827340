"""Validation shared by all workload kinds.

Start with `validator`, whose `Validator` runs a kind's rules over a document. `names` has Kubernetes' naming
rules. `pod_templates` and `pod_creation` repeat the checks that the API server makes only when a pod is
created, so that mistakes surface before a running pod is deleted.

`policy_rules` has the shared rules for policies. `upstream` decides when a rule copied from a controller
applies, and `unused_relaxations` finds relaxed rules without effect.
"""
