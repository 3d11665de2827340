"""The commit that retires an old owner reaches only its own cluster, and can be reversed."""

import pytest
import yaml

from gitops_rollout.cluster.sync_tools.owners import mark_labels
from gitops_rollout.cluster.sync_tools.syncers import SyncTools
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.setup.deploy.sync import SyncTool
from gitops_rollout.setup.retirement.restoring import Restorer
from gitops_rollout.setup.retirement.retiring import Retirer
from gitops_rollout.source.application_sets import generate_applications
from gitops_rollout.source.retired_owners import SKIP_RECONCILE, RetirementRecord
from gitops_rollout.source.survey.builds import Builder
from tests.reconcile.support.specs import config, serving
from tests.setup.retirement.repository import (
    PIPELINE,
    SERVER,
    URL,
    Repository,
    applying,
    argo,
    flux,
    listing,
    make,
)

pytestmark = pytest.mark.slow


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


def is_retired(value):
    annotations = value["metadata"].get("annotations", {})
    if value["kind"] == "Application":
        return annotations == {"argocd.argoproj.io/hook": "Skip", SKIP_RECONCILE: "true"}
    return annotations == {"kustomize.toolkit.fluxcd.io/ssa": "Ignore"} and value["spec"]["suspend"]


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize("is_listed", [False, True])
@pytest.mark.parametrize(("tool", "syncing"), [(SyncTool.FLUX, flux), (SyncTool.ARGOCD, argo)])
def test_owner_is_replaced_in_its_root_and_comes_back_byte_for_byte(
    repository, tool, syncing, is_listed, newline
):
    root, chat, web = syncing("root", "cluster"), syncing("chat", "specs"), syncing("web", "web")
    text = "# Two teams.\n" + yaml.safe_dump_all([web, chat]).replace("spec:\n", "spec:  # theirs\n")
    repository.install(tool)
    repository.write({"cluster/apps.yaml": text.replace("\n", newline), "web/page.yaml": SERVER})
    repository.write({"cluster/kustomization.yaml": listing("apps.yaml")} if is_listed else {})
    before = repository.snapshot()

    assert repository.retire(chat, applying(root, chat, web)).warnings == []

    applied = repository.build(root)
    assert (is_retired(applied["chat"]), applied["web"], "rollouts-bootstrap" in applied) == (True, web, True)
    assert (repository.list_warnings(), repository.retire(chat, applying(root, chat, web)).files) == ([], {})
    repository.restore()
    assert repository.snapshot() == before


@pytest.mark.parametrize(
    ("mark", "is_adopted", "needs_retiring"),
    [("chat", False, False), ("other", False, True), ("chat", True, True)],
)
def test_release_that_a_retired_parent_left_behind_needs_no_retiring(
    repository, mark, is_adopted, needs_retiring
):
    root, chat, release = flux("root", "cluster"), flux("chat", "apps"), make("HelmRelease", "chat")
    repository.install(SyncTool.FLUX)
    repository.write({"cluster/chat.yaml": chat, "apps/release.yaml": release})
    assert repository.retire(chat, applying(root, chat)).retired == [name_of(chat, "")]
    repository.write({"cluster/chat.yaml": ""})
    release["metadata"]["labels"] = dict(
        zip(mark_labels("Kustomization"), ("flux-system", mark), strict=True)
    )
    successors = [applying(flux("successor", "apps"), release)] if is_adopted else []

    assert bool(repository.retire(release, root, *successors).retired) == needs_retiring


@pytest.mark.parametrize("has_overlays", [True, False])
def test_release_in_a_base_stays_active_in_the_other_cluster(repository, has_overlays):
    release = make("HelmRelease", "chat", values={"tag": 1})
    repository.install(SyncTool.FLUX)
    repository.write(
        {"apps/base/release.yaml": release, "apps/base/kustomization.yaml": listing("release.yaml")}
    )
    for cluster in ("eu", "us"):
        folder = f"apps/{cluster}" if has_overlays else "apps/base"
        repository.write({f"clusters/{cluster}/apps.yaml": flux("apps", folder)})
        repository.write(
            {f"clusters/{cluster}/flux-system/gotk-sync.yaml": flux("root", f"clusters/{cluster}")}
        )
        repository.write({f"{folder}/kustomization.yaml": listing("../base")} if has_overlays else {})
    before = repository.snapshot()
    apps = repository.read("clusters/eu/apps.yaml")

    plan = repository.retire(release, applying(apps, release), applying(flux("root", "clusters/eu"), apps))

    eu, us = (
        repository.build(repository.read(f"clusters/{name}/apps.yaml"))["chat"] for name in ("eu", "us")
    )
    assert (is_retired(eu), us, plan.warnings) == (True, release, [])
    assert "clusters/eu/rollouts-bootstrap.yaml" in plan.files
    repository.restore()
    assert repository.snapshot() == before


