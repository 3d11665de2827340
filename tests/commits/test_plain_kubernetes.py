"""Clients fare no worse with the service than with `kubectl apply`, whatever a commit changes together."""

from copy import replace

import pytest

from tests.commits.application import Application, Commit, Decision, draw_commit
from tests.commits.comparison import Comparison
from tests.commits.node import CONTROLLERS
from tests.drawn import LONG, SEED
from tests.servers.api_server import serve
from tests.setup.user import User

pytestmark = [pytest.mark.slow, pytest.mark.real]
PLAIN = Application()
PROXIED = Application(proxy=4180, has_metrics_port=True)
GUARDED = Application(version="v1", has_headless_service=True, has_network_policy=True)
SMALL = Application(replicas=2)
LARGE = Application(gpus=2)
KNOWN = [
    Commit("new-port", PLAIN, replace(PLAIN, port=8080), Decision.IGNORE),
    Commit("lost-proxy", PROXIED, replace(PROXIED, proxy=0, target=4180), Decision.APPROVE),
    Commit("recreate", PLAIN, replace(PLAIN, port=8080, strategy="Recreate"), Decision.APPROVE, True),
    Commit("all", GUARDED, replace(GUARDED, port=8080, version="v2", secret_key="new"), Decision.ABORT),
    Commit("wrong-service", PLAIN, replace(PLAIN, target=9999), Decision.IGNORE),
    Commit("larger", SMALL, replace(LARGE, tag=2), Decision.ABORT),
    Commit("smaller", LARGE, replace(SMALL, tag=2), Decision.IGNORE),
]
DRAWN = [draw_commit((SEED or 0) + number) for number in range(200 if LONG else 0)]
COMMITS = KNOWN + DRAWN
BATCH = 15


@pytest.mark.parametrize("first", range(0, len(COMMITS), BATCH))
def test_clients_fare_no_worse_than_under_kubectl_apply(first, tmp_path, monkeypatch):
    user = User(tmp_path)
    monkeypatch.chdir(user.checkout)
    with serve(tmp_path) as server, server.collecting(tmp_path, *CONTROLLERS):
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
        comparison = Comparison(server, user, COMMITS[first : first + BATCH])
        monkeypatch.setattr(
            "kubernetes.config.kube_config.KUBE_CONFIG_DEFAULT_LOCATION", str(comparison.kubeconfig)
        )
        monkeypatch.setenv("KUBECONFIG", str(comparison.kubeconfig))
        results = comparison.run()
    faults = [
        f"{'; '.join(found)}\n  {result.commit}\n  {result.messages}"
        for result in results
        if (found := list(result.list_faults()))
    ]
    assert not faults, "\n".join(faults)
