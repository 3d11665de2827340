apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: revisionrollouts.gitops-rollout.io
spec:
  group: gitops-rollout.io
  names:
    categories:
    - gitops-rollout
    kind: RevisionRollout
    listKind: RevisionRolloutList
    plural: revisionrollouts
    singular: revisionrollout
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      priority: 0
      type: string
    - jsonPath: .status.phase
      name: Phase
      priority: 0
      type: string
    - jsonPath: .status.stable
      name: Stable
      priority: 0
      type: string
    - jsonPath: .status.candidate
      name: Candidate
      priority: 0
      type: string
    - jsonPath: .status.step
      name: Step
      priority: 0
      type: string
    - jsonPath: .status.weight
      name: Weight
      priority: 0
      type: integer
    - jsonPath: .status.gate
      name: Gate
      priority: 0
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      priority: 0
      type: date
    - jsonPath: .spec.workload
      name: Workload
      priority: 1
      type: string
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: The rollout settings of one workload. They take precedence over those of its RolloutPolicy.
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The rollout settings of one workload. They take precedence over those of its RolloutPolicy.
            properties:
              adopt:
                description: How to select the pods that ran before gitops-rollout adopted the workload.
                properties:
                  revisionLabel:
                    description: A label's key and value.
                    properties:
                      key:
                        maxLength: 317
                        minLength: 1
                        type: string
                      value:
                        maxLength: 63
                        minLength: 1
                        type: string
                    required:
                    - key
                    - value
                    type: object
                type: object
              capacity:
                description: Limits on the replicas of stable and the candidate together.
                properties:
                  downtime:
                    description: 'With maxSurge: 0, stop a single replica before its successor starts. Values: Accepted.'
                    pattern: ^([Aa][Cc][Cc][Ee][Pp][Tt][Ee][Dd])$
                    type: string
                  keepStable:
                    description: Keep stable whole until the last step has passed, for an instant abort.
                    type: boolean
                  maxSurge:
                    description: Replicas beyond those desired, rounded up; as many as the steps need by default.
                    x-kubernetes-int-or-string: true
                  maxUnavailable:
                    description: Desired replicas that may be missing, rounded down; 0 by default.
                    x-kubernetes-int-or-string: true
                type: object
              checks:
                description: 'Checks of all steps: probe, errors, ttft, itl, answers, or {name, query, max, min}. By default the probe if a cluster is observed, and the presets if there is a Prometheus; [] for none.'
                items:
                  description: The name of a preset, or a mapping with the check's fields.
                  x-kubernetes-preserve-unknown-fields: true
                type: array
              cleanup:
                description: 'Parallel with a route, under Manual proof. Deadline: after the first gate `drained`, the gates that only remove unused pods and objects pass after timeouts.drain, without a merge. Values: Merge, Deadline.'
                pattern: ^([Mm][Ee][Rr][Gg][Ee]|[Dd][Ee][Aa][Dd][Ll][Ii][Nn][Ee])$
                type: string
              compatibility:
                description: Which components may serve a request in two revisions, and by what contract.
                items:
                  description: A declaration that two components can work together across revisions.
                  properties:
                    contract:
                      description: Name of the contract between both ends, such as nixl/0.7+fp8.
                      maxLength: 253
                      minLength: 1
                      type: string
                    edge:
                      description: Two components, or kinds of them, such as [prefill, decode].
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 2
                      minItems: 2
                      type: array
                  required:
                  - edge
                  - contract
                  type: object
                minItems: 1
                type: array
              deletion:
                description: 'What happens to a workload whose spec is gone. Automatic is refused under Manual proof. Values: Gate, Automatic, Keep.'
                pattern: ^([Gg][Aa][Tt][Ee]|[Aa][Uu][Tt][Oo][Mm][Aa][Tt][Ii][Cc]|[Kk][Ee][Ee][Pp])$
                type: string
              failureThreshold:
                description: 'Cluster proof: the number of restarts of one container, or losses of readiness within an hour, that roll the candidate back; 3 by default.'
                minimum: 1
                type: integer
              gate:
                description: 'Default gate of the steps: Once for derived steps if a cluster is observed, else Merge. Once and Automatic are refused under Manual proof. Values: Merge, Once, Automatic.'
                pattern: ^([Mm][Ee][Rr][Gg][Ee]|[Oo][Nn][Cc][Ee]|[Aa][Uu][Tt][Oo][Mm][Aa][Tt][Ii][Cc])$
                type: string
              gateway:
                description: The settings of the route that gitops-rollout writes and owns for this workload.
                properties:
                  backend:
                    description: 'The kind of backend for each revision; by default that of `route`. Values: InferencePool, Service.'
                    pattern: ^([Ii][Nn][Ff][Ee][Rr][Ee][Nn][Cc][Ee][-_ ]?[Pp][Oo][Oo][Ll]|[Ss][Ee][Rr][Vv][Ii][Cc][Ee])$
                    type: string
                  canaryHeader:
                    description: An exact header match.
                    properties:
                      name:
                        maxLength: 256
                        pattern: ^[A-Za-z0-9!#$%&'*+\-.^_`|~]+$
                        type: string
                      value:
                        maxLength: 4096
                        minLength: 1
                        type: string
                    required:
                    - name
                    - value
                    type: object
                  component:
                    description: The role or component that serves requests; optional if only one can.
                    maxLength: 253
                    minLength: 1
                    type: string
                  endpointPicker:
                    description: The endpoint picker of each revision's pool, in the workload's namespace.
                    properties:
                      name:
                        description: The Service of a picker that you start; {revision} is replaced by the pool's revision.
                        maxLength: 253
                        minLength: 1
                        type: string
                      port:
                        description: The port of the picker's Service; optional with template.
                        maximum: 65535
                        minimum: 1
                        type: integer
                      replicas:
                        description: The replicas of each copy; by default those of the template, and at least 1.
                        maximum: 1000
                        minimum: 1
                        type: integer
                      template:
                        description: The Deployment of a picker in the source. It is copied for each revision.
                        maxLength: 253
                        minLength: 1
                        type: string
                    type: object
                  hostnames:
                    description: The host names, as in an HTTPRoute.
                    items:
                      type: string
                    type: array
                  implementation:
                    description: 'The gateway''s name, such as istio, or its capabilities: {weightedPools: true}.'
                    x-kubernetes-preserve-unknown-fields: true
                  matches:
                    description: Which requests this workload serves, as in an HTTPRoute; all by default.
                    items:
                      x-kubernetes-preserve-unknown-fields: true
                    minItems: 1
                    type: array
                  parentRefs:
                    description: The Gateways, as in an HTTPRoute. Taken from `route` if that is set.
                    items:
                      x-kubernetes-preserve-unknown-fields: true
                    minItems: 1
                    type: array
                  targetPort:
                    description: The pods' port; by default the container port of each revision.
                    maximum: 65535
                    minimum: 1
                    type: integer
                  timeouts:
                    description: 'As in a rule of an HTTPRoute, such as {request: 1h}. A rule of `route` keeps its own.'
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              onNewRevision:
                description: 'What a new revision does during a rollout. Replace: it takes the candidate''s place. Wait: it waits until the rollout ends. Values: Replace, Wait.'
                pattern: ^([Rr][Ee][Pp][Ll][Aa][Cc][Ee]|[Ww][Aa][Ii][Tt])$
                type: string
              parking:
                description: Write partition 100% between rollouts, so that an upgrade of Kthena restarts nothing. It is refused on Kthena v0.4 and under RoleRollingUpdate.
                type: boolean
              policyRef:
                description: Name of the RolloutPolicy for everything that is not written here.
                minLength: 1
                type: string
              proof:
                description: 'How a step is confirmed. Manual: merging the next gate confirms it. Cluster: the service observes the cluster. Values: Manual, Cluster.'
                pattern: ^([Mm][Aa][Nn][Uu][Aa][Ll]|[Cc][Ll][Uu][Ss][Tt][Ee][Rr])$
                type: string
              releaseGroups:
                description: Components of a graph that serve a request in one revision.
                items:
                  description: Components that must be of the same revision to serve a request together.
                  properties:
                    components:
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      minItems: 1
                      type: array
                    name:
                      maxLength: 63
                      minLength: 1
                      type: string
                    revisionAffinity:
                      description: 'required: no request is served by two revisions. This is the only value. Values: required.'
                      pattern: ^([Rr][Ee][Qq][Uu][Ii][Rr][Ee][Dd])$
                      type: string
                  required:
                  - name
                  - components
                  type: object
                minItems: 1
                type: array
              renames:
                description: 'Parallel: the first rollout may rename the workload without a person''s merge. Values: Accepted.'
                pattern: ^([Aa][Cc][Cc][Ee][Pp][Tt][Ee][Dd])$
                type: string
              renamesGraph:
                description: 'An older spelling of renames. Values: Accepted.'
                pattern: ^([Aa][Cc][Cc][Ee][Pp][Tt][Ee][Dd])$
                type: string
              replicasFrom:
                description: 'Cluster: an autoscaler owns the replica count, once a gate has confirmed that. InPlace steps must then be percentages. By default Cluster if an autoscaler targets the workload. Values: Source, Cluster.'
                pattern: ^([Ss][Oo][Uu][Rr][Cc][Ee]|[Cc][Ll][Uu][Ss][Tt][Ee][Rr])$
                type: string
              retireDelay:
                description: 'Parallel: how long a drained object stays warm; 0 by default.'
                maximum: 0
                minimum: 0
                pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$
                x-kubernetes-int-or-string: true
              revisionHistoryLimit:
                description: How many unused revisions to keep; 10 by default.
                minimum: 0
                type: integer
              rollbackWindow:
                description: How many earlier stable revisions a rollback can restore with one gate; 3 by default.
                minimum: 0
                type: integer
              route:
                description: The HTTPRoute or ModelRoute of the source that the generated route replaces, as NAME or KIND/NAME; in this namespace. Or a list of HTTPRoutes. Or Service/NAME, alone or in a list, for Services whose selectors follow the rollout. By default, the one that leads to the pods; [] for none.
                x-kubernetes-preserve-unknown-fields: true
              routerPolicy:
                description: How routers learn which workers to choose.
                properties:
                  auth:
                    description: 'How the service authenticates to a router: with a bearer token, or a certificate and its key.'
                    properties:
                      certificateFile:
                        description: Name of the file with the client certificate (PEM), in the same folder.
                        maxLength: 253
                        pattern: ^[A-Za-z0-9_]([-A-Za-z0-9._]*[A-Za-z0-9_])?$
                        type: string
                      keyFile:
                        description: Name of the file with its private key (PEM).
                        maxLength: 253
                        pattern: ^[A-Za-z0-9_]([-A-Za-z0-9._]*[A-Za-z0-9_])?$
                        type: string
                      tokenFile:
                        description: Name of the file with a bearer token, in the service's folder of router credentials.
                        maxLength: 253
                        pattern: ^[A-Za-z0-9_]([-A-Za-z0-9._]*[A-Za-z0-9_])?$
                        type: string
                    type: object
                  mode:
                    description: 'Isolation: a router finds only workers of its revision. ManagementAPI (experimental): it gets a router policy. Values: Isolation, ManagementAPI.'
                    pattern: ^([Ii][Ss][Oo][Ll][Aa][Tt][Ii][Oo][Nn]|[Mm][Aa][Nn][Aa][Gg][Ee][Mm][Ee][Nn][Tt][-_ ]?[Aa][Pp][Ii])$
                    type: string
                  path:
                    description: The path of the API; /v1/control/revision-routing-policy by default.
                    maxLength: 1024
                    pattern: ^/[!-~]*$
                    type: string
                  port:
                    description: The port of the management API in every router's pod.
                    maximum: 65535
                    minimum: 1
                    type: integer
                  tls:
                    description: How the service verifies a router's TLS certificate.
                    properties:
                      caFile:
                        description: Name of the file with the trusted certificate authorities (PEM); the system's by default.
                        maxLength: 253
                        pattern: ^[A-Za-z0-9_]([-A-Za-z0-9._]*[A-Za-z0-9_])?$
                        type: string
                      serverName:
                        description: The name in the router's certificate; the service calls pods by IP address.
                        maxLength: 253
                        minLength: 1
                        type: string
                    type: object
                required:
                - mode
                type: object
              soak:
                description: 'Default soak of the steps: a minimum such as 30m, or Auto, which can end early. By default Auto with metric presets, and else 10m if a cluster is observed.'
                maximum: 0
                minimum: 0
                pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$|^\s*([Aa]uto(matic)?|AUTO(MATIC)?)\s*$
                x-kubernetes-int-or-string: true
              steps:
                description: The steps in order, each a count or a percentage (1, 25%), or its long form {name, replicas, soak, gate}. Each step is larger than the one before, and the last is 100%. By default, up to three steps that suit the workload's size and route.
                items:
                  description: A count (1), a percentage (25%), or its long form.
                  x-kubernetes-preserve-unknown-fields: true
                type: array
              strategy:
                description: 'InPlace (experimental for a DynamoGraphDeployment): each step lowers a partition. Whole: the operator updates a graph in one step. Parallel: blue/green, with one object per revision. NewGraph is an older spelling of Parallel for graphs. Recreate: a Deployment keeps its name, and its pods stop before the new ones start. By default InPlace on Kthena v1.1, Recreate for a single replica whose manifest says so, and else Parallel. Values: Whole, Parallel, NewGraph, InPlace, Recreate.'
                pattern: ^([Ww][Hh][Oo][Ll][Ee]|[Pp][Aa][Rr][Aa][Ll][Ll][Ee][Ll]|[Nn][Ee][Ww][-_ ]?[Gg][Rr][Aa][Pp][Hh]|[Ii][Nn][-_ ]?[Pp][Ll][Aa][Cc][Ee]|[Rr][Ee][Cc][Rr][Ee][Aa][Tt][Ee])$
                type: string
              suspend:
                description: 'Pause rollouts: no gate is opened and no step is taken.'
                type: boolean
              timeouts:
                description: How long to wait for the cluster. After its timeout, a rollback continues without confirmation.
                properties:
                  drain:
                    description: Longest wait between removing traffic and removing pods.
                    maximum: 0
                    minimum: 0
                    pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$
                    x-kubernetes-int-or-string: true
                  progress:
                    description: How long a rollout may make no progress; 1h by default.
                    maximum: 0
                    minimum: 0
                    pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$
                    x-kubernetes-int-or-string: true
                  rollback:
                    description: Longest wait between restoring stable's pods and returning its traffic.
                    maximum: 0
                    minimum: 0
                    pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$
                    x-kubernetes-int-or-string: true
                  settle:
                    description: Minimum time between a rollout's last commit and its next automatic advance or start of a soak; 10s by default.
                    maximum: 0
                    minimum: 0
                    pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$
                    x-kubernetes-int-or-string: true
                type: object
              windows:
                description: When rollouts may advance; always by default. Rollbacks never wait.
                items:
                  description: 'One window: when it opens and for how long.'
                  properties:
                    cron:
                      description: 'When the window opens, in cron syntax: minute, hour, day, month, weekday, such as "0 9 * * 1-5".'
                      type: string
                    duration:
                      description: How long the window stays open, such as 8h; at most 31d.
                      maximum: 0
                      minimum: 0
                      pattern: ^\s*(0|[Pp][0-9.,A-Za-z]+|[0-9]+:[0-9]+:[0-9]+|[0-9.][0-9.,\sA-Za-z]*[A-Za-z])\s*$
                      x-kubernetes-int-or-string: true
                    tz:
                      description: The time zone of the cron line, such as Europe/Berlin or UTC.
                      type: string
                  required:
                  - cron
                  - duration
                  - tz
                  type: object
                minItems: 1
                type: array
              workload:
                description: Kind and name of the workload, such as ModelServing/chat, in the same namespace.
                pattern: ^[A-Za-z]+/[-a-z0-9.]+$
                type: string
            required:
            - workload
            type: object
          status:
            description: Written by the service; never part of a source.
            properties:
              acknowledgedPolicyVersion:
                description: The last version that every router was seen to accept.
                type: integer
              candidate:
                description: The revision that is being rolled out or rolled back.
                type: string
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      type: string
                    observedGeneration:
                      type: integer
                    reason:
                      type: string
                    status:
                      type: string
                    type:
                      type: string
                  type: object
                type: array
              gate:
                description: The gate that can be merged now.
                type: string
              message:
                description: The state, described in a sentence.
                type: string
              next:
                description: The cause of the current wait, the person or system that can end it, and the command to use.
                type: string
              observedGeneration:
                type: integer
              phase:
                description: State of the rollout, such as Stable or WaitingForGate.
                type: string
              policyVersion:
                description: The version of the published router policy.
                type: integer
              published:
                description: The candidate's replicas, as published on the output branch.
                type: string
              pullRequest:
                description: The pull request of that gate.
                type: string
              revisions:
                description: The replicas of each revision and component, while a rollout is observed.
                items:
                  properties:
                    backend:
                      type: string
                    components:
                      items:
                        properties:
                          desiredReplicas:
                            type: integer
                          name:
                            type: string
                          routableReplicas:
                            type: integer
                        type: object
                      type: array
                    id:
                      type: string
                    role:
                      type: string
                  type: object
                type: array
              stable:
                description: The stable revision.
                type: string
              step:
                description: The current step.
                type: string
              targets:
                description: The backends that reach only one revision, for a route of your own.
                items:
                  properties:
                    backendRefs:
                      items:
                        properties:
                          group:
                            type: string
                          kind:
                            type: string
                          name:
                            type: string
                          port:
                            type: integer
                        type: object
                      type: array
                    revision:
                      type: string
                    role:
                      type: string
                    selector:
                      x-kubernetes-preserve-unknown-fields: true
                  type: object
                type: array
              weight:
                description: The candidate's percentage of the traffic.
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
