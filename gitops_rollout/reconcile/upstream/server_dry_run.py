"""Send the workload objects of a step to the API server in a dry run. `guards.dry_run` acts on the verdict.

One verdict is cached for each workload, so a step that does not change is not sent again in every pass.
"""

import json
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.api.errors import BadSettings, ClusterUnavailable, NotReadable
from gitops_rollout.api.json_values import Object
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.output.object_names import name_of
from gitops_rollout.reconcile.guards.dry_run import DryRunVerdict, NextStep
from gitops_rollout.reconcile.pass_cache import fingerprint

RETRY_REFUSED = timedelta(minutes=1)
"""How long a refusal counts. Its cause may be outside Git, such as an admission policy or a quota."""
MAX_AGE = timedelta(minutes=10)
"""How long any other verdict counts. An acceptance counts for as long as its gate stays open."""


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

    def judge(self, step: NextStep, now: datetime) -> DryRunVerdict | None:
        """Return the server's verdict on a step, from the cache if possible. None if it may not be asked."""
        cache_key = f"dry-run/{step.key}"
        digest = fingerprint(self.settings_digest, fingerprint(*step.identity))
        verdict = self._load(cache_key, digest)
        if self.may_send and (verdict is None or _has_expired(verdict, now, is_open=step.is_open)):
            answer = self._ask(step.key.kind, step.render(), now)
            # An outage does not lift a refusal of the same objects.
            if verdict is not None and verdict.refusal and answer.expires_at == now:
                answer = replace(verdict, expires_at=now + RETRY_REFUSED)
            verdict = answer
            stored = (digest, verdict.expires_at.isoformat(), verdict.refusal, verdict.error)
            self.cache.put(cache_key, json.dumps(stored).encode())
        return verdict

    def _load(self, cache_key: str, step: str) -> DryRunVerdict | None:
        with suppress(ValueError):
            stored_step, expires_at, refusal, error = json.loads(self.cache.get(cache_key) or b"")
            if stored_step == step:
                return DryRunVerdict(datetime.fromisoformat(expires_at), refusal, error)
        return None

    def _ask(self, kind: str, objects: Collection[tuple[Object, Object]], now: datetime) -> DryRunVerdict:
        """Send the dry runs. A verdict that expires at once means that the server gave no answer."""
        if objects and (kind in self._errors or self.observer.is_unreachable):
            return DryRunVerdict(now, error=self._errors.get(kind, "the cluster is unreachable"))
        try:
            cluster = self.observer.cluster
            admission = cluster.admission if isinstance(cluster, BatchedCluster) else None
            for manifest, previous in objects:
                if refusal := admission and admission.find_refusal(manifest, previous):
                    return DryRunVerdict(now + RETRY_REFUSED, f"{name_of(manifest, '')}: {refusal}")
        except NotReadable as error:
            return DryRunVerdict(now + MAX_AGE, error=str(error))
        except (ClusterUnavailable, BadSettings) as error:
            self._errors[kind] = f"cannot reach the cluster: {error}"
            return DryRunVerdict(now, error=self._errors[kind])
        return DryRunVerdict(now + MAX_AGE)


def _has_expired(verdict: DryRunVerdict, now: datetime, *, is_open: bool) -> bool:
    is_final = is_open and not verdict.refusal and not verdict.error
    return not is_final and not verdict.expires_at - MAX_AGE <= now < verdict.expires_at
