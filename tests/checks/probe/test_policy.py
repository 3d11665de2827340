"""Read probes and their requests from a user's files."""

import pytest
import yaml

from gitops_rollout import sdk
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.short_form import SHORT_POLICY, SHORT_PROBE
from gitops_rollout.api.policy.weakening import find_weakenings
from tests.cli.shell import create_team, run
from tests.manual.guide import DOCS
from tests.programs import program
from tests.project.checkout import ROOT

BLOCKS = (DOCS / "guides/probe.md").read_text(encoding="utf-8").split("```")[1::2]
CHECKS, REQUESTS, *_ = (block.removeprefix("yaml") for block in BLOCKS)
HEAD = REQUESTS.partition("  - name")[0]
ROUTE = "strategy: Parallel\nrenames: Accepted\ngateway: {parentRefs: [{name: edge}], backend: Service}\n"


def write(folder, checks=CHECKS, requests=REQUESTS, route=ROUTE):
    rollout = {"apiVersion": "gitops-rollout.io/v1alpha1", "kind": "RevisionRollout"}
    rollout["metadata"] = {"name": "chat", "namespace": "serving"}
    rollout["spec"] = {"workload": "ms/chat", "steps": ["25%", "100%"], **yaml.safe_load(route + checks)}
    chat = (ROOT / "examples/05-canary-by-requests/specs/chat.yaml").read_text(encoding="utf-8")
    for name, text in (("chat", chat), ("rollout", yaml.dump(rollout)), ("requests", requests)):
        (folder / f"{name}.yaml").write_text(text, encoding="utf-8")
    return folder


def policy_in(folder):
    specs = sdk.load_specs(folder)
    assert specs.problems == ()
    return specs._side.policy(*specs.workloads).policy


def validate(folder, *options):
    result = run("validate", folder, *options)
    return result.code, " ".join((result.out + result.err).split())


def test_documented_requests_are_stored_with_the_policy(tmp_path):
    policy = policy_in(write(tmp_path))
    (check,) = policy.steps[0].checks
    assert [request.name for request in check.probe.requests] == ["long prompt", "tool call"]
    assert (check.probe.renamed_models, policy.steps[0].traffic.header) == ((("chat-8b", "chat-9b"),), False)
    assert Policy.from_json(policy.to_json()) == policy

    shorter = policy_in(write(tmp_path, requests=REQUESTS.replace("3000", "30")))
    assert find_weakenings([policy], shorter, {}) == ("check probe requests changed or removed",)


@pytest.mark.parametrize("name", ["long\u00a0prompt", "長い質問", "\U0001f469\u200d\U0001f4bb"])
def test_request_may_have_any_name(tmp_path, name):
    policy = policy_in(write(tmp_path, requests=REQUESTS.replace("long prompt", name)))
    assert policy.steps[0].checks[0].probe.requests[0].name == name


def test_declared_changes_are_stored_and_count_as_weakening(tmp_path):
    plain = policy_in(write(tmp_path, CHECKS))
    declared = policy_in(write(tmp_path, CHECKS + "  answerChanges: [noUsage, noTools]\n"))
    assert "answerChanges" not in SHORT_PROBE.shorten(plain.steps[0].checks[0].probe.to_json())
    assert Policy.from_json(declared.to_json()) == declared
    assert find_weakenings([plain], declared, {}) == ("check probe accepts answers with noTools, noUsage",)


def test_other_checks_keep_their_short_form():
    short = SHORT_POLICY.shorten({"steps": [{"checks": [Check(name="eval", external=True).to_json()]}]})
    assert set(short["steps"][0]["checks"][0]) == {"name", "noData", "onFailure", "external"}


def test_name_of_the_requests_follows_a_kustomization(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", program("kustomize").rpartition("/")[0], prepend=":")
    kustomization = "namePrefix: eu-\nnamespace: eu\nresources: [chat.yaml, rollout.yaml, requests.yaml]\n"
    (write(tmp_path) / "kustomization.yaml").write_text(kustomization)
    assert policy_in(tmp_path).steps[0].checks[0].probe.requests_name == "eu-chat-requests"


@pytest.mark.parametrize(
    ("check", "words"),
    [
        ("{preset: probe, requests: other}", "ProbeRequests other, which its probe names,"),
        ("{preset: probe, requests: requests.yaml}", "write the metadata.name of a ProbeRequests"),
        ("{preset: probe, answerChanges: [noTool]}", "noTools"),
        ("{preset: probe, timeout: 1h}", "from 1s to 2m"),
        ("{preset: probe, maxRatio: 1.5}", "at least 2"),
        ("{preset: probe, max: 2s}", "the probe reads no metrics; remove max"),
        ("{preset: probe, beforeTraffic: false}", "always before traffic"),
        ("{preset: probe, keyFile: /etc/key}", "keyFile does not belong here"),
        ("{preset: ttft, ignoredModels: [a]}", "only the probe reads ignoredModels"),
    ],
)
def test_invalid_probe_is_refused(tmp_path, check, words):
    code, output = validate(write(tmp_path, f"checks: [{check}]"))
    assert (code, words in output) == (3, True), output


@pytest.mark.parametrize(
    ("request_fields", "words"),
    [
        ("path: 'http://example.com/v1/completions', body: {prompt: a}", "write /v1/chat/completions"),
        ("path: /sleep, body: {prompt: a}", "'/sleep' is not known"),
        ("body: {messages: [{content: [{image_url: {url: 'http://example.com'}}]}]}", "as a data: URL"),
        ("body: {prompt: a, max_tokens: 100000}", "from 1 to 4096"),
        ("body: {prompt: a, kv_transfer_params: {remote_host: b}}", "connect to another host"),
        ("body: {text: a}", "no messages, prompt, input or documents"),
        (f"body: {{prompt: {'a' * 40000}}}", "for length, write padding"),
        ("body: {prompt: a}, expect: {toolCall: f}", "needs body.tools"),
        ("body: {prompt: a}, expect: {equals: b}", "unknown field 'equals'"),
    ],
    ids=lambda value: value[:20],
)
def test_invalid_request_is_refused(tmp_path, request_fields, words):
    code, output = validate(write(tmp_path, requests=f"{HEAD}  - {{name: a, {request_fields}}}\n"))
    assert (code, words in output, "chat-requests, which its probe names, is refused" in output) == (
        3,
        True,
        True,
    )


def test_validate_warns_where_the_probe_cannot_protect(tmp_path):
    late = "steps: [25%, {name: all, replicas: 100%, checks: [probe]}]"
    assert "CHECK_INEFFECTIVE" not in validate(write(tmp_path))[1]
    assert "CHECK_INEFFECTIVE" not in validate(write(tmp_path, route=""))[1]
    assert "sends traffic before the probe runs" in validate(write(tmp_path, late))[1]
    assert "its requests are never sent" in validate(write(tmp_path, "checks: [probe]"))[1]


def test_pipeline_without_a_cluster_is_told_so(tmp_path):
    team = create_team(tmp_path)
    write(team.folder, "checks: [probe]", "")
    team.commit({name: (team.folder / name).read_text() for name in ("chat.yaml", "rollout.yaml")})
    result = team("once")
    assert "it cannot find the pods" in " ".join((result.out + result.err).split())
