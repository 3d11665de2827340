"""A HelmRelease or an Application is rendered as its own tool would, or is refused with the reason."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.settings.settings import SourceSettings
from gitops_rollout.source.helm.remote_charts import ChartAccess
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from tests.programs import program
from tests.source.helm.charts import SERVING, chart, config_map, helm_reader, objects, render
from tests.source.helm.origins import (
    FLUX_SOURCE,
    application,
    document,
    helm_release,
    kustomization,
    opt_in,
    remote_release,
)

URL = "https://git.example.com/team/specs"
ECHO = config_map(
    "values: {{ toJson .Values | quote }}\nrelease: {{ .Release.Namespace }}/{{ .Release.Name }}"
)
IN_GIT = {
    "chart": "./charts/llm",
    "sourceRef": {"kind": "GitRepository", "name": "specs", "namespace": "flux"},
}
OWN = {"repoURL": f"{URL}.git", "targetRevision": "HEAD"}
FROM_SECRET = {"substituteFrom": [{"kind": "Secret", "name": "cluster"}]}


def read(repo, files, template=ECHO):
    git = document(
        FLUX_SOURCE, "GitRepository", "specs", "flux", spec={"url": URL, "ref": {"branch": "main"}}
    )
    repo.write(chart(main=template) | {"flux/sources.yaml": git} | files)
    reader = helm_reader(repo, builder=KustomizeRunner(Path(program("kustomize"))))
    return repo.read(
        replace(reader, parser=replace(reader.parser, chart_access=ChartAccess(SourceSettings(URL))))
    )


def flux(more="", **spec):
    return {"specs/chat.yaml": opt_in() + helm_release(**{"chart": {"spec": IN_GIT}} | spec) + more}


def argocd(*others, **helm):
    written = application(OWN | {"path": "charts/llm", "helm": helm}, *others)
    return {"specs/chat.yaml": opt_in("Application", file="/apps/chat.yaml"), "apps/chat.yaml": written}


def echoed(source):
    assert source.problems == ()
    data = objects(source)["settings"]["data"]
    return data["release"], json.loads(data["values"])


def test_helm_release_merges_its_values_in_the_order_of_flux(repo):
    entries = [{"valuesKey": "values.yaml"}, {"valuesKey": "size", "targetPath": "deep.size"}]
    files = flux(
        document("v1", "ConfigMap", "base", data={"values.yaml": "{b: map, c: map}", "size": "3"}),
        chart={"spec": IN_GIT | {"valuesFiles": ["env/prod.yaml"]}},
        valuesFrom=[{"kind": "ConfigMap", "name": "base", **entry} for entry in entries],
        values={"c": "inline", "deep": {"size": 1}},
        targetNamespace="ai",
    )
    source = read(repo, files | {"env/prod.yaml": "{a: file, b: file}"})
    assert echoed(source) == ("ai/ai-chat", {"a": "file", "b": "map", "c": "inline", "deep": {"size": 3}})
    assert objects(source).keys() == {"base", "settings"}
    assert echoed(read(repo, {"env/prod.yaml": "a: new"}))[1]["a"] == "new"


def test_post_renderers_and_common_metadata_reach_the_objects(repo):
    patch = {"target": {"kind": "ConfigMap"}, "patch": "- {op: add, path: /data/extra, value: here}"}
    source = read(
        repo,
        flux(postRenderers=[{"kustomize": {"patches": [patch]}}], commonMetadata={"labels": {"team": "ai"}}),
    )
    assert source.problems == ()
    settings = objects(source)["settings"]
    assert settings["data"]["extra"] == "here"
    assert settings["metadata"] == {"name": "settings", "namespace": "serving", "labels": {"team": "ai"}}


@pytest.mark.slow
def test_application_merges_its_values_in_the_order_of_argocd(repo):
    parameters = [
        {"name": "d", "value": "1,$ARGOCD_APP_NAME"},
        {"name": "e", "value": "2"},
        {"name": "f", "value": "2", "forceString": True},
    ]
    files = argocd(
        OWN | {"ref": "values"},
        releaseName="gpu",
        valueFiles=["gpu.yaml", "$values/env/prod.yaml", "absent.yaml"],
        ignoreMissingValueFiles=True,
        values="ignored: true",
        valuesObject={"c": "inline", "d": "inline"},
        parameters=parameters,
    )
    files |= {"charts/llm/gpu.yaml": "{a: own, b: own}", "env/prod.yaml": "{b: ref, c: ref}"}
    values = {"tag": "one", "a": "own", "b": "ref", "c": "inline", "d": "1,chat", "e": 2, "f": "2"}
    assert echoed(read(repo, files)) == ("serving/gpu", values)
    updated = {"charts/llm/.argocd-source-chat.yaml": "helm: {parameters: [{name: tag, value: two}]}"}
    assert echoed(read(repo, updated))[1]["tag"] == "two"


def test_application_may_come_from_an_application_set(repo):
    files = argocd(valuesObject={"tag": "{{tag}}"})
    spec = {
        "generators": [{"list": {"elements": [{"tag": "listed"}]}}],
        "template": yaml.safe_load(files["apps/chat.yaml"]),
    }
    files["apps/chat.yaml"] = document("argoproj.io/v1alpha1", "ApplicationSet", spec=spec)
    assert echoed(read(repo, files))[1] == {"tag": "listed"}


@pytest.mark.parametrize(
    ("files", "reason"),
    [
        (flux(valuesFrom=[{"kind": "Secret", "name": "hub", "optional": True}]), "values are secret"),
        (flux(valuesFrom=[{"kind": "ConfigMap", "name": "elsewhere"}]), "not among the pipeline's objects"),
        (flux(upgrade={"preserveValues": True}), "preserveValues"),
        (flux(future=1), "spec.future"),
        (flux(valuesFrom={"kind": "ConfigMap", "name": "base"}), "spec.valuesFrom must be a list"),
        (argocd(valueFiles="gpu.yaml"), "helm.valueFiles must be a list"),
        (argocd(OWN | {"valuesObject": {}}), "no field 'valuesObject'"),
        (flux(postRenderers=[{"kustomize": {"patches": [{"path": "patch.yaml"}]}}]), "postRenderers"),
        (flux() | {"flux/sources.yaml": ""}, "no GitRepository specs"),
        (
            flux() | {"flux/b.yaml": document(FLUX_SOURCE, "GitRepository", "specs", "flux")},
            "differ in GitRepository",
        ),
        (
            {
                "specs/chat.yaml": opt_in()
                + remote_release("oci://charts.example")
                + "  verify: {provider: cosign}"
            },
            "skipVerify",
        ),
        ({"specs/chat.yaml": opt_in() + "  values: {a: 1}\n" + helm_release()}, "HelmRelease states this"),
        ({"specs/chat.yaml": opt_in()}, "no HelmRelease chat"),
        ({"specs/chat.yaml": opt_in("Application", skipVerify=True)}, "only for a HelmRelease"),
        (
            {"specs/chat.yaml": opt_in("Application", sourceFile="/flux/sources.yaml")},
            "only for a HelmRelease",
        ),
        (argocd({"repoURL": f"{URL}-2", "ref": "v"}, valueFiles=["$v/a.yaml"]), "another Git repository"),
        (argocd(OWN | {"ref": "v", "targetRevision": "v1"}, valueFiles=["$v/a.yaml"]), "follows 'v1'"),
        (argocd(valueFiles=["secrets://a.yaml"]), "a URL"),
        (argocd(valueFiles=["*.yaml"], ignoreMissingValueFiles=True), "a pattern"),
        (argocd(parameters=[{"name": "a", "value": "$ARGOCD_APP_REVISION"}]), "only Argo CD knows"),
        (argocd(fileParameters=[{"name": "a=other,b", "path": "values.yaml"}]), "one value"),
        (argocd({"repoURL": URL, "chart": "second"}), "one Helm source"),
    ],
)
def test_what_cannot_be_reproduced_is_refused_and_not_passed_on(repo, files, reason):
    source = read(repo, files)
    (problem,) = source.problems
    assert reason in problem.message
    assert (source.partly_unreadable, "chat" in objects(source)) == (True, False)


def read_with_variable(repo, template):
    files = flux(values={"tag": "${DOMAIN}", "own": "$${HOME}"})
    return read(
        repo,
        files | {"specs/kustomization.yaml": kustomization("chat.yaml", post_build=FROM_SECRET)},
        template,
    )


def test_secret_variable_passes_through_the_chart_and_other_dollar_signs_are_protected(repo):
    script = "script: echo ${PATH} {{ .Values.own }}"
    source = read_with_variable(
        repo, config_map("host: chat.{{ .Values.tag }}\n" + script) + "---\n" + config_map(script, "final")
    )
    assert (source.problems, source.warnings) == ((), ())
    found = objects(source)
    assert found["settings"]["data"] == {"host": "chat.${DOMAIN}", "script": "echo $${PATH} $${HOME}"}
    assert found["final"]["data"] == {"script": "echo ${PATH} ${HOME}"}
    assert found["final"]["metadata"]["annotations"] == {"kustomize.toolkit.fluxcd.io/substitute": "disabled"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "template",
    [
        SERVING,
        config_map("a: {{ .Values.tag | b64enc }}"),
        config_map("a: '{{ if .Values.tag }}on{{ end }}'"),
    ],
    ids=["pod", "encoded", "switch"],
)
def test_secret_variable_that_flux_cannot_fill_in_later_is_refused(repo, template):
    (problem,) = read_with_variable(repo, template).problems
    assert "only Flux knows the value of DOMAIN" in problem.message
    assert "commit" not in problem.message.lower()


@pytest.mark.slow
def test_order_of_a_charts_objects_does_not_matter(repo):
    labelled = config_map("name: {{ . }}", "{{ . }}", "  labels: {chart: '{{ $.Chart.Version }}'}\n")
    template = '{{ range keys (dict "a" 1 "b" 2 "c" 3) }}\n---\n' + labelled + "{{ end }}"
    source = render(repo, chart(main=template))
    assert (source.problems, source.warnings, sorted(objects(source))) == ((), (), ["a", "b", "c"])
