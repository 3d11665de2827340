"""Describe the roles of a ModelServing as Prometheus metrics sources.

Metric checks need each role's inference engine, a pattern for its pod names, and whether it serves requests.
All three are inferred from the spec.
"""

import json
import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, name_pattern
from gitops_rollout.workloads.accelerators import uses_accelerator
from gitops_rollout.workloads.modelserving.revision.canonical_form import roles_by_name
from gitops_rollout.workloads.modelserving.schema import TEMPLATE_FIELDS

PHASE_LABEL = "llm-d.ai/role"
"""Tells llm-d's endpoint picker which phases of a request a pod handles."""
PREPARING_PHASES = ("prefill", "encode", "encode-prefill")
_PREFILL_OPTION = re.compile(r"kv_producer|--disaggregation-mode\W+prefill")


def list_serving_exporters(source_text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
    """Yield (role name, exporter) pairs. Kthena names a pod OBJECT-GROUP-ROLE-INSTANCE-NODE.

    If some roles have accelerators, a role without any is taken for a proxy, even if it uses the engine's
    image.
    """
    roles = roles_by_name(source_text)
    accelerated = {role for role, role_spec in roles.items() if _has_accelerator(role_spec)}
    for role, role_spec in roles.items():
        exporter = Exporter(
            f"{name_pattern(name)}-[0-9]+(-{name_pattern(role)}(-[0-9]+)+)?",
            infer_engine(role_spec) or infer_engine(source_text),
            serves_requests=role in (accelerated or roles) or infer_engine(role_spec) is Engine.DYNAMO,
            prefill=len(roles) > 1 and _only_prepares(role, role_spec),
        )
        yield role, exporter


def _only_prepares(name: str, role: Object) -> bool:
    """Return whether a role encodes or prefills, and leaves the answer to another one."""
    if phase := text(at(role, TEMPLATE_FIELDS[0], "metadata", "labels", PHASE_LABEL)):
        return phase in PREPARING_PHASES
    return "prefill" in name or _PREFILL_OPTION.search(json.dumps(role)) is not None


def _has_accelerator(role: Object) -> bool:
    return any(
        uses_accelerator(container)
        for template in TEMPLATE_FIELDS
        for container in sequence(at(role, template, "spec", "containers"))
    )
