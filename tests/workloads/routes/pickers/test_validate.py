"""`validate` refuses pool settings that cannot work, and names the objects that miss the copied pickers."""

import pytest

from tests.cli.shell import run
from tests.reconcile.support.world import World, codes
from tests.workloads.routes.pickers.specs import PICKER, files, rollout

SHARED = "endpointPicker: {name: chat-epp, port: 9002}"


def validate(folder, **changed):
    (folder / "specs").mkdir()
    for path, text in files(**changed).items():
        (folder / path).write_text(text, encoding="utf-8")
    result = run("validate", folder / "specs")
    return result.code, " ".join((result.out + result.err).split())


@pytest.mark.parametrize(
    ("gateway", "cause"),
    [
        ("implementation: istio", "without an endpoint picker"),
        ("implementation: agentgateway", "without an endpoint picker"),
        ("implementation: nginx-gateway-fabric", "without an endpoint picker"),
        (SHARED, "would share the picker chat-epp"),
        ("implementation: kgateway, endpointPicker: {template: chat-epp}", "kgateway 2.2"),
        ("endpointPicker: {template: other}", "Deployment other in namespace serving is not in the source"),
        ("endpointPicker: {template: chat-epp, port: 1}", "has port 1;"),
        ("endpointPicker: {template: chat-epp, name: both}", "write template with"),
        ("endpointPicker: {name: no-port}", "name and port"),
    ],
)
def test_settings_that_cannot_work_are_refused(tmp_path, gateway, cause):
    code, text = validate(tmp_path, rollout=rollout(gateway))
    assert code != 0
    assert cause in text


@pytest.mark.parametrize(
    "gateway",
    [
        "implementation: istio, backend: Service",
        "implementation: istio, endpointPicker: {template: chat-epp, replicas: 2}",
        "implementation: istio, endpointPicker: {name: 'epp-{revision}', port: 9002}",
        "implementation: {weightedPools: true}",
    ],
)
def test_settings_that_can_work_pass(tmp_path, gateway):
    code, text = validate(tmp_path, rollout=rollout(gateway))
    assert (code, "PICKER_NOT_COVERED" in text or "POLICY_NOT_ATTACHED" in text) == (0, False), text


def test_a_deployment_that_is_no_picker_is_refused(tmp_path):
    code, text = validate(tmp_path, picker=PICKER.replace("--pool-name, chat, ", ""))
    assert code != 0
    assert "has no argument --pool-name" in text


def test_a_pass_warns_of_a_policy_that_earlier_releases_accepted(tmp_path):
    world = World(tmp_path)
    world.commit(files(rollout=rollout(SHARED)))
    report = world.poll()
    assert (report.refused, "POOL_UNSERVABLE" in codes(report)) == (False, True)


@pytest.mark.parametrize(
    ("group", "kind", "spec", "is_named"),
    [
        ("networking.k8s.io", "NetworkPolicy", "podSelector: {matchLabels: {app: chat-epp}}", True),
        ("networking.k8s.io", "NetworkPolicy", "podSelector: {matchLabels: {team: ml}}", False),
        (
            "networking.k8s.io",
            "NetworkPolicy",
            "podSelector: {}, ingress: [{from: [{podSelector: {matchLabels: {app: chat-epp}}}]}]",
            True,
        ),
        ("inference.networking.x-k8s.io", "InferenceObjective", "poolRef: {name: chat}", False),
        ("inference.networking.x-k8s.io", "InferenceObjective", "poolRef: {name: other}", False),
        ("networking.gke.io", "HealthCheckPolicy", "targetRef: {kind: Service, name: chat-epp}", False),
    ],
)
def test_an_object_that_misses_the_copies_is_named(tmp_path, group, kind, spec, is_named):
    other = (
        f"apiVersion: {group}/v1\nkind: {kind}\nmetadata: {{name: x, namespace: serving}}\nspec: {{{spec}}}\n"
    )
    code, text = validate(tmp_path, other=other)
    assert (code, "PICKER_NOT_COVERED" in text or "POLICY_NOT_ATTACHED" in text) == (0, is_named), text


@pytest.mark.parametrize(("field", "number"), [("targetPort", 9002), ("port", 9102)])
def test_a_quoted_number_in_the_template_is_refused(tmp_path, field, number):
    code, text = validate(tmp_path, picker=PICKER.replace(f"{field}: {number}", f"{field}: '{number}'"))
    assert code != 0
    assert f"Service chat-epp: spec.ports[0].{field} is a number in quotes" in text


@pytest.mark.parametrize(
    ("kind", "spec", "expected"),
    [
        ("HealthCheckPolicy", "targetRef: {kind: Service, name: chat-epp}", "name: {pool}-epp\n"),
        ("InferenceModelRewrite", "poolRef: {name: chat}", "name: {pool}\n"),
    ],
)
def test_a_policy_of_the_pool_or_the_picker_is_copied(tmp_path, kind, spec, expected):
    other = (
        f"apiVersion: a.io/v1\nkind: {kind}\nmetadata: {{name: x, namespace: serving}}\nspec: {{{spec}}}\n"
    )
    world = World(tmp_path)
    world.commit(files(other=other))
    (pool,) = world.poll().workloads[0].state.routed.pools
    (copy,) = (path for path in world.tree() if "x-rollout-" in path)
    assert expected.format(pool=pool.name) in world.read(copy)
