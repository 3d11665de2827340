"""The probe's remedies. In a rollout they name fields and pods, and outside one, options and servers."""

import shlex
from collections.abc import Iterable
from typing import NamedTuple

from gitops_rollout.api.policy.probe import AnswerChange, Api, Probe


class Remedies(NamedTuple):
    no_key: str
    no_network: str
    wrong_port: str
    no_http: str
    untrusted: str
    no_model_info: str
    no_list: str
    too_few_answers: str
    nothing_to_compare: str
    not_started: str


EARLY_READINESS = "its readiness probe probably passes before the engine can answer"
_NETWORK = (
    "run the service in the cluster, and let network policies admit it to the pod's port, "
    "also its own (in the chart: networkPolicy.extraEgress)"
)
_IN_ROLLOUT = Remedies(
    no_key="name a file with its current API key under cluster.probeKeys in the settings",
    no_network=_NETWORK,
    wrong_port=f"check the port that the route names, and {_NETWORK}",
    no_http="if a mesh or the engine requires TLS, allow plain HTTP; "
    "the probe speaks HTTPS only to the pods under cluster.probeTls in the settings",
    untrusted="correct cluster.probeTls in the settings",
    no_model_info=f"let the pod answer GET {Api.MODEL_INFO} at the route's port, or remove the probe",
    no_list="repair stable, or remove the probe if it has no OpenAI-style API",
    too_few_answers="raise the probe's timeout if the pods are busy, or else abort or pass the check",
    nothing_to_compare="there is no answer of stable to compare",
    not_started=EARLY_READINESS,
)
_STANDALONE = Remedies(
    no_key="check the API key",
    no_network="check the network",
    wrong_port="check that the server still runs",
    no_http="check that the server still runs",
    untrusted="check the server's certificate",
    no_model_info=f"use a URL that also answers GET {Api.MODEL_INFO}",
    no_list="check that the server still runs",
    too_few_answers="raise the probe's timeout if the servers are busy",
    nothing_to_compare="check the weights and the chat template",
    not_started="if it is still starting, add --wait 10m",
)


def choose_remedies(probe: Probe) -> Remedies:
    return _STANDALONE if probe.is_standalone else _IN_ROLLOUT


def advise_setting(probe: Probe, line: str) -> str:
    """Return the remedy that applies a setting, such as `contextLength: 4096`."""
    return f"add --set {shlex.quote(line)}" if probe.is_standalone else f"write {line}"


def advise_declaration(probe: Probe, changes: Iterable[AnswerChange | None]) -> str:
    names = sorted({*probe.answer_changes, *filter(None, changes)})
    return "if that is intended, " + advise_setting(probe, f"answerChanges: [{', '.join(names)}]")
