helm-bare-date:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-bare-date
    spec:
      day: "2026-01-01T00:00:00Z"
helm-built-in-kinds:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-built-in-kinds
    spec:
      CronJob: true
      Job: false
      Pod: true
      PodDisruptionBudget: true
      v1: true
helm-common-metadata:
  CustomResourceDefinition/adapters.helm-common-metadata.example.com:
    apiVersion: apiextensions.k8s.io/v1
    spec:
      group: helm-common-metadata.example.com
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
  Deployment/chat:
    annotations:
      owner: ml
    apiVersion: apps/v1
    labels:
      team: ai
    namespace: helm-common-metadata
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
            image: vllm/vllm-openai:v1
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
helm-empty-keys:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-empty-keys
    spec:
      tag: a
helm-encoded-variable:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: YQ==
    namespace: helm-encoded-variable
helm-hook:
  Thing/hook:
    annotations:
      helm.sh/hook: pre-install
    apiVersion: example.com/v1
    namespace: helm-hook
    spec: {}
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-hook
    spec:
      namespace: helm-hook
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-hooks-disabled:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-hooks-disabled
    spec:
      namespace: helm-hooks-disabled
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-ignored-files:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-ignored-files
    spec:
      a.txt: a
helm-inline-values:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-inline-values
    spec:
      namespace: helm-inline-values
      release: chat
      values:
        big: 12345678901
        engine:
          flags:
          - c
          size: 1
        "on": "no"
        tag: one
helm-long-name:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-long-name
    spec:
      namespace: helm-long-name
      release: chat-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-null-between-values:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-null-between-values
    spec:
      namespace: helm-null-between-values
      release: chat
      values:
        a: null
        engine:
          cache: true
          flags:
          - a
          - b
          size: 5
helm-overridden-target:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-overridden-target
    spec:
      namespace: helm-overridden-target
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 3
        tag: inline
helm-overridden-target-ignored:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-overridden-target-ignored
    spec:
      namespace: helm-overridden-target-ignored
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 3
        tag: inline
helm-post-renderers:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: helm-post-renderers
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
            image: mirror/vllm:v2
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-post-renderers
    spec:
      added:
      - 1
      namespace: helm-post-renderers
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-scalars:
  Thing/thing:
    apiVersion: example.com/v1
    labels:
      app: chat
    namespace: helm-scalars
    spec:
      a: "yes"
      b: "off"
      c: 8
      d: 1000
      f: 31
      g: 1000
      h: "1:30"
      i: 7
      j: 1
      "y": "n"
helm-schema-disabled:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-schema-disabled
    spec:
      namespace: helm-schema-disabled
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-secret-variables:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-secret-variables
    spec:
      bare: 8080
      flag: "true"
      own: ${HOME}
      quoted: "8080"
      url: a:8080
helm-skipped-crds:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-skipped-crds
    spec:
      namespace: helm-skipped-crds
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-subchart:
  Thing/cache:
    apiVersion: example.com/v1
    namespace: helm-subchart
    spec:
      enabled: true
      global:
        zone: a
      size: 2
      spare: 1
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-subchart
    spec:
      namespace: helm-subchart
      release: chat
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
helm-target-in-a-list:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-target-in-a-list
    spec:
      namespace: helm-target-in-a-list
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        models:
        - size: 1
        - name: b
          size: 3
        tag: one
helm-target-namespace:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-target-namespace
    spec:
      namespace: helm-target-namespace
      release: helm-target-namespace-chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 1
        tag: one
helm-target-paths:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-target-paths
    spec:
      namespace: helm-target-paths
      release: chat
      values:
        engine:
          cache: true
          flags:
          - a
          - b
          size: 3
        labels:
          a.b: "3"
        names:
        - a
        - b
        prompt: a,b={c}
        tag: one
helm-values-files:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-values-files
    spec:
      namespace: helm-values-files
      release: chat
      values:
        a: 1
        deep:
          x: 1
          z: 2
helm-values-in-order:
  Thing/thing:
    apiVersion: example.com/v1
    namespace: helm-values-in-order
    spec:
      namespace: helm-values-in-order
      release: chat
      values:
        a: 1
        b: 2
        c: 3
        engine:
          cache: true
          flags:
          - a
          - b
          size: 2
          x: 1
        tag: one
