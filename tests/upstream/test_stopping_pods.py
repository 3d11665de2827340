"""Pods that the real Kthena stops: when stable shrinks while it serves, and when they crash."""

import time

import pytest
import yaml

from tests.servers.api_server import wait_until
from tests.upstream.clients import IMAGE, constant_streams
from tests.upstream.model_routes import deploy
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, with_spec


@pytest.mark.parametrize("sleeps", [True, False])
def test_partial_shrink_cuts_streams_only_without_pre_stop(environment, sleeps):
    template = yaml.safe_load(EXAMPLE["chat.yaml"])["spec"]["template"]
    (container,) = template["roles"][0]["entryTemplate"]["spec"]["containers"]
    container["lifecycle"] = {"preStop": {"sleep": {"seconds": 5}}} if sleeps else {}
    steps = [{"name": "half", "replicas": "50%"}, {"name": "all", "replicas": "100%"}]
    files = with_spec(EXAMPLE, "rollout.yaml", steps=steps, timeouts={"drain": "24h"})
    files, stage = with_spec(files, "chat.yaml", template=template), environment.stage
    deploy(environment, files)
    environment.commit(files)
    stage.until("Stable")

    with constant_streams(environment.kthena) as ended:
        stage.change(OLD, NEW)
        stage.until("WaitingForGate", merges=1)
        environment.settle()
        assert stage.images() == {IMAGE + OLD: 2, IMAGE + NEW: 2}
    assert ended["whole"] > 24
    assert (set(ended) == {"whole"}) is sleeps, ended


@pytest.mark.parametrize("recovery", ["RoleRecreate", "ServingGroupRecreate"])
def test_pods_that_are_replaced_at_each_crash_are_aborted(environment, recovery):
    stage, kubelet = environment.stage, environment.kubelet
    environment.deploy(
        "strategy: Parallel, renames: Accepted, steps: [50%, 100%]", f"recoveryPolicy: {recovery}"
    )
    (image,) = stage.images()
    stable = set(kubelet.pods)
    kubelet.crashing, kubelet.startup_seconds, kubelet.shutdown_seconds = {f"{image}-bad"}, 1.5, 1.5
    stage.change(image, f"{image}-bad")
    stage.until("WaitingForGate", merges=0)
    stage.merge()

    def has_failed():
        time.sleep(0.5)
        return stage.once().workloads[0].state.rejected is not None

    stage.pace = 1
    wait_until(has_failed)
    cause = stage.stands().state.rejected.unhealthy
    assert "was replaced at least 3 times without becoming Ready" in cause
    assert "exited with code 3 (Error)" in " ".join(stage.typed("status", "chat").out.split())
    stage.change(f"{image}-bad", image)
    stage.until("Stable")
    assert set(kubelet.pods) == stable
