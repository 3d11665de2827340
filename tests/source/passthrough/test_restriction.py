"""`allowedNamespaces` and `allowedClusterKinds`: objects outside them are refused, but never deleted."""

import pytest

from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.cluster_status.mirror import StatusMirror
from tests.cli.shell import run
from tests.reconcile.support.specs import config, routed, serving
from tests.reconcile.support.world import codes, image
from tests.source.passthrough.manifests import GATEWAY, RBAC, manifest

SERVING = "allowedNamespaces: [serving, default]"
ROLE = manifest(RBAC, "ClusterRole", "admin")
WIDGET = manifest("example.com/v1", "Widget", "a")
CRD = manifest(
    "apiextensions.k8s.io/v1",
    "CustomResourceDefinition",
    "widgets.example.com",
    "spec: {group: example.com, scope: Cluster, names: {kind: Widget}}",
)
MIRROR = "{type: RequestMirror, requestMirror: {backendRef: {name: a, namespace: prod, port: 80}}}"
MIRRORING_ROUTE = manifest(
    GATEWAY,
    "HTTPRoute",
    "old",
    "spec:\n  parentRefs: [{name: edge}]\n"
    f"  rules: [{{filters: [{MIRROR}], backendRefs: [{{name: a, port: 80}}]}}]",
)


def kinds(*words):
    return f"{SERVING}, allowedClusterKinds: {list(words)}"


@pytest.fixture
def restrict(tmp_path, monkeypatch):
    def write(settings):
        pipeline = f"name: a, source: {{url: /source, paths: [new]}}, output: {{url: /output}}, {settings}"
        (tmp_path / "gitops-rollout.yaml").write_text(f"pipelines: [{{{pipeline}}}]")

    monkeypatch.chdir(tmp_path)
    return write


CASES = {
    "workload inside": (SERVING, serving(), True),
    "workload outside": ("allowedNamespaces: [other]", serving(replicas=-1), False),
    "object outside": (SERVING, config(namespace="prod"), False),
    "default namespace outside": ("allowedNamespaces: [a]", manifest("v1", "Service", "a", "", ""), False),
    "default namespace inside": (SERVING, manifest("v1", "Service", "a", "", ""), True),
    "namespace on a cluster kind": (SERVING, ROLE, False),
    "only kinds are restricted": ("allowedClusterKinds: []", config(namespace="prod"), True),
    "kind": (kinds("ClusterRole"), ROLE, True),
    "resource": (kinds("clusterroles.rbac.authorization.k8s.io"), ROLE, True),
    "every kind": (kinds("*"), ROLE, True),
    "kind of another group": (kinds("ClusterRole.example.com", "ClusterRoleBinding"), ROLE, False),
    "own namespace": (kinds("ns"), manifest("v1", "Namespace", "serving", "", ""), True),
    "foreign namespace": (kinds("ns"), manifest("v1", "Namespace", "prod", "", ""), False),
    "custom kind": (SERVING, WIDGET, True),
    "custom kind without a namespace": (SERVING, manifest("example.com/v1", "Widget", "a", "", ""), False),
    "listed custom kind": (kinds("widgets"), manifest("example.com/v1", "Widget", "a", "", ""), True),
    "cluster-scoped by its CRD": (kinds("crd"), CRD + WIDGET, False),
    "cluster-scoped by its name": (SERVING, manifest("example.com/v1", "ClusterWidget", "a"), False),
    "list under another kind": (SERVING, manifest("v1", "ConfigMap", "a", "items: [{kind: Pod}]"), False),
    "generated grant": (SERVING, f"{serving()}---\n{routed(route='old')}{MIRRORING_ROUTE}", False),
}


@pytest.mark.parametrize("case", CASES)
def test_a_document_outside_the_restriction_gets_exactly_one_problem(restrict, tmp_path, case):
    settings, text, allowed = CASES[case]
    restrict(settings)
    (tmp_path / "spec.yaml").write_text(text)
    ran = run("validate", "spec.yaml", "--config", "gitops-rollout.yaml", "-o", "json")
    assert (ran.code, [error["code"] for error in ran.json["errors"]]) == (
        (0, []) if allowed else (3, ["NOT_ALLOWED"])
    )


def test_diff_uses_the_settings_in_the_current_folder(restrict, diff):
    restrict(SERVING)
    ran = diff(serving(), serving() + ROLE)
    assert (ran.code, "ClusterRole is not in allowedClusterKinds" in ran.err) == (3, True)
    assert diff(serving() + ROLE, serving()).code == 0


@pytest.mark.slow
def test_restricting_a_pipeline_deletes_nothing_and_abort_still_works(world):
    world.commit({"specs/chat.yaml": serving(), "specs/notes.yaml": config(), "specs/role.yaml": ROLE})
    world.poll()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    world.poll()
    world.merge()
    world.configure(allowed_namespaces=("team",))
    world.commit({"specs/notes.yaml": config(value="two"), "specs/new.yaml": config("new", namespace="team")})
    report = world.poll()
    assert (report.refused, image(world)) == (True, "engine:2")
    assert [problem.code for problem in report.problems] == ["NOT_ALLOWED"] * 3
    assert "'one'" in world.read("rollouts/serving/_others/configmap-notes.yaml")
    assert "rollouts/team/_others/configmap-new.yaml" in world.tree()

    world.poll(Command(CommandKind.ABORT))
    assert image(world) == "engine:1"

    published = world.tree().keys()
    world.commit({"specs/role.yaml": None, "specs/chat.yaml": None})
    assert "DELETION_HELD" in codes(world.poll())
    assert world.tree().keys() == published
    assert not [gate for gate in world.gates() if "delete" in gate]
    world.configure(confirm_deletion=("ClusterRole/admin",))
    world.poll()
    assert not [path for path in world.tree() if "admin" in path]


class StatusObjects:
    """A cluster that has no RevisionRollouts yet."""

    def __init__(self):
        self.namespaces = []

    def listed(self):
        return []

    def create(self, key):
        self.namespaces.append(key.namespace)
        return {}

    def delete(self, live):
        pass

    def close(self):
        pass


def test_a_refused_workload_gets_neither_files_nor_a_status_object(world):
    world.configure(allowed_namespaces=("serving",))
    world.commit({"specs/a.yaml": serving(), "specs/b.yaml": serving().replace(": serving", ": prod")})
    report, cluster = world.poll(), StatusObjects()
    StatusMirror(lambda: cluster, lambda: report, world.cache / "statuses.json").update_after_pass(
        report, world.now
    )
    assert cluster.namespaces == ["serving"]
    assert [path for path in world.tree() if "prod" in path] == []
