"""`diff` compares pass-through objects semantically, in every output format."""

from base64 import b64encode

import jsonpatch
import pytest

from tests.reconcile.support.specs import config, serving
from tests.source.passthrough.manifests import RBAC, manifest, route, service


def deployment(container):
    spec = f"spec: {{template: {{spec: {{containers: [{{name: main, {container}}}]}}}}}}"
    return manifest("apps/v1", "Deployment", "picker", spec)


@pytest.mark.parametrize("form", ["text", "markdown", "jsonpatch"])
def test_removed_service_and_route_are_named_and_fail_the_check(diff, form):
    ran = diff(serving() + service() + route(), serving(), "-o", form, "--exit-code")
    assert ran.code == 4
    assert "NO_CHANGE" not in ran.out
    assert "Service/chat -n serving" in ran.out + ran.err
    assert "HTTPRoute/chat -n serving" in ran.out + ran.err


def test_json_lists_added_changed_and_removed_objects(diff):
    binding = manifest(RBAC, "ClusterRoleBinding", "admin", namespace="")
    objects = diff(config() + service(), config(value="two") + binding, "-o", "json").json["objects"]
    assert [(entry["kind"], entry["namespace"], entry["change"]) for entry in objects] == [
        ("ClusterRoleBinding", "", "ADDED"),
        ("ConfigMap", "serving", "CHANGED"),
        ("Service", "serving", "REMOVED"),
    ]
    assert objects[1]["changes"] == [{"path": "data/a", "old": "one", "new": "two", "note": ""}]


def test_added_and_changed_objects_do_not_fail_the_check(diff):
    assert diff(config(), config(value="two") + service(), "--exit-code").code == 0


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (config(), manifest("v1", "ConfigMap", "notes", "# moved\ndata:\n  a: one\nbinaryData: {}")),
        (service(), service(extra="type: ClusterIP, externalIPs: []").replace("80", "80, protocol: TCP")),
        (deployment("resources: {limits: {cpu: 1}}"), deployment("resources: {limits: {cpu: 1000m}}")),
        (
            manifest("v1", "Secret", "s", "stringData: {a: b}"),
            manifest("v1", "Secret", "s", "type: Opaque\ndata: {a: Yg==}"),
        ),
        (
            manifest("v1", "ConfigMap", "a", namespace=""),
            manifest("v1", "ConfigMap", "a", namespace="default"),
        ),
    ],
)
def test_another_spelling_is_no_change(diff, old, new):
    assert diff(old, new, "-o", "json").json["objects"] == []


def test_a_rule_that_allows_everything_differs_from_no_rule(diff):
    old, new = (
        manifest("networking.k8s.io/v1", "NetworkPolicy", "all", f"spec: {{ingress: {rules}}}")
        for rules in ("[]", "[{}]")
    )
    assert "spec/ingress: (none) → [{}]" in diff(old, new).out


@pytest.mark.parametrize("form", ["text", "json", "markdown", "jsonpatch"])
def test_secret_values_are_never_shown(diff, form):
    old, new = (
        manifest("v1", "Secret", "s", f"stringData: {{note: {word}}}") for word in ("apple", "cherry")
    )
    ran = diff(old, new, "-o", form)
    shown = ran.out + ran.err
    assert "secrets: true" in shown
    assert [
        word for word in ("apple", "cherry") if word in shown or b64encode(word.encode()).decode() in shown
    ] == []


def test_credentials_in_other_objects_are_masked(diff):
    old, new = (
        deployment(f"args: [--api-key, {word}], env: [{{name: HF_TOKEN, value: {word}}}]")
        for word in ("apple1234", "cherry1234")
    )
    out = diff(old, new, "--all").out
    assert "containers[main]/args[1]" in out
    assert "containers[main]/env[HF_TOKEN]/value" in out
    assert "1234" not in out


def test_a_long_text_is_cut_to_its_changed_part(diff):
    old, new = (config(value=f"{'x' * 500} {word} {'y' * 500}") for word in ("one", "two"))
    (line,) = [line for line in diff(old, new).out.splitlines() if "data/a" in line]
    assert ("one" in line, "two" in line, len(line) < 200) == (True, True, True)


def test_the_patch_of_an_object_applies(diff):
    patch = diff(config(), config(value="two"), "-o", "jsonpatch").json
    assert jsonpatch.apply_patch({"data": {"a": "one"}}, patch) == {"data": {"a": "two"}}


def test_the_patch_of_one_workload_stays_a_list(diff):
    ran = diff(serving() + "---\n" + config(), serving() + "---\n" + config(value="two"), "-o", "jsonpatch")
    assert (ran.json, ran.err.strip()) == ([], "ConfigMap/notes -n serving: CHANGED")


@pytest.mark.parametrize("new", ["kind: [", service() + service()], ids=["unreadable", "duplicate"])
def test_a_refused_file_is_no_removal(diff, new):
    ran = diff(service(), new, "-o", "json")
    assert (ran.code, ran.json["objects"]) == (3, [])
