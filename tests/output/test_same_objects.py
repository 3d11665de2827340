"""The built output holds the same objects, in the same namespaces, as the source's own build."""

import subprocess
import tempfile
from copy import replace
from pathlib import Path

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.output.render.kustomization import render_kustomization
from gitops_rollout.workloads.changes.references import find_references
from tests.drawn import drawn
from tests.programs import program
from tests.reconcile.support.world import World, codes
from tests.source.kustomize.support import deployment, dump, generator, manifest, model_serving, pod_spec

pytestmark = pytest.mark.slow

DEFAULT_NAMESPACE = "home"
CLUSTER_KINDS = {"ClusterRole", "ClusterWidget", "CustomResourceDefinition", "Tenant"}
AWKWARD_DATA = {"on": "yes", "octal": "012", "float": "1e3", "date": "2027-01-02", "lines": "a: 👋\n b\n"}


def build(folder):
    process = subprocess.run([program("kubectl"), "kustomize", folder], capture_output=True, check=False)
    assert process.returncode == 0, process.stderr.decode()
    return list(yaml.safe_load_all(process.stdout))


def publish(world, files):
    """Publish the files, and return a clone of the output's root."""
    world.configure(default_namespace=DEFAULT_NAMESPACE, secrets=True)
    world.commit({f"specs/{path}": dump(content) for path, content in files.items()})
    assert world.poll().problems == ()
    return world.checkout(world.folder / "clone") / "rollouts"


def by_identity(objects):
    return {
        (item["kind"], item["metadata"].get("namespace"), item["metadata"]["name"]): item
        for item in objects
        if item["kind"] != "ControllerRevision"
    }


def objects_of(name):
    """Return a workload, a Deployment with the same pods, and objects of both scopes."""
    pod = pod_spec(f"{name}-engine", serviceAccountName=f"{name}-runner")
    return [
        model_serving(pod, name),
        deployment(pod, name),
        manifest("ServiceAccount", f"{name}-runner"),
        manifest("ConfigMap", f"{name}-notes", data=AWKWARD_DATA),
        manifest("ClusterRole", name, "rbac.authorization.k8s.io/v1"),
    ]


@st.composite
def layouts(draw, folder="", name="m", depth=2):
    """Draw the files of a folder: its objects, and folders below that it lists or leaves out."""
    entries, lines = ["all.yaml"], []
    files = {f"{folder}all.yaml": objects_of(name)}
    if draw(st.booleans()):
        files[f"{folder}unlisted.yaml"] = objects_of(f"{name}-unlisted")
    for index in range(draw(st.integers(0 if folder else 1, depth))):
        child = f"{name}{index}"
        location = draw(st.sampled_from([child, f"group/{child}"]))
        files |= draw(layouts(f"{folder}{location}/", child, depth - 1))
        match draw(st.sampled_from(["listed", "listed", "commented", "omitted"])):
            case "listed":
                entries.append(location)
            case "commented":
                lines.append(f"# - {location}\n")
    optional = {
        "namespace": st.sampled_from(["one", "two"]),
        "namePrefix": st.just(f"{name}p-"),
        "nameSuffix": st.just("-s"),
        "configMapGenerator": st.just(generator(f"{name}-engine")),
    }
    fields = draw(st.fixed_dictionaries({}, optional=optional))
    text = yaml.safe_dump({**fields, "resources": entries}, sort_keys=False) + "".join(lines)
    return files | {f"{folder}kustomization.yaml": text}


@drawn(12)
@given(layouts())
def test_the_output_builds_what_the_source_builds(files):
    with tempfile.TemporaryDirectory() as folder:
        for path, content in files.items():
            Path(folder, "specs", path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, "specs", path).write_text(dump(content))
        wanted = build(Path(folder, "specs"))
        actual = by_identity(build(publish(World(Path(folder)), files)))
    for item in wanted:
        if item["kind"] not in CLUSTER_KINDS:
            item["metadata"].setdefault("namespace", DEFAULT_NAMESPACE)
    assert actual.keys() == by_identity(wanted).keys()
    for (kind, namespace, name), item in by_identity(wanted).items():
        if kind == "ModelServing":
            twin = actual["Deployment", namespace, name]
            assert {*find_references(actual[kind, namespace, name])} == {*find_references(twin)}
        else:
            assert actual[kind, namespace, name] == item


