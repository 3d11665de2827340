"""Health checks of workers: at registration, before a policy that selects them, and periodically.

On Dynamo 1.6, the health path `/v1/models/NAME/ready` requires a frontend to serve one particular model.
"""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from aiohttp import ClientError, ClientResponse, ClientSession, ContentTypeError

from gitops_rollout.api.json_values import Json, at, text
from gitops_rollout.router.reference.workers import Worker


@dataclass(frozen=True, slots=True)
class HealthProbe:
    """Marks workers as routable while a GET of `path` returns 200.

    Any other status or a connection error makes a worker unroutable at once. A timeout does so only after
    `max_timeouts` in a row, because a busy worker may be slow.

    A Dynamo frontend returns 200 even without workers of its own, so it must also serve a model. It is
    recognised by the list of discovered `instances` in its response.
    """

    client: ClientSession
    path: str = "/health"
    timeout_seconds: float = 3
    max_timeouts: int = 3

    async def probe_all(self, workers: Iterable[Worker]) -> None:
        """Probe the workers concurrently."""
        await asyncio.gather(*map(self._probe, workers))

    async def _probe(self, worker: Worker) -> None:
        try:
            async with asyncio.timeout(self.timeout_seconds):
                worker.routable, worker.probe_timeouts = await self._can_serve(worker), 0
        except TimeoutError:
            worker.probe_timeouts += 1
            worker.routable = worker.routable and worker.probe_timeouts < self.max_timeouts
        except ClientError, OSError:
            worker.routable = False

    async def _can_serve(self, worker: Worker) -> bool:
        async with self.client.get(worker.url + self.path, allow_redirects=False) as response:
            if response.status != 200:
                return False
            instances = at(await _read_json(response), "instances")
        worker.is_frontend = isinstance(instances, list)
        return not isinstance(instances, list) or await self._serves_a_model(worker, instances)

    async def _serves_a_model(self, frontend: Worker, instances: Sequence[Json]) -> bool:
        """Ask for the model list, because `instances` includes the workers of other graphs."""
        async with self.client.get(f"{frontend.url}/v1/models", allow_redirects=False) as response:
            models = at(await _read_json(response), "data")
        # Dynamo 1.1 also lists a model that has only prefill workers.
        only_prefill = {text(at(instance, "component")) for instance in instances} == {"prefill"}
        return bool(models if isinstance(models, list) else instances) and not only_prefill


async def _read_json(response: ClientResponse) -> Json:
    """Return the body of a JSON response, and None for any other."""
    try:
        body: Json = await response.json()
    except ContentTypeError, ValueError, RecursionError:
        return None
    return body
