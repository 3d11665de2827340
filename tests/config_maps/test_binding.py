"""The names of copies, and the references that are pointed at them."""

import json
import re

import pytest

from gitops_rollout.api.config_maps import (
    ConfigMapContent,
    ConfigMapStatus,
    SourceConfigMap,
    build_version,
    read_content,
)
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.changes.references import rename_config_maps
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.revisions.config_maps import bind_config_maps
from gitops_rollout.workloads.revisions.record import build_copy, read_copy
from tests.workloads.dynamograph.manifests import IMAGE, alpha_graph, component, frontend, graph, service
from tests.workloads.modelserving.manifests import KIND, pod, role, serving

ENGINE = {"name": "engine"}
ENV = [{"name": "MODE", "valueFrom": {"configMapKeyRef": {**ENGINE, "key": "a"}}}]
ENV_FROM = [{"configMapRef": ENGINE}]
VOLUMES = [{"name": "config", "configMap": ENGINE}]
PROJECTED = [{"name": "config", "projected": {"sources": [{"configMap": ENGINE}]}}]
INIT = [{"name": "fetch", "image": IMAGE, "envFrom": ENV_FROM}]


def pod_with(**fields):
    return {"spec": {**pod(IMAGE)["spec"], **fields}}


def roles(**decode):
    return KIND, serving(role("prefill"), role(**decode))


def components(template):
    return DYNAMO_GRAPH, graph(frontend(), component(podTemplate=template))


def services(**decode):
    return DYNAMO_GRAPH, alpha_graph({"router": service("frontend"), "decode": service(**decode)})


PICKER = component("decode", "epp", eppConfig={"configMapRef": {**ENGINE, "key": "a"}})
REFERENCES = {
    "volume": roles(entry=pod_with(volumes=VOLUMES)),
    "projected volume": roles(entry=pod_with(volumes=PROJECTED)),
    "envFrom": roles(entry=pod(envFrom=ENV_FROM)),
    "configMapKeyRef": roles(entry=pod(env=ENV)),
    "init container": roles(entry=pod_with(initContainers=INIT)),
    "worker template": roles(workerReplicas=1, workerTemplate=pod(env=ENV)),
    "v1beta1 volume": components(pod_with(volumes=VOLUMES)),
    "v1beta1 endpoint picker": (DYNAMO_GRAPH, graph(component("worker", "worker"), PICKER)),
    "v1alpha1 envs": services(envs=ENV),
    "v1alpha1 volume": services(extraPodSpec={"mainContainer": {"image": IMAGE}, "volumes": VOLUMES}),
    "v1alpha1 main container": services(
        extraPodSpec={"mainContainer": {"image": IMAGE, "envFrom": ENV_FROM}}
    ),
}


def bind(kind, manifest, value):
    checked = kind.check(manifest, "serving")
    assert checked.problems == ()
    found = SourceConfigMap(ConfigMapStatus.VERSIONED, ConfigMapContent({"a": value}))
    return bind_config_maps(checked.spec, lambda _: found)


def changed_components(kind, old, new):
    before, after = kind.components(old.text), kind.components(new.text)
    return [name for name in after if before[name] != after[name]]


@pytest.mark.parametrize(("kind", "manifest"), REFERENCES.values(), ids=REFERENCES)
def test_every_reference_names_the_copy_and_changes_only_its_component(kind, manifest):
    old, new = bind(kind, manifest, "one"), bind(kind, manifest, "two")
    (version,) = new.config_maps
    assert re.findall(r'"name": "(engine[^"]*)"', json.dumps(new.text)) == [version.copy_name]
    assert changed_components(kind, old, new) == ["decode"]


@pytest.mark.parametrize("manifest", [graph(env=ENV), alpha_graph(envs=ENV)], ids=["v1beta1", "v1alpha1"])
def test_reference_of_the_whole_graph_changes_every_component(manifest):
    old, new = bind(DYNAMO_GRAPH, manifest, "one"), bind(DYNAMO_GRAPH, manifest, "two")
    assert changed_components(DYNAMO_GRAPH, old, new) == list(DYNAMO_GRAPH.components(new.text))


def test_namesakes_are_not_renamed():
    text = {
        "volumes": [{"name": "engine", "secret": {"secretName": "engine"}}],
        "envFrom": [{"secretRef": ENGINE}],
        "plugin": {"configMapRef": {**ENGINE, "namespace": "other"}},
    }
    assert rename_config_maps(text, "serving", {"engine": "copy"}) == text


def copy_name(**manifest):
    return build_version("chat", "engine", read_content(manifest)).copy_name


def test_name_follows_the_meaning_of_the_content():
    name = copy_name(data={"a": "1", "b": ""}, binaryData={"c": "AAECAwQF"})
    assert copy_name(binaryData={"c": "AAEC\nAwQF\n"}, data={"b": None, "a": "1"}, immutable=True) == name
    assert copy_name(data={"a": "1\n", "b": ""}, binaryData={"c": "AAECAwQF"}) != name
    assert copy_name(data={"a": "1", "b": ""}, binaryData={"c": "AAECAwQG"}) != name


def test_name_is_the_same_in_every_release():
    """Another name would restart the pods of a workload that is adopted again."""
    assert copy_name(data={"a": "one"}) == "engine-53f62ae9ab"


def test_long_names_fit_and_stay_apart():
    stem = "a" * 199 + "." + "b" * 52
    names = {build_version("chat", stem + end, ConfigMapContent()).copy_name for end in "xy"}
    assert len(names) == 2
    assert all(re.fullmatch(r"a{199}-[0-9a-f]{10}", name) for name in names)


def test_copy_returns_every_character():
    key = WorkloadKey("serving", "ModelServing", "chat")
    data = {"script": "#!/bin/sh\r\n\techo é \n\n", "on": "yes", "1": " 0x1F", "empty": ""}
    version = build_version(key.name, "engine", read_content({"data": data, "binaryData": {"b": "AP8="}}))
    assert read_copy(key, load_single(emit(build_copy(key, version)).encode())) == version


@pytest.mark.parametrize(
    ("manifest", "path"),
    [
        ({"data": {"port": 8080}}, "data.port"),
        ({"data": ["a"]}, "data"),
        ({"data": {"a/b": ""}}, "data.a/b"),
        ({"data": {"a": "x" * (2**20 + 1)}}, "data"),
        ({"binaryData": {"a": "é!"}}, "binaryData.a"),
        ({"data": {"a": ""}, "binaryData": {"a": ""}}, "binaryData.a"),
    ],
)
def test_content_that_the_api_server_refuses_is_not_copied(manifest, path):
    problem = read_content(manifest)
    assert (problem.code, problem.path) == ("CONFIG_INVALID", path)