@pytest.fixture(scope="module")
def plain_output(tmp_path_factory):
    def crd(kind, scope):
        spec = {"group": "example.com", "names": {"kind": kind}, "scope": scope}
        return manifest(
            "CustomResourceDefinition", f"{kind.lower()}s.example.com", "apiextensions.k8s.io/v1", spec=spec
        )

    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": "monitoring"}]
    objects = [
        crd("Tenant", "Cluster"),
        crd("ClusterView", "Namespaced"),
        *(
            manifest(kind, "a", "example.com/v1")
            for kind in ("Tenant", "ClusterView", "ClusterWidget", "Widget")
        ),
        manifest("RoleBinding", "a", "rbac.authorization.k8s.io/v1", subjects=subjects),
        manifest("Role", "a.b", "rbac.authorization.k8s.io/v1"),
        manifest("Widget", "seeded", "example.com/v1", spec={"seed": 2**53 + 1}),
    ]
    files = {"all.yaml": objects, "notes.yaml": "# mine\n" + dump(manifest("ConfigMap", "notes")) + "\n"}
    root = publish(World(tmp_path_factory.mktemp("plain")), files)
    return root, by_identity(build(root / DEFAULT_NAMESPACE / "_others"))


def test_only_namespaced_kinds_get_the_namespace_of_their_folder(plain_output):
    assert {kind: namespace for kind, namespace, _ in plain_output[1]} == {
        **dict.fromkeys(("ClusterView", "ConfigMap", "Role", "RoleBinding", "Widget"), DEFAULT_NAMESPACE),
        **dict.fromkeys(("ClusterWidget", "Tenant")),
    }


def test_the_namespace_changes_neither_a_file_nor_a_subject(plain_output):
    root, built = plain_output
    published = (root / DEFAULT_NAMESPACE / "_others" / "configmap-notes.yaml").read_text()
    assert published == "# mine\n" + dump(manifest("ConfigMap", "notes")) + "\n"
    assert built["RoleBinding", DEFAULT_NAMESPACE, "a"]["subjects"][0]["namespace"] == "monitoring"


def test_the_namespace_rounds_no_number(plain_output):
    assert plain_output[1]["Widget", DEFAULT_NAMESPACE, "seeded"]["spec"] == {"seed": 2**53 + 1}


OTHERS = f"rollouts/{DEFAULT_NAMESPACE}/_others"


@pytest.fixture
def upgraded(tmp_path):
    """A world in which an earlier release published the ConfigMap `old` without a namespace."""
    world = World(tmp_path)
    publish(world, {"old.yaml": manifest("ConfigMap", "old")})
    world.edit({f"{OTHERS}/kustomization.yaml": render_kustomization(["configmap-old.yaml"])})
    return world


def built_namespaces(world, clone):
    objects = build(world.checkout(world.folder / clone) / OTHERS)
    return {item["metadata"]["name"]: item["metadata"].get("namespace") for item in objects}


def test_an_object_that_is_published_without_a_namespace_moves_only_when_the_source_says_so(upgraded):
    head = upgraded.head()
    assert "NAMESPACE_NOT_ADDED" in codes(upgraded.poll())
    assert upgraded.head() == head
    old = manifest("ConfigMap", "old", data={"a": "b"})
    upgraded.commit({"specs/old.yaml": dump(old), "specs/new.yaml": dump(manifest("ConfigMap", "o.d"))})
    upgraded.settle()
    assert built_namespaces(upgraded, "held") == {"old": None, "o.d": DEFAULT_NAMESPACE}
    old["metadata"]["namespace"] = DEFAULT_NAMESPACE
    upgraded.commit({"specs/old.yaml": dump(old)})
    assert "NAMESPACE_NOT_ADDED" not in codes(upgraded.settle())
    assert built_namespaces(upgraded, "moved") == {"old": DEFAULT_NAMESPACE, "o.d": DEFAULT_NAMESPACE}


def test_flux_gets_the_namespace_at_once(upgraded):
    upgraded.configure(output=replace(upgraded.pipeline.output, flux=True))
    upgraded.settle()
    assert built_namespaces(upgraded, "flux") == {"old": DEFAULT_NAMESPACE}
