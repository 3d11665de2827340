"""Small charts and ChartReleases for tests, and a reader that renders them with the real helm."""

import io
import tarfile
from copy import replace
from pathlib import Path

from gitops_rollout.source.helm.runner import HelmRunner
from tests.programs import program

LABELS = """\
{{- define "labels" -}}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}
"""
SERVING = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {name: {{ .Release.Name }}}
spec:
  replicas: 2
  template:
    roles:
    - name: decode
      replicas: 1
      workerReplicas: 0
      entryTemplate:
        metadata: {}
        spec:
          containers:
          - name: main
            image: engine:{{ .Values.tag }}
"""


def chart_file(name="llm", version="0.1.0", more=""):
    return f"apiVersion: v2\nname: {name}\nversion: {version}\nappVersion: app-{version}\n{more}"


def chart(folder="charts/llm", values="tag: one\n", more="", **templates):
    """Return the files of a chart. Each keyword is a template."""
    files = {"Chart.yaml": chart_file(folder.rpartition("/")[2], more=more), "values.yaml": values}
    files |= {f"templates/{name}.yaml": text for name, text in templates.items()}
    return {f"{folder}/{path}": text for path, text in files.items()}


def config_map(data, name="settings", metadata=""):
    """Return the template of a ConfigMap. `data` holds its entries, one per line."""
    entries = "".join(f"  {line}\n" for line in data.splitlines())
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n{metadata}data:\n{entries}"


def release(name="chat", spec="", chart="/charts/llm", namespace="serving"):
    """Return a ChartRelease. `spec` holds further fields, one per line."""
    fields = "".join(f"  {line}\n" for line in spec.splitlines())
    return (
        "apiVersion: gitops-rollout.io/v1alpha1\nkind: ChartRelease\n"
        f"metadata: {{name: {name}, namespace: {namespace}}}\nspec:\n  chart: {chart}\n{fields}"
    )


def pack(files):
    """Return a gzipped tar archive of the files."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=1) as archive:
        for path, text in files.items():
            raw = text.encode() if isinstance(text, str) else text
            member = tarfile.TarInfo(path)
            member.size = len(raw)
            archive.addfile(member, io.BytesIO(raw))
    return packed.getvalue()


def helm_reader(repo, helm="helm", *, secrets=False, builder=None, **limits):
    runner = HelmRunner(Path(program(helm)), **limits)
    return replace(repo.reader(secrets=secrets, builder=builder), helm=runner)


def render(repo, files, helm="helm", **options):
    """Commit the files, with a release `chat` unless they have their own, and read the source."""
    repo.write({"specs/release.yaml": release(), **files})
    return repo.read(helm_reader(repo, helm, **options))


def objects(source):
    """Return the pass-through objects by name."""
    return {key.name: found.value for key, found in source.passthrough.items()}


def pod_template(source):
    (spec,) = source.specs.values()
    return spec.text["spec"]["template"]["roles"][0]["entryTemplate"]


def labelled_chart(**templates):
    return chart(**templates) | {"charts/llm/templates/_helpers.tpl": LABELS}


RELEASE = "specs/release.yaml"
BUMP = {"charts/llm/Chart.yaml": chart_file(version="0.2.0")}
ALL_LABELS = '{{ include "labels" . | fromYaml | toJson }}'
CHECKSUM = '{{ include (print $.Template.BasePath "/settings.yaml") . | sha256sum }}'
POD_METADATA = f"{{labels: {ALL_LABELS}, annotations: {{checksum/config: {CHECKSUM} }} }}"
LABELLED_SERVING = SERVING.replace("metadata: {}", f"metadata: {POD_METADATA}")
SETTINGS = config_map("size: {{ .Values.size | quote }}", metadata=f"  labels: {ALL_LABELS}\n")
