argo-build-variables:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-build-variables
    spec:
      namespace: argo-build-variables
      release: argo-build-variables
      values:
        a: argo-build-variables argo-build-variables $HOME
        b: default charts/llm
        c: main
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
argo-built-in-kinds:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-built-in-kinds
    spec:
      CronJob: true
      Job: false
      Pod: true
      PodDisruptionBudget: true
      v1: true
argo-capabilities:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-capabilities
    spec:
      own: true
      version: v1.31.2
argo-crds-and-subchart:
  CustomResourceDefinition/adapters.argo-crds-and-subchart.example.com:
    apiVersion: apiextensions.k8s.io/v1
    spec:
      group: argo-crds-and-subchart.example.com
      names:
        kind: Adapter
        listKind: AdapterList
        plural: adapters
        singular: adapter
      scope: Namespaced
      versions:
      - name: v1
        schema:
          openAPIV3Schema:
            type: object
        served: true
        storage: true
  Thing/cache:
    apiVersion: example.com/v1
    namespace: argo-crds-and-subchart
    spec:
      enabled: true
      global:
        zone: a
      size: 2
      spare: 1
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-crds-and-subchart
    spec:
      namespace: argo-crds-and-subchart
      release: argo-crds-and-subchart
      values:
        cache:
          enabled: true
          global:
            zone: a
          size: 2
          spare: 1
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        global:
          zone: a
        tag: one
argo-directory:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: b
    namespace: argo-directory
  Deployment/chat:
    apiVersion: apps/v1
    namespace: argo-directory
    spec:
      replicas: 2
      selector:
        matchLabels:
          app: chat
      template:
        metadata:
          labels:
            app: chat
        spec:
          containers:
          - args:
            - --model
            - org/chat
            envFrom:
            - configMapRef:
                name: settings
            image: vllm/vllm-openai:v1
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
argo-empty-keys:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-empty-keys
    spec:
      tag: a
argo-file-parameter:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-file-parameter
    spec:
      namespace: argo-file-parameter
      release: argo-file-parameter
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        prompt: |
          a, b
        tag: one
argo-helm-namespace:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-helm-namespace
    spec:
      namespace: elsewhere
      release: argo-helm-namespace
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
argo-image-updater-file:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: argo-image-updater-file
    spec:
      replicas: 2
      selector:
        matchLabels:
          app: chat
      template:
        metadata:
          labels:
            app: chat
        spec:
          containers:
          - args:
            - --model
            - org/chat
            image: vllm/vllm-openai:v2
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
argo-labels-and-annotations:
  Deployment/chat-a:
    annotations:
      a: "1"
      b: "2"
    apiVersion: apps/v1
    labels:
      team: ai
    namespace: argo-labels-and-annotations
    spec:
      replicas: 2
      selector:
        matchLabels:
          app: chat
          team: ai
      template:
        metadata:
          annotations:
            a: "1"
            b: "2"
          labels:
            app: chat
            team: ai
        spec:
          containers:
          - args:
            - --model
            - org/chat
            image: vllm/vllm-openai:v1
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
argo-labels-without-selector:
  Deployment/chat:
    apiVersion: apps/v1
    labels:
      team: ai
    namespace: argo-labels-without-selector
    spec:
      minReadySeconds: 5
      replicas: 2
      selector:
        matchLabels:
          app: chat
      template:
        metadata:
          labels:
            app: chat
        spec:
          containers:
          - args:
            - --model
            - org/chat
            image: vllm/vllm-openai:v1
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
          nodeSelector:
            gpu: a100
argo-override-file:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-override-file
    spec:
      namespace: argo-override-file
      release: argo-override-file
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: updated
argo-parameters:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-parameters
    spec:
      namespace: argo-parameters
      release: argo-parameters
      values:
        both: "1"
        commas: a,b,c
        empty: ""
        engine:
          cache: true
          flags:
          - null
          - c
          size: 1
        list:
        - a
        - b
        twice:
          a: 2
argo-renamed-image:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: argo-renamed-image
    spec:
      replicas: 3
      selector:
        matchLabels:
          app: chat
      template:
        metadata:
          labels:
            app: chat
        spec:
          containers:
          - args:
            - --model
            - org/chat
            image: vllm/vllm-openai:v2
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
argo-revision-parameter:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-revision-parameter
    spec:
      short: 8
argo-scalars:
  Thing/thing:
    apiVersion: example.com/v1
    labels:
      app: chat
    namespace: argo-scalars
    spec:
      a: true
      b: false
      c: 8
      d: 1000
      f: 31
      g: 1000
      h: "1:30"
      i: 7
      j: 1
      "true": false
argo-set-files-and-matrix:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-set-files-and-matrix
    spec:
      namespace: argo-set-files-and-matrix
      release: argo-set-files-and-matrix
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: 8 east-a env site.yaml {{unknown}}
argo-set-go-template:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-set-go-template
    spec:
      namespace: argo-set-go-template
      release: argo-set-go-template
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        size: "8"
        tag: org-chat
        zones:
        - a
        - b
argo-set-two-values:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-set-two-values
    spec:
      namespace: argo-set-two-values
      release: argo-set-two-values
      values:
        engine:
          cache: false
          flags:
          - a
          - b
          size: 1
        tag: one
argo-set-two-values-ignored:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-set-two-values-ignored
    spec:
      namespace: argo-set-two-values-ignored
      release: argo-set-two-values-ignored
      values:
        engine:
          cache: false
          flags:
          - a
          - b
          size: 1
        tag: one
argo-skipped-crds-and-tests:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-skipped-crds-and-tests
    spec:
      namespace: argo-skipped-crds-and-tests
      release: argo-skipped-crds-and-tests
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
argo-values-in-order:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-values-in-order
    spec:
      namespace: argo-values-in-order
      release: argo-values-in-order
      values:
        a: own
        b: ref
        c: inline
        engine:
          cache: true
          flags:
          - a
          - b
          size: 2
        tag: one
argo-values-text:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: argo-values-text
    spec:
      namespace: argo-values-text
      release: gpu
      values:
        big: 1000
        engine:
          flags:
          - a
          - b
          size: 1
        switch: false
        tag: one
argo-variable-in-image:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: argo-variable-in-image
    spec:
      replicas: 2
      selector:
        matchLabels:
          app: chat
      template:
        metadata:
          labels:
            app: chat
        spec:
          containers:
          - args:
            - --model
            - org/chat
            image: vllm/vllm-openai:argo-variable-in-image
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
