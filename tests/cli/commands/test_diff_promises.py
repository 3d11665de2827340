"""`diff` reports good news only about what it has followed, and promises only what it knows."""

from pathlib import Path

import pytest
import yaml

from tests.cli.shell import run
from tests.cli.support.local_files import commit, settings
from tests.cli.support.own_repositories import application, changes, config_map, document, flux
from tests.cli.support.plain_servers import PROBE, server, website
from tests.reconcile.support.specs import serving

slow = pytest.mark.slow
ALL_CLEAR = "No model server restarts"
RESTART = [("chat", "RESTART", 4, 8)]
CUT_OFF = "Requests may no longer reach `chat`"
GATEWAY_API = "gateway.networking.k8s.io/v1"
SETTINGS = {"gitops-rollout.yaml": settings("name: prod")}


def chat_application(tag):
    return {"k8s/chat/app.yaml": application(path="llm"), "llm/chat.yaml": server(tag)}


@pytest.mark.parametrize("directory", [{}, {"recurse": True, "exclude": "chat/*"}], ids=len)
def test_an_application_that_a_folders_owner_does_not_read_is_followed(edit, directory):
    platform = {"platform.yaml": application(name="platform", path="k8s", directory=directory)}
    result = edit(platform | chat_application("v1"), chat_application("v2"))
    assert (changes(result), "No sync object" in result.out) == (RESTART, False)


def listed(*entries):
    return {
        "platform.yaml": application(name="platform", path="k8s"),
        "k8s/a.yaml": config_map(),
        "k8s/kustomization.yaml": "\n".join(["resources:", "- a.yaml", *entries]),
    }


def test_an_application_that_no_kustomization_lists_is_compared_with_a_doubt(edit):
    result = edit(listed() | chat_application("v1"), chat_application("v2"))
    assert (changes(result), "only if you apply that file" in result.out) == (RESTART, True)


def test_an_application_that_is_commented_out_is_only_named(headline):
    result = headline(listed("# - chat/app.yaml") | chat_application("v1"), chat_application("v2"))
    assert result == (0, f"{ALL_CLEAR}, unless you deploy `llm/chat.yaml`")


@slow
def test_an_application_that_leaves_its_list_is_removed(edit):
    result = edit(listed("- chat/app.yaml") | chat_application("v1"), listed())
    assert changes(result) == [("chat", "DELETED", 4, 8)]


@pytest.mark.parametrize(
    ("path", "write"),
    [
        ("llm/chat.yaml", lambda text: text.encode("utf-16-le")),
        ("llm/chat.yaml", lambda text: text.encode("utf-32")),
        (".llm/chat.yaml", str.encode),
    ],
    ids=["no byte-order mark", "UTF-32", "hidden"],
)
def test_a_manifest_that_cannot_be_read_is_not_compared(edit, path, write):
    file = Path(path)
    file.parent.mkdir()
    file.write_bytes(write(server()))
    edit({"app.yaml": application(path=file.parent.name)}, {})
    file.write_bytes(write(server("v2")))
    result = run("diff", "--exit-code", "-o", "json")
    assert (result.code, result.json["notCompared"]) == (4, [path])


def test_a_server_outside_the_pipelines_folders_is_named(headline):
    before = {**SETTINGS, "specs/a.yaml": serving("big"), "llm/a.yaml": server(), "web/a.yaml": website()}
    result = headline(before, {"llm/a.yaml": server("v2"), "web/a.yaml": website("v2")})
    assert result == (0, f"{ALL_CLEAR}, unless you deploy `llm/a.yaml`")


@pytest.mark.parametrize("recurse", [False, True])
def test_a_retired_server_alarms_only_if_a_sync_object_reads_it(headline, recurse):
    before = {
        "app.yaml": application(path="llm", directory={"recurse": recurse}),
        "llm/obsolete/a.yaml": server(),
    }
    code, line = headline(before, {"llm/obsolete/a.yaml": server("v2")})
    assert (code, line.endswith("unless you deploy `llm/obsolete/a.yaml`")) == (4 * recurse, not recurse)


def claim(mode):
    return document("v1", "PersistentVolumeClaim", "weights", spec={"accessModes": [mode]})


