"""The metric series of each engine, for two revisions of one workload."""

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from tests.checks.metrics.support.vllm_history import NOON

START = int(NOON.timestamp())


def counter(rate, since=0):
    return lambda second: rate * (second - since) if second >= since else None


def histogram(name, slow):
    rates = {"0.1": 10 - slow, "5.0": 10 - slow, "10.0": 10, "+Inf": 10}
    return {
        **{f'{name}_seconds_bucket le="{edge}"': counter(rate) for edge, rate in rates.items()},
        f"{name}_seconds_sum ": counter(1 + 7 * slow),
        f"{name}_seconds_count ": counter(10),
    }


VLLM = 'vllm:request_success_total finished_reason="%s"'
TRTLLM = 'trtllm_request_success_total finished_reason="%s"'
SERVED = {'dynamo_frontend_requests_total status="success"': counter(10)}
SERVER_ERROR_TYPES = ("internal", "overload", "unavailable", "response_timeout")
OTHER_ERROR_TYPES = ("validation", "not_implemented", "unsupported_modality", "of_a_later_release")
FAILED = 'dynamo_frontend_requests_total status="error",error_type="%s"'
ENGINES = {
    "VLLM": ("vllm:", VLLM % "stop", VLLM % "error"),
    "TRTLLM": ("trtllm_", TRTLLM % "stop", 'trtllm_request_error_total http_code="500"'),
    "DYNAMO": ("dynamo_frontend_", *SERVED, FAILED % "internal"),
    **{
        name: (
            prefix,
            *(f'{prefix}http_responses_total method="POST",status_code="{code}"' for code in (200, 503)),
        )
        for name, prefix in (("SGLANG", "sglang:"), ("SGLANG-underscore", "sglang_"))
    },
}
SGLANG = 'sglang:http_responses_total method="POST",endpoint="/v1/completions",status_code="%s"'


def vllm_clients(refused=0.2, accepted=10, finished=9.7, running=lambda _: 5):
    """Clients that make mistakes, cancel, ask for two answers each, and call /tokenize."""
    http = 'http_requests_total method="POST",handler="%s",status="%s"'
    return {
        http % ("/v1/chat/completions", "4xx"): counter(refused),
        http % ("/v1/chat/completions", "2xx"): counter(accepted),
        http % ("/tokenize", "2xx"): counter(accepted),
        VLLM % "stop": counter(2 * finished),
        "vllm:request_params_n_count ": counter(finished),
        "vllm:num_requests_running ": running,
        "vllm:num_requests_waiting ": lambda _: 0,
    }


REVISIONS = {
    **{
        f"{name}-{fate}": {
            served: counter(10 - bad),
            **({failed: counter(bad)} if bad or name == "VLLM" else {}),
            **histogram(f"{prefix}time_to_first_token", bad),
            **histogram(
                prefix + ("time_per_output_token" if name == "TRTLLM" else "inter_token_latency"), bad
            ),
        }
        for name, (prefix, served, failed) in ENGINES.items()
        for fate, bad in (("good", 0), ("bad", 5))
    },
    "VLLM-dead": {VLLM % "stop": counter(0), 'http_requests_total method="POST",status="5xx"': counter(10)},
    **{
        f"VLLM-{name}": {
            "vllm:prefix_cache_hits_total ": counter(hits),
            "vllm:prefix_cache_queries_total ": counter(100),
            "vllm:num_requests_running ": lambda _, running=running: running,
        }
        for name, hits, running in (("cold", 12, 8), ("warm", 38, 4))
    },
    "VLLM-clients": vllm_clients(),
    "VLLM-refusing": vllm_clients(refused=4),
    "VLLM-hanging": vllm_clients(finished=6),
    "VLLM-stuck": vllm_clients(running=lambda second: 5 + second),
    "VLLM-unreachable": vllm_clients(refused=0, accepted=0, finished=0, running=lambda _: 0),
    "VLLM-unscraped": {name: lambda second: 0 if second < 400 else None for name in vllm_clients()},
    "SGLANG-refusing": {SGLANG % 200: counter(6), SGLANG % 400: counter(4)},
    "SGLANG-hanging": {SGLANG % 200: counter(10), "sglang:num_aborted_requests_total ": counter(4)},
    "SGLANG-unreachable": {'sglang:http_requests_active method="GET"': lambda _: 1},
    "TRTLLM-refusing": {
        TRTLLM % "stop": counter(6),
        'trtllm_request_error_total http_code="400"': counter(4),
    },
    "DYNAMO-refusing": {**SERVED, FAILED % "validation": counter(4)},
    "DYNAMO-hanging": {**SERVED, FAILED % "cancelled": counter(4)},
    "DYNAMO-stuck": {**SERVED, "dynamo_frontend_active_requests ": lambda second: 5 + second},
    "DYNAMO-unreachable": {"dynamo_frontend_disconnected_clients ": lambda _: 0},
    "VLLM-old": {VLLM % "stop": counter(10)},
    "VLLM-cut": {VLLM % "stop": counter(5), VLLM % "length": counter(5)},
    "TRTLLM-cut": {TRTLLM % "length": counter(5)},
    "DYNAMO-born": {**SERVED, FAILED % "internal": lambda second: 50 if second >= 300 else None},
    "DYNAMO-first": {"up ": lambda _: 1, FAILED % "internal": lambda second: 50 if second >= 300 else None},
    "DYNAMO-reset": {**SERVED, FAILED % "internal": lambda second: 50 if second >= 300 else 9000},
    "DYNAMO-found-late": {
        next(iter(SERVED)): counter(10, 210),
        FAILED % "internal": lambda second: 9000 if second >= 210 else None,
    },
    "DYNAMO-typos": {
        **SERVED,
        **{FAILED % why: counter(2) for why in ("not_found", "validation", "cancelled")},
    },
    "DYNAMO-old": {**SERVED, FAILED % "internal": counter(0.3)},
    "DYNAMO-new": {
        **SERVED,
        FAILED % "validation": counter(0.3),
        'dynamo_frontend_failures_total class="InvalidRequest"': counter(0.3),
    },
    "DYNAMO-new-failing": {
        **SERVED,
        FAILED % "internal": counter(0.3),
        'dynamo_frontend_failures_total class="Internal"': counter(0.3),
    },
    **{
        f"DYNAMO-type-{why}": {
            **SERVED,
            FAILED % why: counter(0.5),
            'dynamo_frontend_failures_total class="Any"': counter(0.5),
        }
        for why in (*SERVER_ERROR_TYPES, *OTHER_ERROR_TYPES)
    },
    "DYNAMO-renamed": {FAILED % "not_found": counter(10)},
    "DYNAMO-outage": {**SERVED, 'dynamo_frontend_model_ready model="m"': lambda second: int(second < 400)},
    "DYNAMO-empty": {
        **SERVED,
        'dynamo_frontend_model_ready model="m"': lambda second: 1 if second < 100 else None,
    },
    "DYNAMO-blip": {**SERVED, 'dynamo_frontend_model_ready model="m"': lambda second: int(second != 540)},
    "SGLANG-queued": {
        "sglang_num_running_reqs ": lambda _: 0,
        "sglang_num_decode_transfer_queue_reqs ": lambda _: 3,
    },
}


def subject(revision):
    return QuerySubject("serving", "chat", revision, Engine(revision.split("-")[0]))
