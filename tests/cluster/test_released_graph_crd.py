"""Compare our verdicts on graphs with those of a real API server that has the CRD of Dynamo 1.8."""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import with_at
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.validation.upstream import UpstreamRules
from tests.servers.api_server import serve
from tests.servers.crds import read_crd
from tests.shared import shared
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph.manifests import alpha_graph, component, frontend, graph, service
from tests.workloads.dynamograph.webhook_cases import ACCEPTED, ALWAYS_REFUSED, RETUNE

pytestmark = [pytest.mark.real, pytest.mark.slow]

KIND = DynamoGraphKind(Dynamo.GROVE, upstream=UpstreamRules(version="v1.8"))
PLURAL = "dynamographdeployments"


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """A server of its own, because the other tests install an earlier CRD."""
    crd = shared("releases", "dynamo-v1.8.0", f"nvidia.com_{PLURAL}.yaml")
    with serve(tmp_path_factory.mktemp("released")) as server:
        server.define(read_crd((str(crd),)))
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "serving"}})
        yield server


def with_pod(**fields):
    worker = component()
    return graph(with_at(worker, ("podTemplate", "spec"), worker["podTemplate"]["spec"] | fields))


SOUND = ACCEPTED | {
    "retune": graph(
        frontend(), component("planner", "planner", retune=RETUNE | {"router": {"temperature": 0.5}})
    ),
    "fields of Kubernetes 1.37": with_pod(
        volumes=[{"name": "scratch", "emptyDir": {"mode": 0o700}}],
        evictionResponders=[{"name": "example.com/drain", "priority": 1000}],
    ),
    "default node count": alpha_graph({"decode": service(multinode={})}),
}
UNSOUND = {
    "field of Kubernetes 1.38": with_pod(podNetwork="Default"),
    "negative temperature": graph(component("planner", "planner", retune={"router": {"temperature": -1}})),
    **{name: ALWAYS_REFUSED[name] for name in ("LPX at zero", "LPX with sequential restart")},
}


@pytest.mark.parametrize("manifest", SOUND.values(), ids=SOUND)
def test_the_server_accepts_what_we_publish(released, manifest):
    spec = KindChecker(KIND).accepted(manifest)
    rendered = KIND.render(spec.text, spec.controls, Injection({"*": {"a": "b"}}), None)
    rendered["metadata"] = manifest["metadata"]
    answer = released.apply(rendered, PLURAL, dry=True)
    assert answer.status == 201, answer.message


@pytest.mark.parametrize("manifest", UNSOUND.values(), ids=UNSOUND)
def test_we_refuse_what_the_server_refuses(released, manifest):
    assert KIND.check(manifest, "serving").problems
    assert released.apply(manifest, PLURAL, dry=True).status >= 400


def test_both_refuse_another_type(released):
    old, new = (
        with_at(graph(component(type_=name)), ("metadata", "name"), "typed") for name in ("worker", "decode")
    )
    assert released.apply(old, PLURAL).status == 201
    assert "immutable" in released.apply(new, PLURAL).message
    assert KindChecker(KIND).update(old, new).verdict is Verdict.REJECT
