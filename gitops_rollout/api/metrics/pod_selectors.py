"""Select the pods of one revision of one workload in PromQL.

Metric checks compare the candidate with stable. The service labels pods with their revision. That is not
enough, because workloads with equal templates get equal labels, and pods that ran before the service adopted
the workload have none. The pod's name is therefore matched too: it identifies the workload and the component.
Where each revision is an object of its own, the name identifies the revision as well, and no label is needed.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.presets import COUNTERS, REQUEST_COUNTERS, TOKEN_TIME, Preset
from gitops_rollout.api.metrics.router_counters import RouterCounter

REVISION_LABEL = "gitops_rollout_io_revision"
ROLE_LABEL = "gitops_rollout_io_role_revision"
"""The pod labels gitops-rollout.io/…, as `podTargetLabels` of a PodMonitor stores them."""
_SPECIAL = re.compile(r"[^A-Za-z0-9._/-]", re.ASCII)


@dataclass(frozen=True, slots=True)
class Exporter:
    """The pods of one component, as a source of metrics."""

    pod_pattern: str
    """A regular expression for the names of the pods."""
    engine: Engine | None = None
    serves_requests: bool = True
    """False for a component without request metrics, such as a proxy or a planner."""
    prefill: bool = False
    """Whether the pods only process prompts, and leave generating the answer to decode pods."""
    has_http_server: bool = True
    """False for an engine that runs without its own HTTP server, behind a Dynamo frontend."""
    revision: str = ""
    """The pods' value of `REVISION_LABEL`; empty if they have none."""
    role_revision: str = ""
    """The pods' value of `ROLE_LABEL`, a hash of this component alone; empty if they have none."""
    shared: bool = False
    """The same pods serve stable and the candidate."""

    def measures(self, preset: Preset | None, engine: Engine) -> bool:
        """Return whether these pods export the metrics of a preset (a built-in check) if they run
        `engine`.
        """
        if preset is Preset.ERRORS and not self.has_http_server:
            return engine is Engine.VLLM  # the others count failures only in their HTTP server
        # Prefill ends every request after one token, with the reason "length".
        if self.prefill and preset in (Preset.ITL, Preset.TRUNCATED, Preset.ANSWERS):
            return False
        return engine in REQUEST_COUNTERS if preset is None else (preset, engine) in COUNTERS


@dataclass(frozen=True, slots=True)
class QuerySubject:
    """The revision that a query is about.

    `exporters` are its components, the best source of metrics first. Without them, its pods are selected by
    `role_revisions` (values of `ROLE_LABEL`) or else by `revision`.
    """

    namespace: str
    workload: str
    revision: str
    engine: Engine | None = None
    role_revisions: tuple[str, ...] = ()
    exporters: tuple[Exporter, ...] = ()
    stable: QuerySubject | None = None
    """The stable revision to compare it with, if any."""
    backend: RouterCounter | None = None
    """The counter that a router or gateway may keep for the revision's backend."""
    by_name: bool = False
    """Whether the names of its pods suffice to select them, because no other revision shares its object."""


@dataclass(frozen=True, slots=True)
class MetricSource:
    """The engine and the label matchers that a check reads."""

    engine: Engine
    matchers: str
    shared: bool = False
    """Whether all selected pods serve both stable and the candidate."""
    backend: RouterCounter | None = None
    decode_matchers: str = ""
    """The same without the prefill pods; empty if that leaves none."""


def find_metric_source(
    subject: QuerySubject, preset: Preset | None, engine: Engine | None = None
) -> MetricSource | None:
    """Choose the pods that measure a preset (None: any request metric); None if there are none."""
    serving = [exporter for exporter in subject.exporters if exporter.serves_requests]
    for tried_engine in [engine] if engine else [*(exporter.engine for exporter in serving), subject.engine]:
        if tried_engine is None:
            continue
        if not subject.exporters and Exporter("").measures(preset, tried_engine):
            matchers = pod_matchers(subject)
            return MetricSource(tried_engine, matchers, backend=subject.backend, decode_matchers=matchers)
        if measuring := [
            exporter
            for exporter in _exporters_running(serving, tried_engine)
            if exporter.measures(preset, tried_engine)
        ]:
            selected = [exporter for exporter in measuring if not exporter.shared] or measuring
            decoding = [exporter for exporter in selected if not exporter.prefill]
            return MetricSource(
                tried_engine,
                pod_matchers(subject, measuring),
                all(exporter.shared for exporter in measuring),
                subject.backend,
                pod_matchers(subject, decoding) if decoding else "",
            )
    return None


def find_mean_source(
    subject: QuerySubject, preset: Preset | None, engine: Engine | None
) -> MetricSource | None:
    """Choose the pods that measure a preset only as a mean; None if others measure it in full, or none."""
    if preset is not Preset.ITL or find_metric_source(subject, preset, engine):
        return None
    source = find_metric_source(subject, None, engine)
    return source if source is not None and source.engine in TOKEN_TIME else None


def _exporters_running(exporters: Sequence[Exporter], engine: Engine) -> list[Exporter]:
    """Return the components that run an engine. An engine that the user names overrides our guess."""
    known = [exporter for exporter in exporters if exporter.engine is engine]
    if engine is Engine.DYNAMO:
        return known or [exporter for exporter in exporters if exporter.has_http_server]
    return known or [exporter for exporter in exporters if exporter.engine is not Engine.DYNAMO]


def pod_matchers(subject: QuerySubject, among: Sequence[Exporter] = ()) -> str:
    """Return label matchers for the components that changed, or for all of them if none did."""
    namespace, exporters = _matcher("namespace", [subject.namespace]), among or subject.exporters
    if not exporters:
        return f"{namespace},{_revision_matcher(subject.role_revisions, [subject.revision])}"
    changed = [exporter for exporter in exporters if not exporter.shared]
    names = "|".join(dict.fromkeys(exporter.pod_pattern for exporter in changed or exporters))
    if not changed or subject.by_name:
        return f'{namespace},pod=~"{names}"'
    roles = [exporter.role_revision for exporter in changed]
    revisions = [exporter.revision for exporter in changed]
    if all(roles) or all(revisions):
        # The empty alternative keeps scrape configurations working that store no pod name.
        return f'{namespace},{_revision_matcher(roles, revisions)},pod=~"{names}|"'
    revisions.append(subject.revision)  # a scrape configuration may add the label that the pods lack
    return f'{namespace},{_matcher(REVISION_LABEL, revisions)},{_matcher(ROLE_LABEL, roles)},pod=~"{names}"'


def _revision_matcher(roles: Sequence[str], revisions: Sequence[str]) -> str:
    return _matcher(ROLE_LABEL, roles) if roles and all(roles) else _matcher(REVISION_LABEL, revisions)


def _matcher(label: str, values: Sequence[str]) -> str:
    operator = "=~" if label == ROLE_LABEL or len(set(values)) > 1 else "="
    return f'{label}{operator}"{"|".join(map(escape_label_value, sorted(set(values))))}"'


def escape_label_value(value: str) -> str:
    """Escape a label value so that it is safe inside any of PromQL's three kinds of quotes."""
    return _SPECIAL.sub(
        lambda match: "".join(f"\\x{byte:02x}" for byte in match[0].encode("utf-8", "replace")), value
    )


def name_pattern(name: str) -> str:
    """Return a pattern for a name as a part of a pod's name, where a dot may have become a dash."""
    return re.sub(r"[^a-z0-9-]", "[.-]", name.lower())
