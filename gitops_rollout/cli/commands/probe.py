"""The options and the help of `probe`."""

from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Annotated

from typer import Argument, Option

from gitops_rollout.cli.decorators import handled, with_options
from gitops_rollout.cli.options import choice_option, expand_home

_ACCESS = "Keys and certificates"
_TESTS = "Tests"
_UNSAFE = "Tests that could disturb clients"


class ProbeFormat(StrEnum):
    TEXT = "text"
    JSON = "json"
    MARKDOWN = "markdown"


def _file(flag: str, description: str, panel: str | None = None) -> object:
    return Option(flag, metavar="FILE", help=description, rich_help_panel=panel, callback=expand_home)


def _value(flag: str, metavar: str, description: str, panel: str | None = None) -> object:
    return Option(flag, metavar=metavar, help=description, rich_help_panel=panel)


def _unsafe(flag: str, description: str) -> object:
    return Option(flag, help=description, rich_help_panel=_UNSAFE)


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeOptions:
    url: Annotated[str, Argument(metavar="URL", help="The server to test, or the path of its API")]
    against: Annotated[
        str | None, _value("--against", "URL|FILE", "The version that serves now, or its recording")
    ] = None
    record: Annotated[Path | None, _file("--record", "Save the server's answers, if it passes")] = None
    wait: Annotated[str, _value("--wait", "DURATION", "How long a server may still be starting")] = ""
    key_file: Annotated[Path | None, _file("--key-file", "File with the server's API key", _ACCESS)] = None
    key_env: Annotated[str | None, _value("--key-env", "NAME", "Variable with that key", _ACCESS)] = None
    against_key_file: Annotated[
        Path | None, _file("--against-key-file", "File with the API key of --against", _ACCESS)
    ] = None
    against_key_env: Annotated[
        str | None, _value("--against-key-env", "NAME", "Variable with that key", _ACCESS)
    ] = None
    ca_file: Annotated[
        Path | None, _file("--ca-file", "Authorities of the servers' certificates (PEM)", _ACCESS)
    ] = None
    server_name: Annotated[
        str | None, _value("--server-name", "NAME", "Name in the certificates, if not the URL's", _ACCESS)
    ] = None
    models: Annotated[
        list[str] | None, _value("--model", "NAME", "Test only this model; may be repeated", _TESTS)
    ] = None
    requests: Annotated[Path | None, _file("--requests", "File with a ProbeRequests document", _TESTS)] = None
    settings: Annotated[
        list[str] | None,
        _value("--set", "'NAME: VALUE'", "A setting of a policy's probe; may be repeated", _TESTS),
    ] = None
    timeout: Annotated[
        str, _value("--timeout", "DURATION", "Time for one answer, up to 2m (default: 30s)", _TESTS)
    ] = ""
    load_test: Annotated[bool, _unsafe("--load-test", "Send the server 300 requests, 8 at a time")] = False
    load_models: Annotated[bool, _unsafe("--load-models", "Let a server load its idle models")] = False
    risky_requests: Annotated[
        bool, _unsafe("--risky-requests", "Ask for token probabilities and JSON schemas on any engine")
    ] = False
    form: Annotated[ProbeFormat, choice_option("-o", ProbeFormat, "Output format")] = ProbeFormat.TEXT
    json_file: Annotated[Path | None, _file("--json-file", "Also write the result as JSON")] = None
    markdown_file: Annotated[Path | None, _file("--markdown-file", "Also write it as Markdown")] = None


@with_options(ProbeOptions)
@handled
def probe(args: ProbeOptions) -> None:
    """Test a running OpenAI-compatible server, or compare it with the version that serves now.

    These are the tests of a rollout's probe, but they need no Git, cluster or settings. By default they are
    safe for a server that has clients, and the result says what was left out.

    Examples:
      gitops-rollout probe localhost:8000
      gitops-rollout probe localhost:8001 --against localhost:8000
      gitops-rollout probe localhost:8000 --record before.json
      gitops-rollout probe localhost:8000 --against before.json --wait 40m

    Exit codes: 0 passed, 1 unreachable, 2 bad usage, 5 failed, 6 changed, 7 unknown.
    """
