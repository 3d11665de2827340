"""A stand-in for Envoy: it follows the live HTTPRoute, and asks the pool's real picker over ext_proc."""

import json
import random
import threading
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count

import pytest
import requests

from tests.cluster.support.disaggregated import list_ready_pods, weigh_pools
from tests.servers.api_server import ApiServer

grpc = pytest.importorskip("grpc")
messages = pytest.importorskip("envoy.service.ext_proc.v3.external_processor_pb2")
_METHOD = "/envoy.service.ext_proc.v3.ExternalProcessor/Process"
_PATH = "/v1/completions"
OBJECTIVE = "urgent"


@dataclass
class ExtProcGateway:
    server: ApiServer
    namespace: str
    answered: list[str] = field(default_factory=list)
    """The prompts of the requests that succeeded."""
    failed: list[str] = field(default_factory=list)

    def send(self, prompt: str) -> None:
        body = json.dumps({"model": "chat", "prompt": prompt, "max_tokens": 4}).encode()
        headers = self._ask_picker(self._choose_picker(), body)
        url = f"http://{headers.pop('x-gateway-destination-endpoint')}{_PATH}"
        requests.post(url, data=body, headers=headers, timeout=60).raise_for_status()

    @contextmanager
    def under_load(self, clients: int = 3):
        stopped, numbers = threading.Event(), count()

        def keep_sending() -> None:
            while not stopped.wait(0.1):
                prompt = f"request {next(numbers)}"
                try:
                    self.send(prompt)
                    self.answered.append(prompt)
                except Exception as error:  # noqa: BLE001  # the test asserts that there is none
                    self.failed.append(repr(error))

        threads = [threading.Thread(target=keep_sending) for _ in range(clients)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stopped.set()
            for thread in threads:
                thread.join()

    def read_metrics(self) -> str:
        """Return the metrics of a picker with traffic."""
        return requests.get(f"http://{self._choose_picker().partition(':')[0]}:9090/metrics", timeout=60).text

    def _choose_picker(self) -> str:
        (pool,) = random.choices(*zip(*weigh_pools(self.server, self.namespace), strict=True))
        reference = pool["spec"]["endpointPickerRef"]
        path = f"/api/v1/namespaces/{self.namespace}/services/{reference['name']}"
        selector = self.server.ask("GET", path).body["spec"]["selector"]
        pod = random.choice(list_ready_pods(self.server, self.namespace, selector))
        return f"{pod['status']['podIP']}:{reference['port']['number']}"

    def _ask_picker(self, address: str, body: bytes) -> dict[str, str]:
        """Return the request's headers, as the picker has set them."""
        sent = {":method": "POST", ":path": _PATH, "content-type": "application/json"}
        sent["x-gateway-inference-objective"] = OBJECTIVE
        headers = {"headers": [{"key": key, "raw_value": value.encode()} for key, value in sent.items()]}
        parts = (
            messages.ProcessingRequest(request_headers={"headers": headers}),
            messages.ProcessingRequest(request_body={"body": body, "end_of_stream": True}),
        )
        with grpc.insecure_channel(address) as channel:
            process = channel.stream_stream(
                _METHOD, messages.ProcessingRequest.SerializeToString, messages.ProcessingResponse.FromString
            )
            answer, *_ = process(iter(parts), timeout=60)
        assert answer.HasField("request_headers"), answer
        changes = answer.request_headers.response.header_mutation.set_headers
        found = {change.header.key: change.header.raw_value.decode() for change in changes}
        return {key: value for key, value in found.items() if key.lower().startswith(("x-", "content-type"))}
