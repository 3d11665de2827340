"""A broken file or build holds the workloads that it may configure, and no others."""

import json
from copy import replace

import pytest
import yaml

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.preview.diff.read_side import NO_PIPELINE
from gitops_rollout.reconcile.desired_state import DesiredState
from tests.reconcile.support.specs import routed
from tests.source.helm.charts import SERVING, chart, release
from tests.source.source_repo import config, key, policy, serving

HEADER = "apiVersion: gitops-rollout.io/v1alpha1\n"
NAMED = "  annotations: {gitops-rollout.io/policy: canary}\n"
FOR_FOLDER = policy("team", "{soak: 1m}", '{gitops-rollout.io/folder: "true"}')
ERROR = "oops: [\n"
CHAT = serving("chat", extra=NAMED)
FILES = {
    "specs/canary.yaml": policy("canary", "{soak: 5m}"),
    "specs/a/chat.yaml": CHAT,
    "specs/a/embed.yaml": serving("embed"),
    "specs/b/rank.yaml": serving("rank", "search"),
}
ALL = "chat embed rank"


def rollout(name="chat", namespace="serving", more=""):
    metadata = f"metadata:\n  name: own\n  namespace: {namespace}\n"
    return f"{HEADER}kind: RevisionRollout\n{metadata}spec:\n  workload: ms/{name}\n{more}"


def freeze(spec):
    return f"{HEADER}kind: Freeze\nmetadata: {{name: stop}}\nspec:\n  {spec}\n"


def find_held(repo, files, reader=None):
    """Return the names of the workloads that are frozen or have no policy, with a cold and a warm cache."""
    repo.write(FILES | files)
    cold = repo.read(reader)
    assert cold.problems
    assert repo.read(reader).suspects == cold.suspects
    held = []
    for workload in cold.specs:
        desired = DesiredState(cold, NO_PIPELINE).for_workload(workload)
        if desired.policy is None:
            assert any(cause.located_message in desired.problems[0].message for cause in cold.problems)
        elif workload.name == "chat":
            assert desired.policy.soak == 300
        if desired.policy is None or any(found.applies_to(workload.namespace) for found in desired.freezes):
            held.append(workload.name)
    return " ".join(sorted(held))


CONTENTS = {
    "values": ("retention: 7d\nsuspend: true\n", ""),
    "broken values": ("# kind: Freeze\nimage: {tag: 1\n", ""),
    "list": ("- a\n- b\n", ""),
    "CI": ("jobs:\n  test:\n    steps:\n    - run: gitops-rollout validate\n" + ERROR, ""),
    "ConfigMap": (config("docs") + "data:\n  example: |\n    kind: Freeze\n" + ERROR, ""),
    "workload": (serving("new", extra=NAMED) + ERROR, ""),
    "template": ("{{- if .on }}\napiVersion: apps/v1\nkind: Deployment\n{{- end }}\n", ""),
    "foreign kind": ("apiVersion: example.com/v1\nkind: Freeze\n" + ERROR, ""),
    "unused policy": (policy("spare", "{steps: [{name: canary}]}") + ERROR, ""),
    "namesake": (rollout(namespace="search") + ERROR, ""),
    "values beside a policy": ("retention: 7d\n---\n" + rollout(), ""),
    "stray separator": (rollout(more="---\n  soak: 1h\n"), "chat"),
    "garbled workload": (rollout().replace("ms/", "ms"), "chat embed"),
    "half a namespace": (rollout().partition("ving")[0], ALL),
    "rollout": (rollout() + ERROR, "chat"),
    "refused rollout": (rollout(more="  suspended: true\n"), "chat"),
    "second document": (config("c", "search") + ERROR + "---\n" + rollout(), "chat"),
    "no separator": (config("c", "search") + rollout().replace("  namespace: serving\n", ""), "chat"),
    "wrong kind": (rollout().replace("RevisionRollout", "Canary"), "chat"),
    "confused kind": (rollout().replace("RevisionRollout", "RolloutPolicy"), "chat"),
    "no colon": (rollout().replace("kind:", "kind"), "chat"),
    "no version": (rollout().removeprefix(HEADER), "chat"),
    "no name": (rollout().replace("  name: own\n", ""), "chat"),
    "bare workload": (rollout().replace("ms/", ""), "chat"),
    "UTF-16": ((rollout() + ERROR).encode("utf-16"), "chat"),
    "UTF-16 without a byte-order mark": (rollout().encode("utf-16-le"), "chat"),
    "UTF-16 after UTF-8": (f"{config('c', 'search')}---\n".encode() + rollout().encode("utf-16"), "chat"),
    "List": (json.dumps({"apiVersion": "v1", "kind": "List", "items": [yaml.safe_load(rollout())]}), "chat"),
    "templated namespace": (rollout(namespace="{{ .ns }}"), "chat"),
    "no workload": (rollout().replace("workload", "wrokload"), "chat embed"),
    "conflict": (rollout(more="=======\n  workload: ms/embed\n>>>>>>> theirs\n"), "chat embed"),
    "copy of a policy": (policy("canary", "{"), "chat"),
    "folder policy": (FOR_FOLDER + ERROR, "rank"),
    "remains": ("spec: [\n", "rank"),
    "binary": (b"\0\xff\xfe", "rank"),
    "cut off": (HEADER[:18], ALL),
    "freeze": (freeze("reason: a: b"), ALL),
    "scoped freeze": (freeze("namespaces: [search]\n  reason: a: b"), "rank"),
    "refused freeze": (freeze("namespaces: [search]\n  until: soon"), "rank"),
    "broken scope": (freeze("namespaces: [search,"), ALL),
}


