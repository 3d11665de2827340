"""Recognise the model servers among the objects that are not workloads by their kind.

An engine's name is not enough: routers, tokenizers, cache servers and web interfaces have it in their images
and arguments too. A container counts if it starts an engine's server, or leaves that to the engine's image.

A report must miss no server, so `runs_model`, `shows_server` and `names_server` accept weaker signs.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import pairwise

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.workloads.accelerators import count_accelerators, read_accelerators

_ENGINES = {
    "vLLM": (
        r"vllm serve|vllm\.entrypoints\.(openai\.)?api_server",
        r"vllm(-(openai|cpu|gpu|cuda|rocm|tpu|xpu|gaudi|ascend)[\w.-]*)?|llm-d-(cuda|cpu|rocm|xpu|hpu)",
    ),
    "SGLang": (r"sglang serve|sglang\.launch_server", "sglang"),
    "TensorRT-LLM": (r"trtllm-serve(?! disaggregated)", "tensorrt-llm/release"),
    "llama.cpp": ("llama-server", r"llama[.-]?cpp(?=:server)|llama-server"),
    "llama-cpp-python": (r"llama_cpp\.server", "llama-cpp-python"),
    "Ollama": ("ollama serve", "ollama"),
    "Text Generation Inference": ("text-generation-launcher", "text-generation-inference"),
    "Text Embeddings Inference": ("text-embeddings-router", "text-embeddings-inference"),
    "LMDeploy": ("lmdeploy serve api_server", "lmdeploy"),
    "LocalAI": ("local-ai run", "local-?ai"),
}
"""For each engine: the command that starts its server, and the name of its image."""
_START = r"(?:^|[\n;&|(]|\b(?:exec|then|else|nohup)\b| -[a-z]*[cm] | -- ) *(?:\w+=\S* )*"
"""Precedes a program or a Python module. As an argument, `llama-server` would be a host's name."""
_COMMANDS = {
    title: re.compile(rf"{_START}(?:[\w./-]*/)?(?:{command})(?![^\s;&|)])")
    for title, (command, _) in _ENGINES.items()
}
_IMAGES = {title: re.compile(rf"(?:.*/)?(?:{image})(?:[:@][^/]*)?") for title, (_, image) in _ENGINES.items()}
_MENTION = re.compile(
    rb"vllm|sglang|trtllm|llama[-_.]?(cpp|server)|ollama|text-\w+-inference|lmdeploy|local-?ai"
)
_HELPER = re.compile(
    r"router|gateway|proxy|lmcache|disaggregated|\b(render|bench|pull|download|sleep|tail)\b|--headless"
)
"""In the command of an engine's image: it does something other than serve a model."""

UNGATED_ANNOTATION = "gitops-rollout.io/ungated"
_OPTED_IN = ("apps", "Deployment")
_POD_OWNERS = frozenset(
    {"DaemonSet", "Deployment", "DeploymentConfig", "Pod", "RayCluster", "Rollout", "StatefulSet"}
)
_SERVING_KINDS = {
    "leaderworkerset.x-k8s.io": ("LeaderWorkerSet",),
    "disaggregatedset.x-k8s.io": ("DisaggregatedSet",),
    "serving.kserve.io": ("InferenceService", "LLMInferenceService"),
    "inference.llmkube.dev": ("InferenceService",),
    "ome.io": ("InferenceService",),
    "kubeai.org": ("Model",),
    "apps.nvidia.com": ("NIMService",),
    "ray.io": ("RayService",),
    "workloads.x-k8s.io": ("RoleBasedGroup",),
    "orchestration.aibrix.ai": ("StormService",),
    "production-stack.vllm.ai": ("VLLMRuntime",),
}
"""The kinds that exist to serve models, by API group."""
_NO_SERVER_KIND = re.compile(
    r"\w*(Job|Template|Workflow|ServingRuntime|Config|Policy)|Notebook|HelmRelease|Application(Set)?|ResourceSet"
)
"""These may hold containers, but keep no pod serving."""
_OTHER_ENGINE = re.compile(r"llama-swap|tritonserver|nvcr\.io/nim/|openvino/model_server|koboldcpp|tabbyapi")
"""The images of servers that are reported, but that no policy is proposed for."""
_HELPER_NAME = re.compile(
    r"router|gateway|proxy|operator|controller|exporter|sidecar|scheduler|viewer|dashboard|crds?\b|(\b|web)ui\b"
)
_MODEL_NAME = re.compile(
    r"(?<![a-z])(llms?|models?|modelservice|inference|serving|chat|nim|tgi|tei|triton|kubeai|embed\w*|rerank\w*|"
    r"llama|qwen|mi[sx]tral|gemma|deepseek|granite|gpt|whisper)(?![a-z])"
)
_COMMENT = re.compile(r"(?:^| )#.*", re.MULTILINE)
_NAMING_FIELD = re.compile(r"""\b(image|repository|newName|chart)["']? *[:=] *["']?([^\s"',}]+)""")
_AMOUNT = re.compile(r"""\.\w+/([\w.-]+)["']? *[:=] *["']?[1-9{$]""")
_SERVER_KIND = re.compile(
    r"kind\W+(ModelServing|ModelBooster|DynamoGraphDeployment|\w*ServingRuntime|"
    + "|".join(kind for kinds in _SERVING_KINDS.values() for kind in kinds)
    + r")\b(?!\n *(listKind|plural))"
)
_MODEL_SETTING = re.compile(
    r"^ {0,2}model(s|_?name|_?id)?:|\b(model_?ur[il]|storage_?uri):|hf://", re.M | re.I
)


