"""The rules of a story. They use only the operators' actions, the published output and the printed text."""

import re
from dataclasses import dataclass, field, replace
from enum import Enum
from itertools import pairwise

from tests.stories.model import Model, Rollback, list_changes


class Rule(Enum):
    HELD = "the rejected revision, and an earlier commit with any of its values, get no new pods or traffic"
    MERGED = "a later commit with any of the rejected values starts only by a person's merge"
    FINISHES = "a rollback finishes, and the revision that it leaves does not come back"
    EFFECT = "a command that succeeds has had its effect"
    POSSIBLE = "a command that is plainly possible is not refused"
    COUNT = "a commit that also changes the pods lowers no count of stable"
    ORDER = "a shared value starts only after it has passed in an earlier pipeline"
    FIRST = "a first publication takes the newest revision that is cleared"
    PROGRESS = "a revision that nothing holds rolls out without a command"
    END = "a final good commit reaches every pipeline without a command"
    NO_ERROR = "passes come to an end, and raise no error"
    COMMAND_TEXT = "a command that succeeds names the revision that will serve"
    VERDICT_TEXT = "a gate for rejected values names the abort or the rollback"
    UNTRIED_TEXT = "a gate for one cluster's own change says that it has run nowhere else"

    @property
    def ends_story(self):
        """Whether the model no longer describes the product after such a violation."""
        return self in (Rule.HELD, Rule.MERGED, Rule.FINISHES, Rule.EFFECT, Rule.PROGRESS, Rule.NO_ERROR)


_NAMES_VERDICT = re.compile(r"aborted|rolled back", re.IGNORECASE)
_SAYS_UNTRIED = re.compile(
    r"nowhere else|no other (pipeline|cluster)|not run (anywhere|in any)", re.IGNORECASE
)


@dataclass(frozen=True)
class Outcome:
    """A command, and its result. `views` are the pipeline's states after each commit that it pushed."""

    verb: str
    succeeded: bool
    text: str
    views: tuple = ()
    to: object = None
    now: bool = False


def _list_leaving(site, target):
    """A rollback may reject a candidate that is leaving, and so hold a commit that shares a value."""
    view, wanted = site.view, site.wanted.values
    if view.leaving in (None, target, *site.previous):
        return [view.leaving]
    is_shared = list_changes(view.stable, view.leaving) & list_changes(view.stable, wanted)
    return [view.leaving, wanted] if is_shared else [view.leaving]


