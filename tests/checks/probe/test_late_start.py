"""A pod that is Ready, but answers with status 503, may still be starting."""

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.client_ports import ClientPort, check_port
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.replies import Reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.checks.probe.writer import Writer, connect
from tests.reconcile.support.single_replica import open_owner, tag_of
from tests.servers.engine import PORT, Engine, serve_engine


def probe(stable, status, *, has_time):
    send = connect(stable, Writer(refuse=lambda _: status))
    return run_probe(Probe(), send, circumstances=Circumstances(may_be_starting=has_time))


@pytest.mark.parametrize(("stable", "final"), [(Writer(), Answer.NO), (None, Answer.UNKNOWN)])
def test_status_503_is_a_start_until_the_deadline(stable, final):
    early, late = (probe(stable, 503, has_time=has_time) for has_time in (True, False))
    assert (early.answer, early.is_measuring, early.is_broken) == (Answer.UNKNOWN, True, False)
    assert (late.answer, late.is_measuring, late.is_broken) == (final, False, stable is None)
    assert all("its readiness probe" in result.description for result in (early, late))


@pytest.mark.parametrize(("has_time", "expected"), [(True, Answer.UNKNOWN), (False, Answer.NO)])
def test_status_503_on_another_port_is_a_start_too(has_time, expected):
    port = ClientPort("chat:80", 4180, is_for_metrics=False)
    assert check_port(port, lambda _: Reply(status=503), may_be_starting=has_time).answer is expected


def test_another_error_is_no_start():
    assert probe(Writer(), 500, has_time=True).answer is Answer.NO


@pytest.mark.slow
@pytest.mark.parametrize("starts", [True, False])
def test_rollout_waits_for_a_late_start_until_the_progress_deadline(tmp_path, monkeypatch, starts):
    late = Engine(fault=503)
    with open_owner(tmp_path, monkeypatch) as owner:
        owner.serve = lambda pod, address: serve_engine(
            late if tag_of(pod) == "new" else Engine(), address, PORT
        )
        owner.adopt(gate="Automatic")
        owner.write("new")
        owner.run_until(lambda: late.received)
        for _ in range(4):
            report = owner.turn(seconds=90)
        assert (report.state.rejected, owner.answered) == (None, {"old"})
        assert "its readiness probe" in report.external_checks[0].reason
        if starts:
            late.fault = ""
            owner.run_until(lambda: owner.served == "new", merging=False)
        else:
            owner.turn(seconds=7200)
            owner.run_until(lambda: owner.current.state.rejected, merging=False)
            assert "its readiness probe" in status_of(owner.current).message
