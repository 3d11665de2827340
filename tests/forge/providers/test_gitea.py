"""Gitea's client in races that a real Gitea shows only now and then."""

from types import SimpleNamespace

from gitops_rollout.api.pull_request import PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers.factory import open_forge

CONTENT = PullRequestContent("A title", "A body")


def test_duplicate_is_closed_without_an_edit_of_its_body(monkeypatch):
    monkeypatch.setenv("TOKEN_OF_TESTS", "t0ken")
    token = Secret(env="TOKEN_OF_TESTS")
    forge = open_forge(
        ForgeSettings(
            url="https://git.example.com",
            repository="team/out",
            token=token,
            kind=ForgeKind.GITEA,
            labels=(),
            remind_after=0,
        ),
        "main",
        5,
    )
    first, duplicate = (
        PullRequest(number, "", "gate", "c", PullRequestState.OPEN, CONTENT) for number in (1, 2)
    )
    edits = []

    def request(method, path, payload=None, **_):
        if method == "PATCH":
            edits.append((path.rpartition("/")[2], payload))
        return SimpleNamespace(status=201, value={})

    monkeypatch.setattr(forge._api, "request", request)
    monkeypatch.setattr(forge, "_list_requests", lambda _state: [duplicate, first])
    monkeypatch.setattr(forge, "revise", lambda kept, _content: kept)

    assert forge.propose("gate", CONTENT).number == 1
    assert edits == [("2", {"state": "closed"})]
