"""Test that a failure shows in the dashboard, API, metrics and notifications while it lasts, and hides no
other pipeline.
"""

import asyncio
import json
from copy import replace
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.errors import BranchProtected
from gitops_rollout.api.settings.integrations import MetricsSettings, NotificationFormat, NotifySettings
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.reconcile.report.failures import FailureRecord
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.http.probes import HealthProbes
from gitops_rollout.service.liveness import Liveness
from tests import gitrepo
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World
from tests.service.in_process import ANY_PORT, run_service, serve_post_handler

pytestmark = pytest.mark.slow

EMPTY = {"status": "success", "data": {"resultType": "matrix", "result": []}}


def commit_image(world, number):
    world.commit({"specs/chat.yaml": serving(image=f"vllm:{number}", policy="steps")})


def failure_codes(world):
    with world.open() as pipeline:
        report = pipeline.diagnose(pipeline.status(world.now), world.now)
    return [failure.problem.code for failure in report.failures]


@pytest.fixture
def world(tmp_path):
    world = World(tmp_path, datetime.now(UTC) - timedelta(minutes=15))
    world.commit({"specs/steps.yaml": policy(spec="{steps: [1, 100%], soak: 20m, checks: [errors]}")})
    commit_image(world, 1)
    world.poll()
    return world


def test_a_broken_pipeline_is_reported_and_silences_no_other(world, caplog):
    events, status = [], [200]

    def receive(body):
        events.extend([json.loads(body)] if status == [200] else [])
        return status[0], {}

    lab = replace(world.pipeline, name="lab", output=OutputSettings(url=str(world.folder / "lab.git")))
    with serve_post_handler(receive) as url:
        notify = (NotifySettings(name="hub", form=NotificationFormat.CLOUD_EVENTS, url=url),)
        settings = replace(world.settings, pipelines=(lab, world.pipeline), listen=ANY_PORT, notify=notify)
        with run_service(settings, caplog) as service:
            service.tick()
            commit_image(world, 2)
            service.tick()
            assert [failure[:2] for failure in service.failures()] == [("lab", "pass")]
            assert "test: ok" in service.get("/readyz").text
            gitrepo.make_bare(world.folder / "lab.git")
            status[0] = 500
            service.tick()
            assert service.failures() == [("notify hub", "notification", "ReceiverUnavailable")]
            status[0] = 200
            service.tick()
            assert service.failures() == []
    assert [(event["type"].rpartition(".")[2], event["subject"]) for event in events] == [
        ("failing", "lab/pass"),
        ("changed", "test/serving/ms/chat"),
        ("recovered", "lab/pass"),
    ]
    assert "--pipeline test" in events[1]["data"]["waiting"]["command"]


def test_a_pipeline_that_hangs_in_its_first_pass_does_not_hold_readiness():
    liveness = Liveness()
    health = HealthProbes(["hangs", "works"], StatusBoard(), liveness, may_show_messages=lambda: False)
    assert asyncio.run(health.answer_readyz(None)).status_code == 503
    liveness.record_end("works", 0.0)
    assert asyncio.run(health.answer_readyz(None)).status_code == 200


def test_failing_metrics_show_until_they_answer(world, caplog):
    answers = [(503, {})]
    commit_image(world, 2)
    world.poll()
    world.merge()
    world.poll()
    world.later(minutes=15)
    with serve_post_handler(lambda _: answers[-1]) as url:
        world.configure(metrics=MetricsSettings(url=url))
        assert failure_codes(world.replica()) == ["METRICS_UNAVAILABLE"]
        with run_service(replace(world.settings, listen=ANY_PORT), caplog) as service:
            for _ in range(2):
                service.tick()
                assert service.failures() == [("test", "metrics", "METRICS_UNAVAILABLE")]
            answers.append((400, {"status": "error", "errorType": "bad_data", "error": "too many series"}))
            service.tick()
            row = service.get("/api/v1/rollouts/test/serving/ms/chat").json()
            assert (row["urgency"], "too many series" in row["problems"][0]) == ("blocked", True)
            answers.append((200, EMPTY))
            service.tick()
            assert service.failures() == []
    assert caplog.text.count("metrics has recovered") == 1


def test_status_shows_the_error_of_the_last_pass_until_one_succeeds(world):
    gitrepo.install_hook(world.output, "pre-receive", "exit 1")
    commit_image(world, 2)
    with pytest.raises(BranchProtected):
        world.poll()
    assert failure_codes(world) == ["BranchProtected"]
    assert failure_codes(replace(world, now=world.now + timedelta(hours=1))) == []
    gitrepo.install_hook(world.output, "pre-receive", "exit 0")
    world.poll()
    assert failure_codes(world) == []


@pytest.mark.parametrize("damage", ["", "[]", '{"time": 1}', '{"time": "NOW", "failures": [{}]}'])
def test_a_damaged_record_of_failures_is_ignored(tmp_path, damage):
    now = datetime.now(UTC)
    (tmp_path / "failures.json").write_text(damage.replace("NOW", f"{now:%Y-%m-%dT%H:%M:%SZ}"))
    assert FailureRecord(tmp_path / "failures.json", 30).read(now) == ()
