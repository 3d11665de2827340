"""Every way to abort, in every rollout state, under every fault: stable is restored, or the failure is
reported.

One pipeline holds a workload in every state, so one test covers a row of the matrix. There is no fault-free
row, because each way to abort succeeds at once under at least one fault.
"""

import itertools
import shutil
import socket
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from copy import deepcopy
from functools import partial
from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.pull_request import PullRequestState
from gitops_rollout.forge.providers import factory
from tests import gitrepo
from tests.abort.faults import fill_disk
from tests.abort.installation import BAD, STABLE, Installation, workload_args
from tests.cli.shell import CommandResult
from tests.drawn import LONG
from tests.forge.support.fake_testbeds import GitHubTestbed, on_github
from tests.forge.support.fakes.http_server import ApiResponse
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import policy

pytestmark = pytest.mark.slow

STATES = {
    "merged": "PassDue",
    "offered": "WaitingForGate",
    "soaking": "Soaking",
    "declined": "Declined",
    "everywhere": "WaitingForGate",
}
"""The workloads, each named after its state, with the reason that `status` gives."""
POLICIES = {name: "soak" if name == "soaking" else "steps" for name in STATES}
OWN_TOKEN = "token-of-mel"

_PROTECTION = """#!/bin/sh
# A local push carries no credentials. The askpass program lies in the cache of whoever pushes.
case "$GIT_ASKPASS" in */caches/service/*) ;; *) echo "protected branch" >&2; exit 1 ;; esac
"""


def fake_github(site: Installation) -> GitHubTestbed:
    assert isinstance(site.ground, GitHubTestbed)
    return site.ground


def merge(site: Installation, *names: str) -> None:
    for name in names:
        site.ground.merge(MEL, site.gates(name, PullRequestState.OPEN)[0].number)


@pytest.fixture(scope="module")
def prepared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Installation]:
    folder = tmp_path_factory.mktemp("matrix")
    with on_github(folder) as ground:
        site = Installation(folder, ground)
        steps, soak = policy("steps", "{steps: [1, 100%]}"), policy("soak", "{steps: [1, 100%], soak: 9h}")
        gitrepo.commit_files(gitrepo.make_bare(site.source), "main", {"specs/p.yaml": f"{steps}---\n{soak}"})
        for image in (STABLE, BAD):
            site.offer(image, POLICIES)
            site.serve()
        for names in (("soaking", "declined", "everywhere"), ("everywhere",)):
            merge(site, *names)
            site.serve()
        site.as_service("gate", "decline", *workload_args("declined"))
        merge(site, "merged")
        reports = site.as_service("status", "-o", "json").json["workloads"]
        assert {report["name"]: report["reason"] for report in reports} == STATES
        assert [name for name in STATES if site.image(name) == STABLE] == ["offered"]
        yield site
        ground.forge.close()


@pytest.fixture
def site(prepared: Installation, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Installation]:
    """A copy of the prepared installation, with a forge of its own."""
    original = fake_github(prepared).hosted
    with on_github(tmp_path) as ground:
        shutil.copytree(original.git_dir, ground.bare, dirs_exist_ok=True, copy_function=_overwrite)
        shutil.copytree(prepared.source, tmp_path / "source.git")
        for name in ("requests", "statuses", "status_log"):
            setattr(ground.hosted, name, deepcopy(getattr(original, name)))
        ground.hosted._numbers = itertools.count(original.next())
        ground.server.tokens = {**ground.server.tokens, OWN_TOKEN: MEL}
        copy = Installation(tmp_path, ground)
        copy.serve_while_commands_wait(monkeypatch)
        yield copy
        ground.forge.close()


def _overwrite(original: str, copy: str) -> None:
    Path(copy).unlink(missing_ok=True)  # git's objects are read-only
    shutil.copy(original, copy)


# The faults.


@contextmanager
def forge_answers(answer: ApiResponse, site: Installation) -> Iterator[None]:
    fake_github(site).speaker.instead += [answer] * 1000
    yield
    fake_github(site).speaker.instead.clear()
    factory._shared_account.cache_clear()  # forget the Retry-After pause


@contextmanager
def source_down(site: Installation) -> Iterator[None]:
    away = site.source.rename(site.folder / "away.git")
    yield
    away.rename(site.source)


