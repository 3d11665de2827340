"""Recognize the specs whose engine may crash, or return wrong numbers, if asked for log-probabilities."""

import re

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.metrics.engines import find_containers
from gitops_rollout.workloads.changes.command_lines import read_server

_RISKS = (
    (
        r"--[\w-]*(specul|draft)|--spec-|\s-(md|hfd|hfrd|sc)[\s=.]|_(SPECULATIVE|SPEC|DRAFT)\w*=|speculator",
        "speculative decoding makes them unsafe",
    ),
    (r"trt-?llm|tensorrt", "some releases of TensorRT-LLM fail on them"),
    (r"dynamo\.sglang|ai-dynamo/sglang", "Dynamo refuses them on SGLang"),
)


def find_logprobs_risk(*spec_texts: Object) -> str:
    for container in find_containers([*spec_texts]):
        server = read_server(container)
        variables = (f"_{name}={value}" for name, value in server.variables.items())
        line = " ".join((text(container.get("image")), *server.words, *variables))
        for pattern, risk in _RISKS:
            if re.search(pattern, line):
                return risk
        if server.engine and server.reads_settings_file:
            return "the engine's configuration file may turn on speculative decoding"
    return ""
