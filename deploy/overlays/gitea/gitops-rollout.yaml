# The Secret gitops-rollout-git holds `username` and `password` (a token that may push to the output and open pull requests):
#   kubectl -n gitops-rollout create secret generic gitops-rollout-git --from-file=username --from-file=password
pipelines:
- name: default
  source:
    url: https://git.example.com/team/specs
    branch: main
    paths: [specs]
  output:
    url: https://git.example.com/platform/rollouts
    branch: main
    root: rollouts
  credentials:
    source:
      usernameFile: /run/secrets/gitops-rollout/username
      passwordFile: /run/secrets/gitops-rollout/password
    output:
      usernameFile: /run/secrets/gitops-rollout/username
      passwordFile: /run/secrets/gitops-rollout/password
  forge:
    type: gitea
  defaultNamespace: serving
identity:
  name: gitops-rollout
  mail: gitops-rollout@example.com
interval: 30s
listen: 127.0.0.1:8080  # for a port forward; an Ingress needs 0.0.0.0:8080 and auth
jitter: 5s
cache: /var/cache/gitops-rollout
