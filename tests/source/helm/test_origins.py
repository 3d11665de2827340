"""A HelmRelease or an Application is rendered as its own tool would, or is refused with the reason."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.semantics.flux_variables import Variables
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
PUBLISHED = [("serving", "HelmRelease", "chat"), ("argocd", "Application", "chat")]
FROM_SECRET = {"substituteFrom": [{"kind": "Secret", "name": "cluster"}]}


def read(repo, files, template=ECHO, published=()):
    git = document(
        FLUX_SOURCE, "GitRepository", "specs", "flux", spec={"url": URL, "ref": {"branch": "main"}}
    )
    repo.write(chart(main=template) | {"flux/sources.yaml": git} | files)
    reader = helm_reader(repo, builder=KustomizeRunner(Path(program("kustomize"))))
    access = ChartAccess(SourceSettings(url=URL), published=frozenset(published))
    return repo.read(replace(reader, parser=replace(reader.parser, chart_access=access)))


def flux(more="", ignored=(), **spec):
    return {
        "specs/chat.yaml": opt_in(ignoreFields=[*ignored])
        + helm_release(**{"chart": {"spec": IN_GIT}} | spec)
        + more
    }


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
        (flux(install={"remediation": {"future": 1}}), "spec.install.remediation.future"),
        (flux(dependsOn=[{"name": "a"}, {"name": "b", "future": 1}]), "spec.dependsOn.future"),
        (argocd(future=1), "spec.source.helm.future"),
        (argocd() | {"charts/llm/.argocd-source.yaml": "helm: {future: 1}"}, "spec.source.helm.future"),
        (
            {"specs/chat.yaml": opt_in() + remote_release("oci://charts.example") + "  future: 1"},
            "OCIRepository.spec.future",
        ),
        (flux(valuesFrom={"kind": "ConfigMap", "name": "base"}), "spec.valuesFrom must be a list"),
        (argocd(valueFiles="gpu.yaml"), "helm.valueFiles must be a list"),
        (argocd(OWN | {"valuesObject": {}}), "spec.source.valuesObject is not reproduced"),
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


@pytest.mark.slow
def test_published_release_goes_on_with_an_unknown_field_but_not_with_misspelt_values(repo):
    source = read(repo, flux(upgrade={"future": 1}), published=PUBLISHED)
    (warning,) = source.warnings
    assert (echoed(source)[1], "spec.upgrade.future" in warning.message) == ({"tag": "one"}, True)
    ignoring = read(repo, flux(ignored=["spec.upgrade.future"], upgrade={"future": 1}))
    assert (ignoring.problems, ignoring.warnings) == ((), ())
    (problem,) = read(repo, flux(valeus={"tag": "two"}), published=PUBLISHED).problems
    assert "`values`, misspelt" in problem.message


def test_optional_values_that_the_cluster_lacks_can_be_ignored(repo):
    entries = [{"kind": "Secret", "name": "hub", "optional": True}]
    assert echoed(read(repo, flux(ignored=["spec.valuesFrom[0]"], valuesFrom=entries)))[1] == {"tag": "one"}


def shadowed_target(ignored=()):
    entry = {"kind": "ConfigMap", "name": "base", "valuesKey": "tag", "targetPath": "tag"}
    base = document("v1", "ConfigMap", "base", data={"tag": "target"})
    return flux(base, ignored, valuesFrom=[entry], values={"tag": "inline"})


@pytest.mark.slow
def test_target_path_that_flux_overrides_is_refused_and_changes_no_published_release(repo):
    (problem,) = read(repo, shadowed_target()).problems
    assert "spec.valuesFrom[0] is not reproduced" in problem.message
    published = read(repo, {}, published=PUBLISHED)
    assert (echoed(published)[1]["tag"], len(published.warnings)) == ("target", 1)
    accepted = read(repo, shadowed_target(["spec.valuesFrom[0]"]), published=PUBLISHED)
    assert (echoed(accepted)[1]["tag"], accepted.warnings) == ("inline", ())


MOVE = "- {op: replace, path: /spec/ref/branch, value: staging}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("patch", "is_refused"),
    [
        ({"target": {"kind": "GitRepository"}, "patch": MOVE}, True),
        ({"patch": "{kind: GitRepository, metadata: {name: specs}, spec: {url: other}}"}, True),
        ({"target": {"kind": "GitRepository", "name": "other"}, "patch": MOVE}, False),
        ({"target": {"kind": "GitRepository"}, "patch": "spec: {interval: 1h}"}, False),
    ],
)
def test_chart_source_that_an_overlay_moves_is_refused(repo, patch, is_refused):
    source = read(repo, flux() | {"staging/kustomization.yaml": kustomization("../flux", patches=[patch])})
    assert ["staging/kustomization.yaml may patch" in found.message for found in source.problems] == [
        True
    ] * is_refused
    assert read(repo, flux(ignored=["GitRepository.patches"])).problems == ()


@pytest.mark.slow
def test_edit_of_a_chart_that_flux_would_not_notice_gets_a_warning(repo):
    assert read(repo, flux()).warnings == ()
    (warning,) = read(repo, {}, config_map("a: edited")).warnings
    assert "Flux waits for a new version" in warning.message
    each_commit = flux(chart={"spec": IN_GIT | {"reconcileStrategy": "Revision"}})
    assert read(repo, each_commit, config_map("a: edited")).warnings == ()


@pytest.mark.slow
def test_namespace_that_only_flux_would_create_gets_a_warning(repo):
    spec = {"targetNamespace": "ai", "install": {"createNamespace": True}}
    (warning,) = read(repo, flux(**spec)).warnings
    assert "Namespace ai" in warning.message
    assert read(repo, flux(document("v1", "Namespace", "ai", ""), **spec)).warnings == ()


def test_inline_oci_repository_names_the_chart(repo):
    inline = {"kind": "OCIRepository", "spec": {"url": "oci://charts.example/llm", "ref": {"tag": "1.2.3"}}}
    (problem,) = read(repo, flux(chart=inline)).problems
    assert "chartRepositories: [{url: oci://charts.example}]" in problem.message


@pytest.mark.slow
def test_application_set_with_two_sets_of_values_is_refused_until_the_unused_one_is_ignored(repo):
    files = argocd(valuesObject={"size": 2})
    own = {"spec": {"source": {"helm": {"valuesObject": {"cache": False}}}}}
    template = yaml.safe_load(files["apps/chat.yaml"])
    template["spec"]["source"] = template["spec"].pop("sources")[0]
    spec = {"generators": [{"list": {"elements": [{}], "template": own}}], "template": template}
    files["apps/chat.yaml"] = document(
        "argoproj.io/v1alpha1", "ApplicationSet", namespace="argocd", spec=spec
    )
    field = "ApplicationSet.spec.template.spec.source.helm.valuesObject"
    (problem,) = read(repo, files, published=PUBLISHED).problems
    assert field in problem.message
    ignoring = {"specs/chat.yaml": opt_in("Application", file="/apps/chat.yaml", ignoreFields=[field])}
    assert echoed(read(repo, ignoring))[1] == {"tag": "one", "cache": False}


@pytest.mark.slow
def test_variable_stays_a_string_where_the_chart_quotes_it(repo):
    template = (
        "apiVersion: example.com/v1\nkind: Proxy\nmetadata: {name: proxy}\n"
        "spec: {quoted: {{ quote .Values.tag }}, bare: {{ .Values.tag }} }\n---\n"
        "apiVersion: v1\nkind: Secret\nmetadata: {name: hub}\nstringData: {pin: {{ quote .Values.tag }} }\n"
    )
    source = read_with_variable(repo, template)
    assert (source.problems, source.warnings) == ((), ())
    applied = {
        name: yaml.safe_load(Variables({"DOMAIN": "8080"}).substitute(emit(value))[0])
        for name, value in objects(source).items()
    }
    assert applied["proxy"]["spec"] == {"quoted": "8080", "bare": 8080}
    assert applied["hub"]["stringData"] == {"pin": "8080"}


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


DATED = config_map("day: 2026-01-01")


def test_a_date_that_flux_turns_into_a_time_is_refused(repo):
    (problem,) = read(repo, flux(), DATED).problems
    assert (problem.file, problem.code) == ("specs/chat.yaml", "HELM_UNSUPPORTED")
    assert "data.day of ConfigMap settings (llm/templates/main.yaml) is an unquoted date" in problem.message


SET_DAY = {"target": {"kind": "ConfigMap"}, "patch": "- {op: add, path: /data/day, value: '2026-01-01'}"}


@pytest.mark.parametrize(
    ("files", "template", "day"),
    [
        (argocd(), DATED, "2026-01-01"),
        (flux(), config_map("day: '2026-01-01'"), "2026-01-01"),
        (flux(), config_map("day: 2026-01-01T10:00:00Z"), "2026-01-01T10:00:00Z"),
        (flux(postRenderers=[{"kustomize": {"patches": [SET_DAY]}}]), DATED, "2026-01-01"),
        (
            flux(),
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, annotations: {day: 2026-01-01}}\n"
            "data: {day: monday}",
            "monday",
        ),
    ],
)
def test_a_date_that_its_tool_keeps_is_published(repo, files, template, day):
    source = read(repo, files, template)
    assert (source.problems, objects(source)["settings"]["data"]["day"]) == ((), day)
