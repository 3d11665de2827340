# Permissions for observing a cluster (`cluster:` in the settings). They are read-only, and exclude Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-rollout-observe
rules:
- apiGroups: [workload.serving.volcano.sh]
  resources: [modelservings]
  verbs: [get, list, watch]
- apiGroups: [nvidia.com]
  resources: [dynamographdeployments]
  verbs: [get, list, watch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [httproutes, referencegrants, gateways, gatewayclasses]
  verbs: [get, list, watch]
- apiGroups: [inference.networking.k8s.io, inference.networking.x-k8s.io]
  resources: [inferencepools]
  verbs: [get, list, watch]
- apiGroups: [networking.serving.volcano.sh]
  resources: [modelroutes, modelservers]
  verbs: [get, list, watch]
- apiGroups: [apps]
  resources: [controllerrevisions]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services, pods]
  verbs: [get, list, watch]
# A Deployment may be a workload, or the endpoint picker that an InferencePool needs before it gets traffic.
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, list, watch]
- apiGroups: [networking.istio.io]
  resources: [destinationrules]
  verbs: [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
# A parallel rollout of an autoscaled workload follows its autoscaler.
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs: [get, list, watch]
- apiGroups: [keda.sh]
  resources: [scaledobjects]
  verbs: [get, list, watch]
- apiGroups: [http.keda.sh]
  resources: [httpscaledobjects]
  verbs: [get, list, watch]
- apiGroups: [workload.serving.volcano.sh]
  resources: [autoscalingpolicies, autoscalingpolicybindings]
  verbs: [get, list, watch]
# Optional: find the quota that keeps a revision's pods from being created.
- apiGroups: [""]
  resources: [resourcequotas]
  verbs: [list]
# Optional: check that a successor will get the GPUs of a serving pod, before that pod stops.
- apiGroups: [""]
  resources: [nodes]
  verbs: [list]
- apiGroups: [scheduling.k8s.io]
  resources: [priorityclasses]
  verbs: [list]
- apiGroups: [scheduling.volcano.sh]
  resources: [queues, podgroups]
  verbs: [list]
- apiGroups: [karpenter.sh]
  resources: [nodepools, nodeclaims]
  verbs: [list]
# Optional: tell why a pod cannot start or was killed, that a queue holds it, or that a node is coming for it.
- apiGroups: [""]
  resources: [events]
  verbs: [list]
- apiGroups: [kueue.x-k8s.io]
  resources: [workloads]
  verbs: [list]
# Optional: find the selectors that would lose the pods of a renamed workload.
- apiGroups: [networking.k8s.io, policy, monitoring.coreos.com]
  resources: [networkpolicies, poddisruptionbudgets, podmonitors]
  verbs: [list, watch]
# Optional: find the other ways in that a rollout would strand, or that bypass its steps.
- apiGroups: [gateway.networking.k8s.io, networking.k8s.io, networking.istio.io, monitoring.coreos.com]
  resources: [grpcroutes, ingresses, virtualservices, servicemonitors]
  verbs: [list, watch]
# Adoption compares a running workload's ConfigMaps with the source's.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get, list, watch]
# Optional: find the policies that are attached to a route or a backend before it is replaced. The list of CRDs
# tells which kinds can be. If one of them is missing here, replacing a route needs a merge.
- apiGroups: [gateway.networking.k8s.io, gateway.networking.x-k8s.io]
  resources: [backendtlspolicies, backendlbpolicies, xbackendtrafficpolicies]
  verbs: [list]
- apiGroups: [inference.networking.x-k8s.io, llm-d.ai]
  resources: [inferenceobjectives, inferencemodelrewrites, inferencemodels]
  verbs: [list]
- apiGroups: [gateway.envoyproxy.io, aigateway.envoyproxy.io]
  resources: [securitypolicies, backendtrafficpolicies, clienttrafficpolicies, envoyextensionpolicies,
    envoypatchpolicies, backendsecuritypolicies]
  verbs: [list]
- apiGroups: [agentgateway.dev, gateway.kgateway.dev]
  resources: [agentgatewaypolicies, trafficpolicies, backendconfigpolicies, httplistenerpolicies, listenerpolicies]
  verbs: [list]
- apiGroups: [security.istio.io, networking.istio.io, telemetry.istio.io, extensions.istio.io]
  resources: [authorizationpolicies, requestauthentications, envoyfilters, telemetries, wasmplugins]
  verbs: [list]
- apiGroups: [networking.gke.io]
  resources: [healthcheckpolicies, gcpbackendpolicies, gcpgatewaypolicies]
  verbs: [list]
- apiGroups: [gateway.k8s.aws]
  resources: [targetgroupconfigurations]
  verbs: [list]
- apiGroups: [gateway.nginx.org, kuadrant.io]
  resources: [clientsettingspolicies, observabilitypolicies, upstreamsettingspolicies, authpolicies,
    ratelimitpolicies, tokenratelimitpolicies, dnspolicies, tlspolicies]
  verbs: [list]
# Optional: `status` and `doctor` show why Flux or Argo CD does not sync, and who else applies the objects.
- apiGroups: [kustomize.toolkit.fluxcd.io, helm.toolkit.fluxcd.io, source.toolkit.fluxcd.io]
  resources: [kustomizations, helmreleases, gitrepositories]
  verbs: [list]
- apiGroups: [notification.toolkit.fluxcd.io]
  resources: [alerts, receivers]
  verbs: [list]
- apiGroups: [argoproj.io]
  resources: [applications, applicationsets, appprojects]
  verbs: [list]
---
# Lets the service query the frontends of Dynamo graphs through the API server. It reaches any pod, so bind it
# only in the namespaces that have a graph.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-rollout-ask-frontends
rules:
- apiGroups: [""]
  resources: [pods/proxy]
  verbs: [get]
---
# Lets the service keep the end of a failed pod's log. Logs may hold prompts, so nothing binds this role for you.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-rollout-read-logs
rules:
- apiGroups: [""]
  resources: [pods/log]
  verbs: [get]
