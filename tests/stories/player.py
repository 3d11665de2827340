"""Carry out a story's events on a `Fleet`, and show the judge each commit that reaches the output branch.

An event that cannot happen, such as `approve` without a gate, does nothing. So any line can be left out.
"""

import traceback
from contextlib import contextmanager
from datetime import timedelta

from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.stories.fleet import open_fleet
from tests.stories.judge import Judge, Outcome, Rule
from tests.stories.published import find_gate, list_manifests, read_view
from tests.stories.source import Values, Wanted, render_source
from tests.stories.story import NO_PASS

FINAL_IMAGE = 99
_TICK = timedelta(minutes=2)
_MAX_ROUNDS = 60
_REASON = "bad answers"


class Player:
    def __init__(self, fleet, after, log=None):
        self.fleet = fleet
        self.after = dict(after)
        self.judge = Judge(setup=fleet.setup)
        self.sites = self.judge.sites
        self.log = log or (lambda _line: None)
        self.commits = []
        self.reports = {}
        """Each pipeline's last report on the workload."""
        self._pushed = []
        self._quiet_at = {}
        """The inputs with which a pipeline's last pass had nothing to write."""
        fleet.output.on_push = self._pushed.append
        fleet.configure(self.after)
        self._commit({name: Wanted() for name in after})

    @property
    def is_over(self):
        return any(rule.ends_story for rule in self.judge.broken)

    def play(self, line):
        self.log(line)
        verb, *words = line.removesuffix(NO_PASS).split()
        try:
            getattr(self, verb)(*words)
            if not line.endswith(NO_PASS):
                self._settle(*self.after)
        except Exception:  # noqa: BLE001  # any error of the product is a finding
            self.judge.broken.setdefault(Rule.NO_ERROR, traceback.format_exc(-3))

    # The source

    def commit(self, *words):
        """`commit image=2 replicas=3 in eu us`. The names limit only the values that overlays set."""
        assignments, _, names = " ".join(words).partition(" in ")
        changes = {name: int(value) for name, value in (word.split("=") for word in assignments.split())}
        shared = ("flag", "image") if self.fleet.setup.tags == "base" else ("flag",)
        wanted = {}
        for name, old in self.commits[-1].items():
            is_named = not names or name in names.split()
            own = {key: value for key, value in changes.items() if is_named or key in shared}
            replicas = own.pop("replicas", old.replicas)
            wanted[name] = old._replace(values=old.values._replace(**own), replicas=replicas)
        self._commit(wanted)

    def revert(self):
        """Undo the last commit that changed values or counts."""
        now = self.commits[-1]
        for old in reversed(self.commits):
            if any(old[name][:2] != now[name][:2] for name in old):
                first = next(iter(old.values())).values
                base = {"flag": first.flag} | (
                    {"image": first.image} if self.fleet.setup.tags == "base" else {}
                )
                added = {name: own._replace(values=own.values._replace(**base)) for name, own in now.items()}
                self._commit(added | {name: own._replace(hold=now[name].hold) for name, own in old.items()})
                return

    def freeze(self, name):
        self._hold(name, "freeze")

    def suspend(self, name):
        self._hold(name, "suspend")

    def release(self, name):
        self._hold(name, "")

    def add(self, name, _after, earlier):
        """`add asia after eu` copies that overlay, without its own change and its hold."""
        self.after[name] = (earlier,)
        self.fleet.configure(self.after)
        copied = self.commits[-1][earlier]
        self._commit(self.commits[-1] | {name: Wanted(copied.values._replace(local=0), copied.replicas)})

    def _hold(self, name, hold):
        self._commit(self.commits[-1] | {name: self.commits[-1][name]._replace(hold=hold)})

    def _commit(self, wanted):
        source = self.fleet.source
        before = self.commits[-1] if self.commits else wanted
        if self.fleet.setup.stamps == "yes":
            is_changed = any(own.values[:3] != wanted[name].values[:3] for name, own in before.items())
            stamp = len(self.commits) if is_changed else next(iter(before.values())).values.stamp
            wanted = {
                name: own._replace(values=own.values._replace(stamp=stamp)) for name, own in wanted.items()
            }
        source.commit(dict.fromkeys(source.files) | render_source(self.fleet.setup, wanted))
        self.commits.append(wanted)
        self.judge.record_commit(wanted, self.after)

    # Commands

    def abort(self, name):
        self._deliver(name, "abort", Command(CommandKind.ABORT, reason=_REASON))

    def decline(self, name):
        self._deliver(name, "decline", Command(CommandKind.DECLINE))

    def retry(self, name):
        self._deliver(name, "retry", Command(CommandKind.RETRY))

    def resume(self, name):
        self._deliver(name, "resume", Command(CommandKind.RESUME))

    def rollback(self, name, *options):
        """`rollback eu --now --to 2` names the newest former or present stable revision with image 2."""
        site, target = self.sites[name], None
        if "--to" in options:
            image = int(options[options.index("--to") + 1])
            known = [values for values in site.view.ids if values in site.passed and values.image == image]
            if not known:
                return
            target = known[-1]
        now = "--now" in options
        command = Command.rollback(site.view.ids.get(target, ""), _REASON, now=now)
        self._deliver(name, "rollback", command, to=target, now=now)

    def promote(self, name, *options):
        """Promote to the first step, or with `--to complete` to the end. `--override` passes the holds."""
        setup, override = self.fleet.setup, "--override" in options
        first = "half" if setup.steps == "2" and setup.strategy != "Recreate" else "all"
        step = "complete" if "complete" in options else first
        command = Command(CommandKind.PROMOTE, step=step, reason="urgent", override=override)
        self._deliver(name, "override" if override else "promote", command)

    def fail(self, name):
        self._report_check(name, passed=False)

    def _report_check(self, name, *, passed):
        checks = self.reports[name].awaited_checks if name in self.reports else ()
        for check in checks:
            verdict = CheckVerdict(check.name, check.revision, check.attempt, passed)
            self._deliver(name, "check" if passed else "fail", Command(CommandKind.CHECK, verdict=verdict))
            del self.reports[name]
        return bool(checks)

    def _deliver(self, name, verb, command, **options):
        succeeded, text = self.fleet.deliver(name, command)
        self._quiet_at.pop(name, None)
        self.log(f"    {verb} {'succeeds' if succeeded else 'fails'}: {text}")
        outcome = Outcome(verb, succeeded, text, self._take_views(name), **options)
        self.judge.judge_command(self.sites[name], outcome)

    # Gates and time

    def approve(self, name):
        """Take a rollout one move further: merge its gate, or else pass its check, or else wait."""
        if not self._merge(name) and not self._report_check(name, passed=True):
            self.wait()

    def wait(self):
        """Let the clusters sync, and two minutes pass."""
        self._tick(*self.after)

    def finish(self, *names):
        """Merge gates, pass checks and wait, until nothing changes. Without names, in all pipelines."""
        for name in names or self.after:
            self._settle(*(() if names else self.after))
            self._finish(name)
            if not self.is_over:
                self.judge.judge_rest(self.sites[name])

    def end(self):
        """Lift all holds and commit a good image, which must then reach every pipeline."""
        final = {name: own.values._replace(image=FINAL_IMAGE) for name, own in self.commits[-1].items()}
        self._commit({name: Wanted(final[name], own.replicas) for name, own in self.commits[-1].items()})
        for _ in range(4):  # a pipeline may be waiting for a later one to try rejected values again
            head = self.fleet.output.head
            for name in self.after:
                self._finish(name)
            if self.fleet.output.head == head or self.is_over:
                break
        if not self.is_over:
            self.judge.judge_end()

    def _finish(self, name):
        quiet_ticks = 0
        for _ in range(_MAX_ROUNDS):
            self._settle(name)
            view, head = self.sites[name].view, self.fleet.output.head
            if self._merge(name) or self._report_check(name, passed=True):
                quiet_ticks = 0
                continue
            is_idle = view.offered is None and view.candidate is None and not self.fleet.clusters
            if is_idle or quiet_ticks == 2 or self.is_over:
                return
            self._tick(name)
            self._settle(name)
            quiet_ticks = quiet_ticks + 1 if self.fleet.output.head == head else 0
        raise AssertionError(f"the rollouts of {name} come to no end")

    def _merge(self, name):
        if (gate := find_gate(self.fleet.output, name)) is None:
            return False
        branch, text = gate
        is_current = self._quiet_at.get(name) == self._list_inputs(name)
        if is_current:
            self.fleet.merge(name, branch)
        else:
            self.fleet.deliver(name)  # the command first checks whether the gate is still due
        views = self._take_views(name, f"merge of {branch.rpartition('/')[2][:-9]}")
        if views:
            self.judge.judge_merge(self.sites[name], text, views[0])
        if views[1:]:
            self.judge.judge_pass(self.sites[name], views[1:])
        if is_current:  # as `gate approve` does, because a pass publishes part of the merged step
            self._run_pass(name)
        return bool(views)

    def _tick(self, *names):
        self.fleet.now += _TICK
        for name in names:
            if name in self.fleet.clusters:
                self.fleet.clusters[name].sync(list_manifests(self.fleet.output.files, name))

    # Passes

    def _list_inputs(self, name):
        """Return everything that the pipeline's next pass may depend on."""
        fleet, site = self.fleet, self.sites[name]
        view = site.view
        is_at_rest = view.offered is None and view.pods.keys() == {view.stable} == {site.wanted.values}
        output = fleet.output.tree(fleet.output.head, name) if is_at_rest else fleet.output.head
        version = fleet.clusters[name].last_version if name in fleet.clusters else 0
        is_timed = not is_at_rest or (name in self.reports and self.reports[name].gate is not None)
        return fleet.source.head, output, version, is_timed and fleet.now

    def _settle(self, *names):
        for _ in range(_MAX_ROUNDS):
            due = [name for name in names if self._quiet_at.get(name) != self._list_inputs(name)]
            if not due:
                return
            for name in due:
                self._run_pass(name)
        raise AssertionError("the passes come to no end")

    def _run_pass(self, name):
        report = self.fleet.run_pass(name)
        for workload in report.workloads:
            self.reports[name] = workload
            assert not workload.problems, workload.problems
            assert not workload.blocked, workload.blocked
        assert not report.problems, report.problems
        self.judge.judge_pass(self.sites[name], self._take_views(name))
        if not report.commits:
            self._quiet_at[name] = self._list_inputs(name)

    def _take_views(self, name, cause=""):
        views = []
        for commit in map(self.fleet.output.commits.get, self._pushed):
            views.append(read_view(commit.files, name))
            self.log(f"    {name}: {views[-1]}  [{(not views[1:] and cause) or commit.subject}]")
        self._pushed.clear()
        return tuple(views)


@contextmanager
def start_story(story, log=None):
    """Yield a player whose pipelines all run the first revision."""
    with open_fleet(story.setup) as fleet:
        player = Player(fleet, story.after, log)
        for _ in range(len(story.after) + 1 if story.setup.observes else 1):
            player.play("wait")
        assert all(site.view.stable == Values() for site in player.sites.values()), player.judge.broken
        yield player


def play_story(story, log=None):
    """Return the first violation of each rule that the story breaks."""
    with start_story(story, log) as player:
        for line in story.events:
            if not player.is_over:
                player.play(line)
        return player.judge.broken
