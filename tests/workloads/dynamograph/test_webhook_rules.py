"""The webhook's rules, each from the first release that has it."""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.settings.relaxed_rules import relaxed_rule_for
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.validation.upstream import UpstreamRules
from tests.workloads.dynamograph.manifests import component, graph
from tests.workloads.dynamograph.webhook_cases import ACCEPTED, ALWAYS_REFUSED, REFUSED
from tests.workloads.modelserving.manifests import pod


def check(manifest, release, relaxed=()):
    upstream = UpstreamRules(version=release, relaxed=relaxed)
    return DynamoGraphKind(Dynamo.GROVE, upstream=upstream).check(manifest, "serving")


@pytest.mark.parametrize(("first", "manifest"), REFUSED.values(), ids=REFUSED)
def test_a_rule_applies_from_its_release_on(first, manifest):
    refusing = [minor for minor in range(3, 10) if check(manifest, f"v1.{minor}").spec is None]
    assert refusing == list(range(first, 10))
    assert check(manifest, None).spec.warnings


@pytest.mark.parametrize("manifest", ALWAYS_REFUSED.values(), ids=ALWAYS_REFUSED)
def test_a_newer_feature_is_refused_where_the_webhook_refuses_it(manifest):
    (problem,) = check(manifest, "v1.8").problems
    assert check(manifest, "v1.8", (relaxed_rule_for(problem.code, problem.path),)).spec is not None


@pytest.mark.parametrize("manifest", ACCEPTED.values(), ids=ACCEPTED)
def test_what_the_webhook_accepts_passes(manifest):
    assert check(manifest, "v1.8").problems == ()


@pytest.mark.parametrize(
    ("release", "codes"), [("v1.4", {"REQUIRED", "RUNTIME_VERSION"}), ("v1.8", {"RUNTIME_VERSION"})]
)
def test_a_picker_of_unknown_version_needs_its_version_and_no_configuration(release, codes):
    manifest = graph(component("epp", "epp", podTemplate=pod("picker:my-tag")))
    assert {problem.code for problem in check(manifest, release).problems} == codes
