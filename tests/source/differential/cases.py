"""The inputs. In their texts, @URL@ is the case's repository and @NS@ its namespace."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import yaml

from gitops_rollout.api.semantics.flux_variables import AS_STRING
from tests.source.helm.charts import chart, chart_file, config_map
from tests.source.helm.origins import FLUX_SOURCE, document, kustomization

SYNC = "cluster/sync.yaml"
"""The file that is applied by hand. The tools do the rest."""
HAS = ".Capabilities.APIVersions.Has"


@dataclass(frozen=True)
class Case:
    tool: str
    files: Mapping[str, str]
    origin: Mapping[str, object] = field(default_factory=dict)
    """The ChartRelease's `from`. Without it, `init` writes the pipeline."""
    secret: Mapping[str, str] = field(default_factory=dict)
    """The data of the Secret `cluster`, which is not in Git."""
    refusal: str = ""
    """The name by which the input is refused."""
    warning: str = ""
    """The file that a warning names, if the objects differ."""

    def fill(self, name, url):
        return {
            path.replace("@NS@", name): text.replace("@URL@", url).replace("@NS@", name)
            for path, text in self.files.items()
        }


def own(api_version, kind, name, **fields):
    return document(api_version, kind, name, "@NS@", **fields)


def settings(name, **data):
    return own("v1", "ConfigMap", name, data=data)


def thing(spec, name="thing", metadata=""):
    """Return a custom resource whose `spec` keeps any field and type."""
    return f"apiVersion: example.com/v1\nkind: Thing\nmetadata:\n  name: {name}\n{metadata}spec: {spec}\n"


def server(image="vllm/vllm-openai:v1", replicas="2", more=""):
    return f"""\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chat
spec:
  replicas: {replicas}
  selector:
    matchLabels: {{app: chat}}
  template:
    metadata:
      labels: {{app: chat}}
    spec:
      containers:
      - name: engine
        image: {image}
        args: [--model, org/chat]
        resources: {{limits: {{nvidia.com/gpu: "1"}} }}
{more}"""


