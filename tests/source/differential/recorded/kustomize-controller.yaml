kustomize-common-metadata:
  Deployment/chat:
    annotations:
      owner: ml
    apiVersion: apps/v1
    labels:
      team: ai
    namespace: kustomize-common-metadata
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
kustomize-component:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-component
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
          nodeSelector:
            gpu: a100
kustomize-exempt-object:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: ${TAG} $$
    namespace: kustomize-exempt-object
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-exempt-object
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
            image: vllm/vllm-openai:v2
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
kustomize-image:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-image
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
            image: mirror/vllm-openai:v1
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
kustomize-no-variables:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: ${TAG:=x} $$
    namespace: kustomize-no-variables
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-no-variables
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
kustomize-patches:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-patches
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
kustomize-plain-folder:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: b
    namespace: kustomize-plain-folder
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-plain-folder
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
kustomize-prefix-and-hash:
  ConfigMap/gpu-settings-a-4h2mbtbbt6:
    apiVersion: v1
    data:
      a: b
    namespace: kustomize-prefix-and-hash
  Deployment/gpu-chat-a:
    apiVersion: apps/v1
    namespace: kustomize-prefix-and-hash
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
                name: gpu-settings-a-4h2mbtbbt6
            image: vllm/vllm-openai:v1
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
kustomize-renamed-image:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-renamed-image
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
kustomize-replaced-prefix:
  Deployment/new-chat:
    apiVersion: apps/v1
    namespace: kustomize-replaced-prefix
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
kustomize-scalars:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-scalars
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
  Thing/thing:
    apiVersion: example.com/v1
    labels:
      app: chat
    namespace: kustomize-scalars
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
kustomize-scalars-as-written:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-scalars-as-written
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
  Thing/thing:
    apiVersion: example.com/v1
    labels:
      app: chat
    namespace: kustomize-scalars-as-written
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
kustomize-scalars-in-a-build:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-scalars-in-a-build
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
  Thing/thing:
    apiVersion: example.com/v1
    labels:
      app: chat
    namespace: kustomize-scalars-in-a-build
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
kustomize-secret-image:
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-secret-image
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
kustomize-secret-variables:
  ConfigMap/settings:
    apiVersion: v1
    data:
      port: "8080"
      url: a:8080/$
    namespace: kustomize-secret-variables
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-secret-variables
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
kustomize-source-ignore:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: b
    namespace: kustomize-source-ignore
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-source-ignore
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
kustomize-variables:
  ConfigMap/settings:
    apiVersion: v1
    data:
      a: ${TAG} $TAG -b A-B-C a.b-c a.b.c x y z
      b: a-b-c a-b-c z.
    namespace: kustomize-variables
  Deployment/chat:
    apiVersion: apps/v1
    namespace: kustomize-variables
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
            envFrom:
            - configMapRef:
                name: settings
            image: vllm/vllm-openai:v2
            name: engine
            resources:
              limits:
                nvidia.com/gpu: "1"
