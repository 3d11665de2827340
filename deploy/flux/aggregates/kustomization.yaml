# An alternative to ../workloads.yaml, with one Kustomization for all workloads. One object that the API server
# rejects then holds up every workload, including aborts.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: flux-system
resources:
- ../source
- capacity.yaml
# Add these once the output has their folders. Flux reports a missing path as an error.
# - traffic.yaml
# - cluster.yaml