def make_set(generator, name, path, **spec):
    template = {"metadata": {"name": name}, "spec": argo("", path)["spec"]}
    return make("ApplicationSet", "models", generators=[generator], template=template, **spec)


FOLDERS = {"git": {"repoURL": URL, "revision": "main", "directories": [{"path": "models/*"}]}}
ELEMENTS = {"list": {"elements": [{"model": name} for name in ("chat", "embed", "rank")]}}


@pytest.mark.parametrize(
    "written",
    [
        make_set(FOLDERS, "ai-{{path.basename}}", "{{path}}"),
        make_set(FOLDERS, "ai-{{path[1]}}", "{{ path }}"),
        make_set(ELEMENTS, "ai-{{model}}", "models/{{model}}"),
        make_set(FOLDERS, '{{ .path.path | replace "models/" "ai-" }}', "{{.path.path}}", goTemplate=True),
    ],
)
def test_only_the_retired_members_of_a_set_are_skipped(repository, written):
    def generate():
        generated = generate_applications(repository.read("sets.yaml"), repository.files.base, "", URL)
        return {value["metadata"]["name"]: value for value in generated}

    repository.install(SyncTool.ARGOCD)
    repository.write({f"models/{name}/server.yaml": SERVER for name in ("chat", "embed", "rank")})
    repository.write({"sets.yaml": written})
    before = generate()

    for name in ("ai-chat", "ai-rank"):
        reference = {"ownerReferences": [{"kind": "ApplicationSet", "name": "models"}]}
        member = before[name] | {"metadata": before[name]["metadata"] | reference}
        assert repository.retire(member, written).warnings == []
    changed, bootstrap = yaml.safe_load_all((repository.root / "sets.yaml").read_text())
    generated = generate_applications(changed, repository.files.base, "", URL)

    assert [value["metadata"]["annotations"][SKIP_RECONCILE] for value in generated] == [
        "true",
        "false",
        "true",
    ]
    assert [value["spec"] for value in generated] == [value["spec"] for value in before.values()]
    assert (bootstrap["spec"]["source"]["path"], repository.list_warnings()) == ("install", [])
    repository.restore()
    assert generate() == before


@pytest.mark.parametrize(
    ("edit", "warning"),
    [
        (("path: specs", "path: specs\n  images: [{name: engine, newTag: v2}]"), "reaches no cluster"),
        (("  suspend: true\n", ""), "no longer retired"),
        (("name: chat", "name: moved"), "no longer here"),
        (("path: specs", "path: specs\n  interval: 1h"), None),
    ],
)
def test_edit_of_a_retired_owner_gets_a_warning(repository, edit, warning):
    chat = flux("chat", "specs")
    repository.write({"cluster/chat.yaml": chat, "specs/chat.yaml": SERVER})
    repository.retire(chat, applying(flux("root", "cluster"), chat))

    repository.write(
        {"cluster/chat.yaml": (repository.root / "cluster/chat.yaml").read_text().replace(*edit)}
    )

    assert [warning in message for message in repository.list_warnings()] == ([True] if warning else [])


@pytest.mark.parametrize(("name", "count"), [("chat", 1), ("chat-ui", 0)])
@pytest.mark.parametrize("is_inline", [False, True])
def test_new_patch_for_a_retired_owner_gets_a_warning(repository, name, count, is_inline):
    chat, file = flux("chat", "specs"), "cluster/kustomization.yaml"
    repository.write({file: listing("chat.yaml"), "cluster/chat.yaml": chat, "specs/chat.yaml": SERVER})
    repository.retire(chat, applying(flux("root", "cluster"), chat))
    assert not repository.list_warnings()

    patch = flux(name, "elsewhere")
    entry = {"patch": yaml.safe_dump(patch)} if is_inline else {"path": "patch.yaml"}
    repository.write({file: repository.read(file) | {"patches": [entry]}, "cluster/patch.yaml": patch})

    assert ["reaches no cluster" in message for message in repository.list_warnings()] == [True] * count


