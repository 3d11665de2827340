"""Parse and format the `/rollout` command line that users write in pull request comments. Pure.

/rollout VERB [KIND/NAME [-n NAMESPACE]] [OPTIONS] [REASON]
"""

import re
from collections import deque
from dataclasses import dataclass

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.policy.steps import normalize_step_name
from gitops_rollout.api.spelling.numbers import match_percentage
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.check_verdict import single_line
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.workloads.registry import parse_workload_reference, workload_ref

_OPTIONS = {
    CommandKind.ABORT: ("--now", "--force"),
    CommandKind.DECLINE: (),
    CommandKind.PROMOTE: ("--to", "--revision", "--skip-soak", "--override"),
    CommandKind.RESUME: (),
    CommandKind.RETRY: ("--revision",),
    CommandKind.ROLLBACK: ("--to", "--now"),
}
"""The supported verbs and their options. Every verb also accepts --reason."""
_TOKEN = re.compile(r"""(?:--[\w-]+=)?(?:"(?:[^"\\]|\\.)*"|'[^']*')(?!\S)|\S+""")
"""Matches one argument: a quoted string, optionally after `--option=`, or a run of non-blank characters."""
_TARGET = re.compile(r"r[0-9a-f]{6,}|\d+([-.,]\d+)? ?(%|pct)?", re.IGNORECASE)
"""A revision name or a step, which a user may have written without the `--to` in front."""


@dataclass(frozen=True, slots=True)
class ParsedCommand:
    """A command, and the workload that its line names, if any. An empty namespace matches any namespace."""

    command: Command
    workload: WorkloadKey | None = None

    def selects(self, key: WorkloadKey) -> bool:
        """Check whether the command applies to `key`. A command that names no workload applies to all."""
        named = self.workload
        return named is None or (
            (named.kind, named.name) == (key.kind, key.name) and named.namespace in ("", key.namespace)
        )


def parse_command(verb_text: str, arguments: str) -> ParsedCommand:
    """Parse a verb and the rest of its line. Raises Refused with a message that shows the correct usage."""
    verb = next((verb for verb in _OPTIONS if verb.value == verb_text), None)
    if verb is None:
        known = ", ".join(f"`/rollout {verb}`" for verb in _OPTIONS)
        raise Refused(f"unknown command; use one of {known}")
    tokens = deque(_TOKEN.findall(arguments))
    workload = _take_workload(tokens)
    options, reason = _take_options(verb, tokens)
    target = options.get("--to", "")
    if "--to" in _OPTIONS[verb] and not target and _TARGET.fullmatch(reason):
        raise Refused(f"to name a target, write `/rollout {verb} --to {reason}`")
    if verb is CommandKind.ROLLBACK:
        return ParsedCommand(Command.rollback(target.lower(), reason, now="--now" in options), workload)
    command = Command(
        verb,
        revision=options.get("--revision", "").lower(),
        step=normalize_step_name(target) if verb is CommandKind.PROMOTE else "",
        reason=reason,
        skip_soak="--skip-soak" in options,
        override="--override" in options,
        force="--force" in options,
    )
    return ParsedCommand(command, workload)


def command_line(command: Command, key: WorkloadKey | None = None) -> str:
    """Format a command as a `/rollout` line. Without `key`, it applies to every workload of the gate."""
    flags = {
        "--now": command.forbids_gate,
        "--skip-soak": command.skip_soak,
        "--override": command.override,
        "--force": command.force,
    }
    is_rollback = command.kind is CommandKind.ROLLBACK
    target = command.revision if is_rollback else command.step
    reason = re.sub(r'["\\]', r"\\\g<0>", single_line(command.reason))
    parts = (
        f"/rollout {command.kind}",
        workload_ref(key) if key is not None else "",
        f"--revision {command.revision}" if command.revision and not is_rollback else "",
        f"--to {target}" if target else "",
        *(flag for flag, is_set in flags.items() if is_set),
        f'--reason "{reason}"' if reason else "",
    )
    return " ".join(filter(None, parts))


def _take_workload(tokens: deque[str]) -> WorkloadKey | None:
    if not tokens or parse_workload_reference(tokens[0]) is None:
        return None
    name, namespace = tokens.popleft(), ""
    if len(tokens) > 1 and tokens[0] in ("-n", "--namespace"):
        tokens.popleft()
        namespace = tokens.popleft()
    return parse_workload_reference(name, namespace)


def _take_options(verb: CommandKind, tokens: deque[str]) -> tuple[dict[str, str], str]:
    """Split tokens into options and the reason. Once the reason has begun, unknown options are part of it."""
    options: dict[str, str] = {}
    reason_words: list[str] = []
    while tokens:
        token = tokens.popleft()
        name, _, value = token.partition("=")
        if name == "--reason":
            reason_words.append(_unquote(value or (tokens.popleft() if tokens else "")))
        elif name in ("--to", "--revision") and name in _OPTIONS[verb]:
            options[name] = _unquote(value or (tokens.popleft() if tokens else ""))
            if not options[name] or options[name].startswith("-"):
                raise Refused(f"{name} needs a value")
            if tokens and match_percentage(f"{options[name]} {tokens[0]}") is not None:
                options[name] += f" {tokens.popleft()}"  # `--to 50 %`
        elif token in _OPTIONS[verb]:
            options[token] = ""
        elif re.match(r"--\w", token) and not reason_words:
            known = ", ".join((*_OPTIONS[verb], "--reason"))
            raise Refused(f"unknown option {single_line(name)}; `/rollout {verb}` takes {known}")
        else:
            reason_words.append(token)
    return options, single_line(" ".join(reason_words))


def _unquote(token: str) -> str:
    if len(token) < 2 or token[0] != token[-1] or token[0] not in "\"'":
        return token
    return re.sub(r"\\(.)", r"\1", token[1:-1]) if token[0] == '"' else token[1:-1]
