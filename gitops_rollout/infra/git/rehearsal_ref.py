"""The short-lived branch on which `doctor` rehearses a gate."""

REHEARSAL_REF = "refs/heads/gitops-rollout/gate/_doctor/rehearsal/1"
"""It is named like a gate, so that the same rules apply. No namespace has an underscore."""
