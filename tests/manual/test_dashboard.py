"""Follow docs/operate/dashboard.md against a running service."""

from copy import replace

import yaml

from gitops_rollout.api.settings.parsing import read_settings
from tests.manual.guide import follows
from tests.service.in_process import ANY_PORT, run_service


@follows("operate/dashboard.md")
def test_the_token_opens_the_dashboard_and_the_api(guide, stable, tmp_path, caplog):
    token = tmp_path / "token"
    guide.replace("/run/secrets/gitops-rollout/dashboard", token)
    guide.stand_in("kubectl")  # a port forward needs a kubelet; the service listens on loopback instead
    pipeline = {
        "source": {"url": str(stable.source)},
        "output": {"url": str(stable.output)},
        "kthena": "v1.1",
    }
    blocks = yaml.safe_load("listen: 127.0.0.1:8080\n" + guide.block("auth:") + guide.block("notify:"))
    settings = read_settings({"cache": str(tmp_path / "service"), "pipelines": [pipeline], **blocks})
    assert [receiver.name for receiver in settings.notify] == ["team", "ops", "hub"]
    with run_service(replace(settings, listen=ANY_PORT, notify=()), caplog) as service:
        service.tick()
        assert service.get("/").status_code == 503
        guide.replace("localhost:8080", service.url())
        assert '"health":"healthy"' in guide.run()
        assert service.get("/").status_code == 401
        assert "serving/chat" in service.get("/", auth=("anyone", token.read_text().strip())).text