@contextmanager
def api_server_down(site: Installation) -> Iterator[None]:
    """Apply to a port that refuses connections. test_cluster.py brings a real server back afterwards."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        kubeconfig = {
            "clusters": [
                {"name": "c", "cluster": {"server": f"https://127.0.0.1:{closed.getsockname()[1]}"}}
            ],
            "users": [{"name": "u", "user": {"token": "t"}}],
            "contexts": [{"name": "down", "context": {"cluster": "c", "user": "u"}}],
        }
        (site.folder / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
        cluster = {"context": "down", "kubeconfig": str(site.folder / "kubeconfig"), "observe": False}
        site.extra = {"apply": True, "cluster": cluster}
        yield
    site.extra = {}


@contextmanager
def full_disk(site: Installation) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        fill_disk(patch, site.folder / "caches", site.folder / "bin")
        yield


FAULTS: dict[str, Callable[[Installation], AbstractContextManager[object]]] = {
    "forge-5xx": partial(forge_answers, ApiResponse({"message": "Bad Gateway"}, 502)),
    "rate-limit": partial(forge_answers, ApiResponse({"message": "rate limit"}, 429, {"Retry-After": "600"})),
    "source-down": source_down,
    "api-server-down": api_server_down,
    "full-disk": full_disk,
}
FORGE_FAULTS = {"forge-5xx", "rate-limit"}


# Aborts from the command line.


def assert_result(site: Installation, name: str, ran: CommandResult, *, succeeds: bool) -> None:
    if succeeds:
        assert (ran.code, site.is_restored(name)) == (0, True), (name, ran)
        assert ran.out.startswith(f"Aborted ms/{name} -n serving"), ran
    else:
        assert (ran.code, ran.err.startswith("error: ")) == (1, True), (name, ran)


@pytest.mark.parametrize("fault", FAULTS)
def test_abort_with_the_credentials_of_the_service(site: Installation, fault: str) -> None:
    with FAULTS[fault](site):
        for name in STATES:
            ran = site.as_service("abort", *workload_args(name))
            assert_result(site, name, ran, succeeds=fault != "api-server-down")
    assert site.serve().code == 0
    assert [name for name in STATES if not site.is_restored(name)] == []


@pytest.mark.parametrize("fault", FAULTS)
def test_abort_with_an_own_token_on_a_protected_branch(site: Installation, fault: str) -> None:
    gitrepo.install_hook(site.ground.bare, "pre-receive", _PROTECTION)
    with FAULTS[fault](site):
        for name in STATES:
            ran = site.as_person(OWN_TOKEN, "abort", *workload_args(name), "--timeout", "1m")
            assert_result(site, name, ran, succeeds=fault == "source-down")
    assert site.serve().code == 0
    never_sent = list(STATES) if fault in FORGE_FAULTS else []
    assert [name for name in STATES if not site.is_restored(name)] == never_sent


# Aborts that wait on the forge or in the source until the service picks them up.


def comment(site: Installation) -> list[str]:
    for name in STATES:
        site.ground.comment(MEL, site.gates(name)[0].number, "/rollout abort p99 is 9s")
    return list(STATES)


def review(site: Installation) -> list[str]:
    for name in STATES:
        site.ground.request_changes(MEL, site.gates(name)[0].number, "/rollout abort")
    return list(STATES)


def comment_on_first_merged_gate(site: Installation) -> list[str]:
    names = [name for name in STATES if name != "offered"]
    for name in names:
        site.ground.comment(MEL, site.gates(name, PullRequestState.MERGED)[-1].number, "/rollout abort")
    return names


def revert_source(site: Installation) -> list[str]:
    site.offer(STABLE, POLICIES)
    return list(STATES)


WAYS = [comment, review, comment_on_first_merged_gate, revert_source]
# Every kind of comment becomes the same command, so the short suite gives two of them only one fault.
SAMPLE = [
    *itertools.product([comment, revert_source], FAULTS),
    (review, "forge-5xx"),
    (comment_on_first_merged_gate, "source-down"),
]


@pytest.mark.parametrize(("way", "fault"), list(itertools.product(WAYS, FAULTS)) if LONG else SAMPLE)
def test_abort_by_comment_review_or_source_revert(
    site: Installation, way: Callable[[Installation], list[str]], fault: str
) -> None:
    names = way(site)
    with FAULTS[fault](site):
        ran = site.serve()
    blocks = {"full-disk", "source-down"} if way is revert_source else {"full-disk", *FORGE_FAULTS}
    assert [name for name in names if not site.is_restored(name)] == (names if fault in blocks else [])
    assert ran.code == 1 or "FORGE_UNAVAILABLE" in ran.err, ran
    assert site.serve().code == 0
    assert [name for name in names if not site.is_restored(name)] == []
