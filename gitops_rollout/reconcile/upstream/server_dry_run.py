"""Hold back a step whose workload objects the API server refuses in a dry run.

The dry run comes before a gate opens and before an automatic step is published. Only a refusal holds the
step: if the server cannot be asked, the step goes ahead with a warning. The hold is a prerequisite like a
freeze, so aborts and rollbacks are exempt, and they send no dry run.

One verdict is cached for each workload, so a step that does not change is not sent again in every pass.
"""

import json
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.cache.content_cache import Cache
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.observe.observer import ClusterObserver, workload_objects
from gitops_rollout.documents.single_document import load_single_or_none
from gitops_rollout.errors import BadSettings, ClusterUnavailable, NotReadable
from gitops_rollout.output.object_names import name_of
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.reconcile.rendered_plan import FileChanges, RenderedPlan
from gitops_rollout.rollout.controller_profile import is_gate_open
from gitops_rollout.rollout.phases.timing import waits_for_freezes
from gitops_rollout.rollout.state.gate import targets_former_stable

DRY_RUN_REFUSED, DRY_RUN_SKIPPED = "DRY_RUN_REFUSED", "DRY_RUN_SKIPPED"
RETRY_REFUSED = timedelta(minutes=1)
"""How long a refusal counts. Its cause may be outside Git, such as an admission policy or a quota."""
MAX_AGE = timedelta(minutes=10)
"""How long any other verdict counts. An acceptance counts for as long as its gate stays open."""


@dataclass(frozen=True, slots=True)
class _Verdict:
    """The server's answer for one step. It accepts the step if there is neither a refusal nor an error."""

    expires_at: datetime
    refusal: str = ""
    error: str = ""
    """Why the server gave no answer about the objects."""


@dataclass
class ServerDryRun:
    """Checks the steps of one pass."""

    observer: ClusterObserver
    cache: Cache
    settings_digest: str
    """The `settings_fingerprint` under which cached verdicts are valid. It covers the CRDs."""
    may_send: bool = True
    """False in a pass that carries out an abort or a rollback. Unchecked steps wait for the next pass."""
    _errors: dict[str, str] = field(default_factory=dict)
    """The first failure for each kind, such as a webhook that is down. No further request follows it."""

    def check_step(
        self,
        rendered: RenderedPlan,
        published_files: Mapping[str, bytes],
        open_gates: Callable[[], Collection[str]],
        plan_with_hold: Callable[[str], RenderedPlan],
        now: datetime,
    ) -> RenderedPlan:
        """Return the plan with the verdict on its next step, held back if the server refuses that.

        `plan_with_hold` plans the workload again, with a reason for the step to wait.
        """
        gate, state = rendered.plan.gate_to_open, rendered.state
        if state.offered is None or targets_former_stable(state):
            return rendered
        objects: list[tuple[Object, Object]] = []
        if rendered.plan.takes_proven_gate:
            objects = list(_changed_workloads(rendered, published_files, rendered.main_changes))
            if not objects or plan_with_hold("a dry run").plan.takes_proven_gate:
                return rendered
            is_open, step = False, fingerprint(objects)
        elif gate is not None and gate.partition is not None and waits_for_freezes(gate):
            # The gate's objects follow from these, and are rendered only if no verdict is cached.
            is_open = is_gate_open(gate, open_gates())
            step = fingerprint(gate, [raw for path, raw in sorted(rendered.files.items()) if "/" in path])
        else:
            return rendered

        cache_key, step = f"dry-run/{rendered.key}", fingerprint(self.settings_digest, step)
        verdict = self._load(cache_key, step)
        if self.may_send and (verdict is None or _has_expired(verdict, now, is_open=is_open)):
            objects = objects or list(_changed_workloads(rendered, rendered.files, rendered.gate_files()))
            answer = self._ask(rendered.key.kind, objects, now)
            # An outage does not lift a refusal of the same objects.
            if verdict is not None and verdict.refusal and answer.expires_at == now:
                answer = replace(verdict, expires_at=now + RETRY_REFUSED)
            verdict = answer
            stored = (step, verdict.expires_at.isoformat(), verdict.refusal, verdict.error)
            self.cache.put(cache_key, json.dumps(stored).encode())

        # A gate that reviewers can already merge is not withdrawn, because that would discard their reviews.
        if verdict is None:
            return _look_again(rendered if is_open else plan_with_hold("its dry run in the next pass"), now)
        if verdict.refusal:
            held = rendered if is_open else plan_with_hold("the API server, which refuses its next step")
            return _look_again(_with_refusal(held, verdict.refusal), verdict.expires_at)
        return _with_warning(rendered, verdict.error) if verdict.error else rendered

    def _load(self, cache_key: str, step: str) -> _Verdict | None:
        with suppress(ValueError):
            stored_step, expires_at, refusal, error = json.loads(self.cache.get(cache_key) or b"")
            if stored_step == step:
                return _Verdict(datetime.fromisoformat(expires_at), refusal, error)
        return None

    def _ask(self, kind: str, objects: Collection[tuple[Object, Object]], now: datetime) -> _Verdict:
        """Send the dry runs. A verdict that expires at once means that the server gave no answer."""
        if objects and (kind in self._errors or self.observer.is_unreachable):
            return _Verdict(now, error=self._errors.get(kind, "the cluster is unreachable"))
        try:
            cluster = self.observer.cluster
            admission = cluster.admission if isinstance(cluster, BatchedCluster) else None
            for manifest, previous in objects:
                if refusal := admission and admission.find_refusal(manifest, previous):
                    return _Verdict(now + RETRY_REFUSED, f"{name_of(manifest, '')}: {refusal}")
        except NotReadable as error:
            return _Verdict(now + MAX_AGE, error=str(error))
        except (ClusterUnavailable, BadSettings) as error:
            self._errors[kind] = f"cannot reach the cluster: {error}"
            return _Verdict(now, error=self._errors[kind])
        return _Verdict(now + MAX_AGE)


def _has_expired(verdict: _Verdict, now: datetime, *, is_open: bool) -> bool:
    is_final = is_open and not verdict.refusal and not verdict.error
    return not is_final and not verdict.expires_at - MAX_AGE <= now < verdict.expires_at


def _changed_workloads(
    rendered: RenderedPlan, before: Mapping[str, bytes], changes: FileChanges
) -> Iterator[tuple[Object, Object]]:
    """Yield each workload object that `changes` write, with its previous manifest; empty if it is new."""
    for path, raw in sorted(changes.items()):
        for manifest in workload_objects({path: raw} if raw else {}):
            if manifest.get("kind") == rendered.key.kind:
                yield manifest, mapping(load_single_or_none(before[path])) if path in before else {}


def _with_refusal(rendered: RenderedPlan, refusal: str) -> RenderedPlan:
    message = (
        f"in a dry run of the next step, the API server refuses {refusal}. Correct the spec. If your sync "
        "tool would not get this refusal, write `dryRun: false` under `cluster`"
    )
    problems = (*rendered.plan.problems, Problem(code=DRY_RUN_REFUSED, message=message))
    return replace(rendered, plan=replace(rendered.plan, problems=problems))


def _with_warning(rendered: RenderedPlan, error: str) -> RenderedPlan:
    warning = Problem(code=DRY_RUN_SKIPPED, message=f"its step goes ahead without a dry run: {error}")
    return replace(rendered, plan=replace(rendered.plan, notes=(*rendered.plan.notes, warning)))


def _look_again(rendered: RenderedPlan, time: datetime) -> RenderedPlan:
    earliest = min(time, rendered.plan.look_again or time)
    return replace(rendered, plan=replace(rendered.plan, look_again=earliest))