@pytest.mark.parametrize(("path", "added"), [("apps", ["rollouts-bootstrap"]), ("./specs", [])])
def test_output_is_bootstrapped_once_nothing_else_syncs_the_source(repository, path, added):
    root, apps = flux("root", "cluster"), flux("apps", path)
    repository.install(SyncTool.FLUX)
    repository.write({"cluster/apps.yaml": apps, "apps/web.yaml": SERVER})
    tools = SyncTools({name_of(value, ""): value for value in (applying(root, root, apps), apps)})

    repository.write(Retirer(repository.files, PIPELINE, tools, RetirementRecord()).plan([]).files)

    assert sorted(repository.build(root)) == ["apps", *added]


def test_namespace_that_only_the_owner_created_is_bootstrapped_past_the_repositorys_filter(repository):
    chat, root = flux("chat", "apps"), flux("root", "cluster")
    namespace = {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": "serving", "labels": {"a": "b"}},
    }
    filtered = make("GitRepository", "specs", url=URL, ignore="/*\n!/cluster\n!/apps")
    repository.install(SyncTool.FLUX)
    repository.write({"cluster/chat.yaml": chat, "apps/namespace.yaml": namespace})

    repository.retire(chat, applying(root, chat), filtered, others=(name_of(namespace, ""),))

    source, bootstrap = yaml.safe_load_all((repository.root / "cluster/rollouts-bootstrap.yaml").read_text())
    assert (source["spec"], bootstrap["spec"]["sourceRef"]["name"]) == ({"url": URL}, "rollouts-bootstrap")
    assert repository.read(f"{bootstrap['spec']['path']}/namespaces.yaml") == namespace


@pytest.mark.parametrize(
    ("files", "root", "others", "reason"),
    [
        ({}, argo("root", "elsewhere"), (), "another branch or repository"),
        ({}, argo("root", "cluster"), (ObjectName("apps", "Deployment", "web", "shop"),), "also deploys"),
        (
            {"roots/a.yaml": argo("a", "cluster"), "roots/b.yaml": argo("b", "cluster")},
            argo("a", "cluster"),
            (),
            "other clusters",
        ),
    ],
)
def test_owner_that_cannot_be_retired_safely_is_left_alone_with_a_warning(
    repository, files, root, others, reason
):
    chat = argo("chat", "specs")
    repository.write({"cluster/chat.yaml": chat, "specs/chat.yaml": SERVER, **files})

    plan = repository.retire(chat, applying(root, chat), others=others)

    assert (plan.files, [reason in warning for warning in plan.warnings]) == ({}, [True])


@pytest.mark.parametrize(("zone", "is_same"), [("UTC", True), ("CET", False)])
def test_way_back_notices_a_variable_that_was_changed_in_the_overlay(repository, zone, is_same):
    chat = flux("chat", "app", postBuild={"substitute": {"ZONE": "UTC"}})
    annotations = {"gitops-rollout.io/post-build": f"substitute: {{ZONE: {zone}}}"}
    repository.write(
        {
            "specs/kustomization.yaml": listing("../app") | {"metadata": {"annotations": annotations}},
            "app/kustomization.yaml": listing("chat.yaml", "notes.yaml"),
            "app/chat.yaml": serving(image="engine:${ZONE}"),
            "app/notes.yaml": config(value="${ZONE}"),
        }
    )
    source = repository.files.read(PIPELINE)
    restorer = Restorer(Builder(repository.files, PIPELINE), PIPELINE, RetirementRecord(), [chat])
    (spec,) = source.specs.values()
    assert (restorer.why_not_deployed(spec, source), restorer.list_reverted(source)) == (
        ("", []) if is_same else ("its owner would build app/chat.yaml differently", ["ConfigMap/notes"])
    )
