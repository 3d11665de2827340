"""The outcome of a probe outside a rollout, as data, JSON and Markdown. No I/O."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from enum import StrEnum
from typing import cast

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.text.markdown import code_span
from gitops_rollout.checks.probe.left_out import LeftOut
from gitops_rollout.planner.state.facts import Distance, Sample

MAX_SHOWN_ANSWERS = 5
"""JSON has all."""
NOT_RECORDED = "(not recorded)"
_MAX_SUMMARY = 4000


class ProbeVerdict(StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    CHANGED = "changed"
    """The answers are sound, but unlike stable's. In a rollout, a person would have to decide."""
    UNREACHABLE = "unreachable"
    """A server is down, still loading, or refuses the API key."""
    UNKNOWN = "unknown"


_NEXT_STEPS = {
    ProbeVerdict.PASSED: "Move traffic in steps, and watch errors and latency.",
    ProbeVerdict.FAILED: "Keep clients off this server, fix the cause above, and probe it again.",
    ProbeVerdict.CHANGED: "Read the answers or run your evaluation, and decide if the change is intended.",
    ProbeVerdict.UNREACHABLE: "Correct the address or the access, and probe again.",
    ProbeVerdict.UNKNOWN: "This is no pass. Remove the cause above, and probe again.",
}
_OTHER_WEIGHTS = " To declare another model, add --set 'answerChanges: [otherWeights]'."


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeResult:
    verdict: ProbeVerdict
    summary: str
    candidate: str
    """The URL that was tested."""
    stable: str = ""
    """The URL or the recording that it was compared with."""
    answers: tuple[Sample, ...] = ()
    """Samples of both servers' answers. If they have changed, the most different ones come first."""
    distances: tuple[Distance, ...] = ()
    left_out: tuple[LeftOut, ...] = ()
    recording: str = ""
    """The file into which the candidate's answers were written."""
    seconds: float = 0

    @property
    def next_step(self) -> str:
        if self.verdict is ProbeVerdict.PASSED and not self.stable:
            return f"To test a new version, probe it with --against {self.recording or self.candidate}."
        may_declare = self.verdict is ProbeVerdict.CHANGED and bool(self.distances)
        return _NEXT_STEPS[self.verdict] + _OTHER_WEIGHTS * may_declare

    def to_json(self) -> Object:
        distances = {
            each.model: {"short": each.short, "long": each.long, "limit": each.limit, "byText": each.by_text}
            for each in self.distances
        }
        fields = {
            "verdict": self.verdict,
            "summary": self.summary,
            "nextStep": self.next_step,
            "candidate": self.candidate,
            "stable": self.stable or None,
            "answers": [*map(asdict, self.answers)],
            "distances": distances,
            "leftOut": [*map(asdict, self.left_out)],
            "recording": self.recording or None,
            "seconds": round(self.seconds, 1),
        }
        return cast("Object", fields)

    def to_markdown(self) -> str:
        """Return a comment for a pull request. The servers' text is only ever in code spans."""
        compared = f", compared with {code_span(self.stable)}" if self.stable else ""
        blocks = [
            f"### Probe: {self.verdict}",
            f"Tested {code_span(self.candidate)}{compared}.",
            code_span(self.summary, _MAX_SUMMARY),
            "\n".join(self._answer_table()),
            "Left out:" if self.left_out else "",
            "\n".join(f"- {code_span(str(each), 500)}" for each in self.left_out),
            f"Next: {code_span(self.next_step, 500)}",
        ]
        return "\n\n".join(filter(None, blocks)) + "\n"

    def answer_rows(self) -> list[list[str]]:
        """Return the table of answers with its heading, or no rows if there are none."""
        shown = self.answers[:MAX_SHOWN_ANSWERS]
        columns = {"question": [sample.question for sample in shown]}
        if self.stable:
            columns["stable"] = [sample.stable or NOT_RECORDED for sample in shown]
        columns["candidate"] = [sample.candidate for sample in shown]
        if all(sample.distance is not None for sample in shown):
            columns["distance"] = [f"{sample.distance:.2f}" for sample in shown]
        return [[*columns], *map(list, zip(*columns.values(), strict=True))] if shown else []

    def _answer_table(self) -> Iterator[str]:
        for number, row in enumerate(self.answer_rows()):
            cells = (code_span(cell, 500).replace("|", "\\|") for cell in row) if number else row
            yield f"| {' | '.join(cells)} |"
            if not number:
                yield "|" + "---|" * len(row)
