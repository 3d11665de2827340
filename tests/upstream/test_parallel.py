"""Parallel rollouts on the real Kthena: selectors, the webhook, and a stable that cannot grow."""

import re
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.preview.simulate.controllers.webhooks import model_serving_refusals
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.modelserving.revision.controls import controls_of
from gitops_rollout.workloads.rendering.injection import Injection
from tests.reconcile.support.specs import policy, serving
from tests.servers.api_server import wait_until
from tests.upstream.clients import IMAGE, constant_requests
from tests.upstream.model_routes import ROUTING, advance_to, deploy
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD

QUARTER = """\
  rolloutStrategy:
    type: ServingGroupRollingUpdate
    rollingUpdateConfiguration: {maxUnavailable: 25%}
"""


def publish(environment, replicas=4, extra="", fields="", **files):
    manifest = serving(replicas=replicas, policy="steps", extra=extra).replace(
        "entryTemplate:\n", "entryTemplate:\n        metadata: {labels: {app: chat}}\n"
    )
    spec = f"{{steps: [1, 50%, 100%], strategy: Parallel, renames: Accepted, {fields}}}"
    files = {f"{name}.yaml": text for name, text in files.items()}
    environment.commit({"chat.yaml": manifest, "policy.yaml": policy(spec=spec), **files})
    environment.stage.until("Stable")
    return environment.stage


@pytest.mark.parametrize("place", ["source", "cluster"])
def test_model_server_keeps_its_pods_until_it_selects_both_revisions(environment, place):
    stage = publish(environment, 2, **({"routing": ROUTING} if place == "source" else {}))

    def apply(text):
        for value in yaml.safe_load_all(text.replace("serving}", f"{stage.namespace}}}")):
            assert stage.server.apply(value, f"{value['kind'].lower()}s").status in (200, 201)

    edited = ROUTING.replace("modelserving.volcano.sh/name", "app")
    if place == "cluster":
        apply(ROUTING)
    stage.change("engine:1", "engine:2")
    assert "ModelServer chat" in status_of(stage.until("Closed")).message
    assert "ModelServer chat" in " ".join(stage.typed("status", "chat").out.split())
    wait_until(lambda: environment.kthena.complete("chat") == "engine:1")

    if place == "cluster":
        apply(edited)
    else:
        environment.commit({"routing.yaml": edited})
    stage.until("Stable")
    assert stage.images() == {"engine:2": 2}
    wait_until(lambda: environment.kthena.complete("chat") == "engine:2")


def test_percentage_limit_survives_an_abort_and_a_rollout(environment):
    stage = publish(environment, extra=QUARTER)
    stage.change("engine:1", "engine:2")
    stage.until("WaitingForGate", merges=2)
    stage.run_command("abort")
    stage.until("Aborted")
    assert stage.images() == {"engine:1": 4}
    stage.change("engine:2", "engine:3")
    stage.until("Stable")
    assert stage.images() == {"engine:3": 4}


@pytest.mark.parametrize("limit", [0, 1, 3, "25%", "100%"])
def test_stand_in_webhook_agrees_and_derived_objects_pass(kthena, limit):
    version = Kthena(kthena.release.version)
    kind = ModelServingKind(CONTROLLERS[version]).under(Strategy.PARALLEL)
    for count in (0, 1, 4):
        manifest = yaml.safe_load(serving(replicas=count, extra=QUARTER.replace("25%", str(limit))))
        manifest["metadata"]["namespace"] = "default"
        by_role = yaml.safe_load(yaml.safe_dump(manifest))
        by_role["spec"] |= {"replicas": 1, "rolloutStrategy": {"type": "RoleRollingUpdate"}}
        by_role["spec"]["template"]["roles"][0] |= {"replicas": max(count, 1), "maxUnavailable": limit}
        for written in (manifest, by_role):
            answer = kthena.server.apply(written, "modelservings", dry=True)
            assert (answer.status != 201) == any(model_serving_refusals(written, version)), answer.message
            controls = kind.parallel.with_replicas(controls_of(written), {WHOLE: count})
            derived = {
                **kind.render(written, controls, Injection({}), None),
                "metadata": manifest["metadata"],
            }
            assert kthena.server.apply(derived, "modelservings", dry=True).status == 201


def test_abort_restores_stable_after_its_role_was_scaled(environment):
    stage = publish(environment)
    stage.change("      replicas: 1", "      replicas: 2")
    stage.until("Stable")
    stage.change("engine:1", "engine:2")
    stage.until("WaitingForGate", merges=2)
    assert stage.images() == {"engine:1": 6, "engine:2": 4}
    stage.run_command("abort")
    stage.until("Aborted")
    assert stage.images() == {"engine:1": 8}


def test_rollout_with_one_spare_group_survives_scaling(environment):
    stage = publish(environment, fields="capacity: {maxSurge: 1}")
    environment.kubelet.never_ready.add("engine:2")
    stage.change("engine:1", "engine:2")
    stage.until("WaitingForProof", merges=1)
    stage.change("  replicas: 4", "  replicas: 6")
    stage.turn()
    stage.until("WaitingForProof", merges=0)
    stage.change("engine:2", "engine:3")
    stage.until("Stable")
    assert stage.images() == {"engine:3": 6}


def test_webhook_counts_one_group_if_an_autoscaler_owns_the_count(kthena):
    manifest = yaml.safe_load(serving(extra=QUARTER))
    manifest["metadata"]["namespace"] = "default"
    del manifest["spec"]["replicas"]
    message = kthena.server.apply(manifest, "modelservings", dry=True).message
    assert re.search(r"maxUnavailable .*cannot (be|both resolve to) 0", message)


def hang(environment, *ordinals):
    """Let groups of the adopted object lose their readiness, long enough after their start to show that."""
    kubelet = environment.kubelet
    kubelet.clock = lambda: datetime.now(UTC) + timedelta(minutes=1)
    prefixes = tuple(f"chat-{ordinal}-" for ordinal in ordinals)
    kubelet.never_ready |= {pod.name for pod in list(kubelet.pods.values()) if pod.name.startswith(prefixes)}
    environment.settle()


def test_kthena_stops_ready_groups_before_hung_ones(environment):
    publish(environment)
    environment.settle()
    hang(environment, 0, 1)
    environment.scale(4, 2)
    assert sorted(environment.images()) == ["chat-0", "chat-1"]


def test_stable_keeps_a_ready_group_beside_hung_ones_until_it_has_no_traffic(environment):
    stage = environment.stage
    deploy(environment, EXAMPLE)
    environment.commit(EXAMPLE)
    stage.until("Stable")
    stage.change(OLD, NEW)
    advance_to(environment, [[100], [100]])
    hang(environment, 0, 1)
    with constant_requests(environment.kthena) as answers:
        stage.until("Stable")
    assert {answer for _, _, answer in answers} == {OLD, NEW}, answers
    assert list(stage.images()) == [IMAGE + NEW]
