"""A stand-in for the discovery endpoints of a Dynamo frontend, as observed on 1.1.1, 1.6.1 and 1.8.0."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple


class Worker(NamedTuple):
    namespace: str
    model: str
    type: str


@dataclass(frozen=True)
class Frontend:
    """It discovers all `workers`, and uses those whose namespace starts with `scope`."""

    scope: str
    workers: Sequence[Worker]
    version: str = "1.8"

    def answer(self, path: str) -> tuple[int, Any]:
        path, _, query = path.partition("?")
        if path == "/health":
            lists_workers = self.version in ("1.1", "1.6") or query == "instances=true"
            return 200, {"status": "healthy"} | ({"instances": self._instances()} if lists_workers else {})
        used = [worker for worker in self.workers if worker.namespace.startswith(self.scope)]
        reports = {worker.model: _readiness(worker.model, used) for worker in used}
        if path == "/v1/models":
            listed = [model for model, report in reports.items() if report["ready"] or self.version == "1.1"]
            return 200, {"object": "list", "data": [{"id": model, "object": "model"} for model in listed]}
        report = reports.get(path.removeprefix("/v1/models/").removeprefix("/").removesuffix("/ready"))
        if report is None or self.version == "1.1":
            return 404, {"code": 404}
        return 200 if report["ready"] else 503, report

    def ask(self, path: str) -> Any:
        """Return an answer as the cluster adapter passes it on."""
        status, body = self.answer(path)
        return None if status == 404 else body

    def _instances(self) -> list[Any]:
        return [
            {
                "namespace": worker.namespace,
                "component": "prefill" if worker.type == "prefill" else "backend",
                "endpoint": "generate",
                "instance_id": number,
            }
            for number, worker in enumerate(self.workers)
        ]


def _readiness(model: str, workers: Sequence[Worker]) -> Any:
    namespaces = {}
    for name in {worker.namespace for worker in workers if worker.model == model}:
        present = {worker.type for worker in workers if (worker.namespace, worker.model) == (name, model)}
        missing = [] if "aggregated" in present else sorted({"prefill", "decode"} - present)
        namespaces[name] = {"ready": not missing, "missing_worker_types": missing}
    ready = any(report["ready"] for report in namespaces.values())
    return {"model": model, "ready": ready, "namespaces": namespaces}
