"""Follow the page on probing a running server."""

import shlex

import pytest
import yaml

from tests.manual.guide import DOCS, follows, read_blocks
from tests.servers.engine import Engine, issue_certificate, serve_engine
from tests.upstream.pod_process import path_from

pytestmark = pytest.mark.slow

PAGE = "start/probe.md"


@follows(PAGE)
def test_every_command_and_both_jobs_run(guide, tmp_path):
    tls = issue_certificate(tmp_path / "ca.pem", "127.0.0.1")
    with (
        serve_engine(Engine()) as old,
        serve_engine(Engine()) as new,
        serve_engine(Engine(confidence=lambda: 0.55)) as changed,
        serve_engine(Engine(key="a-long-secret", tls=tls)) as secure,
    ):
        ports = {"localhost:8000": old, "localhost:8001": new, "chat-stable:8000": old}
        ports |= {"chat-canary:8000": changed, "staging.example.com": secure, "chat.example.com": secure}
        for written, port in ports.items():
            guide.replace(written, f"127.0.0.1:{port}")
        assert guide.run().count("passed: ") == 3

        (step,) = yaml.safe_load(guide.block("GITHUB_STEP_SUMMARY"))["steps"]
        guide.environment |= dict.fromkeys(step["env"], "a-long-secret")
        guide.environment |= {"GITHUB_STEP_SUMMARY": "summary", "SSL_CERT_FILE": str(tmp_path / "ca.pem")}
        guide.shell(step["run"])
        assert (guide.folder / "summary").read_text().startswith("### Probe: passed")

        (metric,) = yaml.safe_load(guide.block("AnalysisTemplate"))["spec"]["metrics"]
        (container,) = metric["provider"]["job"]["spec"]["template"]["spec"]["containers"]
        guide.shell(shlex.join(["gitops-rollout", *container["args"]]), exit_code=6)


def test_argo_rollouts_crd_accepts_the_template_and_kubernetes_its_job(server):
    server.define(
        yaml.safe_load((path_from("ARGO_ROLLOUTS_CRDS") / "analysis-template-crd.yaml").read_text())
    )
    blocks = read_blocks((DOCS / PAGE).read_text(encoding="utf-8"))
    (template,) = (yaml.safe_load(block.text) for block in blocks if "AnalysisTemplate" in block.text)
    strict = "?dryRun=All&fieldValidation=Strict"
    path = f"/apis/argoproj.io/v1alpha1/namespaces/default/analysistemplates{strict}"
    stored = server.ask("POST", path, template)
    assert (stored.status, stored.body["spec"]) == (201, template["spec"])
    job = {"metadata": {"name": "probe"}, **template["spec"]["metrics"][0]["provider"]["job"]}
    assert server.ask("POST", f"/apis/batch/v1/namespaces/default/jobs{strict}", job).status == 201
