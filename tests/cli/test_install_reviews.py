"""`install` requires no review if the author of every gate is the person who would have to give it."""

import os
from types import SimpleNamespace

import pytest

from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.cli.install import steps


@pytest.mark.parametrize(
    ("service", "administrator", "expected"),
    [
        ("ana", "ana", {"APPROVALS": "0", "ACCOUNT": "ana"}),
        ("robot", "ana", {"APPROVALS": "1", "ACCOUNT": ""}),
        ("gitops-rollout", "gitops-rollout", {"APPROVALS": "1", "ACCOUNT": ""}),
    ],
)
def test_a_personal_token_needs_no_review(monkeypatch, service, administrator, expected):
    for name in expected:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("TOKEN", service)
    monkeypatch.setenv("ADMIN_TOKEN", administrator)

    def connect(settings, *_):
        return SimpleNamespace(own_login=lambda: os.environ[settings.token.env], close=lambda: None)

    monkeypatch.setattr(steps, "connect_forge", connect)
    forge = ForgeSettings(kind=ForgeKind.GITEA, token=Secret(env="TOKEN"))
    pipeline = SimpleNamespace(forge=forge, output=SimpleNamespace(branch="rollouts"))
    selected = SimpleNamespace(pipeline=pipeline, settings=SimpleNamespace(timeout=1))
    given = {}
    folder = SimpleNamespace(
        plan=SimpleNamespace(protection_scripts=["protect-branch.sh"]),
        run_script=lambda _, variables: given.update(variables) or "",
    )
    steps.Installer(folder, [selected], [], 1, protects=True)._protect()
    assert given == expected
