"""The judge's memory of a story: the commits, the operators' verdicts, and each pipeline's past."""

from dataclasses import dataclass, field

from tests.stories.published import View
from tests.stories.source import Values


def list_changes(old, new):
    """Return the fields in which `new` differs from `old`, as pairs of name and value."""
    return frozenset(new._asdict().items()) - frozenset(old._asdict().items())


@dataclass
class Verdict:
    """A rejection of the values that a rollout introduced."""

    kind: str
    """`abort`, `rollback`, or `check`, which only explains why other pipelines wait."""
    pipeline: str
    revision: Values
    values: frozenset
    commit: int
    """The number of the newest source commit at the time."""
    is_lifted: bool = False
    accepted: set = field(default_factory=set)
    """Pairs of a pipeline and one of the values, if a revision with it has become stable there anyway."""
    overridden: set = field(default_factory=set)
    """Pairs of a pipeline and the revision that `promote --override` let through there."""
    merged: set = field(default_factory=set)
    """Pairs of a pipeline and the revision that a person has approved there since."""

    def covers(self, revision):
        return revision is not None and self.values <= set(revision._asdict().items())

    def touches(self, revision):
        return not self.values.isdisjoint(revision._asdict().items())

    def is_about(self, pipeline, revision):
        return (self.pipeline, self.revision) == (pipeline, revision)

    def accept(self, pipeline, revision):
        self.accepted.update((pipeline, value) for value in self.values & set(revision._asdict().items()))

    def objects_to(self, pipeline, revision):
        """Return whether a revision has any of the values that a pipeline has not accepted."""
        return any(
            (pipeline, value) not in self.accepted for value in self.values & set(revision._asdict().items())
        )

    def __str__(self):
        return f"the {self.kind} of {self.revision} in {self.pipeline}"


@dataclass
class Rollback:
    """A return to a former stable revision, by the command or by a revert."""

    target: Values
    commit: int
    is_started: bool = False
    is_command: bool = True


@dataclass
class Site:
    """One pipeline."""

    name: str
    after: tuple
    source: list
    """`Wanted` at each source commit. Before a region was added, that is its predecessor's."""
    added: int = 0
    """The number of the commit that added it."""
    view: View = field(default_factory=View)
    seen: list = field(default_factory=list)
    """The source commits that its passes have read, from its first publication on."""
    last_read: int = 0
    """The last commit that was certainly read. A rollback need not read the source."""
    previous: list = field(default_factory=list)
    """The former stable revisions that no completed rollback or revert has left or skipped, oldest first."""
    reverted: Values | None = None
    """The revision before stable, if a revert has left it."""
    passed: set = field(default_factory=set)
    """All revisions that have been stable."""
    rollback: Rollback | None = None
    overridden: Values | None = None
    stopped: set = field(default_factory=set)
    """The revisions that were declined, aborted or failed here, and so may wait for `gate retry`."""

    @property
    def wanted(self):
        return self.source[-1]

    def list_commits_after(self, commit):
        """Return the revisions that the later commits have changed the source to."""
        pairs = zip(self.source[commit:], self.source[commit + 1 :], strict=False)
        return [new.values for old, new in pairs if old.values != new.values]

    @property
    def is_scaled(self):
        """Whether the counts in the source have changed since the last pass."""
        return len({wanted.replicas for wanted in self.source[self.last_read :]}) > 1

    def find_least_count(self, revision):
        """Return the lowest count that was committed with a revision, or afterwards by scaling alone."""
        own = [number for number, wanted in enumerate(self.source) if wanted.values == revision]
        first = max((number for number in own if number in self.seen), default=min(own, default=0))
        counts = [self.source[first].replicas]
        if first not in self.seen:  # a new region starts on an earlier revision, with its overlay of today
            counts.append(self.source[self.seen[0]].replicas)
        for old, new in zip(self.source[first:], self.source[first + 1 :], strict=False):
            if new.values == revision or (old.values == new.values and old.replicas != new.replicas):
                counts.append(new.replicas)
        return min(counts)


@dataclass
class Model:
    sites: dict = field(default_factory=dict)
    verdicts: list = field(default_factory=list)

    @property
    def commit(self):
        return len(next(iter(self.sites.values())).source) - 1

    def record_commit(self, wanted, after):
        for name, own in wanted.items():
            if name not in self.sites:
                past = self.sites[after[name][0]].source[:-1] if after[name] else []
                past = [own._replace(values=old.values._replace(local=0)) for old in past]
                self.sites[name] = Site(name, after[name], past, added=len(past))
            self.sites[name].source.append(own)

    def list_earlier(self, site):
        direct = [self.sites[name] for name in site.after]
        return [*direct, *(other for earlier in direct for other in self.list_earlier(earlier))]

    def list_verdicts(self, site):
        """Return the verdicts of people that hold in a pipeline: all but those of the pipelines after it."""
        return [
            verdict
            for verdict in self.verdicts
            if verdict.kind != "check" and not verdict.is_lifted
            if all(earlier is not site for earlier in self.list_earlier(self.sites[verdict.pipeline]))
        ]

    def list_own_verdicts(self, site):
        return [verdict for verdict in self.list_verdicts(site) if verdict.pipeline == site.name]

    def reject(self, kind, site, revision, baseline):
        verdict = Verdict(kind, site.name, revision, list_changes(baseline, revision), self.commit)
        for other in self.sites.values():
            if other is not site and other.view.stable is not None:
                verdict.accept(other.name, other.view.stable)
        self.verdicts.append(verdict)

    def record_view(self, site, view):
        old = site.view
        site.view = view
        if view.stable != old.stable:
            self._record_stable(site, old.stable, view.stable)
        candidate = view.candidate
        if site.rollback is not None and site.rollback.target == candidate:
            site.rollback.is_started |= view.leaving != candidate
        elif candidate is not None and candidate not in old.pods:
            site.rollback = None
            if candidate in site.previous:
                asked = max(number for number, wanted in enumerate(site.source) if wanted.values == candidate)
                site.rollback = Rollback(candidate, asked, is_started=True, is_command=False)
        elif site.rollback is not None and site.rollback.is_started:
            site.rollback = None
        if old.offered not in (None, view.offered):
            site.overridden = None if site.overridden == old.offered else site.overridden
            for verdict in self.verdicts:
                verdict.merged.discard((site.name, old.offered))
                verdict.overridden.discard((site.name, old.offered))

    def _record_stable(self, site, old, new):
        site.passed.add(new)
        site.stopped.discard(new)
        rollback = site.rollback
        is_commanded = rollback is not None and rollback.is_command and rollback.target == new
        site.reverted = old if new in site.previous and not is_commanded else None
        if new in site.previous:
            del site.previous[site.previous.index(new) :]
        elif old is not None:
            site.previous.append(old)
        if rollback and rollback.target == new:
            site.rollback = None
        for verdict in self.verdicts:
            verdict.accept(site.name, new)
