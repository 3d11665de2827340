"""Route requests as Gateway API describes it. This shares no code with the package."""

import json
from dataclasses import dataclass


@dataclass(frozen=True)
class Treatment:
    """Everything that happens to a request."""

    workload: str
    policies: frozenset
    """The `spec.effect` of each policy that applies."""
    settings: str
    """The rule's filters, timeouts and retries, the team's annotation and the backend's protocol."""


def treatments(objects, path, headers=None):
    """Return each way to serve a request. Gateways break ties between routes differently."""
    best_of_each = []
    for route in (value for value in objects if value["kind"] == "HTTPRoute"):
        ranked = [
            (rank, rule)
            for rule in route["spec"]["rules"]
            for match in rule.get("matches") or [{}]
            if (rank := _rank(match, path, headers or {})) is not None
        ]
        if ranked:
            best_of_each.append((*max(ranked, key=lambda entry: entry[0]), route))
    best = max((rank for rank, _, _ in best_of_each), default=None)
    return {
        _treat(objects, route, rule, backend)
        for rank, rule, route in best_of_each
        if rank == best
        for backend in rule["backendRefs"]
        if backend.get("weight", 1)
    }


def _rank(match, path, headers):
    value = match.get("path", {}).get("value", "/")
    is_exact = match.get("path", {}).get("type") == "Exact"
    fits = path == value if is_exact else f"{path}/".startswith(f"{value.rstrip('/')}/")
    wanted = match.get("headers", [])
    if fits and all(headers.get(header["name"]) == header["value"] for header in wanted):
        return is_exact, len(value), len(wanted)
    return None


def _treat(objects, route, rule, backend):
    (service,) = (o for o in objects if (o["kind"], o["metadata"]["name"]) == ("Service", backend["name"]))
    (port,) = (port for port in service["spec"]["ports"] if port["port"] == backend["port"])
    policies = frozenset(
        value["spec"]["effect"]
        for value in objects
        if _applies(value, route, rule.get("name")) or _applies(value, service, port.get("name"))
    )
    settings = [rule.get(field) for field in ("filters", "timeouts", "retry")]
    settings += [route["metadata"].get("annotations", {}).get("example.com/plugins"), port.get("appProtocol")]
    selector = service["spec"]["selector"]
    workload = selector.get("app") or selector["modelserving.volcano.sh/name"].rpartition("-")[2]
    return Treatment(workload, policies, json.dumps(settings, sort_keys=True))


def _applies(policy, target, section):
    spec = policy.get("spec", {})
    metadata = target["metadata"]
    for entry in (spec.get("targetRef", {}), *spec.get("targetRefs", ()), *spec.get("targetSelectors", ())):
        if entry.get("kind") != target["kind"] or entry.get("sectionName", section) != section:
            continue
        if entry.get("name") == metadata["name"]:
            return True
        if "matchLabels" in entry and entry["matchLabels"].items() <= metadata.get("labels", {}).items():
            return True
    return False
