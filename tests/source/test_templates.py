"""Braces in free text are data; an unrendered template is refused with its path."""

import json

import pytest

from tests.source.source_repo import SourceRepo, key, policy, serving

CONTAINER = "spec.template.roles[0].entryTemplate.spec.containers[0]"
CHAT = "{% for m in messages %}{{ m.role }}: {{ m.Values }}{% endfor %}{{ .Prompt }}"


def with_field(line: str) -> str:
    return f"{serving('chat')}            {line}\n"


@pytest.mark.parametrize(
    "spec",
    [
        with_field(f"args: [--chat-template, '{CHAT}']"),
        with_field(f"env: [{{name: TEMPLATE, value: '{CHAT}'}}]"),
        with_field(f"lifecycle: {{preStop: {{exec: {{command: [echo, '{CHAT}']}}}}}}"),
        serving("chat", extra=f"  annotations: {{example.com/template: '{CHAT}'}}\n"),
        serving("chat")
        + f"          volumes: [{{name: a, csi: {{driver: d, volumeAttributes: {{t: '{CHAT}'}}}}}}]\n",
    ],
    ids=["args", "env", "command", "annotation", "volume"],
)
def test_braces_in_free_text_are_kept(repo: SourceRepo, spec: str) -> None:
    repo.write({"specs/chat.yaml": spec})
    read = repo.read().specs[key("chat")]
    assert CHAT in json.dumps([read.text, read.controls])


def test_a_query_may_put_its_placeholder_in_a_selector(repo: SourceRepo) -> None:
    checks = "{checks: [{name: queue, query: 'max(waiting{{pods}})', max: 5}]}"
    repo.write({"specs/chat.yaml": serving("chat"), "specs/policy.yaml": policy("checked", checks)})
    (check,) = repo.read().policy(key("chat"), "checked").policy.steps[0].checks
    assert check.query == "max(waiting{{pods}})"


@pytest.mark.parametrize(
    ("spec", "path"),
    [
        (serving("chat", image="'engine:{{tag}}'"), f"{CONTAINER}.image"),
        (with_field("args: [--model, '{{ .Values.model }}']"), f"{CONTAINER}.args[1]"),
        (with_field("args: ['{{ default 1 $.Values.size }}']"), f"{CONTAINER}.args[0]"),
        (with_field("""env: [{name: A, value: '{{- include "name" . }}'}]"""), f"{CONTAINER}.env[0].value"),
        (serving("chat", extra="  labels: {'{{ key }}': a}\n"), "metadata.labels"),
        (policy("slow", "{soak: '{{ soak }}'}"), "spec.soak"),
    ],
    ids=["image", "values", "function", "include", "key", "policy"],
)
def test_an_unrendered_template_is_named(repo: SourceRepo, spec: str, path: str) -> None:
    repo.write({"specs/chat.yaml": spec})
    assert (path, "TEMPLATED") in {(problem.path, problem.code) for problem in repo.read().problems}


def test_braces_elsewhere_are_not_blamed_for_a_syntax_error(repo: SourceRepo) -> None:
    repo.write({"specs/policy.yaml": "spec:\n  query: max(waiting{{pods}})\n\tmax: 5\n"})
    (problem,) = repo.read().problems
    assert (problem.code, problem.message[:7]) == ("UNREADABLE", "line 3:")
