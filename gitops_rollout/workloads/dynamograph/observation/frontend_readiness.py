"""Determine whether a Dynamo frontend can serve requests.

A frontend pod becomes Ready before it has discovered its workers, so its HTTP API is queried through the
`query_pod` callback. The model list at `/v1/models` is not enough on its own:

- Dynamo 1.6 omits a model that lacks a worker type, and answers 503 with the reason at
  `/v1/models/{model}/ready`.
- Dynamo 1.1 has no such path, and lists a model that has only prefill workers.

All versions list the discovered workers at `/health`, including those of other graphs. From 1.7 on, they do
so only on request.
"""

import re
from collections.abc import Iterator, Sequence
from urllib.parse import quote

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.observation.observer import NOTHING_EXPECTED, ExpectedModels, PodQuery

FRONTEND_PORT = 8000
"""The port on which the operator makes a frontend listen, whatever its container declares."""

_MAX_MODELS_QUERIED = 20
"""Longer model lists consist of fine-tuning (LoRA) adapters, which share the workers of their base model."""
_WORKER_TYPES = ("aggregated", "prefill", "decode", "encode")
"""The worker types that may be quoted in a message. Other text in a pod's response is not trusted."""
_NOT_DECODING = re.compile("prefill|encode|router|planner", re.IGNORECASE)


def why_frontend_cannot_serve(query_pod: PodQuery, expected: ExpectedModels = NOTHING_EXPECTED) -> str:
    """Explain why a frontend cannot serve yet, or return "" if it can.

    `expected` holds the models that the spec names, and is empty if they are unknown. Raises NotReadable if
    the pod has no `/v1/models`.
    """
    answer = query_pod("/v1/models")
    if answer is None:
        raise NotReadable("it does not list its models")
    names = (text(at(model, "id")) for model in sequence(at(answer, "data")))
    listed = [name for name in names if name and ".." not in name.split("/")]
    models = list(filter(_fits_in_path, dict.fromkeys([*expected.models, *listed])))
    # Ask about the expected models too: Dynamo 1.6 leaves an incomplete model off the list, but reports
    # which workers it lacks. A report of None means that the path does not exist.
    reports = []
    for model in models[:_MAX_MODELS_QUERIED]:
        report = query_pod(f"/v1/models/{quote(model, safe='/')}/ready")
        if report is not None and at(report, "ready") is not True:
            missing = ", ".join(sorted(set(_missing_types(report))))
            return f"it finds no workers for {missing} yet" if missing else "it does not find all workers yet"
        reports += [report] if report is not None else []
    if not listed:
        return "it finds no workers yet"
    # Compare counts, not names: an engine may register a model under another spelling than its argument.
    if len(listed) < len(expected.models):
        return f"it does not list {', '.join(name for name in expected.models if name not in listed)} yet"
    if not reports:  # No model has a readiness path, as in Dynamo 1.1.
        return "it finds no workers for decode yet" if _lacks_decode(query_pod, expected) else ""
    # Every listed model is ready. If the spec names no models, an incomplete one shows only as workers that
    # no report accounts for. That takes a report for every listed model.
    if (
        not expected.models
        and len(reports) == len(listed)
        and _has_unlisted_model(query_pod, expected, reports)
    ):
        return "it finds workers of a model that it does not serve yet"
    return ""


def _lacks_decode(query_pod: PodQuery, expected: ExpectedModels) -> bool:
    """Return whether the frontend has found prefill workers but too few other workers for its models."""
    instances = _discovered_instances(query_pod, (expected.namespace_prefix,))
    decoding = {
        str(instance.get("instance_id"))
        for instance in instances
        if not _NOT_DECODING.search(text(instance.get("component")))
    }
    prefills = any(instance.get("component") == "prefill" for instance in instances)
    return prefills and len(decoding) < max(1, len(expected.models))


def _has_unlisted_model(query_pod: PodQuery, expected: ExpectedModels, reports: Sequence[Json]) -> bool:
    """Return whether workers are registered in a Dynamo namespace that no listed model uses."""
    used = tuple(name for report in reports for name in mapping(at(report, "namespaces")))
    return bool(used) and any(
        instance.get("component") in ("backend", "prefill") and instance.get("namespace") not in used
        for instance in _discovered_instances(
            query_pod, (expected.namespace_prefix,) if expected.namespace_prefix else used
        )
    )


def _discovered_instances(query_pod: PodQuery, prefixes: tuple[str, ...]) -> list[Object]:
    instances = map(mapping, sequence(at(query_pod("/health?instances=true"), "instances")))
    return [instance for instance in instances if text(instance.get("namespace")).startswith(prefixes)]


def _missing_types(report: Json) -> Iterator[str]:
    for namespace in mapping(at(report, "namespaces")).values():
        names = map(text, sequence(at(namespace, "missing_worker_types")))
        yield from (name for name in names if name in _WORKER_TYPES)


def _fits_in_path(model: str) -> bool:
    """Return whether a model name survives URL path normalisation.

    A name such as `/models/a` does not, so it is checked only against the model list.
    """
    return not {"", ".", ".."} & {*model.split("/")}
