"""Read the probe's settings and its ProbeRequests outside a policy, with the policy's own rules."""

import copy
from collections.abc import Iterable, Mapping
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.policy.check_entries import PROBE_FIELDS, CheckEntry, CheckSpec
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.probe import PROBE, Probe, ProbeRequest
from gitops_rollout.api.policy.probe_requests import KIND, read_probe_requests
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.validation import validation_problems

_NAMES = sorted((*PROBE_FIELDS.values(), "maxRatio"))


def read_settings(settings: Mapping[str, Json], requests_file: Path | None) -> Probe:
    """Read the fields of a policy's probe. `compareAnswers` is true by default. Raises BadSettings."""
    for name in settings:
        if name not in _NAMES:
            raise BadSettings(f"the probe has no setting {name[:40]!r}; it has {', '.join(_NAMES)}")
    try:
        check = TypeAdapter[Check](CheckEntry).validate_python(
            {"preset": PROBE, "compareAnswers": True, **settings}
        )
    except ValidationError as error:
        problems = validation_problems(CheckSpec, error, "POLICY_INVALID")
        raise BadSettings("\n".join(problem.located_message for problem in problems)) from None
    probe = copy.replace(check.probe or Probe(), is_standalone=True)
    if requests_file is not None:
        name, requests = _read_requests(requests_file, probe.requests_name)
        return copy.replace(probe, requests_name=name, requests=requests)
    if probe.requests_name:
        raise BadSettings("requests: name the file that has this document with --requests")
    return probe


def parse_setting_lines(lines: Iterable[str]) -> Object:
    """Read lines such as `answerChanges: [noTools]` or `timeout=1m`. Raises BadSettings."""
    settings: Object = {}
    for line in lines:
        name, separator, value = line.partition("=")
        written = f"{name}: {value}" if separator and name.strip().isalpha() else line
        try:
            documents = load(written.encode(errors="replace"), Limits())
        except Unreadable:
            documents = ()
        if len(documents) != 1 or not isinstance(fields := documents[0].value, dict):
            raise BadSettings(
                f"--set {line[:60]!r}: write a name and a value, like 'ignoredModels: [lora-*]'"
            )
        for name, given in fields.items():
            settings[name] = _join(name, settings[name], given) if name in settings else given
    return settings


def _join(name: str, earlier: Json, later: Json) -> Json:
    if isinstance(earlier, list) and isinstance(later, list):
        return [*earlier, *later]
    if isinstance(earlier, dict) and isinstance(later, dict):
        return earlier | later
    if earlier != later:
        raise BadSettings(f"{name} is set twice; keep one")
    return later


def _read_requests(file: Path, wanted: str) -> tuple[str, tuple[ProbeRequest, ...]]:
    limits = Limits()
    try:
        with file.open("rb") as stream:
            documents = load(stream.read(limits.file_bytes + 1), limits)
    except OSError as error:
        raise BadSettings(f"{file}: {error.strerror}") from None
    except Unreadable as error:
        raise BadSettings(error.problem.within(str(file), error.problem.document).located_message) from None
    found = [
        (text(at(document.value, "metadata", "name")), document.index, document.value)
        for document in documents
        if isinstance(document.value, dict) and document.value.get("kind") == KIND
    ]
    chosen = [entry for entry in found if wanted in ("", entry[0])]
    if not chosen:
        raise BadSettings(f"{file} has no document of kind {KIND}" + (wanted and f" that is named {wanted}"))
    if len(chosen) > 1:
        names = first_few([name for name, _, _ in chosen])
        raise BadSettings(f"{file} has several {KIND} ({names}); choose one with --set requests=NAME")
    name, index, value = chosen[0]
    requests, problems = read_probe_requests(value)
    if problems:
        raise BadSettings("\n".join(problem.within(str(file), index).located_message for problem in problems))
    return name or file.name, requests
