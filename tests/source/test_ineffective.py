"""Policy fields, freezes and names that have no effect get a warning, and their effective twins get none."""

from contextlib import ExitStack
from copy import replace
from datetime import UTC, datetime

import pytest

from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.preview.diff.read_side import read_side
from gitops_rollout.source.ineffective import audit_source, lint_ended_freezes, lint_source
from gitops_rollout.source.lint.fields import RULES
from gitops_rollout.workloads.registry import kinds_of
from tests.reconcile.support.deployments import deployment, dump
from tests.reconcile.support.specs import policy, serving
from tests.source.policy_files import ADOPT, CHAT, GRAPH, HEADER, PARALLEL, ROUTE, files, write

NEW_GRAPH = f"strategy: NewGraph, renames: Accepted, {ROUTE}"
PICKING_GRAPH = GRAPH.replace("frontend\n    replicas: 2", "epp\n    replicas: 1").replace(":1.1.0", ":1.5.0")
GROUPS = "releaseGroups: [{name: all, components: [Frontend, Prefill, Decode]}]"
CONTRACT = "compatibility: [{edge: [router, worker], contract: v1}]"
OWN_STEPS = "steps: [{replicas: 100%, soak: 1m, gate: Merge, checks: []}]"
INHERITED = policy("shared", f"{{{OWN_STEPS}, timeouts: {{progress: 3h}}, capacity: {{maxSurge: 1}}}}")


def gateway(more):
    return f"{ROUTE[:-1]}, {more}}}, {ADOPT}"


def pipeline(**fields):
    return settings_from_urls("/specs", "/output", {"kthena": "v1.1", **fields}).pipelines[0]


def read(folder, contents, **settings):
    with ExitStack() as stack:
        configured = pipeline(**settings)
        return read_side(stack, str(write(folder, contents)), "", kinds_of(configured), configured).source


def places(warnings):
    return [(warning.file.rpartition("/")[2], warning.path) for warning in warnings]


def freeze(spec):
    return f"apiVersion: gitops-rollout.io/v1alpha1\nkind: Freeze\nmetadata: {{name: hold}}\nspec: {spec}\n"


def annotated(manifest, annotation):
    return manifest.replace("metadata:\n", f"metadata:\n  annotations: {{{annotation}}}\n", 1)


INHERITS = f"policyRef: shared, {PARALLEL}, proof: Cluster"
CASES = [
    # The field, its workload, fields that ignore it, and similar ones that use it.
    ("capacity", GRAPH, "capacity: {maxSurge: 1}", f"capacity: {{maxSurge: 1}}, {NEW_GRAPH}"),
    (
        "capacity",
        CHAT,
        f"{INHERITS}, capacity: {{maxUnavailable: 1}}",
        f"{INHERITS}, capacity: {{maxUnavailable: 1, maxSurge: 2}}",
    ),
    (
        "capacity.maxUnavailable",
        CHAT,
        f"{PARALLEL}, capacity: {{maxUnavailable: 1}}",
        f"{PARALLEL}, capacity: {{maxUnavailable: 1, maxSurge: 0}}",
    ),
    (
        "capacity.downtime",
        CHAT,
        f"{PARALLEL}, capacity: {{maxUnavailable: 1, maxSurge: 0, downtime: Accepted}}",
        f"{PARALLEL}, capacity: {{maxUnavailable: 1, maxSurge: 0}}",
    ),
    (
        "capacity.keepStable",
        CHAT,
        f"{PARALLEL}, {ROUTE}, capacity: {{keepStable: true}}",
        f"{PARALLEL}, {ROUTE}, capacity: {{keepStable: true}}, steps: [50%, 100%]",
    ),
    ("renames", GRAPH, "renames: Accepted", NEW_GRAPH),
    ("renamesGraph", GRAPH, "renamesGraph: Accepted", NEW_GRAPH.replace("renames", "renamesGraph")),
    ("retireDelay", GRAPH, "retireDelay: 5m", f"retireDelay: 5m, {NEW_GRAPH}"),
    ("releaseGroups", GRAPH, GROUPS, f"{GROUPS}, {NEW_GRAPH}"),
    ("compatibility", GRAPH, CONTRACT, f"{CONTRACT}, {NEW_GRAPH}"),
    ("soak", CHAT, f"soak: 1h, {OWN_STEPS}", "soak: 1h, steps: [{replicas: 1, soak: 1m}, 100%]"),
    ("soak", CHAT, "soak: Auto", "soak: auto, proof: Cluster, checks: [errors]"),
    ("steps", CHAT, "steps: [{replicas: 100%, soak: Auto}]", "steps: [{replicas: 100%, soak: 10m}]"),
    ("gate", CHAT, f"{INHERITS}, gate: Automatic", f"{INHERITS}, gate: Automatic, steps: [100%]"),
    ("cleanup", CHAT, f"cleanup: Deadline, {PARALLEL}", f"cleanup: Deadline, {PARALLEL}, {ROUTE}"),
    ("cleanup", GRAPH, f"cleanup: Deadline, {NEW_GRAPH}, proof: Cluster", f"cleanup: Deadline, {NEW_GRAPH}"),
    ("rollbackWindow", CHAT, "rollbackWindow: 11", "rollbackWindow: 10"),
    (
        "timeouts",
        CHAT,
        f"{INHERITS}, timeouts: {{drain: 1m}}",
        f"{INHERITS}, timeouts: {{drain: 1m, progress: 1h}}",
    ),
    ("timeouts.progress", CHAT, "timeouts: {progress: 5m}", "timeouts: {progress: 5m}, proof: Cluster"),
    ("timeouts.settle", CHAT, "timeouts: {settle: 5m}", "timeouts: {settle: 5m}, proof: Cluster"),
    ("timeouts.rollback", CHAT, "timeouts: {rollback: 5m}", f"timeouts: {{rollback: 5m}}, {PARALLEL}"),
    ("timeouts.drain", CHAT, "timeouts: {drain: 5m}", f"timeouts: {{drain: 5m}}, {ROUTE}, {ADOPT}"),
    (
        "gateway.endpointPicker",
        CHAT,
        gateway("endpointPicker: {name: picker, port: 9002}"),
        gateway("endpointPicker: {name: 'picker-{revision}', port: 9002}").replace(
            "Service", "InferencePool"
        ),
    ),
    (
        "gateway.endpointPicker",
        PICKING_GRAPH,
        f"{NEW_GRAPH[:-1]}, endpointPicker: {{name: p, port: 1}}}}".replace("Service", "InferencePool"),
        NEW_GRAPH,
    ),
    ("capacity", dump(deployment()), "strategy: Recreate, capacity: {maxSurge: 1}", "strategy: Recreate"),
    ("renames", dump(deployment()), "strategy: Recreate, renames: Accepted", "strategy: Recreate"),
    ("adopt", GRAPH, f"{NEW_GRAPH}, {ADOPT}", NEW_GRAPH),
    (
        "gateway.canaryHeader",
        CHAT,
        gateway("canaryHeader: {name: x-try, value: new}"),
        f"{HEADER}, " + gateway("canaryHeader: {name: x-try, value: new}"),
    ),
]