@pytest.mark.parametrize("case", CONTENTS)
def test_a_broken_file_holds_the_workloads_that_it_may_configure(repo, case):
    content, held = CONTENTS[case]
    assert find_held(repo, {"specs/b/file.yaml": content}) == held


@pytest.mark.parametrize(
    ("path", "held"), [("b/freeze.yaml", ALL), ("b/policies/x.yaml", "rank"), ("rollout.yaml", ALL)]
)
def test_a_broken_file_without_a_kind_is_judged_by_its_path(repo, path, held):
    assert find_held(repo, {f"specs/{path}": ERROR}) == held


def test_a_nearer_folder_policy_shields_its_workloads(repo):
    files = {"specs/all.yaml": FOR_FOLDER.replace("team", "all") + ERROR, "specs/a/team.yaml": FOR_FOLDER}
    assert find_held(repo, files) == "rank"


def test_an_oversized_file_is_searched(repo):
    reader = repo.reader()
    reader = replace(reader, parser=replace(reader.parser, limits=Limits(file_bytes=1000)))
    padding = "#\n" * 1000
    files = {"specs/x.yaml": padding + rollout(), "specs/y.yaml": padding + config("big")}
    assert find_held(repo, files, reader) == "chat"


@pytest.mark.parametrize(
    ("kustomization", "held"),
    [
        ("resources: [missing.yaml]", "embed"),
        ("resources: [../../base]", "chat embed"),
        ("resources: [../../base", "chat embed"),
        ("namespace: search\nresources: [../../base]", ""),
    ],
)
def test_a_failed_kustomization_is_judged_by_its_inputs(repo, kustomization, held):
    files = {
        "specs/c/kustomization.yaml": kustomization,
        "specs/c/own.yaml": rollout("embed"),
        "base/kustomization.yaml": "resources: [own.yaml]",
        "base/own.yaml": rollout(),
    }
    assert find_held(repo, files) == held


@pytest.mark.parametrize(
    ("declaration", "held"),
    [
        (release(), "chat"),
        (release() + ERROR, "chat"),
        (release("new"), ""),
        (release(namespace="search"), ""),
        (release(chart="/charts/plain") + "---\n" + rollout("embed"), ""),
    ],
)
def test_a_failed_release_is_judged_by_its_chart(repo, declaration, held):
    files = chart(own=rollout("{{ .Release.Name }}", "{{ .Release.Namespace }}"))
    files |= chart("charts/plain", serving=SERVING)
    assert find_held(repo, files | {"specs/release.yaml": declaration}) == held


def test_a_broken_route_holds_the_workload_that_names_it(repo):
    route = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: edge}\nspec: {"
    assert find_held(repo, {"specs/own.yaml": routed(route="edge"), "specs/route.yaml": route}) == "chat"


@pytest.mark.parametrize("spec", [CHAT, CHAT + "  typo: 1\n", CHAT + ERROR], ids=["valid", "refused", "held"])
@pytest.mark.parametrize(
    "files",
    [
        {"specs/canary.yaml": policy("canary", "{suspend: true}"), "specs/x.yaml": rollout() + ERROR},
        {"specs/canary.yaml": policy("canary", "{suspend: true, soak: soon}")},
        {"specs/x.yaml": rollout(more="  suspend: true\n  policyRef: missing\n")},
        {"specs/x.yaml": rollout(more="  suspend: true\n") + "---\n" + ERROR},
        {"specs/x.yaml": rollout(more="  suspend: true\n"), "specs/y.yaml": rollout()},
        {
            "specs/x.yaml": rollout(more="  policyRef: stop\n  typo: 1\n"),
            "specs/y.yaml": policy("stop", "{suspend: true}"),
        },
    ],
)
def test_a_legible_suspend_counts_whatever_else_is_broken(repo, spec, files):
    repo.write(FILES | files | {"specs/a/chat.yaml": spec})
    state = DesiredState(repo.read(), NO_PIPELINE)
    chat = state.for_workload(key("chat"))
    assert (chat.suspended, chat.policy, bool(chat.problems)) == (True, None, True)
    assert not state.for_workload(key("embed")).suspended