MOUNT = "volumes: [{name: a, persistentVolumeClaim: {claimName: weights}}]"
APART = (
    "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
    "[{topologyKey: node, labelSelector: {matchLabels: {app: %s}}}]}}"
)
NO_SURGE = "strategy: {rollingUpdate: {maxSurge: 0}}"
UPDATES = {
    "probe": ({}, "", "No downtime"),
    "startup probe": ({"engine": PROBE.replace("readiness", "startup")}, "", "No downtime"),
    "no probe": ({"engine": ""}, "", "Downtime is possible"),
    "open port": ({"engine": "readinessProbe: {tcpSocket: {port: 8000}}"}, "", "Downtime is possible"),
    "shared claim": ({"pod": MOUNT}, claim("ReadWriteMany"), "No downtime"),
    "own claim": ({"pod": MOUNT}, claim("ReadWriteOnce"), "Downtime is possible"),
    "unknown claim": ({"pod": MOUNT}, "", "Downtime is possible"),
    "host network": ({"pod": "hostNetwork: true"}, "", "Downtime is possible"),
    "host network without surge": ({"pod": "hostNetwork: true", "spec": NO_SURGE}, "", "No downtime"),
    "anti-affinity": ({"pod": APART % "chat"}, "", "Downtime is possible"),
    "anti-affinity to others": ({"pod": APART % "web"}, "", "No downtime"),
    "fixed node": ({"pod": "nodeName: a"}, "", "Downtime is possible"),
}


@pytest.mark.parametrize("case", UPDATES)
def test_no_downtime_is_promised_only_where_it_is_known(headline, case):
    fields, other, expected = UPDATES[case]
    before, after = ({"llm/a.yaml": server(tag, **{"engine": PROBE} | fields)} for tag in ("v1", "v2"))
    assert headline(before | {"storage/a.yaml": other}, after)[1].endswith(f"GPUs). {expected}")


def engine(port=8000, **fields):
    ports = f"ports: [{{name: http, containerPort: {port}}}]"
    return server(engine=f"{ports}\n        {PROBE.replace('8000', 'http')}", **fields)


def service(target=8000, port=80):
    ports = [{"name": "api", "port": port, "targetPort": target}]
    return document("v1", "Service", "api", spec={"selector": {"app": "chat"}, "ports": ports})


def route(*backends, port=80, listener="https"):
    rules = [{"backendRefs": [{"name": name, "port": port}]} for name in backends or ["api"]]
    parents = [{"name": "public", "namespace": "edge", "sectionName": listener}]
    return document(GATEWAY_API, "HTTPRoute", "web", spec={"parentRefs": parents, "rules": rules})


def ingress(**port):
    backend = {"service": {"name": "api", "port": port}}
    return document("networking.k8s.io/v1", "Ingress", "web", spec={"defaultBackend": backend})


def pool(port):
    spec = {"selector": {"matchLabels": {"app": "chat"}}, "targetPorts": [{"number": port}]}
    return document("inference.networking.k8s.io/v1", "InferencePool", "pool", spec=spec)


GATEWAY = document(GATEWAY_API, "Gateway", "public", "edge", spec={"listeners": [{"name": "https"}]})
WAY = {"pods": engine(), "service": service(), "route": route(), "gateway": GATEWAY}
EDITS = {
    "target port": ({}, {"service": service(8080)}, True),
    "target's name": ({}, {"service": service("grpc")}, True),
    "name for the number": ({}, {"service": service("http")}, False),
    "undeclared port": ({"pods": server()}, {"service": service(8080)}, True),
    "repair": ({"service": service(8080)}, {"service": service()}, False),
    "broken before": ({"service": service(8080)}, {"route": route("api", "api")}, False),
    "Service's port": ({}, {"service": service(port=81)}, True),
    "Service's port without a route": ({"route": ""}, {"service": service(port=81)}, True),
    "both ports": ({}, {"service": service(port=81), "route": route(port=81)}, False),
    "route's port": ({}, {"route": route(port=81)}, True),
    "one backend": ({"route": route("api", "api")}, {"route": route("api", "apj")}, True),
    "Ingress": ({"route": ingress(number=80)}, {"route": ingress(name="web")}, True),
    "Ingress by name": ({"route": ingress(number=80)}, {"route": ingress(name="api")}, False),
    "pool": ({"service": pool(8000)}, {"service": pool(8080)}, True),
    "listener": ({}, {"route": route(listener="http")}, True),
    "container's port": ({}, {"pods": engine(9000)}, True),
    "engine's option": ({}, {"pods": engine(args="[--port, '9000']")}, True),
}


def place(objects, pattern="{}/a.yaml"):
    return {pattern.format(name): content for name, content in objects.items()}


@pytest.mark.parametrize("case", EDITS)
def test_a_broken_link_between_clients_and_pods_raises_the_alarm(headline, case):
    before, after, is_broken = EDITS[case]
    code, line = headline(place(WAY | before), place(after))
    assert (code, line.startswith(CUT_OFF), "No downtime" in line) == (4 * is_broken, is_broken, False)


@pytest.mark.parametrize("case", ["target port", "route's port"])
@pytest.mark.parametrize("has_policy", [False, True])
def test_a_pipelines_links_are_followed_too(headline, case, has_policy):
    spec = {"workload": "Deployment/chat", "strategy": "Parallel", "renames": "Accepted"}
    policy = document("gitops-rollout.io/v1alpha1", "RevisionRollout", "chat", spec=spec)
    before = SETTINGS | place(WAY | {"policy": policy * has_policy}, "specs/{}.yaml")
    assert headline(before, place(EDITS[case][1], "specs/{}.yaml")) == (4, CUT_OFF)


