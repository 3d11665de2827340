# The Secret gitops-rollout-git holds `ssh-key` (it may push to the output branch) and `known_hosts`:
#   kubectl -n gitops-rollout create secret generic gitops-rollout-git --from-file=ssh-key --from-file=known_hosts
pipelines:
- name: default
  source:
    url: ssh://git@git.example.com/serving/specs.git
    branch: main
    paths: [specs]
  output:
    url: ssh://git@git.example.com/serving/rollouts.git
    branch: main
    root: rollouts
  credentials:
    source:
      sshKeyFile: /run/secrets/gitops-rollout/ssh-key
      knownHostsFile: /run/secrets/gitops-rollout/known_hosts
    output:
      sshKeyFile: /run/secrets/gitops-rollout/ssh-key
      knownHostsFile: /run/secrets/gitops-rollout/known_hosts
  defaultNamespace: serving
identity:
  name: gitops-rollout
  mail: gitops-rollout@example.com
interval: 30s
listen: 127.0.0.1:8080  # for a port forward; an Ingress needs 0.0.0.0:8080 and auth
jitter: 5s
cache: /var/cache/gitops-rollout
