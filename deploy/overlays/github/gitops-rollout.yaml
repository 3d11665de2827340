# The Secret gitops-rollout-git holds `app.pem`, the private key of your GitHub App:
#   kubectl -n gitops-rollout create secret generic gitops-rollout-git --from-file=app.pem
pipelines:
- name: default
  source:
    url: https://github.com/acme/specs
    branch: main
    paths: [specs]
  output:
    url: https://github.com/acme/rollouts
    branch: main
    root: rollouts
  credentials:
    source:
      githubApp: {id: Iv23liAbCdEf, keyFile: /run/secrets/gitops-rollout/app.pem}
    output:
      githubApp: {id: Iv23liAbCdEf, keyFile: /run/secrets/gitops-rollout/app.pem}
  forge:
    type: github
  defaultNamespace: serving
identity:
  name: gitops-rollout
  mail: gitops-rollout@example.com
interval: 30s
listen: 127.0.0.1:8080  # for a port forward; an Ingress needs 0.0.0.0:8080 and auth
jitter: 5s
cache: /var/cache/gitops-rollout