@pytest.mark.parametrize(("path", "workload", "ignored", "used"), CASES, ids=[case[0] for case in CASES])
def test_a_field_is_reported_only_where_it_is_ignored(tmp_path, path, workload, ignored, used):
    expected = [("policy.yaml", f"spec.{path}")]
    for name, fields, reported in (("ignored", ignored, expected), ("used", used, [])):
        shared = {"shared.yaml": INHERITED} if "policyRef" in fields else {}
        settings = {"cluster": {"inCluster": True}} if "proof: Cluster" in fields else {}
        source = read(tmp_path / name, {**files(workload, fields), **shared}, **settings)
        (key,) = source.specs
        assert (source.problems, source.policy(key).problems) == ((), ())
        assert places(lint_source(source, pipeline(**settings))) == reported


def test_every_rule_has_a_case():
    assert sorted(rule.path for rule in RULES) == sorted(path for path, *_ in CASES)


def test_a_shared_field_is_reported_once_and_only_if_no_workload_uses_it(tmp_path):
    contents = {
        "shared.yaml": policy("shared", "{timeouts: {drain: 1m}}"),
        "a.yaml": serving("a", policy="shared"),
        "b.yaml": serving("b", policy="shared"),
    }
    (warning,) = lint_source(read(tmp_path / "none", contents), pipeline())
    assert places([warning]) == [("shared.yaml", "spec.timeouts.drain")]
    assert warning.message.startswith("ms/a -n serving, ms/b -n serving: without a route")
    contents |= files(CHAT, f"policyRef: shared, {PARALLEL}")
    assert lint_source(read(tmp_path / "one", contents), pipeline()) == []
    for name, broken in (("unreadable", "a: ["), ("refused", CHAT.replace("replicas: 4", "replicas: -4"))):
        assert lint_source(read(tmp_path / name, {**contents, "workload.yaml": broken}), pipeline()) == []


def test_the_default_proof_is_not_assumed_without_settings(tmp_path):
    source = read(tmp_path, files(CHAT, "timeouts: {progress: 5m}"))
    assert lint_source(source, None) == []
    assert lint_source(source, pipeline(cluster={"inCluster": True})) == []


def test_a_refused_field_is_not_also_a_warning(tmp_path):
    source = read(tmp_path, files(CHAT, "retireDelay: 5m"))
    assert [problem.code for key in source.specs for problem in source.policy(key).problems] == [
        "POLICY_INVALID"
    ]
    assert lint_source(source, pipeline()) == []


