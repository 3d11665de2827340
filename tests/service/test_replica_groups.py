"""Test which processes count each other as replicas, and which of them owns a pipeline."""

import hashlib
import itertools
from collections import defaultdict
from dataclasses import dataclass

import pytest

from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.scheduler import JobScheduler
from gitops_rollout.service.settings_reload import ActiveSettings
from gitops_rollout.service.sharding import ReplicaMembership

RENEWALS = itertools.count()


@dataclass
class SharedLeases:
    me: str
    groups: dict

    def renew(self, group, lasts, failing=()):
        self.groups[group][self.me] = " ".join([f"renewal-{next(RENEWALS)}", *failing])

    def listed(self, group):
        return self.groups[group]


def join_group(groups, me, name, root):
    """Renew the lease of a process with one pipeline, and return the peers that it sees."""
    pipeline = Pipeline(
        name=name, source=SourceSettings(url="/specs"), output=OutputSettings(url="/output", root=root)
    )
    replicas = ReplicaMembership(me, SharedLeases(me, groups))
    JobScheduler(ServiceJobs(ActiveSettings(Settings(pipelines=(pipeline,))), replicas)).renew_lease("")
    return replicas.live_peers


@pytest.mark.parametrize(
    ("name", "root", "peers"), [("a", "x", {"first"}), ("a", "y", set()), ("b", "x", set())]
)
def test_process_with_another_root_or_pipeline_name_is_not_a_peer(name, root, peers):
    groups = defaultdict(dict)
    join_group(groups, "first", "a", "x")
    assert join_group(groups, "second", name, root) == peers


def test_a_replica_owns_nothing_while_one_of_an_early_release_runs():
    pipeline = Pipeline(
        name="a", source=SourceSettings(url="/specs"), output=OutputSettings(url="https://git.test/output")
    )
    groups = defaultdict(dict)
    early_group = hashlib.sha256(b"git.test/output main").hexdigest()[:16]
    groups[early_group]["old"] = "renewed"
    jobs = ServiceJobs(
        ActiveSettings(Settings(pipelines=(pipeline,))), ReplicaMembership("new", SharedLeases("new", groups))
    )
    scheduler = JobScheduler(jobs)
    scheduler.renew_lease("")
    assert jobs.owned_pipelines() == set()
    del groups[early_group]["old"]
    scheduler.renew_lease("")
    assert jobs.owned_pipelines() == {"a"}


def test_a_killed_replica_of_an_early_release_is_not_waited_for():
    groups = defaultdict(dict)
    ReplicaMembership("old", SharedLeases("old", groups)).renew(["branch"], 0)
    replicas = ReplicaMembership("new", SharedLeases("new", groups))
    owned = []
    for now in (0, 5, 10, 15):
        replicas.renew(["branch root name"], now, ["branch"])
        owned.append(replicas.owns("branch"))
    assert owned == [False, False, False, True]


def owners_over_time(fails, seconds):
    """Run three replicas with a pass every 30 s. Return their owner after each renewal.

    `fails` gets the replica, the time, and whether it runs a pass rather than a preview. Usually `a` owns.
    """
    groups = defaultdict(dict)
    replicas = [ReplicaMembership(name, SharedLeases(name, groups)) for name in "abc"]
    for now in range(-20, 0, 5):
        for replica in replicas:
            replica.renew(["output"], now)
    key = next(key for key in map(str, range(99)) if replicas[0].owns(key))
    owners = []
    for now in range(0, seconds, 5):
        for replica in replicas if now % 30 == 0 else ():
            replica.record_pass(key, now, failed=fails(replica.own_name, now, replica.owns(key)))
        for replica in replicas * 2:
            replica.renew(["output"], now)
        (owner,) = (replica.own_name for replica in replicas if replica.owns(key))
        owners.append(owner)
    return owners


def handovers(owners):
    return len(list(itertools.groupby(owners))) - 1


def test_a_failing_owner_hands_over_after_two_passes_and_returns_when_it_recovers():
    owners = owners_over_time(lambda name, now, _: name == "a" and now < 600, 900)
    assert (owners[5], owners[-1], handovers(owners)) == ("a", "a", 2)
    assert "a" not in owners[6:120]


def test_single_failures_and_an_outage_for_all_replicas_move_nothing():
    assert set(owners_over_time(lambda name, now, _: name == "a" and now % 60 == 0, 600)) == {"a"}
    assert set(owners_over_time(lambda _name, now, _: now < 600, 900)) == {"a"}


def test_a_replica_that_can_read_but_not_push_tries_ever_less_often():
    owners = owners_over_time(lambda name, _, owns: name == "a" and owns, 4 * 3600)
    assert handovers(owners[-720:]) <= 2
    assert owners[-720:].count("a") <= 12


def test_a_replica_whose_pass_fails_marks_its_lease(tmp_path):
    pipeline = Pipeline(
        name="a",
        source=SourceSettings(url=str(tmp_path / "no")),
        output=OutputSettings(url=str(tmp_path / "none")),
    )
    groups = defaultdict(dict)
    replicas = ReplicaMembership("one", SharedLeases("one", groups))
    jobs = ServiceJobs(
        ActiveSettings(Settings(pipelines=(pipeline,), cache=str(tmp_path / "cache"))), replicas
    )
    marks = []
    for _ in range(2):
        jobs.poll_pipeline("a")
        replicas.renew(["output"], 0)
        marks += [len(group["one"].split()) - 1 for group in groups.values()]
    assert (marks, jobs.owned_pipelines()) == ([0, 1], {"a"})
