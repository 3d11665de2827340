# The base only uses Git, so this account has no permissions and its token is not mounted. Components add both.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gitops-rollout
automountServiceAccountToken: false
