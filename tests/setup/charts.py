"""The files of a repository in which an app-of-apps chart renders the Applications."""

from tests.setup.manifests import argo

TEMPLATE = """\
{{- range .Values.apps }}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: {{ .name }}
  namespace: argocd
spec:
  project: default
  source:
    repoURL: {{ $.Values.url }}
    targetRevision: main
    path: {{ .path }}
    {{- with .helm }}
    helm: {{ toJson . }}
    {{- end }}
  destination: {server: "https://kubernetes.default.svc", namespace: {{ .namespace | default "ai" }}}
  syncPolicy: {automated: {prune: true, selfHeal: true}}
{{- end }}
"""


def app_of_apps(*apps, folder="root", url="https://git.example.com/team/specs", template=TEMPLATE):
    return {
        f"{folder}/Chart.yaml": f"apiVersion: v2\nname: {folder}\nversion: 0.1.0\n",
        f"{folder}/values.yaml": list_apps(*apps) + f"url: {url}\n",
        f"{folder}/templates/apps.yaml": template,
    }


def list_apps(*apps):
    return f"apps: {list(apps)}\n"


def chat(tag, name="chat"):
    helm = {"parameters": [{"name": "image", "value": f"vllm/vllm-openai:{tag}"}]}
    return {"name": name, "path": "charts/llm", "helm": helm}


def root(name="root", **helm):
    return argo(name, "root", source={"path": "root", "helm": helm}, destination={"namespace": "argocd"})
