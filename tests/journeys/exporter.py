"""Engine metrics of a journey's pods, sent to Prometheus by remote write at the injected time."""

import re
import struct
from collections import Counter, defaultdict

import requests

SCRAPE_SECONDS = 30
REQUESTS_PER_SCRAPE = 60
BUCKETS = ("0.25", "1.0", "2.5", "5.0", "10.0", "+Inf")


class Exporter:
    def __init__(self, url):
        self.url = url
        self.counters = defaultdict(Counter)

    def export(self, pods, start, end):
        """Write every scrape after `start` up to `end`. `pods` pairs each pod with its behaviour."""
        series = defaultdict(list)
        for time in range(int(start.timestamp()), int(end.timestamp()), SCRAPE_SECONDS):
            for pod, behaviour in pods:
                counters = self.counters[pod["metadata"]["uid"]]
                counters.update(dict(_increments(pod, behaviour)))
                for (name, *labels), value in counters.items():
                    key = tuple(sorted([("__name__", name), *labels, *_target_labels(pod)]))
                    series[key].append((time + SCRAPE_SECONDS, value))
        if series:
            response = requests.post(f"{self.url}/api/v1/write", _encode(series), timeout=60)
            assert response.ok, response.text


def _target_labels(pod):
    metadata = pod["metadata"]
    yield from (("namespace", metadata["namespace"]), ("pod", metadata["name"]))
    for name in ("gitops-rollout.io/revision", "gitops-rollout.io/role-revision"):
        if name in metadata["labels"]:
            yield re.sub(r"\W", "_", name), metadata["labels"][name]


def _increments(pod, behaviour):
    total = 0 if behaviour == "idle" else REQUESTS_PER_SCRAPE
    failed = {"erroring": total // 2, "flaky": total // 5, "failing": total}.get(behaviour, 0)
    image = pod["spec"]["containers"][0]["image"]
    if "llama.cpp" in image:
        yield from _llama_increments(total, 0.2 if behaviour == "slow" else 0.05)
    if "llama" in image:
        return
    if "frontend" in pod["metadata"]["name"]:
        prefix, name = "dynamo_frontend_", "dynamo_frontend_requests_total"
        yield (name, ("status", "success")), total - failed
        if failed:
            yield (name, ("status", "error"), ("error_type", "internal")), failed
    else:
        prefix, name = "vllm:", "vllm:request_success_total"
        yield (name, ("finished_reason", "stop")), total - failed
        yield (name, ("finished_reason", "error")), failed
    latency = 8 if behaviour == "slow" else 0.2
    yield (f"{prefix}time_to_first_token_seconds_count",), total
    for edge in BUCKETS:
        yield (f"{prefix}time_to_first_token_seconds_bucket", ("le", edge)), total * (latency <= float(edge))
        yield (f"{prefix}inter_token_latency_seconds_bucket", ("le", edge)), total * 100


def _llama_increments(requests, seconds_per_token):
    for name in ("prompt_tokens_total", "tokens_predicted_total", "n_decode_total"):
        yield (f"llamacpp:{name}",), 10 * requests
    yield ("llamacpp:tokens_predicted_seconds_total",), 10 * requests * seconds_per_token
    yield ("llamacpp:requests_processing",), 0


def _encode(series):
    """Encode a protobuf WriteRequest as a Snappy block of one uncompressed literal."""
    body = b""
    for labels, samples in series.items():
        parts = [_field(1, _field(1, name.encode()) + _field(2, value.encode())) for name, value in labels]
        for time, value in samples:
            parts.append(_field(2, b"\x09" + struct.pack("<d", value) + b"\x10" + _varint(time * 1000)))
        body += _field(1, b"".join(parts))
    return _varint(len(body)) + b"\xfc" + struct.pack("<I", len(body) - 1) + body


def _field(number, payload):
    return bytes([number << 3 | 2]) + _varint(len(payload)) + payload


def _varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)
