"""An abort holds and is reported, although Prometheus hangs, the service is killed and commits follow."""

import json
import shutil
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import run, start_process
from tests.cluster.support.canary_under_load import NEW, OLD, canary_under_load
from tests.servers.api_server import wait_until
from tests.servers.troubled import HANGS, REFUSES, WORKS, serve_troubled

pytestmark = [pytest.mark.slow, pytest.mark.derived]
POLICY = {
    "steps": [{"name": "half", "replicas": "25%", "traffic": {"weight": 25}, "soak": "1h"}, "100%"],
    "gate": "Automatic",
    "proof": "Cluster",
    "checks": [{"preset": "errors", "warmup": "0s"}],
    "timeouts": {"settle": "0s", "drain": "20s"},
}


def commit_stamped(stage):
    """Commit the new image, with the ID of the source's last commit in the pod's annotations."""
    workload = yaml.safe_load(gitrepo.read(stage.team.source, "main", "specs/chat.yaml"))
    pod = workload["spec"]["template"]["roles"][0]["entryTemplate"]
    pod["metadata"] = {"annotations": {"example.com/commit": gitrepo.head(stage.team.source)}}
    pod["spec"]["containers"][0]["image"] = NEW
    stage.team.commit({"chat.yaml": yaml.safe_dump(workload)})


@contextmanager
def killed_afterwards(config):
    with start_process("run", "--config", config) as service:
        try:
            yield
        finally:
            service.kill()
            print(service.communicate()[1])


def images_answering(canary):
    return set.union(*canary.answering(200))


@pytest.mark.timeout(900)
def test_an_aborted_image_gets_no_traffic_back_and_the_receiver_hears_of_it(server, tmp_path):
    with (
        serve_troubled(REFUSES) as prometheus,
        serve_troubled(REFUSES) as hub,
        canary_under_load(server, tmp_path) as canary,
    ):
        stage = canary.stage
        stage.until("Stable")
        rollout = yaml.safe_load(gitrepo.read(stage.team.source, "main", "specs/rollout.yaml"))
        rollout["spec"] |= POLICY
        stage.team.commit({"rollout.yaml": yaml.safe_dump(rollout)})
        stage.settings["pipelines"][0]["metrics"] = {"url": prometheus.url}
        stage.now, stage.pace = datetime.now(UTC), 0
        stage.until("Stable")
        canary.known.add(NEW)
        commit_stamped(stage)
        stage.until("Soaking")
        wait_until(lambda: stage.turn() and NEW in images_answering(canary))

        config, cache = tmp_path / "service.json", tmp_path / "service-cache"
        service = {
            "cache": str(cache),
            "interval": "2s",
            "timeout": "10m",
            "notify": [{"name": "hub", "url": hub.url}],
        }
        config.write_text(json.dumps(stage.settings | service))
        prometheus.mode = HANGS
        with killed_afterwards(config):
            assert prometheus.holding.wait(120)
            aborted = run("abort", "chat", "--reason", "p99 is 9s", "--config", config)
            assert aborted.code == 0, aborted.err
            wait_until(lambda: images_answering(canary) == {OLD})
        first_after_abort = len(canary.requests.answers)

        shutil.rmtree(cache)
        hub.mode = WORKS
        with killed_afterwards(config):
            wait_until(lambda: hub.events("rollout.stopped"))
            prometheus.mode = REFUSES
            prometheus.released.set()
        stage.pace = 300
        for _ in range(2):
            commit_stamped(stage)
            for _ in range(6):
                stage.turn()

        (event,) = {event["id"]: event["data"] for event in hub.events("rollout.stopped")}.values()
        assert (event["name"], event["cause"], event["reason"]) == ("chat", "abort", "p99 is 9s")
        assert {image for _, image in canary.requests.answers[first_after_abort:]} == {OLD}
        assert (set(stage.images()), canary.requests.failed, canary.violations) == ({OLD}, [], [])