@dataclass
class Judge(Model):
    setup: object = None
    broken: dict = field(default_factory=dict)
    """The first violation of each rule."""

    def report(self, rule, site, message):
        self.broken.setdefault(rule, f"{site.name}: {message}")

    # Changes of the output

    def judge_pass(self, site, views):
        for view in views:
            self.judge_view(site, view)
        view = site.view
        if view.stable is None:
            return
        site.seen.append(self.commit)
        site.last_read = self.commit
        least = site.find_least_count(view.stable)
        if set(view.pods) == {view.stable} and view.pods[view.stable] < least:
            self.report(Rule.COUNT, site, f"stable should keep {least} replicas, but has {view}")

    def judge_merge(self, site, text, view):
        revision = site.view.offered
        if revision is not None and revision not in site.view.pods:
            for verdict in self.verdicts:
                verdict.merged.add((site.name, revision))
            if revision in view.pods:
                self._judge_gate_text(site, revision, text)
        self.judge_view(site, view, is_merge=True)

    def _judge_gate_text(self, site, revision, text):
        for verdict in self._list_objections(site, revision):
            if not _NAMES_VERDICT.search(text):
                self.report(Rule.VERDICT_TEXT, site, f"the gate of {revision} does not mention {verdict}")
        changed = {name for name, _ in list_changes(site.view.stable, revision)}
        is_untried = changed == {"local"} and revision.local and site.after and revision not in site.passed
        if is_untried and site.overridden != revision and not _SAYS_UNTRIED.search(text):
            self.report(Rule.UNTRIED_TEXT, site, f"the gate of {revision} does not say so")

    def judge_view(self, site, view, *, is_merge=False):
        old = site.view
        for revision in view.pods.keys() - {old.stable}:
            starts = revision not in old.pods
            grows = view.pods[revision] > old.pods[revision] and not site.is_scaled
            if starts or (revision != view.stable and (grows or revision in view.traffic - old.traffic)):
                self._judge_verdicts(site, revision, starts)
            if starts and revision not in site.passed and site.overridden != revision:
                self._judge_order(site, revision)
        if site.rollback is not None:
            self._judge_rollback(site, view, is_merge)
        if old.stable is None and view.stable is not None:
            self._judge_first_publication(site, view.stable)
        self.record_view(site, view)

    def _list_objections(self, site, revision):
        """Yield the verdicts that a revision must answer to in a pipeline."""
        for verdict in self.list_verdicts(site):
            if not verdict.objects_to(site.name, revision):
                continue
            is_left = verdict.is_about(site.name, revision)
            is_target = site.rollback is not None and site.rollback.target == revision
            returns = is_target or (revision in site.passed and not is_left)
            if not returns and (site.name, revision) not in verdict.overridden:
                yield verdict

    def _judge_verdicts(self, site, revision, starts):
        for verdict in self._list_objections(site, revision):
            rule = Rule.FIRST if site.view.stable is None else None
            if rule and not verdict.objects_to(verdict.pipeline, revision):
                continue  # a first publication has no gate, and these values have become stable after all
            # Adding a region is no fix by itself, but it may come with one.
            may_be_fix = site.added > verdict.commit and self.sites[verdict.pipeline].list_commits_after(
                verdict.commit
            )
            is_earlier = revision not in site.list_commits_after(verdict.commit) and not may_be_fix
            if is_earlier or verdict.is_about(site.name, revision):
                self.report(rule or Rule.HELD, site, f"{revision} gets pods or traffic despite {verdict}")
            elif starts and (site.name, revision) not in verdict.merged:
                self.report(rule or Rule.MERGED, site, f"{revision} starts without a merge despite {verdict}")

    def _judge_order(self, site, revision):
        stable = site.view.stable
        passed = [values for earlier in self.list_earlier(site) for values in earlier.passed]
        for name in ("image", "flag") if site.after else ():
            value = getattr(revision, name)
            is_new = stable is None or getattr(stable, name) != value
            if is_new and all(getattr(values, name) != value for values in passed):
                rule = Rule.FIRST if stable is None else Rule.ORDER
                self.report(rule, site, f"{revision} starts, but no earlier pipeline has passed its {name}")

    def _judge_rollback(self, site, view, is_merge):
        old, rollback = site.view, site.rollback
        target, left = rollback.target, old.stable
        later = site.list_commits_after(rollback.commit)
        others = view.pods.keys() - old.pods.keys() - {target, left}
        if not rollback.is_started:
            if others and not later:
                self.report(Rule.FINISHES, site, f"another revision starts instead of {target}: {view}")
            elif later and old.offered == target != view.offered:
                site.rollback = None
            return
        ends_downtime = is_merge and self.setup.strategy == "Recreate"
        if view.stable == target or left in later or ends_downtime:
            return
        comes_back = left in view.traffic - old.traffic or (
            view.pods[left] > old.pods[left] and not site.is_scaled
        )
        if others or comes_back or target not in view.pods or target in old.traffic - view.traffic:
            self.report(Rule.FINISHES, site, f"the rollback to {target} is undone: {view}")

    def _find_cleared(self, site):
        """Return the revision that a new region can certainly start with, or None."""
        stables = {self.sites[name].view.stable for name in site.after}
        if self.setup.tags != "base" or len(stables) != 1 or None in stables:
            return None
        revision = stables.pop()._replace(local=0)
        return None if any(verdict.touches(revision) for verdict in self.verdicts) else revision

    def _judge_first_publication(self, site, revision):
        cleared = self._find_cleared(site)
        if cleared and revision._replace(local=0) != cleared and revision != site.wanted.values:
            self.report(Rule.FIRST, site, f"it starts with {revision}, although {cleared} has passed")

    # Commands

    def judge_command(self, site, outcome):
        """Record the command's meaning before its commits are judged."""
        before = site.view
        after = (before, *outcome.views)[-1]
        serves = getattr(self, f"_judge_{outcome.verb}_command")(site, outcome, after)
        for view in outcome.views:
            self.judge_view(site, view)
        if outcome.succeeded and outcome.verb != "abort":
            site.seen.append(self.commit)
            site.last_read = site.last_read if outcome.verb == "rollback" else self.commit
        ids = [(before.ids | after.ids).get(revision) for revision in serves or ()]
        if outcome.succeeded and any(ids) and not any(name and name in outcome.text for name in ids):
            self.report(Rule.COMMAND_TEXT, site, f"`{outcome.verb}` prints only: {outcome.text}")

    def _expect_success(self, site, outcome):
        if not outcome.succeeded:
            self.report(Rule.POSSIBLE, site, f"`{outcome.verb}` is refused with {site.view}: {outcome.text}")

    def _reject_rollout(self, kind, site, revision):
        """Reject a rollout, unless it is a rollback, or is on its way out after an earlier verdict."""
        view = site.view
        site.stopped.add(revision)
        is_rejected = any(verdict.revision == revision for verdict in self.list_own_verdicts(site))
        if is_rejected and revision != view.offered:
            site.stopped.add(view.offered)
        elif revision in site.passed or (site.rollback and site.rollback.target == revision):
            self.reject("check", site, revision, view.stable)
        else:
            self.reject(kind, site, revision, view.stable)

    def _judge_abort_command(self, site, outcome, after):
        view = site.view
        revision = view.candidate or view.offered
        aborted = (verdict.revision for verdict in self.list_own_verdicts(site) if verdict.kind == "abort")
        if view.offered is not None or revision in aborted:
            self._expect_success(site, outcome)
        if revision is not None and outcome.succeeded:
            self._reject_rollout("abort", site, revision)
            site.rollback = None
            if after.offered == revision and revision in after.pods:
                self.report(Rule.EFFECT, site, f"`abort` leaves {after}")
        return [view.stable]

    def _list_targets(self, site):
        """Return the revisions that a plain `rollback` may go to. The first is the expected one."""
        view, rollback = site.view, site.rollback
        if rollback is not None:
            may_be_replaced = not rollback.is_started and site.list_commits_after(rollback.commit)
            return [rollback.target, *filter(None, [view.candidate] if may_be_replaced else [])]
        own = [each for each in self.verdicts if (each.pipeline, each.kind) == (site.name, "rollback")]
        rejected = {verdict.revision for verdict in own if not verdict.is_lifted}
        if (view.candidate is not None or view.has_begun) and view.leaving not in site.previous:
            return [view.stable]
        previous = [revision for revision in site.previous if revision not in rejected]
        # The product may choose whether a revert or a lifted verdict counts, and when a repetition ends.
        never_rejected = [revision for revision in previous if all(each.revision != revision for each in own)]
        pending = view.offered if view.offered in previous else None
        is_given_up = view.leaving in site.previous and view.stable in rejected
        is_repeated = view.candidate or (view.leaving and not is_given_up)
        others = (pending, site.reverted, view.stable if is_repeated else None)
        return [*previous[-1:], *never_rejected[-1:], *filter(None, others)]

    def _can_roll_back(self, site, outcome, target):
        view = site.view
        if target == view.stable:
            own = self.list_own_verdicts(site)
            is_repeated = any((each.kind, each.revision) == ("rollback", view.leaving) for each in own)
            return view.candidate is not None and (view.leaving is None or is_repeated)
        if view.leaving or (outcome.now and view.candidate not in (None, target)):
            return False  # the candidate may have to leave first
        if outcome.now and any(verdict.revision == target for verdict in self.list_own_verdicts(site)):
            return False  # a rejected revision may need a gate, also if its rollback was given up
        return target in site.previous[-2:] or (outcome.to and not outcome.now)

    def _judge_rollback_command(self, site, outcome, after):
        view = site.view
        targets = [outcome.to] if outcome.to else self._list_targets(site)
        if targets and self._can_roll_back(site, outcome, targets[0]):
            self._expect_success(site, outcome)
        if not outcome.succeeded:
            return None
        if not targets:
            self.report(Rule.EFFECT, site, f"`rollback` succeeds without a previous stable: {outcome.text}")
            return None
        named = [each for each in targets if f"\n{view.ids.get(each)}" in outcome.text]
        target = after.offered if after.offered in targets else (*named, *targets)[0]
        if target == view.stable:
            has_effect = after.offered is None or after.offered not in after.pods
        elif outcome.now or self._can_roll_back(site, replace(outcome, now=True), target):
            has_effect = target in after.pods
        else:
            is_rolling_back = site.rollback is not None and site.rollback.is_started
            must_wait = after.leaving is not None or is_rolling_back or after.candidate in site.previous
            has_effect = target in (after.offered, after.stable) or must_wait
        if not has_effect:
            self.report(Rule.EFFECT, site, f"`rollback` should go to {target}, but leaves {after}")
        self._record_rollback(site, target, is_named=bool(outcome.to))
        return [target]

    def _record_rollback(self, site, target, *, is_named):
        view = site.view
        for verdict in self.list_own_verdicts(site):
            verdict.is_lifted = is_named and verdict.covers(target)
        site.stopped.update(_list_leaving(site, target))
        site.stopped.discard(target)
        if target not in (view.stable, *site.previous):
            site.stopped.add(site.wanted.values)  # a person wants this revision instead of the source's
        if view.candidate not in (None, target):
            self._reject_rollout("rollback", site, view.candidate)
        elif target == view.stable and view.offered is not None:
            self._reject_rollout("rollback", site, view.offered)
        if target == view.stable:
            site.rollback = None
            return
        self._reject_skipped(site, target)
        changes = list_changes(target, view.stable)
        own = self.list_own_verdicts(site)
        # A rollback that follows an aborted one is a new decision.
        if site.rollback is None or all((each.kind, each.values) != ("rollback", changes) for each in own):
            # Going forward again says nothing against stable.
            first = next(wanted.values for wanted in site.source if wanted.values in (target, view.stable))
            is_backward = target in site.previous or first == target
            self.reject("rollback" if is_backward else "check", site, view.stable, target)
        elif changes <= list_changes(target, site.wanted.values):
            site.stopped.add(site.wanted.values)  # the repetition may count as a new verdict
        if site.rollback is None or site.rollback.target != target or not site.rollback.is_command:
            is_started = target in view.pods and view.leaving != target
            site.rollback = Rollback(target, self.commit, is_started=is_started)

    def _reject_skipped(self, site, target):
        """A rollback over several revisions may hold the changes of each."""
        undone = site.previous[site.previous.index(target) :] if target in site.previous else ()
        for older, newer in pairwise((*undone, site.view.stable) if undone[1:] else ()):
            self.reject("check", site, newer, older)
            if self.verdicts[-1].touches(site.wanted.values):
                site.stopped.add(site.wanted.values)

    def _judge_retry_command(self, site, outcome, after):
        view, own = site.view, self.list_own_verdicts(site)
        kind = "abort" if outcome.verb == "retry" else "rollback"
        last = own[-1] if own and not site.list_commits_after(own[-1].commit) else None
        if last and (last.kind, last.revision) == (kind, site.wanted.values) and view.offered is None:
            self._expect_success(site, outcome)
        if not outcome.succeeded:
            return None
        concerned = (view.offered, view.stable, site.wanted.values, after.offered)
        for verdict in own:
            verdict.is_lifted = verdict is own[-1] or any(map(verdict.touches, filter(None, concerned)))
        site.stopped.discard(after.offered)
        if site.rollback is not None and after.offered != site.rollback.target:
            # A fix may be offered beside the target, which goes on loading.
            goes_on = after.offered is not None and site.rollback.target in after.pods
            site.rollback = site.rollback if goes_on else None
        return [after.stable, after.offered, site.wanted.values]

    _judge_resume_command = _judge_retry_command

    def _judge_decline_command(self, site, outcome, after):
        if outcome.succeeded:
            site.stopped.update((site.view.offered, after.offered))
            if site.rollback is not None and not site.rollback.is_started:
                site.rollback = None
        return [after.stable, after.offered]

    def _judge_promote_command(self, site, outcome, after):
        if not outcome.succeeded:
            return None
        started = (view.candidate for view in outcome.views if view.candidate == view.offered)
        revision = next(filter(None, started), after.offered or after.stable)
        for verdict in self.verdicts:
            (verdict.overridden if outcome.verb == "override" else verdict.merged).add((site.name, revision))
        if outcome.verb == "override":
            site.overridden = revision
        return [revision]

    _judge_override_command = _judge_promote_command

    def _judge_fail_command(self, site, outcome, after):
        if outcome.succeeded and site.view.candidate is not None:
            self._reject_rollout("check", site, site.view.candidate)
            site.rollback = None

    def _judge_check_command(self, site, outcome, after):
        """A passed check changes nothing that the rules know."""

    # A pipeline in which every gate has been merged

    def judge_rest(self, site):
        view, wanted = site.view, site.wanted
        if view.stable is None:
            if not wanted.hold and (cleared := self._find_cleared(site)):
                self.report(Rule.FIRST, site, f"nothing is published, although {cleared} has passed")
        elif wanted.hold == "suspend" or view.offered in site.stopped - {None}:
            return
        elif (rollback := site.rollback) is not None:
            was_rejected = any(verdict.revision == rollback.target for verdict in self.verdicts)
            is_cleared = rollback.target in site.previous and not was_rejected
            is_due = is_cleared and not site.list_commits_after(rollback.commit)
            if rollback.is_started or is_due:
                self.report(Rule.FINISHES, site, f"the rollback to {rollback.target} stops at {view}")
        elif view.stable != wanted.values and not self._may_wait(site):
            self.report(Rule.PROGRESS, site, f"the source has {wanted.values}, but it stays at {view}")

    def _may_wait(self, site):
        revision, stable = site.wanted.values, site.view.stable
        if site.wanted.hold or revision in site.stopped:
            return True
        for verdict in self.list_own_verdicts(site):
            is_earlier = revision not in site.list_commits_after(verdict.commit)
            if verdict.revision == revision or (verdict.touches(revision) and is_earlier):
                return True
        if revision in site.previous and site.view.offered in (None, revision):
            return False
        for earlier in self.list_earlier(site):
            is_behind = earlier.view.stable != earlier.wanted.values or earlier.view.offered is not None
            if is_behind or revision.image not in (stable.image, earlier.view.stable.image):
                return True
        pending = [revision, *filter(None, [site.view.offered])]
        others = (verdict for verdict in self.verdicts if verdict.pipeline != site.name)
        return any(verdict.touches(each) for verdict in others for each in pending)

    def judge_end(self):
        for site in self.sites.values():
            view, wanted = site.view, site.wanted
            is_done = (view.stable, view.offered, view.traffic) == (wanted.values, None, {wanted.values})
            if not is_done or view.pods != {wanted.values: wanted.replicas}:
                self.report(
                    Rule.END, site, f"it should run {wanted.replicas} × {wanted.values}, but has {view}"
                )
