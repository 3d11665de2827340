"""Mapping the output of `git push --porcelain` to errors."""

import pytest

from gitops_rollout.api.errors import BranchProtected, PushRejected, RemoteUnavailable, RolloutError
from gitops_rollout.infra.git.push_errors import parse_push_error, server_messages

REASONS = {
    "[rejected] (stale info)": PushRejected,
    "[rejected] (fetch first)": PushRejected,
    "[rejected] (non-fast-forward)": PushRejected,
    "[rejected] (atomic push failed)": PushRejected,
    "[remote rejected] (failed to update ref)": PushRejected,
    "[remote rejected] (cannot lock ref 'refs/heads/main': is at 1 but expected 2)": PushRejected,
    "[remote rejected] (incorrect old value provided)": PushRejected,
    "[remote rejected] (reference already exists)": PushRejected,
    "[remote rejected] (pre-receive hook declined)": BranchProtected,
    "[remote rejected] (protected branch hook declined)": BranchProtected,
    "[remote rejected] (deletion prohibited)": BranchProtected,
    "[remote rejected] (non-fast-forward)": BranchProtected,
    "[remote rejected]": BranchProtected,
    "[remote rejected] (unpacker error)": RemoteUnavailable,
    "[remote failure] (remote failed to report status)": RemoteUnavailable,
}


def rejection_line(ref: str, reason: str) -> str:
    return f"!\tabc:refs/heads/{ref}\t{reason}\n"


@pytest.mark.parametrize(("reason", "error"), REASONS.items())
def test_rejection_reason_maps_to_its_error_class(reason: str, error: type[RolloutError]) -> None:
    output = f"To /srv/specs\n{rejection_line('main', reason)}Done\n"
    assert type(parse_push_error(output, "")) is error


@pytest.mark.parametrize("output", ["", "Done\n", "To /srv\n*\tabc:refs/heads/main\t[new branch]\nDone\n"])
def test_output_without_a_rejection_is_no_error(output: str) -> None:
    assert parse_push_error(output, "") is None


def test_most_severe_rejection_determines_the_error() -> None:
    output = rejection_line("gate", "[remote rejected] (atomic transaction failed)") + rejection_line(
        "main", "[remote rejected] (hook declined)"
    )
    error = parse_push_error(output, "not today")
    assert isinstance(error, BranchProtected)
    assert str(error) == "refs/heads/main refuses the push: not today"


def test_rejected_deletion_is_a_push_rejection() -> None:
    assert isinstance(parse_push_error("!\t:refs/heads/gate\t[rejected] (stale info)\n", ""), PushRejected)


def test_server_messages_are_separated_from_git_output() -> None:
    assert (
        server_messages("remote: GH006: no.  \nremote: \nerror: failed to push\nremote: ask\n")
        == "GH006: no. ask"
    )
