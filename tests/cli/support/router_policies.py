"""Policies for a graph that differ in the contract between its router and its workers."""

POLICY_TEMPLATE = """
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: dgd/chat
  strategy: NewGraph
  renamesGraph: Accepted
  compatibility: [{edge: [router, worker], contract: CONTRACT}]
  gateway: {parentRefs: [{name: edge}], component: Frontend, implementation: istio}
"""
CONTRACT_ONE_POLICY, CONTRACT_TWO_POLICY = (
    POLICY_TEMPLATE.replace("CONTRACT", "one"),
    POLICY_TEMPLATE.replace("CONTRACT", "two"),
)
