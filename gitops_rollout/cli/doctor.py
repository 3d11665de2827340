"""Whether everything that a pipeline is connected to lets it do its work."""

import secrets
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime
from functools import partial

import typer
from rich.markup import escape

from gitops_rollout.adapters.configured import forge_at
from gitops_rollout.api.settings import ForgeSettings
from gitops_rollout.cli import screen
from gitops_rollout.cli.exits import Exit
from gitops_rollout.cli.options import Form, Output
from gitops_rollout.cli.settings import Where, somewhere
from gitops_rollout.cli.table import show_rows
from gitops_rollout.errors import RolloutError
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.ports import Metrics, RefUpdate
from gitops_rollout.reconcile.observed import Look
from gitops_rollout.rollout.state.facts import Answer, Finding
from gitops_rollout.rollout.state.gate import PREFIX
from gitops_rollout.wiring import Opened, opened

_COLUMNS = ("CHECK", "FINE", "WHAT")
_YES = Finding(Answer.YES)
_PROTECTED = (
    "its protection refuses our commits, so that nothing could be published or taken back: let our account "
    "push there (docs/forges)"
)
_HIDDEN = "a rule protects it, and whether that lets our account pass is told to administrators alone"


@somewhere
def doctor(where: Where, form: Output = Form.TEXT) -> None:
    """Check that the repositories, the forge, the cluster and the metrics let a pipeline do its work.

    It makes one branch below gitops-rollout/gate, and removes it; nothing else changes.
    Exit codes: 0 nothing is wrong, 1 an error, 2 bad settings, 3 something has to be mended.
    """
    with opened(where.settings, where.pipeline) as pipeline, screen.working("Looking at everything"):
        found = {name: _asked(question) for name, question in _questions(pipeline)}
    if form is Form.JSON:
        rows = {name: {"fine": one.answer.value, "what": one.what} for name, one in found.items()}
        screen.show_json({"checks": [{"check": name, **row} for name, row in rows.items()]})
    else:
        values = ((name, one.answer.lower(), escape(one.what)) for name, one in found.items())
        show_rows([dict(zip(_COLUMNS, row, strict=True)) for row in values], _COLUMNS)
    wrong = any(one.answer is Answer.NO for one in found.values())
    raise typer.Exit(Exit.REFUSED if wrong else Exit.FINE)


Question = Callable[[], Finding]


def _asked(question: Question) -> Finding:
    try:
        return question()
    except RolloutError as error:
        return Finding(Answer.NO, f"{error} [{error.reason}]")


def _questions(pipeline: Opened) -> Iterator[tuple[str, Question]]:
    """Give what there is to ask, as far as the settings name it."""
    yield "source", partial(_source, pipeline)
    yield "output", partial(_gates, pipeline)
    if pipeline.pipeline.forge is not None:
        yield "forge", partial(_forge, pipeline, pipeline.pipeline.forge)
    if pipeline.look is not None:
        for kind in pipeline.kinds.values():
            yield f"cluster: {kind.kind}", partial(_kind, pipeline.look, kind)
    if pipeline.metrics is not None:
        yield "metrics", partial(_metrics, pipeline.metrics)


def _source(pipeline: Opened) -> Finding:
    branch = pipeline.pipeline.source.branch
    if pipeline.source.refs(f"refs/heads/{branch}"):
        return _YES
    return Finding(Answer.NO, f"it has no branch {branch}: push it, or name another under source")


def _gates(pipeline: Opened) -> Finding:
    """Open a gate that asks nothing, and take it away."""
    output, branch = pipeline.output, pipeline.pipeline.output.branch
    refs = output.refs(f"refs/heads/{branch}")
    if not refs:
        return Finding(Answer.YES, f"branch {branch} is made by the first pass")
    output.fetch(refs)
    (head,), ref = refs.values(), f"{PREFIX}/doctor/{secrets.token_hex(4)}"
    output.push([RefUpdate(ref, None, head)])
    output.push([RefUpdate(ref, head, None, fast_forward=False)])
    return Finding(Answer.YES, "gates can be opened and closed")


def _forge(pipeline: Opened, terms: ForgeSettings) -> Finding:
    with closing(forge_at(terms, pipeline.pipeline.output.branch, pipeline.settings.timeout)) as forge:
        forge.latest()
        may = forge.may_publish()
    if may is None:
        return Finding(Answer.UNKNOWN, f"pull requests can be read; of the output branch: {_HIDDEN}")
    return _YES if may else Finding(Answer.NO, f"the output branch: {_PROTECTED}")


def _kind(look: Look, kind: Kind) -> Finding:
    found = look.cluster.listed(kind.api_versions[0], kind.kind, "", {})
    return Finding(Answer.YES, f"{len(found)} there")


def _metrics(metrics: Metrics) -> Finding:
    if metrics.at("vector(1)", [datetime.now(UTC)]):
        return _YES
    return Finding(Answer.NO, "it answers, and not even with a number that stands in the question")
