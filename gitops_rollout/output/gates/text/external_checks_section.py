"""The "External checks" section of a gate, and the wording of such checks in `status`.

An external check is evaluated outside the service, usually by a CI job. The text shows each check's state and
how to report its verdict: with a commit status or a CLI command.
"""

import shlex
from collections.abc import Iterator, Sequence

from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.planner.state.external_checks import CheckState, ExternalCheck

AWAITING_VERDICT = frozenset({CheckState.STARTING, CheckState.READY, CheckState.UNKNOWN, CheckState.FAILED})
"""The states in which a check is due and has not passed."""
_STATE_TEXT = {
    CheckState.EARLY: "not due yet",
    CheckState.STARTING: "due when the cluster serves the candidate",
    CheckState.READY: "waiting for a result",
}


def status_name(check: str) -> str:
    """Return the name of the commit status that reports a check."""
    return f"gitops-rollout/check/{check}"


def report_command(check: ExternalCheck, cli_target: str, result: str = "pass") -> str:
    """Return the CLI command that reports `pass` or `fail`. `cli_target` is like `ms/chat -n prod`."""
    binding = f"--name {shlex.quote(check.name)} --revision {check.revision} --attempt {check.attempt}"
    return f"gitops-rollout check {result} {cli_target} {binding}"


def describe_external_check(check: ExternalCheck) -> str:
    """Describe a check in one line of plain text."""
    summary = f"{_describe_state(check)} ({check.revision}, attempt {check.attempt})"
    if check.obstacle:
        return f"{summary}: {check.obstacle}"
    if check.verdict is None:
        return f"{summary}; evaluate with the header {_header(check)}" if check.header else summary
    details = f"{check.verdict.reason} {check.verdict.link}".strip()
    return f"{summary}: {details}" if details else summary


def external_check_lines(
    checks: Sequence[ExternalCheck], cli_target: str, *, running: bool, needs_reading: bool = False
) -> Iterator[str]:
    """Yield a gate's section on external checks, with reporting instructions if the attempt is `running`.

    A passed check shows its samples only if the reviewer has to judge them (`needs_reading`).
    """
    if checks:
        yield from ("", f"External checks of {checks[0].revision}, attempt {checks[0].attempt}:")
    for check in checks:
        verdict = check.verdict
        reason = f", {code_span(break_autolinks(mask_text(check.reason)), 2000)}" if check.reason else ""
        yield f"- {check.name}: {_describe_state(check)}{reason}"
        if check.state is not CheckState.PASSED or needs_reading:
            yield from _sample_lines(check)
        if verdict and verdict.link:
            yield f"  Report: `{verdict.link}`"
        if not running or check.state not in AWAITING_VERDICT or check.is_running:
            continue
        if check.is_probe:
            yield f"  To go on without it, run `{report_command(check, cli_target)}`"
        else:
            if check.header:
                yield f"  Requests with {code_span(_header(check))} reach the candidate."
            yield f"  Set the commit status `{status_name(check.name)}` on this gate, or run one of:"
            yield from (f"  `{report_command(check, cli_target, result)}`" for result in ("pass", "fail"))


def folded_sample_lines(checks: Sequence[ExternalCheck]) -> Iterator[str]:
    """Yield the samples of the checks that have passed."""
    for check in checks:
        if check.samples and check.state is CheckState.PASSED:
            yield from ("", f"Samples of check {check.name}:", *map(str.lstrip, _sample_lines(check)))


def _sample_lines(check: ExternalCheck) -> Iterator[str]:
    return (f"  - {code_span(sample, 500)}" for sample in check.samples)


def external_check_trailers(checks: Sequence[ExternalCheck]) -> Iterator[str]:
    """Yield the trailers that tell a CI job which checks to run, and which header reaches the candidate."""
    if checks := [check for check in checks if not check.is_probe]:
        yield f"Rollout-Checks: {' '.join(f'{check.name}={check.state}' for check in checks)}"
        if checks[0].header:
            # Only `Rollout-` trailers are copied into the pull request's HTML comment. This one has no such
            # prefix, because it contains user-supplied text.
            yield f"Canary-Header: {_header(checks[0])}"


def _describe_state(check: ExternalCheck) -> str:
    if check.is_probe and check.state is CheckState.READY:
        if check.records_stable:
            return "the service records stable's answers before stable stops"
        return "the service probes the candidate as soon as its pods serve"
    return _STATE_TEXT.get(check.state, check.state)


def _header(check: ExternalCheck) -> str:
    return f"{check.header.name}: {check.header.value}" if check.header else ""