@dataclass(frozen=True, slots=True)
class Server:
    """A model server that passes through, unless a RevisionRollout names it."""

    key: WorkloadKey
    obstacle: str = ""
    """The reason why no RevisionRollout is proposed; empty if one is."""
    file: str = ""


def find_server(key: ObjectKey, value: Object) -> Server | None:
    """Return the model server that an object is; None for any other object."""
    workload = WorkloadKey(key.namespace, key.kind, key.name)
    containers = list(_list_containers(value.get("spec"))) if key.kind in _POD_OWNERS else []
    engine = next(filter(None, map(_name_started_engine, containers)), "")
    if (key.group, key.kind) != _OPTED_IN:
        if engine or key.kind in _SERVING_KINDS.get(key.group, ()):
            return Server(workload, f"the kind {key.kind} cannot be rolled out in steps yet")
        return None
    if engine and is_ungated_on_purpose(value):
        return Server(workload, f"it has the annotation {UNGATED_ANNOTATION}")
    if engine:
        return Server(workload, _describe_partner(value, containers))
    for container in containers:
        if (title := name_image(text(container.get("image")))) and not _HELPER.search(_command(container)):
            return Server(
                workload,
                f"it has the image of {title}, but its command does not show that it serves a model. If it "
                "does, write a RevisionRollout for it",
            )
    return None


def runs_known_engine(deployment: Object) -> bool:
    return any(map(_name_started_engine, _list_containers(deployment.get("spec"))))


def is_ungated_on_purpose(deployment: Object) -> bool:
    return bool(parse_flag(text(at(deployment, "metadata", "annotations", UNGATED_ANNOTATION))))


def runs_model(key: ObjectKey, value: Object) -> bool:
    """Return whether an object of any kind keeps pods with an engine or a GPU running."""
    if find_server(key, value) or key.kind == "ModelBooster":
        return True
    if _NO_SERVER_KIND.fullmatch(key.kind):
        return False
    for container in _list_containers(value.get("spec")):
        has_engine = is_engine_image(text(container.get("image"))) and not _HELPER.search(_command(container))
        has_gpu = count_accelerators({"spec": {"containers": [container]}}, {})
        if has_engine or has_gpu or _name_started_engine(container):
            return True
    pods = (at(value, "spec", "template"), value)
    return any(count_accelerators(pod, {}) for pod in pods)  # through a claim


def is_engine_image(image: str) -> bool:
    """Return whether an image or a chart is an engine's, perhaps rebuilt, as `ollama-ubi` is."""
    name = image.lower().rpartition("/")[2]
    has_engine_name = mentions_engine(name.encode()) or _OTHER_ENGINE.search(image)
    return bool(name_image(image) or (has_engine_name and not _HELPER_NAME.search(name)))


def names_server(path: str) -> bool:
    """Return whether the last part of a path, or the name of a chart or release, suggests a model server."""
    name = path.lower().rstrip("/").rpartition("/")[2]
    return is_engine_image(name) or bool(_MODEL_NAME.search(name) and not _HELPER_NAME.search(name))