def test_a_removed_gateway_cuts_off_the_server_beside_its_route(headline):
    assert headline(place(WAY, "llm/{}.yaml"), {"llm/gateway.yaml": None}) == (4, CUT_OFF)


def test_old_pods_get_no_requests_on_a_new_port(headline):
    code, line = headline(place(WAY), place({"pods": engine(9000), "service": service(9000)}))
    assert (code, line.startswith("`chat` restarts"), line.endswith("Downtime is possible")) == (
        4,
        True,
        True,
    )


BASES = {
    "cluster/apps.yaml": flux("./home"),
    "home/kustomization.yaml": "resources: [../base/chat]",
    "base/kustomization.yaml": "resources: [chat, wiki, blog]",
    **{f"base/{name}/kustomization.yaml": "resources: [a.yaml]" for name in ("chat", "wiki", "blog")},
    "base/chat/a.yaml": server(),
    "base/wiki/a.yaml": config_map(theme="dark"),
    "base/blog/a.yaml": config_map(),
}
WIKI = {"base/wiki/a.yaml": config_map(theme="light")}
NEW_IMAGE = {"base/chat/a.yaml": server("v2")}
DEPLOYED = {"cluster/apps.yaml": flux("./base"), "home/kustomization.yaml": "{}"}


@slow
@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ({}, WIKI, (0, [], [])),
        ({}, NEW_IMAGE, (4, RESTART, [])),
        ({"base/blog/a.yaml": website()}, NEW_IMAGE, (4, RESTART, [])),
        ({"base/blog/a.yaml": website()}, {"base/blog/a.yaml": config_map()}, (0, [], [])),
        (DEPLOYED, WIKI, (0, [], [])),
        (DEPLOYED, NEW_IMAGE, (4, [], ["base"])),
    ],
    ids=["wiki", "server", "sound list", "newly broken", "deployed wiki", "deployed server"],
)
def test_a_folder_that_does_not_build_alarms_only_for_its_own_servers(edit, before, after, expected):
    result = edit(BASES | before, after)
    assert (result.code, changes(result), result.json["notCompared"]) == expected


@slow
@pytest.mark.parametrize(("folder", "expected"), [("wiki", (0, [])), ("chat", (4, ["base"]))])
def test_a_remote_component_may_change_only_its_users(edit, folder, expected):
    user = {"resources": ["a.yaml"], "components": ["https://example.com/team/parts//one?ref=v1"]}
    before = BASES | DEPLOYED | {"base/blog/a.yaml": website()}
    result = edit(before, {f"base/{folder}/kustomization.yaml": yaml.safe_dump(user)})
    assert (result.code, result.json["notCompared"]) == expected


@slow
def test_a_patch_for_another_applications_remote_base_hides_no_server(edit):
    patched = {"resources": ["../wiki"], "patches": [{"patch": website()}]}
    before = (
        BASES
        | DEPLOYED
        | {
            "base/kustomization.yaml": "resources: [chat, blog]",
            "base/blog/kustomization.yaml": yaml.safe_dump(patched),
            "base/wiki/kustomization.yaml": "resources: [a.yaml, 'https://example.com/web.yaml']",
        }
    )
    assert changes(edit(before, NEW_IMAGE)) == RESTART


def with_source(paths, **fields):
    pipeline = {"source": {"url": "/s", "paths": paths}, "output": {"url": "/o"}, **fields}
    return {"gitops-rollout.yaml": yaml.safe_dump({"pipelines": [pipeline]})}


def test_each_side_is_read_with_its_own_paths(edit):
    before = {**with_source(["old"]), "old/a.yaml": serving("big"), **chat_application("v1")}
    after = {
        **with_source(["new"]),
        "old/a.yaml": None,
        "new/a.yaml": serving("big"),
        **chat_application("v2"),
    }
    assert changes(edit(before, after)) == RESTART


def test_the_base_branch_reads_a_pull_requests_namespace_but_not_its_relaxations(edit):
    plain = serving().replace("  namespace: serving\n", "")
    edit({**with_source(["specs"]), "specs/a.yaml": plain}, {})
    odd = serving("odd").replace("spec:\n", "spec:\n  fancy: 1\n", 1)
    commit(
        Path.cwd(),
        with_source(["specs"], defaultNamespace="ai", knownFields=["spec.fancy"]) | {"specs/b.yaml": odd},
    )
    Path("gitops-rollout.yaml").write_text(with_source(["specs"])["gitops-rollout.yaml"])
    result = run("diff", "HEAD~", "HEAD", "-o", "json")
    assert ({verdict for _, verdict, *_ in changes(result)}, result.code) == ({"NEW", "DELETED"}, 3)
    assert changes(run("diff", "HEAD~", "HEAD", "-n", "ai", "-o", "json")) == []
