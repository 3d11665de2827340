"""Compare the references of settings, policies, checks and traffic with the schemas."""

import re

import pytest
import yaml

from gitops_rollout.api.base_model import writable_fields
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.presets import COUNTERS, QUERIES, Preset
from gitops_rollout.api.policy.check_entries import CheckSpec
from gitops_rollout.api.policy.gateway_schema import GatewayModel
from gitops_rollout.api.policy.merge import PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import RolloutSpec, read_policy
from gitops_rollout.api.policy.policy import PolicySpec
from gitops_rollout.api.policy.probe_requests import RequestSpec
from gitops_rollout.api.settings.integrations import (
    ClusterSettings,
    ForgeSettings,
    MetricsSettings,
    NotifySettings,
)
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Pipeline, Settings
from tests.manual.guide import DOCS
from tests.manual.rollout_pages import block, code_spans, example, problem_codes, revision_rollout, table

SETTINGS, POLICY, CHECKS = "reference/settings.md", "reference/policy.md", "reference/checks.md"
PROBE_FIELDS = {
    "requests",
    "renamedModels",
    "ignoredModels",
    "vectorLength",
    "contextLength",
    "loadTest",
    "compareAnswers",
    "answerChanges",
    "timeout",
}


def fields_of(model):
    return set(writable_fields(model))


def documented_fields(page, heading):
    return {name.partition(".")[0] for row in table(page, heading) for name in code_spans(row[0])}


def documented_defaults(page, heading):
    """Return the defaults that a table shows as literal YAML, by the path of their field."""
    defaults = {}
    for names, default, _ in table(page, heading):
        values = code_spans(default)
        if values and default == ", ".join(f"`{value}`" for value in values):
            paths = code_spans(names)
            values = values * len(paths) if len(values) == 1 else values
            defaults |= dict(zip(paths, map(yaml.safe_load, values), strict=True))
    assert defaults
    return defaults


@pytest.mark.parametrize(
    ("page", "heading", "fields"),
    [
        (SETTINGS, "Service", fields_of(Settings)),
        (SETTINGS, "Pipeline", fields_of(Pipeline)),
        (SETTINGS, "Forge", fields_of(ForgeSettings)),
        (SETTINGS, "Cluster", fields_of(ClusterSettings)),
        (SETTINGS, "Prometheus", fields_of(MetricsSettings)),
        (SETTINGS, "Notifications", fields_of(NotifySettings)),
        (POLICY, "Fields", fields_of(PolicySpec) - {"renamesGraph"}),
        (POLICY, "Fields of a RevisionRollout", fields_of(RolloutSpec) - fields_of(PolicySpec)),
        (CHECKS, "Metric checks", fields_of(CheckSpec) - {"external", "beforeTraffic"} - PROBE_FIELDS),
        ("guides/probe.md", "Settings", PROBE_FIELDS | {"onFailure", "maxRatio"}),
        ("guides/probe.md", "Add requests", fields_of(RequestSpec)),
        ("reference/traffic.md", "The route", fields_of(GatewayModel)),
    ],
)
def test_table_lists_exactly_the_fields_of_its_schema(page, heading, fields):
    assert documented_fields(page, heading) == fields


def test_every_nested_setting_is_on_the_settings_page():
    definitions = Settings.model_json_schema()["$defs"]
    models = [model for model in definitions.values() if "properties" in model]
    spans = code_spans((DOCS / SETTINGS).read_text("utf-8").rpartition("```")[2])
    names = set(re.findall(r"\w+", " ".join(spans)))
    assert [name for model in models for name in model["properties"] if name not in names] == []


def test_writing_out_the_documented_settings_defaults_changes_nothing():
    settings = yaml.safe_load(block(SETTINGS, "pipelines"))
    (pipeline,) = settings["pipelines"]
    pipeline |= {"forge": {"type": "github", "tokenEnv": "TOKEN"}, "cluster": {"inCluster": True}}
    settings["notify"] = [{"name": "team", "urlFile": "url"}]
    pipeline["kthena"] = "v1.0"  # unset is a value of its own, which is treated as v1.0
    expected = read_settings(settings)
    sections = {
        "Service": settings,
        "Pipeline": pipeline,
        "Forge": pipeline["forge"],
        "Cluster": pipeline["cluster"],
        "Notifications": settings["notify"][0],
    }
    for heading, section in sections.items():
        for path, value in documented_defaults(SETTINGS, heading).items():
            parent, _, name = path.rpartition(".")
            (section[parent] if parent else section)[name] = value
    assert read_settings(settings) == expected


def test_writing_out_the_documented_policy_defaults_changes_nothing():
    def effective_policy(spec):
        policy, problems = read_policy({"kind": "RolloutPolicy", "metadata": {"name": "p"}, "spec": spec})
        assert problems == ()
        return merge_policy(PolicySelection(annotation="p"), {"p": policy}).policy

    assert effective_policy(documented_defaults(POLICY, "Fields")) == effective_policy({})


def test_policy_examples_apply_to_a_workload(tmp_path):
    files = {"chat.yaml": example("05/chat.yaml"), "policy.yaml": block(POLICY, "RevisionRollout")}
    assert problem_codes(tmp_path, files, "--kthena", "v1.1") == []


def test_release_groups_apply_to_a_graph(tmp_path):
    spec = yaml.safe_load(example("06/rollout.yaml"))["spec"] | yaml.safe_load(block(POLICY, "releaseGroups"))
    files = {"graph.yaml": example("06/assist.yaml"), "rollout.yaml": revision_rollout(**spec)}
    assert problem_codes(tmp_path, files) == []


def test_checks_apply_to_a_workload(tmp_path):
    adopt = yaml.safe_load(block("reference/traffic.md", "adopt"))
    gateway = {"parentRefs": [{"name": "edge"}], "backend": "Service"}
    files = {
        "chat.yaml": example("05/chat.yaml"),
        "policy.yaml": block(CHECKS, "RolloutPolicy"),
        "rollout.yaml": revision_rollout("ms/chat", policyRef="checked", gateway=gateway, **adopt),
    }
    assert problem_codes(tmp_path, files, "--kthena", "v1.1") == []


def test_documented_query_and_metrics_are_those_of_the_presets():
    assert block(CHECKS, "histogram_quantile", "promql").strip() == QUERIES[Preset.TTFT, Engine.VLLM]
    page = (DOCS / "internals/verdicts.md").read_text("utf-8")
    prefixes = r"^(vllm:|sglang[:_]|trtllm_|dynamo_frontend_)|_bucket$"
    counters = (counter for parts in COUNTERS.values() for counter in parts.values())
    names = {re.sub(prefixes, "", name) for counter in counters for name in counter.names}
    assert [name for name in names if f"`{name}`" not in page] == []