def shows_server(content: bytes) -> bool:
    """Return whether a manifest, a template or some values have a server's image, GPU, kind or model."""
    written = _COMMENT.sub("", decode(content, "replace"))
    for field, name in _NAMING_FIELD.findall(written):
        if names_server(name) if field == "chart" else is_engine_image(name):
            return True
    if read_accelerators(dict.fromkeys(_AMOUNT.findall(written), 1)):
        return True
    has_command = mentions_engine(content) and (name_command(written) or starts_engine(content))
    return bool(has_command or _SERVER_KIND.search(written) or _MODEL_SETTING.search(written))


def list_servers(source: Source) -> list[Server]:
    """Return the model servers among a source's pass-through objects."""
    kinds = _POD_OWNERS.union(*_SERVING_KINDS.values())
    objects = source.passthrough
    return [
        replace(server, file=objects.file(key))
        for key in sorted(objects)
        if key.kind in kinds and (server := find_server(key, objects[key].value))
    ]


def warn_of_ungated(key: ObjectKey, value: Object) -> Iterator[Problem]:
    """Yield a warning for a server that could have a RevisionRollout. One that names it drops the warning."""
    if (key.group, key.kind) == _OPTED_IN and (server := find_server(key, value)) and not server.obstacle:
        message = (
            f"the model server {key.name} has no canary, so its changes are published without a gate. Add a "
            f"RevisionRollout with only `spec: {{workload: Deployment/{key.name}}}`, or annotate it with "
            f'{UNGATED_ANNOTATION}: "true"'
        )
        yield Problem(code="UNGATED_SERVER", message=message)


def name_image(image: str) -> str:
    """Return the engine that an image or its repository is of; empty if it is of none."""
    return next((title for title, pattern in _IMAGES.items() if pattern.fullmatch(image.lower())), "")


def name_command(command: str) -> str:
    """Return the engine whose server a command line or script starts; empty if it starts none."""
    started = re.sub(r"[ \t\"']+", " ", command.replace("\\\n", " "))
    return next((title for title, pattern in _COMMANDS.items() if pattern.search(started)), "")


def mentions_engine(content: bytes) -> bool:
    """Return whether an engine's name appears anywhere in a file."""
    return _MENTION.search(content.lower()) is not None


def starts_engine(template: bytes) -> bool:
    """Return whether a file has containers and an engine's command, in a string or as a list of words."""
    written = re.sub(r"\n *{{.*", "", decode(template, "replace"))
    words = re.sub(r"\n *- |[][,]", " ", written)
    # A template may list several programs, of which a condition chooses one.
    pairs = map(" ".join, pairwise([*words.split(), ""]))
    return "containers:" in words and any(map(name_command, pairs))


def _name_started_engine(container: Object) -> str:
    command = _command(container)
    if "--headless" in command:  # a further node of another server
        return ""
    if engine := name_command(command):
        return engine
    first = next(iter(command.split()), "-")
    # The image's own entry point gets options, a model such as `org/name`, or `serve`.
    is_served = first.startswith(("-", "$(")) or first == "serve" or "/" in first
    return name_image(text(container.get("image"))) if is_served and not container.get("command") else ""


def _describe_partner(value: Object, containers: list[Object]) -> str:
    """Explain why a server cannot change without another one; empty if it can."""
    commands = " ".join(map(_command, containers))
    role = re.search(r"kv_(producer|consumer)|--disaggregation-mode[= ](prefill|decode)", commands)
    # llm-d also gives the role `decode` to a server that does both.
    is_split = role or re.search(r"Nixl\w*Connector", commands)
    if is_split or at(value, "spec", "template", "metadata", "labels", "llm-d.ai/role") == "prefill":
        return (
            "it is set up to exchange its KV cache with other servers, as prefill and decode do, and rolling "
            "those out separately would mix revisions in one request"
        )
    return ""


def _command(container: Object) -> str:
    return " ".join(map(text, (*sequence(container.get("command")), *sequence(container.get("args")))))


def _list_containers(value: Json) -> Iterator[Object]:
    """Yield the containers at any depth, without init containers."""
    fields = mapping(value)
    yield from map(mapping, sequence(fields.get("containers")))
    for member in (*fields.values(), *sequence(value)):
        yield from _list_containers(member)
