"""`init` writes all that the hand-over needs, or else nothing."""

from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout.cli.handlers import init
from tests.cli.shell import run
from tests.setup.manifests import argo, deployment, document, flux, holds

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("tools")]

CHAT = yaml.safe_dump(deployment())
WEB = yaml.safe_dump(deployment("web", {"image": "nginx"}))


def test_broken_overlay_without_a_server_is_not_taken(user):
    user.has(
        {
            "clusters/sync.yaml": flux("prod", "apps/prod") + flux("staging", "apps/staging"),
            "apps/prod/chat.yaml": CHAT,
            "apps/web/kustomization.yaml": "resources: [web.yaml]",
            "apps/web/web.yaml": WEB,
            "apps/staging/kustomization.yaml": "resources: [../web, ../deleted]",
        }
    )
    user.init()
    assert [pipeline["source"]["paths"] for pipeline in user.pipelines] == [["apps/prod"]]


@pytest.mark.parametrize(
    "files",
    [
        {"sync.yaml": flux("web", "web"), "web/web.yaml": WEB},
        {
            "chat/kustomization.yaml": "resources: [chat.yaml, deleted.yaml]",
            "chat/chat.yaml": yaml.safe_dump(deployment(container={"command": ["vllm", "serve"]})),
        },
    ],
    ids=["no server", "unreadable server"],
)
def test_nothing_is_written_without_a_workload(user, files):
    user.has(files)
    head = user.git("rev-parse", "HEAD")
    assert run("init", "--deploy", "install", "--sync", "flux", "--commit").code == 2
    assert (user.git("status", "--porcelain"), user.git("rev-parse", "HEAD")) == ("", head)


EDGE = """\
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: edge, namespace: flux-system}
spec:
  path: ./edge  # This comment stays.
  dependsOn:
    - name: chat
    - name: certificates
"""
DEPENDANTS = {"sync.yaml": flux("chat", "chat") + EDGE, "chat/chat.yaml": CHAT}


def test_dependant_of_the_old_owner_is_edited_in_the_same_commit(user):
    user.has(DEPENDANTS)
    assert not holds(user.init("--commit"))
    edited = user.git("show", "HEAD:sync.yaml").strip()
    assert edited.endswith(EDGE[EDGE.index("spec:") :].replace("    - name: chat\n", "").strip())
    assert [*yaml.safe_load_all(edited)][-1]["metadata"]["annotations"] == {
        "gitops-rollout.io/waited-for": '{"dependsOn": [{"name": "chat"}]}'
    }
    assert "HAND_OVER_REFUSED" not in user("validate", "chat").err


def test_dependant_with_a_namesake_is_left_to_the_user(user):
    user.has(DEPENDANTS | {"other.yaml": EDGE})
    assert holds(user.init("--commit")) == {"edge:dependsOn"}
    assert (user.checkout / "sync.yaml").read_text() == DEPENDANTS["sync.yaml"]


def test_failed_commit_leaves_nothing_that_stops_the_next_run(user):
    user.has(DEPENDANTS | {".gitignore": "install/\n"})
    command = ("init", "--deploy", "install", "--sync", "flux", "--commit")
    assert run(*command).code != 0
    assert user.git("status", "--porcelain", "--ignored") == ""

    user.has({".gitignore": ""})
    user(*command)


def test_only_one_release_of_a_chart_has_its_crds(user):
    crd = document("apiextensions.k8s.io/v1", "CustomResourceDefinition", "loras.example.com", {})
    user.has(
        {
            "llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
            "llm/crds/lora.yaml": crd,
            "llm/templates/chat.yaml": yaml.safe_dump(deployment("{{ .Release.Name }}")),
            "sync.yaml": argo("a", "llm") + argo("b", "llm"),
        }
    )
    user.init("--commit")
    user.has({"sync.yaml": "".join(argo(name, "llm") for name in "abc")})
    proposal = user.init("--commit")

    assert (len(proposal["workloads"]), proposal["refused"]) == (3, [])
    releases = sorted(user.checkout.glob("rollout-overlays/*/*-release.yaml"))
    assert [yaml.safe_load(file.read_text())["spec"].get("crds") for file in releases] == [
        None,
        "Skip",
        "Skip",
    ]


@pytest.mark.parametrize("is_same_repository", [True, False])
def test_old_owner_s_plain_secret_is_published_only_to_the_same_readers(user, is_same_repository):
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: hub, namespace: serving}\nstringData: {a: b}\n"
    user.has({"sync.yaml": flux("chat", "chat"), "chat/chat.yaml": CHAT, "chat/hub.yaml": secret})
    user.init(*(() if is_same_repository else (str(user.origin), str(user.folder / "other.git"))), "--commit")
    assert user.pipelines[0].get("secrets", False) is is_same_repository


def test_further_source_of_a_rendered_application_is_published_too(user):
    sources = [{"path": "llm"}, {"path": "extra", "directory": {"recurse": True}}]
    user.has(
        {
            "llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
            "llm/templates/chat.yaml": CHAT,
            "extra/notes.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: notes}\n",
            "sync.yaml": argo("chat", "", source=None, sources=sources, destination={"namespace": "serving"}),
        }
    )
    for options in (("--commit",), ("--spare-gpus", "1")):
        assert not holds(user.init(*options))
        (pipeline,) = user.pipelines
        assert (pipeline["source"]["paths"][1:], pipeline["defaultNamespace"]) == (["extra"], "serving")


@pytest.mark.parametrize("answer", [True, False])
def test_terminal_asks_once_about_all_manual_syncs(user, monkeypatch, answer):
    files = {f"{name}/all.yaml": yaml.safe_dump(deployment(name)) for name in "ab"}
    user.has(files | {"sync.yaml": argo("a", "a", syncPolicy={}) + argo("b", "b", syncPolicy={})})
    questions = []
    terminal = SimpleNamespace(isatty=lambda: True)
    monkeypatch.setattr(init, "sys", SimpleNamespace(stdin=terminal, stdout=terminal))
    monkeypatch.setattr(init.typer, "confirm", lambda question: questions.append(question) or answer)

    printed = user("init", "--deploy", "install", "--sync", "argocd").out

    (question,) = questions
    assert "Application/a, Application/b" in question.replace(" and ", ", ")
    assert ("wait for a person" in " ".join(printed.split())) is not answer
