apiVersion: apps/v1
kind: Deployment
metadata:
  name: gitops-rollout
spec:
  # A second process is safe, because every push is a compare-and-swap, but it only helps with overlays/replicas.
  replicas: 1
  strategy:
    type: Recreate
  selector: {}
  template:
    spec:
      serviceAccountName: gitops-rollout
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: gitops-rollout
        image: gitops-rollout
        args: [run, --config, /etc/gitops-rollout/gitops-rollout.yaml]
        env:
        # Commands that you run with `kubectl exec` need no --config.
        - {name: GITOPS_ROLLOUT_CONFIG, value: /etc/gitops-rollout/gitops-rollout.yaml}
        # Set here and not in the settings, so that the probes and deploy/monitoring work with any settings file.
        - {name: GITOPS_ROLLOUT_METRICS_LISTEN, value: "0.0.0.0:9464"}
        ports:
        - {name: http, containerPort: 8080}
        - {name: metrics, containerPort: 9464}
        # Under a CPU limit of 100m, the start and each answer take ten times as long.
        startupProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: metrics}
          timeoutSeconds: 10
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          timeoutSeconds: 10
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        resources:
          requests: {cpu: 100m, memory: 320Mi, ephemeral-storage: 256Mi}
          limits: {memory: 640Mi, ephemeral-storage: 4Gi}
        volumeMounts:
        - {name: settings, mountPath: /etc/gitops-rollout, readOnly: true}
        - {name: git, mountPath: /run/secrets/gitops-rollout, readOnly: true}
        - {name: cache, mountPath: /var/cache/gitops-rollout}
        - {name: tmp, mountPath: /tmp}
      volumes:
      - name: settings
        configMap:
          name: gitops-rollout
      # Create this Secret yourself; the top of gitops-rollout.yaml lists its keys. They are read at each use, so
      # a rotated token needs no restart.
      - name: git
        secret:
          secretName: gitops-rollout-git
          defaultMode: 0440
      # Clones and parsed specs. Use a persistent volume to detect a rewound output branch across restarts.
      - name: cache
        emptyDir:
          sizeLimit: 3Gi
      - name: tmp
        emptyDir:
          sizeLimit: 512Mi