def crd(plural):
    version = {
        "name": "v1",
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": {"type": "object"}},
    }
    names = {"kind": "Adapter", "plural": plural, "singular": "adapter", "listKind": "AdapterList"}
    spec = {"group": "@NS@.example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    name = f"{plural}.@NS@.example.com"
    return document("apiextensions.k8s.io/v1", "CustomResourceDefinition", name, "", spec=spec)


ECHO = thing(
    "{values: {{ toJson .Values }}, release: {{ .Release.Name }}, namespace: {{ .Release.Namespace }} }"
)
DEFAULTS = "tag: one\nengine: {size: 1, cache: true, flags: [a, b]}\n"
GIT = own(
    FLUX_SOURCE,
    "GitRepository",
    "git",
    spec={"url": "@URL@", "ref": {"branch": "main"}, "interval": "1h", "secretRef": {"name": "git"}},
)
IN_GIT = {"chart": "charts/llm", "sourceRef": {"kind": "GitRepository", "name": "git"}}
FROM_SECRET = {"substituteFrom": [{"kind": "Secret", "name": "cluster"}]}


def release(in_git=(), **spec):
    spec = {"interval": "1h", "chart": {"spec": IN_GIT | dict(in_git)}, **spec}
    spec["install"] = {"disableWait": True, **spec.get("install", {})}
    return own("helm.toolkit.fluxcd.io/v2", "HelmRelease", "chat", spec=spec)


def flux_sync(**spec):
    spec = {"interval": "1h", "prune": True, "path": "./app", "sourceRef": IN_GIT["sourceRef"], **spec}
    return own("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "chat", spec=spec)


def helm(template=ECHO, *, more="", files=(), refusal="", ignored=(), **spec):
    files = chart(values=DEFAULTS, main=template) | {SYNC: GIT + more + release(**spec)} | dict(files)
    origin = {"kind": "HelmRelease", "ignoreFields": [*ignored]}
    return Case("helm-controller", files, origin, refusal=refusal)


def helm_with_variables(template, values, secret, refusal=""):
    """The pipeline's kustomization repeats the `postBuild` of the HelmRelease's parent."""
    files = chart(values=DEFAULTS, main=template) | {
        SYNC: GIT + flux_sync(postBuild=FROM_SECRET),
        "app/release.yaml": release(values=values),
        "app/kustomization.yaml": kustomization("release.yaml", post_build=FROM_SECRET),
    }
    return Case("helm-controller", files, {"kind": "HelmRelease"}, secret, refusal)


def values_from(*entries):
    return [{"kind": "ConfigMap", "name": "base", **entry} for entry in entries]


def folder(manifests, fields):
    files = {"app/chat.yaml": manifests}
    return (
        files if fields is None else files | {"app/kustomization.yaml": kustomization("chat.yaml", **fields)}
    )


def kustomize(manifests=None, fields=None, *, more="", files=(), secret=(), refusal="", warning="", **spec):
    spec = {name: value for name, value in ({"targetNamespace": "@NS@"} | spec).items() if value}
    sync = GIT + more + flux_sync(**spec)
    files = folder(manifests or server(), fields) | {SYNC: sync} | dict(files)
    return Case("kustomize-controller", files, secret=dict(secret), refusal=refusal, warning=warning)


def application(*sources, name="@NS@"):
    sources = [{"repoURL": "@URL@", "targetRevision": "main", **source} for source in sources]
    return {
        "metadata": {"name": name},
        "spec": {
            "project": "default",
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "@NS@"},
            "syncPolicy": {"automated": {"prune": True}},
            **({"sources": sources} if sources[1:] else {"source": sources[0]}),
        },
    }


def argo_object(kind, spec):
    return document("argoproj.io/v1alpha1", kind, "@NS@", "argocd", spec=spec)


def argo_helm(template=ECHO, *, others=(), files=(), refusal="", **options):
    sync = argo_object("Application", application({"path": "charts/llm", "helm": options}, *others)["spec"])
    files = chart(values=DEFAULTS, main=template) | {SYNC: sync} | dict(files)
    return Case("argocd", files, {"kind": "Application", "name": "@NS@", "file": f"/{SYNC}"}, refusal=refusal)


def argo_set(generator, options, *, files=(), ignored=(), refusal="", **spec):
    spec |= {"generators": [generator], "template": application({"path": "charts/llm", "helm": options})}
    files = chart(values=DEFAULTS, main=ECHO) | {SYNC: argo_object("ApplicationSet", spec)} | dict(files)
    origin = {"kind": "Application", "name": "@NS@", "file": f"/{SYNC}", "ignoreFields": [*ignored]}
    return Case("argocd", files, origin, refusal=refusal)


def argo_folder(manifests=None, fields=None, *, files=(), refusal="", warning="", **source):
    sync = argo_object("Application", application({"path": "app", **source})["spec"])
    return Case(
        "argocd",
        folder(manifests or server(), fields) | {SYNC: sync} | dict(files),
        refusal=refusal,
        warning=warning,
    )


def add_to(kind, path, value):
    return {"target": {"kind": kind}, "patch": yaml.safe_dump([{"op": "add", "path": path, "value": value}])}


KINDS = thing(
    "{"
    + ", ".join(
        f'{api.rpartition("/")[2]}: {{{{ {HAS} "{api}" }}}}'
        for api in (
            "policy/v1/PodDisruptionBudget",
            "batch/v1/CronJob",
            "v1/Pod",
            "apps/v1",
            "keda.sh/v1/Job",
        )
    )
    + " }"
)
EMPTY_KEYS = "apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: thing}\nspec:\n  ports:\n  tag: a\n"
SCALARS = thing(
    "{a: yes, b: off, c: 010, d: 1e3, f: 0x1f, g: 1_000, h: 1:30, i: 0o7, j: 1.0, y: n}",
    metadata="  labels: {app: chat}\n",
)
SUBCHART = {
    "charts/llm/Chart.yaml": chart_file(
        more="dependencies: [{name: part, version: 0.1.0, alias: cache, condition: cache.enabled}]"
    ),
    "charts/llm/charts/part/Chart.yaml": chart_file("part"),
    "charts/llm/charts/part/values.yaml": "size: 1\nspare: 1\n",
    "charts/llm/charts/part/templates/part.yaml": thing("{{ toJson .Values }}", "{{ .Chart.Name }}"),
}
SUBCHART_VALUES = {"global": {"zone": "a"}, "cache": {"enabled": True, "size": 2}}
HOOK = thing("{}", "hook", "  annotations: {helm.sh/hook: pre-install}\n")
RENAMING = {"images": [{"name": "engine", "newName": "vllm/vllm-openai", "newTag": "v1"}]}
COMPONENT = {
    "gpu/kustomization.yaml": yaml.safe_dump(
        {
            "apiVersion": "kustomize.config.k8s.io/v1alpha1",
            "kind": "Component",
            "patches": [add_to("Deployment", "/spec/template/spec/nodeSelector", {"gpu": "a100"})],
        }
    )
}
READS_SETTINGS = "        envFrom: [{configMapRef: {name: settings}}]\n"
SHADOWED = {
    "more": settings("base", tag="target", size="3", cache="false"),
    "values": {"tag": "inline", "engine": {"size": 2, "cache": True}},
}
SHADOWED_TARGETS = values_from(
    {"valuesKey": "size", "targetPath": "engine.size"},
    {"valuesKey": "cache", "targetPath": "engine.cache"},
    {"valuesKey": "tag", "targetPath": "tag"},
)
OWN_VALUES = application({"helm": {"valuesObject": {"engine": {"cache": False}}}}) | {"metadata": {}}
TWO_VALUES = ({"list": {"elements": [{"a": "b"}], "template": OWN_VALUES}}, {"valuesObject": {"tag": "two"}})
UNUSED_VALUES = "ApplicationSet.spec.template.spec.source.helm.valuesObject"

CASES = {
    "helm-inline-values": helm(
        values={"engine": {"flags": ["c"], "cache": None}, "big": 12345678901, "on": "no"}
    ),
    "helm-values-in-order": helm(
        more=settings("base", first="{a: 1, b: 1, engine: {size: 2}}", second="{b: 2, c: 2, engine: {x: 1}}"),
        valuesFrom=values_from({"valuesKey": "first"}, {"valuesKey": "second"}, {"optional": True}),
        values={"c": 3},
    ),
    "helm-null-between-values": helm(
        more=settings("base", first="{tag: null, a: 1, engine: null}"),
        valuesFrom=values_from({"valuesKey": "first"}),
        values={"a": None, "engine": {"size": 5}},
    ),
    "helm-target-paths": helm(
        more=settings("base", number="3", quoted="'3'", list="{a,b}", text="a,b={c}"),
        valuesFrom=values_from(
            {"valuesKey": "number", "targetPath": "engine.size"},
            {"valuesKey": "quoted", "targetPath": r"labels.a\.b"},
            {"valuesKey": "list", "targetPath": "names"},
            {"valuesKey": "text", "targetPath": "prompt", "literal": True},
        ),
    ),
    "helm-target-in-a-list": helm(
        more=settings("base", size="3"),
        valuesFrom=values_from({"valuesKey": "size", "targetPath": "models[1].size"}),
        values={"models": [{"size": 1}, {"size": 2, "name": "b"}]},
    ),
    "helm-overridden-target": helm(**SHADOWED, valuesFrom=SHADOWED_TARGETS, refusal="spec.valuesFrom[1]"),
    "helm-overridden-target-ignored": helm(
        **SHADOWED, valuesFrom=SHADOWED_TARGETS, ignored=["spec.valuesFrom[1]", "spec.valuesFrom[2]"]
    ),
    "helm-values-files": helm(
        in_git={
            "valuesFiles": ["env/a.yaml", "env/none.yaml", "env/b.yaml"],
            "ignoreMissingValuesFiles": True,
        },
        files={"env/a.yaml": "{a: 1, deep: {x: 1}}", "env/b.yaml": "{deep: {z: 2}}"},
    ),
    "helm-target-namespace": helm(targetNamespace="@NS@"),
    "helm-long-name": helm(releaseName="chat-" + "x" * 48),
    "helm-post-renderers": helm(
        server() + "---\n" + ECHO,
        postRenderers=[
            {"kustomize": {"images": [{"name": "vllm/vllm-openai", "newName": "mirror/vllm"}]}},
            {"kustomize": {"images": [{"name": "mirror/vllm", "newTag": "v2"}]}},
            {"kustomize": {"patches": [add_to("Thing", "/spec/added", [1])]}},
        ],
    ),
    "helm-common-metadata": helm(
        server(),
        files={"charts/llm/crds/adapters.yaml": crd("adapters")},
        commonMetadata={"labels": {"team": "ai"}, "annotations": {"owner": "ml"}},
    ),
    "helm-skipped-crds": helm(files={"charts/llm/crds/a.yaml": crd("adapters")}, install={"crds": "Skip"}),
    "helm-built-in-kinds": helm(KINDS),
    "helm-scalars": helm(SCALARS),
    "helm-bare-date": helm(thing("{day: 2026-01-01}"), refusal="2026-01-01T00:00:00Z"),
    "helm-subchart": helm(files=SUBCHART, values=SUBCHART_VALUES),
    "helm-hooks-disabled": helm(
        f"{ECHO}---\n{HOOK}", install={"disableHooks": True}, upgrade={"disableHooks": True}
    ),
    "helm-hook": helm(f"{ECHO}---\n{HOOK}", refusal="Thing hook"),
    "helm-empty-keys": helm(EMPTY_KEYS, install={"serverSideApply": False}),
    "helm-ignored-files": helm(
        thing('{{ (.Files.Glob "data/*").AsConfig | fromYaml | toJson }}'),
        files={
            "charts/llm/.helmignore": "*.bak\n",
            "charts/llm/data/a.txt": "a",
            "charts/llm/data/b.bak": "b",
        },
    ),
    "helm-schema-disabled": helm(
        files={"charts/llm/values.schema.json": '{"required": ["missing"]}'},
        install={"disableSchemaValidation": True},
    ),
    "helm-secret-variables": helm_with_variables(
        thing(
            "{quoted: {{ quote .Values.port }}, bare: {{ .Values.port }}, url: 'a:{{ .Values.port }}', "
            "flag: {{ quote .Values.flag }}, own: '${HOME}'}"
        ),
        {"port": "${PORT}", "flag": "${FLAG}"},
        {"PORT": "8080", "FLAG": "true"},
    ),
    "helm-encoded-variable": helm_with_variables(
        config_map("a: {{ .Values.tag | b64enc }}"), {"tag": "${TOKEN}"}, {"TOKEN": "a"}, refusal="TOKEN"
    ),
    "kustomize-plain-folder": kustomize(
        server(more=READS_SETTINGS), files={"app/more/settings.yaml": config_map("a: b")}
    ),
    "kustomize-scalars": kustomize(server(), files={"app/thing.yaml": SCALARS}),
    "kustomize-scalars-in-a-build": kustomize(f"{server()}---\n{SCALARS}", {}),
    "kustomize-scalars-as-written": kustomize(
        f"{server()}---\n{SCALARS}".replace("metadata:\n  name:", "metadata:\n  namespace: @NS@\n  name:"),
        targetNamespace=None,
    ),
    "kustomize-patches": kustomize(fields={}, patches=[add_to("Deployment", "/spec/minReadySeconds", 5)]),
    "kustomize-image": kustomize(images=[{"name": "vllm/vllm-openai", "newName": "mirror/vllm-openai"}]),
    "kustomize-renamed-image": kustomize(
        server("engine"), RENAMING, images=[{"name": "engine", "newTag": "v2"}]
    ),
    "kustomize-prefix-and-hash": kustomize(
        server(more=READS_SETTINGS),
        {"configMapGenerator": [{"name": "settings", "literals": ["a=b"]}]},
        namePrefix="gpu-",
        nameSuffix="-a",
    ),
    "kustomize-replaced-prefix": kustomize(
        fields={"namePrefix": "old-"}, namePrefix="new-", refusal="namePrefix"
    ),
    "kustomize-common-metadata": kustomize(
        fields={}, commonMetadata={"labels": {"team": "ai"}, "annotations": {"owner": "ml"}}
    ),
    "kustomize-component": kustomize(fields={}, files=COMPONENT, components=["../gpu"]),
    "kustomize-variables": kustomize(
        server("vllm/vllm-openai:${TAG}", "${COUNT:=3}", READS_SETTINGS)
        + "---\n"
        + config_map(
            "a: $${TAG} $TAG ${NAME:1:2} ${NAME^^} ${NAME/-/.} ${NAME//-/.} ${EMPTY:-x} ${EMPTY:=y} z\n"
            "b: ${NONE:=${NONE:=${NAME}}} ${NAME:=${NONE:=${TAG}}} ${EMPTY=z}."
        ),
        more=settings("variables", TAG="overridden", NAME="a-b-c\n", EMPTY=""),
        postBuild={
            "substitute": {"TAG": "v2"},
            "substituteFrom": [{"kind": "ConfigMap", "name": "variables"}],
        },
    ),
    "kustomize-exempt-object": kustomize(
        server("vllm/vllm-openai:${TAG}", more=READS_SETTINGS)
        + "---\n"
        + config_map(
            "a: ${TAG} $$", metadata="  labels: {kustomize.toolkit.fluxcd.io/substitute: disabled}\n"
        ),
        postBuild={"substitute": {"TAG": "v2"}},
    ),
    "kustomize-no-variables": kustomize(
        server(more=READS_SETTINGS) + "---\n" + config_map("a: ${TAG:=x} $$"),
        postBuild={"substitute": {}},
        refusal="postBuild",
    ),
    "kustomize-secret-variables": kustomize(
        server(more=READS_SETTINGS)
        + "---\n"
        + config_map(f"url: a:${{PORT}}/$$\nport: {AS_STRING}${{PORT}}"),
        secret={"PORT": "8080"},
        postBuild=FROM_SECRET,
    ),
    "kustomize-secret-image": kustomize(
        server("vllm/vllm-openai:${TAG}"), secret={"TAG": "v2"}, postBuild=FROM_SECRET, refusal="TAG"
    ),
    "kustomize-source-ignore": kustomize(
        server(more=READS_SETTINGS),
        files={
            "app/settings.yaml": config_map("a: b"),
            "app/draft.yaml": config_map("a: b", "draft"),
            ".sourceignore": "draft.yaml\n",
        },
        warning=".sourceignore",
    ),
    "argo-values-in-order": argo_helm(
        others=[{"ref": "values"}],
        files={"charts/llm/gpu.yaml": "{a: own, b: own}", "env/prod.yaml": "{b: ref, c: ref}"},
        valueFiles=["gpu.yaml", "$values/env/prod.yaml", "none.yaml"],
        ignoreMissingValueFiles=True,
        values="ignored: true",
        valuesObject={"c": "inline", "engine": {"size": 2}},
    ),
    "argo-values-text": argo_helm(values="engine: {cache: null}\nbig: 1e3\nswitch: off\n", releaseName="gpu"),
    "argo-parameters": argo_helm(
        parameters=[
            {"name": "commas", "value": r"a,b\,c"},
            {"name": "list", "value": "{a,b}"},
            {"name": "both", "value": "1", "forceString": True},
            {"name": "both", "value": "2"},
            {"name": "twice.a", "value": "1"},
            {"name": "twice.a", "value": "2"},
            {"name": "engine.flags[1]", "value": "c"},
            {"name": "tag", "value": "null"},
            {"name": "empty"},
        ]
    ),
    "argo-build-variables": argo_helm(
        parameters=[
            {"name": "a", "value": "$ARGOCD_APP_NAME ${ARGOCD_APP_NAMESPACE} $$HOME"},
            {"name": "b", "value": "$ARGOCD_APP_PROJECT_NAME $ARGOCD_APP_SOURCE_PATH"},
            {"name": "c", "value": "$ARGOCD_APP_SOURCE_TARGET_REVISION"},
        ]
    ),
    "argo-revision-parameter": argo_helm(
        thing("{short: {{ len .Values.tag }} }"),
        parameters=[{"name": "tag", "value": "v$ARGOCD_APP_REVISION_SHORT"}],
        refusal="ARGOCD_APP_REVISION_SHORT",
    ),
    "argo-file-parameter": argo_helm(
        files={"charts/llm/prompt.txt": "a, b\n"}, fileParameters=[{"name": "prompt", "path": "prompt.txt"}]
    ),
    "argo-override-file": argo_helm(
        files={"charts/llm/.argocd-source-@NS@.yaml": "helm: {parameters: [{name: tag, value: updated}]}"},
        parameters=[{"name": "tag", "value": "two"}, {"name": "other", "value": "a"}],
    ),
    "argo-capabilities": argo_helm(
        thing(f'{{version: {{{{ .Capabilities.KubeVersion.Version }}}}, own: {{{{ {HAS} "a.io/v1" }}}} }}'),
        kubeVersion="1.31.2-eks-1234",
        apiVersions=["a.io/v1"],
    ),
    "argo-built-in-kinds": argo_helm(KINDS),
    "argo-helm-namespace": argo_helm(namespace="elsewhere"),
    "argo-crds-and-subchart": argo_helm(
        files=SUBCHART | {"charts/llm/crds/a.yaml": crd("adapters")}, valuesObject=SUBCHART_VALUES
    ),
    "argo-scalars": argo_helm(SCALARS),
    "argo-empty-keys": argo_helm(EMPTY_KEYS),
    "argo-set-go-template": argo_set(
        {"list": {"elements": [{"size": 8, "zones": ["a", "b"], "model": {"id": "Org/Chat"}}]}},
        {"valuesObject": {"tag": '{{ .model.id | lower | replace "/" "-" }}', "size": "{{ .size }}"}},
        goTemplate=True,
        templatePatch="spec: {source: {helm: {valuesObject: {zones: {{ toJson .zones }} }}}}",
    ),
    "argo-set-files-and-matrix": argo_set(
        {
            "matrix": {
                "generators": [
                    {"git": {"repoURL": "@URL@", "revision": "main", "files": [{"path": "env/*/site.yaml"}]}},
                    {"list": {"elements": [{"zone": "{{path.basename}}-a"}]}},
                ]
            }
        },
        {"valuesObject": {"tag": "{{model.size}} {{zone}} {{path[0]}} {{path.filename}} {{unknown}}"}},
        files={"env/east/site.yaml": "model: {size: 8}"},
    ),
    "argo-set-two-values": argo_set(*TWO_VALUES, refusal=UNUSED_VALUES),
    "argo-set-two-values-ignored": argo_set(*TWO_VALUES, ignored=[UNUSED_VALUES]),
    "argo-skipped-crds-and-tests": argo_helm(
        ECHO + "---\n" + HOOK.replace("pre-install", "test"),
        files={"charts/llm/crds/a.yaml": crd("adapters")},
        skipCrds=True,
        skipTests=True,
    ),
    "argo-directory": argo_folder(
        server(more=READS_SETTINGS),
        files={"app/more/settings.yaml": config_map("a: b"), "app/draft.yaml": config_map("a: b", "draft")},
        directory={"recurse": True, "exclude": "draft.yaml"},
    ),
    "argo-renamed-image": argo_folder(
        server("engine"),
        RENAMING,
        kustomize={"images": ["engine=vllm/vllm-openai:v2"], "replicas": [{"name": "chat", "count": 3}]},
    ),
    "argo-labels-and-annotations": argo_folder(
        fields={"commonAnnotations": {"a": "1"}},
        kustomize={"commonLabels": {"team": "ai"}, "commonAnnotations": {"b": "2"}, "nameSuffix": "-a"},
    ),
    "argo-labels-without-selector": argo_folder(
        fields={},
        files=COMPONENT,
        kustomize={
            "commonLabels": {"team": "ai"},
            "labelWithoutSelector": True,
            "components": ["../gpu"],
            "patches": [add_to("Deployment", "/spec/minReadySeconds", 5)],
        },
    ),
    "argo-variable-in-image": argo_folder(
        fields={},
        kustomize={"images": ["vllm/vllm-openai:$ARGOCD_APP_NAME"]},
        refusal="source.kustomize.images",
    ),
    "argo-image-updater-file": argo_folder(
        fields={},
        files={"app/.argocd-source.yaml": "kustomize: {images: ['vllm/vllm-openai:v2']}"},
        warning="app/.argocd-source.yaml",
    ),
}
