# The Secret gitops-rollout-git holds `token`, which may read the specs, push to the output and open merge requests there:
#   kubectl -n gitops-rollout create secret generic gitops-rollout-git --from-file=token
pipelines:
- name: default
  source:
    url: https://gitlab.com/acme/serving/specs
    branch: main
    paths: [specs]
  output:
    url: https://gitlab.com/acme/serving/rollouts
    branch: main
    root: rollouts
  credentials:
    source:
      passwordFile: /run/secrets/gitops-rollout/token
    output:
      passwordFile: /run/secrets/gitops-rollout/token
  forge:
    type: gitlab
  defaultNamespace: serving
identity:
  name: gitops-rollout
  mail: gitops-rollout@example.com
interval: 30s
listen: 127.0.0.1:8080  # for a port forward; an Ingress needs 0.0.0.0:8080 and auth
jitter: 5s
cache: /var/cache/gitops-rollout
