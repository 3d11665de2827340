apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: chartreleases.gitops-rollout.io
spec:
  group: gitops-rollout.io
  names:
    categories:
    - gitops-rollout
    kind: ChartRelease
    listKind: ChartReleaseList
    plural: chartreleases
    singular: chartrelease
  scope: Namespaced
  versions:
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A Helm chart, and the values with which it is rendered.
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: A Helm chart, and the values with which it is rendered.
            properties:
              apiVersions:
                description: API versions that the chart sees besides helm's built-in ones.
                items:
                  type: string
                type: array
              chart:
                description: 'Path of the chart''s folder or .tgz archive, relative to this file. A leading / starts at the repository''s root. With a repository: the chart''s name.'
                minLength: 1
                type: string
              crds:
                description: 'How the `crds` folders of a chart are treated. Values: Publish, Skip.'
                pattern: ^([Pp][Uu][Bb][Ll][Ii][Ss][Hh]|[Ss][Kk][Ii][Pp])$
                type: string
              fileValues:
                description: Values that are read from files. They override all other values.
                items:
                  description: One value that is the text of a file, as with helm's `--set-file`.
                  properties:
                    name:
                      description: The value to set, such as engine.config.
                      type: string
                    path:
                      description: The file, relative to this one.
                      minLength: 1
                      type: string
                  required:
                  - name
                  - path
                  type: object
                type: array
              from:
                description: The object of Flux or Argo CD that states a release.
                properties:
                  file:
                    description: 'Its file, or its ApplicationSet''s, if the pipeline does not read that. If a chart renders the Application: the file of that chart''s Application, or else its Chart.yaml.'
                    type: string
                  ignoreFields:
                    description: Fields that are not reproduced and do not matter, as messages name them.
                    items:
                      type: string
                    type: array
                  kind:
                    description: 'HelmRelease or Application. Values: HelmRelease, Application.'
                    pattern: ^([Hh][Ee][Ll][Mm][-_ ]?[Rr][Ee][Ll][Ee][Aa][Ss][Ee]|[Aa][Pp][Pp][Ll][Ii][Cc][Aa][Tt][Ii][Oo][Nn])$
                    type: string
                  name:
                    description: Its name; that of the ChartRelease by default.
                    type: string
                  skipVerify:
                    description: Accept that the signature which Flux verifies is not checked.
                    type: boolean
                  sourceFile:
                    description: The file of a HelmRelease's chart source, if several have that name.
                    type: string
                  valuesFiles:
                    description: The values files of the chart whose Chart.yaml is named in `file`.
                    items:
                      minLength: 1
                      type: string
                    type: array
                required:
                - kind
                type: object
              hooks:
                description: 'How a chart''s hooks are treated. They are never run. Values: Refuse, Skip.'
                pattern: ^([Rr][Ee][Ff][Uu][Ss][Ee]|[Ss][Kk][Ii][Pp])$
                type: string
              kubeVersion:
                description: The Kubernetes version that the chart sees.
                x-kubernetes-preserve-unknown-fields: true
              pinnedVersions:
                description: Fixed chart versions, so that a new one does not restart pods.
                items:
                  description: The fixed versions of one chart, for the pod labels and checksums that would restart pods.
                  properties:
                    appVersion:
                      description: Its installed appVersion; 0.0.0 by default.
                      type: string
                    name:
                      description: The name of the chart or subchart, or its alias if it has one.
                      type: string
                    version:
                      description: Its installed version.
                      type: string
                  required:
                  - name
                  - version
                  type: object
                type: array
              releaseName:
                description: The release's name; metadata.name by default.
                type: string
              repository:
                description: The oci:// or https:// URL of a remote chart's repository.
                type: string
              values:
                description: Values that override the files.
                x-kubernetes-preserve-unknown-fields: true
              valuesFiles:
                description: Values files. A later file overrides an earlier one.
                items:
                  minLength: 1
                  type: string
                type: array
              version:
                description: The exact version of a remote chart.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