def test_a_policy_that_nobody_names_is_reported(tmp_path):
    source = read(tmp_path, {"chat.yaml": CHAT, "slow.yaml": policy("slow"), "fast.yaml": policy("fast")})
    warnings = lint_source(source, pipeline())
    assert places(warnings) == [("fast.yaml", "metadata.name"), ("slow.yaml", "metadata.name")]
    assert "ms/chat -n serving has no policy" in warnings[0].message
    assert lint_source(source, pipeline(), is_complete=False) == []
    # Once every workload has a policy, the other one is a spare, which a pass does not mention.
    assert lint_source(source, pipeline(defaultPolicy="slow")) == []
    assert places(audit_source(source, pipeline(defaultPolicy="slow"))) == [("fast.yaml", "metadata.name")]


def test_a_folder_policy_without_workloads_is_reported(tmp_path):
    (tmp_path / "policies").mkdir()
    for_folder = policy("team").replace(
        "{name: team}", '{name: team, annotations: {gitops-rollout.io/folder: "true"}}'
    )
    (warning,) = lint_source(
        read(tmp_path, {"chat.yaml": CHAT, "policies/team.yaml": for_folder}), pipeline()
    )
    assert (warning.code, "in or below its folder" in warning.message) == ("POLICY_UNUSED", True)


def test_nothing_counts_as_unused_while_a_file_is_unreadable(tmp_path):
    contents = {"chat.yaml": CHAT, "slow.yaml": policy("slow"), "hold.yaml": freeze("{namespaces: [batch]}")}
    assert audit_source(read(tmp_path, {**contents, "batch.yaml": "a: ["}), pipeline()) == []


@pytest.mark.parametrize(
    ("namespaces", "reported"),
    [("[batch]", [0]), ("[tools, servng]", [1]), ("[serving, other-environment]", []), ("[serving]", [])],
)
def test_a_freeze_entry_that_matches_nothing_is_reported(tmp_path, namespaces, reported):
    tools = serving("embed").replace("namespace: serving", "namespace: tools")
    contents = {"chat.yaml": CHAT, "embed.yaml": tools, "hold.yaml": freeze(f"{{namespaces: {namespaces}}}")}
    warnings = lint_source(read(tmp_path, contents), pipeline())
    assert places(warnings) == [("hold.yaml", f"spec.namespaces[{index}]") for index in reported]


def test_a_freeze_that_has_ended_is_reported(tmp_path):
    source = read(tmp_path, {"hold.yaml": freeze('{until: "2026-01-02T00:00:00Z"}')})
    assert list(lint_ended_freezes(source, datetime(2026, 1, 1, tzinfo=UTC))) == []
    assert places(lint_ended_freezes(source, datetime(2026, 1, 2, tzinfo=UTC))) == [
        ("hold.yaml", "spec.until")
    ]


@pytest.mark.parametrize(
    ("document", "path"),
    [
        (policy() + "soak: 1h\n", "soak"),
        (freeze("{}") + "namespaces: [serving]\n", "namespaces"),
        (policy().replace("}\nspec", ", annotations: {gitops-rollout.io/folder: all}}\nspec"), "folder]"),
        (
            freeze("{}").replace("}\nspec", ", annotations: {gitops-rollout.io/folder: 'true'}}\nspec"),
            "folder]",
        ),
        (policy().replace("}\nspec", ", annotations: {gitops-rollout.io/policy: base}}\nspec"), "policy]"),
    ],
    ids=["policy field", "freeze field", "folder value", "folder of a freeze", "policy of a policy"],
)
def test_text_outside_the_spec_is_reported(tmp_path, document, path):
    (warning,) = read(tmp_path, {"document.yaml": document}).warnings
    assert (warning.code, warning.document, warning.path.endswith(path)) == ("FIELD_INEFFECTIVE", 1, True)


@pytest.mark.parametrize(
    ("value", "words"),
    [("chat", "is not a workload"), ("stagng=none", "does not list stagng"), ("dev=none, staging=none", "")],
)
def test_a_counterpart_annotation_that_cannot_apply_is_reported(tmp_path, value, words):
    source = read(tmp_path, {"chat.yaml": annotated(CHAT, f"gitops-rollout.io/counterpart: '{value}'")})
    warnings = lint_source(source, replace(pipeline(), after=("staging",)))
    assert [words in warning.message for warning in warnings] == [True] * bool(words)


def test_a_known_field_that_no_workload_has_is_reported(tmp_path):
    surge = (
        "  rolloutStrategy: {type: ServingGroupRollingUpdate, rollingUpdateConfiguration: {maxSurge: 1}}\n"
    )
    spec = serving(extra=surge).replace("      replicas: 1\n", "      replicas: 1\n      fancy: true\n")
    known = [
        "spec.template.roles[0].fancy",
        "spec.template.fancy",
        "spec.rolloutStrategy.rollingUpdateConfiguration.maxSurge",
    ]
    source = read(tmp_path, {"chat.yaml": spec}, knownFields=known)
    assert [warning.path for warning in audit_source(source, pipeline(knownFields=known))] == [
        "pipelines[0].knownFields[1]"
    ]
