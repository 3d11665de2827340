apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: rolloutpolicies.gitops-rollout.io
spec:
  group: gitops-rollout.io
  names:
    categories:
    - gitops-rollout
    kind: RolloutPolicy
    listKind: RolloutPolicyList
    plural: rolloutpolicies
    singular: rolloutpolicy
  scope: Cluster
  versions:
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: How a new revision is rolled out, step by step.
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: How a new revision is rolled out, step by step.
            properties:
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
              onNewRevision:
                description: 'What a new revision does during a rollout. Replace: it takes the candidate''s place. Wait: it waits until the rollout ends. Values: Replace, Wait.'
                pattern: ^([Rr][Ee][Pp][Ll][Aa][Cc][Ee]|[Ww][Aa][Ii][Tt])$
                type: string
              parking:
                description: Write partition 100% between rollouts, so that an upgrade of Kthena restarts nothing. It is refused on Kthena v0.4 and under RoleRollingUpdate.
                type: boolean
              proof:
                description: 'How a step is confirmed. Manual: merging the next gate confirms it. Cluster: the service observes the cluster. Values: Manual, Cluster.'
                pattern: ^([Mm][Aa][Nn][Uu][Aa][Ll]|[Cc][Ll][Uu][Ss][Tt][Ee][Rr])$
                type: string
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
