"""Find the words of a spec that choose a model's weights."""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.workloads.changes.command_lines import ServerCommand, read_server

_VARIANTS = ("--revision", "--quantization", "--hf-file")
_SOURCES = ("-hf", "--hf-repo", "--model-id", "--model-url", "pull", "download")
_LOCATION = re.compile(r"^(hf|s3|gs|obs|oci|pvc)://|\.gguf$")
_VARIABLE = re.compile(r"(^|_)(MODEL(_ID|_NAME|_PATH|_UR[IL]|_REVISION)?|HF_REPO|STORAGE_URI)$")


def list_weights(spec_text: Object) -> set[str]:
    found: set[str] = set()
    for program in list_programs(spec_text):
        if model := program.model:
            found.add(" ".join((*model, *(word for flag in _VARIANTS for word in program.values(flag)))))
        for before, word in zip(("", *program.words), program.words, strict=False):
            if before in _SOURCES or _LOCATION.search(word):
                found.add(word)
        found.update(value for name, value in program.variables.items() if _VARIABLE.search(name))
    return found


def list_programs(value: Json) -> Iterator[ServerCommand]:
    """Yield the command line of each container, including those that only download a model."""
    fields = mapping(value)
    if fields.keys() & {"image", "command", "args"}:
        yield read_server(fields)
    for member in (*fields.values(), *sequence(value)):
        yield from list_programs(member)
