"""On a real Gitea, an expired forge token shows in `once`, in `status` and on the dashboard until it is
replaced.
"""

import json
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.cli.shell import run
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World
from tests.service.in_process import ANY_PORT, run_service

pytestmark = [pytest.mark.real, pytest.mark.parametrize("ground", ["gitea"], indirect=True)]


def write_settings(ground, world, name, token):
    """Write settings with a cache and a forge token of their own."""
    (world.folder / f"{name}.token").write_text(token)
    terms = ground.terms
    pipeline = {
        "source": {"url": str(world.source)},
        "output": {"url": ground.url},
        "credentials": {"output": {"passwordFile": terms.token.file}},
        "forge": {
            "type": "gitea",
            "url": terms.url,
            "repository": terms.repository,
            "tokenFile": f"{world.folder}/{name}.token",
            **({"caFile": terms.ca_file} if terms.ca_file else {}),
        },
    }
    path = world.folder / f"{name}.yaml"
    path.write_text(json.dumps({"cache": f"{world.folder}/{name}", "pipelines": [pipeline]}))
    return path


def failure_codes(settings):
    failures = run("status", "-c", settings, "-o", "json").json.get("failures", [])
    return [failure["code"] for failure in failures]


def test_an_expired_token_shows_until_it_is_replaced(ground, tmp_path, caplog, monkeypatch):
    if ground.terms.ca_file is not None:
        monkeypatch.setenv("GIT_SSL_CAINFO", ground.terms.ca_file)
    world, valid = World(tmp_path), Path(ground.terms.token.file).read_text()
    ours = write_settings(ground, world, "service", "expired")
    for image in ("vllm:1", "vllm:2"):
        world.commit({"specs/chat.yaml": serving(image=image)})
        run("once", "-c", ours)
    run("once", "-c", ours)
    idle, status = run("once", "-c", ours), run("status", "-c", ours)
    assert idle.out == "default: nothing new since the last pass\nFailing: forge (FORGE_REFUSED).\n"
    assert (status.last, "forge failing since 20" in status.err) == (idle.last, True)
    assert failure_codes(write_settings(ground, world, "same-token", "expired")) == ["FORGE_REFUSED"]
    on_call = write_settings(ground, world, "on-call", valid)
    assert failure_codes(on_call) == ["PULL_REQUEST_MISSING"]

    with run_service(replace(load_settings(ours), listen=ANY_PORT), caplog) as service:
        for _ in range(2):
            service.tick()
            assert service.failures() == [("default", "forge", "FORGE_REFUSED")]
        (tmp_path / "service.token").write_text(valid)
        service.tick()
        assert service.failures() == []
    assert failure_codes(ours) == failure_codes(on_call) == []
