"""An edit that would cut off the serving pods rolls out with its revision. Any other goes out at once."""

import json
from base64 import b64encode

import pytest
import yaml

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.workloads.changes.references import produced_object
from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.routes import open_step
from tests.reconcile.support.services import (
    GRAPH,
    SERVING,
    graph,
    merge_until,
    model_serving,
    rollout,
    selected,
    service,
)
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow

APP = {"app": "chat"}
ROUTED = rollout(SERVING, "Service/chat")
UNROUTED = rollout(SERVING, None)
DEFERRED = "EDIT_DEFERRED"
HELD = "SELECTS_NEW_PODS_ONLY"


def chat(tag=1, port=8000, key="token", **labels):
    value = yaml.safe_load(model_serving(f"engine:{tag}", replicas=2, **APP, **labels))
    (container,) = value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"]
    container["ports"] = [{"containerPort": port}]
    container["env"] = [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "chat", "key": key}}}]
    return yaml.safe_dump(value)


def thing(api_version, kind, **fields):
    metadata = {"name": "chat", "namespace": "serving"}
    return yaml.safe_dump({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields})


def leading_to(port, **spec):
    return service(APP, ports=[{"port": 80, "targetPort": port}], **spec)


def commit(world, **files):
    world.commit({f"specs/{name}.yaml": text for name, text in files.items()})
    return world.poll()


def start(world, **files):
    commit(world, **{"chat": chat(), "service": leading_to(8000), "policy": ROUTED} | files)
    world.settle()


def read(world, kind):
    return yaml.safe_load(world.read(f"rollouts/serving/_others/{kind}-chat.yaml"))


def target(world):
    return read(world, "service")["spec"]["ports"][0]["targetPort"]


def merge_with_open_port(world, until=lambda: False):
    """Merge the gates, and check after each that the Service leads to the port of the pods it selects."""
    world.settle()
    while True:
        assert (set(selected(world, "chat")), target(world)) in (({"1"}, 8000), ({"2"}, 8080))
        if until() or not open_step(world):
            return
        world.merge()
        world.settle()


def test_port_moves_with_the_traffic_through_an_abort_a_retry_and_a_rollback(world):
    start(world)
    assert DEFERRED in codes(commit(world, chat=chat(2, 8080), service=leading_to(8080, type="NodePort")))
    assert read(world, "service")["spec"]["type"] == "NodePort"
    gate = gitrepo.git(world.output, "log", "-1", "--format=%B", *world.gates())
    assert "spec.ports in Service chat" in gate

    merge_with_open_port(world, until=lambda: target(world) == 8080)
    for command, port in (
        (Command.ABORT, 8000),
        (Command.RETRY, 8080),
        (Command(CommandKind.ROLLBACK), 8000),
    ):
        assert target(world) != port
        world.poll(command)
        merge_with_open_port(world)
        assert target(world) == port


def test_revert_in_mid_rollout_keeps_the_port_of_the_serving_candidate(world):
    start(world)
    commit(world, chat=chat(2, 8080), service=leading_to(8080))
    merge_until(world, "drained", "chat")
    commit(world, chat=chat(), service=leading_to(8000))
    merge_with_open_port(world)
    assert target(world) == 8000
    assert DEFERRED not in codes(commit(world, chat=chat() + "# again"))


@pytest.mark.parametrize(
    "spec", [chat(2, 8080).replace("replicas: 2", "replicas: -2"), "{"], ids=["invalid", "unreadable"]
)
def test_port_waits_for_a_spec_that_is_refused(world, spec):
    start(world)
    commit(world, chat=spec, service=leading_to(8080))
    assert target(world) == 8000
    commit(world, chat=chat(2, 8080))
    assert target(world) == 8000


def test_port_without_a_revision_goes_out_at_once(world):
    start(world)
    commit(world, service=leading_to(8080))
    assert target(world) == 8080


def test_clients_of_the_old_and_the_new_service_port_reach_stable(world):
    start(world, service=service(APP, type="NodePort", ports=[{"port": 8000, "nodePort": 30000}]))
    commit(
        world,
        chat=chat(2, 8080),
        service=service(APP, type="NodePort", ports=[{"port": 8080, "nodePort": 30000}]),
    )
    for _ in range(2):
        assert read(world, "service")["spec"]["ports"] == [
            {"name": "port-8080", "port": 8080, "targetPort": 8000, "nodePort": 30000},
            {"name": "port-8000", "port": 8000},
        ]
        world.settle()


def test_port_holds_steps_without_a_route_until_the_advised_route_is_written(world):
    start(world, policy=UNROUTED)
    assert HELD in codes(commit(world, chat=chat(2, 8080), service=leading_to(8080)))
    assert (target(world), world.gates()) == (8000, [])
    commit(world, policy=ROUTED)
    merge_with_open_port(world)
    assert target(world) == 8080


def test_port_moves_with_the_only_gate_of_an_update_in_place(world):
    start(world, policy="")
    commit(world, chat=chat(2, 8080), service=leading_to(8080))
    merge_with_open_port(world, until=lambda: target(world) == 8080)
    assert target(world) == 8080
    world.poll(Command.ABORT)
    assert target(world) == 8000


def test_selector_without_a_route_covers_both_revisions(world):
    start(world, chat=chat(version="v1"), service=service(APP | {"version": "v1"}), policy=UNROUTED)
    commit(world, chat=chat(2, version="v2"), service=service(APP | {"version": "v2"}))
    assert selected(world, "chat") == {"1": 2}
    journey = [pods for _, pods in merge_until(world, "complete", "chat")]
    assert all(sum(pods.values()) >= 2 for pods in journey)
    assert read(world, "service")["spec"]["selector"] == APP | {"version": "v2"}


def admitting(port, version, *clients):
    peers = [{"podSelector": {"matchLabels": {"app": client}}} for client in clients]
    spec = {
        "podSelector": {"matchLabels": APP | {"version": version}},
        "ingress": [{"from": peers, "ports": [{"port": port}]}],
    }
    return thing("networking.k8s.io/v1", "NetworkPolicy", spec=spec)


def test_network_policy_keeps_admitting_to_stable_but_drops_a_client_at_once(world):
    start(world, chat=chat(version="v1"), network=admitting(8000, "v1", "proxy", "batch"))
    tighter = admitting(8080, "v2", "proxy")
    commit(world, chat=chat(2, 8080, version="v2"), service=leading_to(8080), network=tighter)

    spec = read(world, "networkpolicy.networking.k8s.io")["spec"]
    assert spec["podSelector"]["matchExpressions"][0]["values"] == ["v1", "v2"]
    (rule,) = spec["ingress"]
    assert (len(rule["from"]), rule["ports"]) == (1, [{"port": 8080}, {"port": 8000}])
    merge_with_open_port(world)
    assert read(world, "networkpolicy.networking.k8s.io") == yaml.safe_load(tighter)


def secret(**data):
    return thing("v1", "Secret", stringData=data)


def test_renamed_key_stays_for_stable_while_other_keys_change_at_once(world):
    world.configure(secrets=True)
    start(world, secret=secret(token="first-value", rotated="a", revoked="a"))
    commit(world, chat=chat(2, key="new"), secret=secret(new="second-value", rotated="b"))
    world.poll(Command.ABORT)
    assert read(world, "secret")["stringData"] == {
        "token": "first-value",
        "new": "second-value",
        "rotated": "b",
    }
    assert "first-value" not in world.read("rollouts/serving/chat/rollout.yaml")
    commit(world, secret=secret(new="second-value", token=""))
    assert read(world, "secret")["stringData"] == {"new": "second-value", "token": ""}


def test_revoked_key_goes_at_once_during_an_unrelated_rollout(world):
    world.configure(secrets=True)
    start(world, secret=secret(token="a", other="a"))
    commit(world, chat=chat(2), secret=secret(other="a"))
    assert read(world, "secret")["stringData"] == {"other": "a"}


def encrypted(*keys):
    value = "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]"
    return thing(
        "v1", "Secret", stringData=dict.fromkeys(keys, value), sops={"mac": value, "version": "3.9.0"}
    )


def test_renamed_key_of_an_encrypted_secret_holds_until_both_keys_are_written(world):
    start(world, secret=encrypted("token"))
    assert HELD in codes(commit(world, chat=chat(2, key="new"), secret=encrypted("new")))
    assert (read(world, "secret"), world.gates()) == (yaml.safe_load(encrypted("token")), [])
    commit(world, secret=encrypted("token", "new"))
    assert (read(world, "secret")["stringData"].keys(), open_step(world)) == ({"token", "new"}, "50pct")


def subsets(**versions):
    listed = [{"name": name, "labels": {"version": version}} for name, version in versions.items()]
    return thing("networking.istio.io/v1", "DestinationRule", spec={"host": "chat", "subsets": listed})


def sending_to(subset):
    rules = [{"route": [{"destination": {"host": "chat.serving.svc.cluster.local", "subset": subset}}]}]
    return thing("networking.istio.io/v1", "VirtualService", spec={"hosts": ["chat"], "http": rules})


@pytest.mark.parametrize(
    ("edit", "used"), [({"rule": subsets(blue="v2")}, 0), ({"route": sending_to("green")}, 1)]
)
def test_istio_subset_holds_the_rollout_and_then_covers_both_revisions(world, edit, used):
    def read_labels():
        return read(world, "destinationrule.networking.istio.io")["spec"]["subsets"][used]["labels"]

    start(world, chat=chat(version="v1"), rule=subsets(blue="v1", green="v2"), route=sending_to("blue"))
    report = commit(world, chat=chat(2, version="v2"))
    assert ("LAST_PODS_SELECTED" in codes(report), world.gates()) == (True, [])
    assert "GRAPH_RENAMED" not in [warning.code for warning in report.warnings]
    commit(world, **edit)
    assert read_labels() == {}
    merge_until(world, "complete", "chat")
    assert read_labels() == {"version": "v2"}


@pytest.mark.parametrize(
    ("policy", "code"), [(ROUTED, DEFERRED), (UNROUTED, HELD)], ids=["routed", "unrouted"]
)
def test_diff_foretells_it(tmp_path, policy, code):
    for port in (8000, 8080):
        (tmp_path / str(port)).mkdir()
        (tmp_path / f"{port}/all.yaml").write_text("---\n".join([chat(port=port), leading_to(port), policy]))
    result = run("diff", tmp_path / "8000", tmp_path / "8080", "-o", "json")
    assert code in result.out
    assert "rolls out with ms/chat" in result.json["objects"][0]["note"]


def with_proxy(tag, port):
    value = yaml.safe_load(chat(tag))
    pod = value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]
    pod["containers"].append({"name": "proxy", "image": "proxy:1", "ports": [{"containerPort": port}]})
    return yaml.safe_dump(value)


@pytest.mark.parametrize("strategy", ["Parallel", "InPlace"])
def test_gateway_reaches_each_revision_on_the_port_of_its_proxy(world, strategy):
    spec = {"parentRefs": [{"name": "edge"}], "rules": [{"backendRefs": [{"name": "chat", "port": 80}]}]}
    policy = yaml.safe_load(rollout(SERVING, "chat", strategy=strategy, gateway={"backend": "Service"}))
    if strategy == "InPlace":
        del policy["spec"]["renames"]
        policy["spec"]["adopt"] = {"revisionLabel": {"key": "modelserving.volcano.sh/revision", "value": "a"}}
    files = {
        "route": thing("gateway.networking.k8s.io/v1", "HTTPRoute", spec=spec),
        "policy": yaml.safe_dump(policy),
    }
    start(world, chat=with_proxy(1, 4180), service=leading_to(4180), **files)
    merge_until(world, "", "chat")
    (report,) = commit(world, chat=with_proxy(2, 4190), service=leading_to(4190)).workloads
    ports = {report.state.stable: 4180, report.state.offered: 4190}
    while open_step(world):
        world.merge()
        (report,) = world.poll().workloads
        assert {(pool.revision, pool.port) for pool in report.state.routed.pools} <= ports.items()
        if report.state.candidate:
            assert target(world) == (4190 if report.state.published.traffic_percent > 50 else 4180)
        world.settle()  # the gate `drained` opens only after a wait
    assert ports[report.state.stable] == target(world) == 4190


def test_port_of_a_graphs_frontend_moves_with_the_traffic(world):
    def listening_on(tag, port):
        value = yaml.safe_load(graph(f"engine:{tag}", **APP))
        frontend, worker = (component["podTemplate"] for component in value["spec"]["components"])
        del worker["metadata"]
        frontend["spec"]["containers"][0]["ports"] = [{"name": "http", "containerPort": port}]
        return yaml.safe_dump(value)

    start(world, chat=listening_on(1, 8000), policy=rollout(GRAPH, "Service/chat"))
    commit(world, chat=listening_on(2, 8080), service=leading_to(8080))
    merge_with_open_port(world)
    assert target(world) == 8080


def test_edit_stays_deferred_in_passes_that_skip_its_workload(world):
    world.configure(secrets=True)
    start(world, secret=secret(token="a"))
    commit(world, chat=chat(2, 8080, "new"), service=leading_to(8080), secret=secret(new="a"))
    world.poll(Command.ABORT)
    world.settle()
    assert not commit(world, notes=thing("v1", "ConfigMap")).workloads
    assert (target(world), read(world, "secret")["stringData"].keys()) == (8000, {"token", "new"})


def test_refused_spec_defers_no_edit_of_another_applications_service(world):
    start(world, policy="", service=service({"app": "database"}))
    commit(world, chat="{", service=service({"app": "database"}, ports=[{"port": 80, "targetPort": 5432}]))
    assert target(world) == 5432


def test_repair_of_a_service_does_not_wait_for_a_pending_revision(world):
    def on_default_port(tag):
        return chat(tag).replace("engine:", "vllm/vllm-openai:").replace("- containerPort: 8000", "  []")

    start(world, policy="", chat=on_default_port(1), service=leading_to(9999))
    commit(world, chat=on_default_port(2), service=leading_to(8000))
    assert (target(world), open_step(world)) == (8000, "all")


def test_network_policy_keeps_the_port_of_a_dropped_proxy_and_opens_no_way_past_it(world):
    def allowing(port):
        spec = {"podSelector": {}, "ingress": [{"ports": [{"port": port}]}]}
        return thing("networking.k8s.io/v1", "NetworkPolicy", spec=spec)

    start(world, chat=with_proxy(1, 4180), service=leading_to(4180), network=allowing(4180))
    commit(world, chat=chat(2, 8080), network=allowing(8080))
    (rule,) = read(world, "networkpolicy.networking.k8s.io")["spec"]["ingress"]
    assert rule["ports"] == [{"port": 8080}, {"port": 4180}]


def reading_all(tag, reference="secretRef", *args):
    value = yaml.safe_load(chat(tag))
    (container,) = value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"]
    container |= {"env": [], "envFrom": [{reference: {"name": "chat"}}], "args": [*args]}
    return yaml.safe_dump(value)


def sealed(**data):
    return thing("bitnami.com/v1alpha1", "SealedSecret", spec={"encryptedData": data})


def external(template=None, store="vault", **data):
    entries = [{"secretKey": key, "remoteRef": {"key": value}} for key, value in data.items()]
    spec = {"secretStoreRef": {"name": store}, "data": entries}
    spec |= {"target": {"template": {"data": template}}} if template else {}
    return thing("external-secrets.io/v1", "ExternalSecret", spec=spec)


def is_published(world, manifest):
    value = yaml.safe_load(manifest)
    kind = f"{value['kind'].lower()}.{value['apiVersion'].rpartition('/')[0]}".rstrip(".")
    path = f"rollouts/{value['metadata']['namespace']}/_others/{kind}-chat.yaml"
    published = json.loads(json.dumps(yaml.safe_load(world.read(path))))
    return published | {"metadata": value["metadata"]} == json.loads(json.dumps(value))


def list_produced(world):
    paths = (path for path in world.tree() if "/_others/" in path and "secret." in path)
    return sorted(produced_object(yaml.safe_load(world.read(path)))[1] for path in paths)


@pytest.mark.parametrize(
    ("api_version", "kind", "field"),
    [
        ("external-secrets.io/v1", "ExternalSecret", "target"),
        ("secrets.hashicorp.com/v1beta1", "VaultStaticSecret", "destination"),
    ],
)
def test_secret_outlives_the_edit_that_renames_it_until_no_revision_needs_it(world, api_version, kind, field):
    def rename(name, tag):
        pods = chat(tag).replace(
            "key: token\n                  name: chat", f"key: token\n                  name: {name}"
        )
        return {"secret": thing(api_version, kind, spec={field: {"name": name}}), "chat": pods}

    start(world, **rename("first", 1), policy=rollout(SERVING, "Service/chat", rollbackWindow=0))
    assert DEFERRED in codes(commit(world, **rename("second", 2)))
    world.merge()
    world.poll(Command.ABORT)
    world.settle()
    assert list_produced(world) == ["first", "second"]

    commit(world, **rename("third", 3))
    merge_until(world, None, "chat")
    assert (set(selected(world, "chat")), list_produced(world)) == ({"3"}, ["third"])


def encrypt(value, run=0):
    """Return a ciphertext with the value's length, as SOPS does. Each run of `sops encrypt` gives another."""
    data, iv = (b64encode(part.encode()).decode() for part in (value, str(run)))
    return f"ENC[AES256_GCM,data:{data},iv:{iv},tag:YQ==,type:str]"


def sops_secret(*names, keys=("token",), value="a", field="secretTemplates"):
    entries = [{"name": name, "stringData": dict.fromkeys(keys, encrypt(value))} for name in names]
    sops = {"mac": encrypt(value), "version": "3.9.0"}
    return thing("isindir.github.com/v1alpha3", "SopsSecret", spec={field: entries}, sops=sops)


def reading(name, tag):
    reference = "key: token\n                  name: "
    return chat(tag).replace(f"{reference}chat", reference + name)


def list_sops_names(world, field="secretTemplates"):
    published = (yaml.safe_load(world.read(path)) for path in world.tree() if "/_others/sopssecret" in path)
    return sorted(entry["name"] for value in published for entry in value["spec"][field])


NO_WINDOW = rollout(SERVING, "Service/chat", rollbackWindow=0)


@pytest.mark.parametrize("write", [str, encrypt], ids=["plain", "encrypted"])
def test_secret_outlives_the_edit_of_a_sops_secret_that_renames_it(world, write):
    def rename(name, tag):
        return {"secret": sops_secret(write(name), write("unrelated")), "chat": reading(name, tag)}

    start(world, **rename("first", 1), policy=NO_WINDOW)
    found = codes(commit(world, **rename("second", 2)))
    assert (DEFERRED in found, "NAMES_ABSENT" in found) == (True, False)
    world.merge()
    world.poll(Command.ABORT)
    world.settle()
    assert list_sops_names(world) == sorted(map(write, ["first", "second", "unrelated"]))

    commit(world, **rename("seventh", 3))
    merge_until(world, None, "chat")
    assert set(selected(world, "chat")) == {"3"}
    assert list_sops_names(world) == sorted(map(write, ["seventh", "unrelated"]))


def test_revert_of_an_encrypted_name_removes_the_copy_that_would_block_rotations(world):
    original = {"chat": reading("first", 1), "secret": sops_secret(encrypt("first"))}
    start(world, **original)
    commit(world, chat=reading("second", 2), secret=sops_secret(encrypt("second")))
    assert len(list_sops_names(world)) == 2
    commit(world, **original)
    world.settle()
    assert list_sops_names(world) == [encrypt("first")]


@pytest.mark.parametrize("field", ["secretTemplates", "secret_templates"])
def test_sops_secret_keeps_only_the_entries_that_unchanged_pods_need(world, field):
    start(world, secret=sops_secret("chat", "revoked", field=field))
    commit(world, secret=sops_secret("next", field=field))
    world.settle()
    assert list_sops_names(world, field) == ["chat", "next"]
    commit(world, secret=sops_secret("chat", field=field))
    assert list_sops_names(world, field) == ["chat"]


@pytest.mark.parametrize("write", [str, encrypt], ids=["plain", "encrypted"])
def test_removed_sops_secret_stays_while_a_revision_needs_its_secret(world, write):
    start(world, chat=reading("first", 1), secret=sops_secret(write("first")), policy=NO_WINDOW)
    renamed = sops_secret(write("second")).replace("name: chat", "name: other")
    commit(world, chat=reading("second", 2), secret=renamed)
    assert list_sops_names(world) == sorted(map(write, ["first", "second"]))
    merge_until(world, None, "chat")
    assert list_sops_names(world) == [write("second")]


def test_encrypted_name_of_the_same_length_holds_until_both_entries_are_written(world):
    old, new = encrypt("key-1"), encrypt("key-2")
    start(world, chat=reading("key-1", 1), secret=sops_secret(old))
    assert HELD in codes(commit(world, chat=reading("key-2", 2), secret=sops_secret(new)))
    world.settle()
    assert (list_sops_names(world), world.gates()) == ([old], [])
    commit(world, secret=sops_secret(old, new))
    assert (list_sops_names(world), open_step(world)) == ([old, new], "50pct")


@pytest.mark.parametrize("tag", [1, 2], ids=["alone", "with-new-pods"])
@pytest.mark.parametrize("name", ["chat", encrypt("chat")], ids=["plain", "encrypted"])
def test_sops_secret_that_is_encrypted_again_goes_out_at_once(world, name, tag):
    start(world, secret=sops_secret(name))
    rotated = sops_secret(encrypt("chat", run=1), value="b")
    assert {HELD, DEFERRED}.isdisjoint(codes(commit(world, chat=chat(tag), secret=rotated)))
    assert (is_published(world, rotated), len(list_sops_names(world))) == (True, 1)


def test_possible_rename_in_mid_rollout_waits_for_its_end_and_does_not_hold_it(world):
    before = sops_secret(encrypt("key-1"), encrypt("key-2"))
    start(world, chat=reading("key-1", 1), secret=before)
    commit(world, chat=reading("key-2", 2))
    world.merge()
    world.settle()
    rotated = sops_secret(encrypt("key-1", run=1), encrypt("key-2", run=1), value="b")
    assert DEFERRED in codes(commit(world, secret=rotated))
    assert is_published(world, before)
    merge_until(world, None, "chat")
    assert (set(selected(world, "chat")), is_published(world, rotated)) == ({"2"}, True)


@pytest.mark.parametrize("name", ["chat", encrypt("chat")], ids=["plain", "encrypted"])
def test_renamed_key_of_a_sops_secret_holds_until_both_keys_are_written(world, name):
    start(world, secret=sops_secret(name))
    assert HELD in codes(commit(world, chat=chat(2, key="new"), secret=sops_secret(name, keys=["new"])))
    assert (is_published(world, sops_secret(name)), world.gates()) == (True, [])
    both = sops_secret(name, keys=["token", "new"])
    commit(world, secret=both)
    assert (is_published(world, both), open_step(world)) == (True, "50pct")


@pytest.mark.parametrize("write", [sealed, external])
def test_named_key_of_a_generated_secret_stays_through_an_abort(world, write):
    start(world, secret=write(token="a", revoked="b"))
    commit(world, chat=chat(2, key="new"), secret=write(new="c"))
    world.poll(Command.ABORT)
    world.settle()
    assert is_published(world, write(new="c", token="a"))


@pytest.mark.parametrize(
    ("before", "after", "advised"),
    [
        (
            external({"token": "{{ .token }}"}, token="a"),
            external({"new": "{{ .token }}"}, token="a"),
            external({"token": "{{ .token }}", "new": "{{ .token }}"}, token="a"),
        ),
        (external(token="a"), external(store="aws", new="b"), external(store="aws", new="b", token="b")),
    ],
    ids=["template", "store"],
)
def test_key_that_cannot_be_copied_holds_until_both_keys_are_written(world, before, after, advised):
    start(world, secret=before)
    assert HELD in codes(commit(world, chat=chat(2, key="new"), secret=after))
    assert (is_published(world, before), world.gates()) == (True, [])
    commit(world, secret=advised)
    assert (is_published(world, advised), open_step(world)) == (True, "50pct")


@pytest.mark.parametrize("write", [secret, sealed, external])
def test_key_renamed_under_env_from_stays_until_its_value_is_revoked(world, write):
    world.configure(secrets=True)
    start(world, chat=reading_all(1), secret=write(OLD="a", REVOKED="b", ADMIN="c", USER="c"))
    commit(world, chat=reading_all(2), secret=write(NEW="a", ADDED="d", USER="c"))
    world.poll(Command.ABORT)
    world.settle()
    assert is_published(world, write(NEW="a", ADDED="d", USER="c", OLD="a"))
    commit(world, secret=write(NEW="rotated"))
    assert is_published(world, write(NEW="rotated"))


def test_variable_in_the_arguments_names_a_key_of_env_from(world):
    start(world, chat=reading_all(1, "secretRef", "$(OLD)"), secret=sealed(OLD="a"))
    commit(world, chat=reading_all(2, "secretRef", "$(NEW)"), secret=sealed(NEW="resealed"))
    assert is_published(world, sealed(NEW="resealed", OLD="a"))


def test_config_map_key_renamed_under_env_from_stays_whatever_its_new_value(world):
    def config(**data):
        return thing("v1", "ConfigMap", data=data)

    world.configure(config_maps=ConfigMapMode.UNVERSIONED)
    start(world, chat=reading_all(1, "configMapRef"), config=config(SECONDS="60"))
    commit(world, chat=reading_all(2, "configMapRef"), config=config(MINUTES="1"))
    world.settle()
    assert is_published(world, config(MINUTES="1", SECONDS="60"))


def authorizing(*ports, clients=("proxy",), field="ports", action="ALLOW", **labels):
    rule = {
        "from": [{"source": {"namespaces": [*clients]}}],
        "to": [{"operation": {field: [*map(str, ports)]}}],
    }
    spec = {"selector": {"matchLabels": APP | labels}, "action": action, "rules": [rule]}
    return thing("security.istio.io/v1", "AuthorizationPolicy", spec=spec)


def denying_others(*ports):
    return authorizing(*ports, field="notPorts", action="DENY")


def without_mtls(*ports):
    spec = {"selector": {"matchLabels": APP}, "portLevelMtls": {port: {"mode": "DISABLE"} for port in ports}}
    return thing("security.istio.io/v1", "PeerAuthentication", spec=spec)


def calling(*ports, namespace="serving", **labels):
    peer = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}
    peer |= {"podSelector": {"matchLabels": labels}} if labels else {}
    spec = {"podSelector": {}, "egress": [{"to": [peer], "ports": [{"port": port} for port in ports]}]}
    metadata = {"name": "chat", "namespace": "clients"}
    return thing("networking.k8s.io/v1", "NetworkPolicy", metadata=metadata, spec=spec)


@pytest.mark.parametrize("write", [authorizing, denying_others, without_mtls, calling])
def test_policy_has_both_ports_until_the_old_pods_are_gone(world, write):
    start(world, access=write(8000, 22))
    commit(world, chat=chat(2, 8080), service=leading_to(8080), access=write(8080))
    assert is_published(world, write(8080, 8000))
    world.poll(Command.ABORT)
    world.settle()
    assert not commit(world, notes=thing("v1", "ConfigMap")).workloads
    assert is_published(world, write(8080, 8000))
    commit(world, access=write(8080, 23))
    assert is_published(world, write(8080, 23, 8000))
    world.poll(Command.RETRY)
    merge_with_open_port(world)
    assert is_published(world, write(8080, 23))


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (authorizing(8000, clients=("proxy", "batch")), authorizing(8080), authorizing(8080, 8000)),
        ("", authorizing(8080), authorizing(8080, 8000)),
        (authorizing(9090), authorizing(8080), None),
        (authorizing(8000, app="other"), authorizing(8080, app="other"), None),
        (calling(8000, namespace="other", **APP), calling(8080, namespace="other", **APP), None),
        (calling(8000, app="other"), calling(8080, app="other"), None),
    ],
    ids=["dropped-client", "new-policy", "closed-port", "other-subject", "other-namespace", "other-peer"],
)
def test_policy_keeps_only_the_access_that_stable_needs(world, before, after, expected):
    start(world, access=before)
    commit(world, chat=chat(2, 8080), service=leading_to(8080), access=after)
    assert is_published(world, expected or after)


def test_egress_from_another_namespace_keeps_the_label_of_stable(world):
    start(world, chat=chat(version="v1"), access=calling(8000, version="v1", **APP))
    commit(world, chat=chat(2, version="v2"), access=calling(8000, version="v2", **APP))
    policy = yaml.safe_load(world.read("rollouts/clients/_others/networkpolicy.networking.k8s.io-chat.yaml"))
    assert policy["spec"]["egress"][0]["to"][-1]["podSelector"]["matchExpressions"][0]["values"] == [
        "v1",
        "v2",
    ]
    assert "NetworkPolicy clients/chat" in gitrepo.git(
        world.output, "log", "-1", "--format=%B", *world.gates()
    )


def linkerd_server(port):
    return thing(
        "policy.linkerd.io/v1beta3", "Server", spec={"podSelector": {"matchLabels": APP}, "port": port}
    )


def pool(port, **labels):
    spec = {"selector": {"matchLabels": APP | labels}, "targetPorts": [{"number": port}]}
    return thing("inference.networking.k8s.io/v1", "InferencePool", spec=spec)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (linkerd_server(8000), linkerd_server(8080)),
        (pool(8000), pool(8080)),
    ],
    ids=["server-port", "pool-port"],
)
def test_field_with_one_value_holds_until_the_advised_copy_is_written(world, before, after):
    start(world, chat=chat(version="v1"), access=before)
    report = commit(world, chat=chat(2, 8080, version="v2"), service=leading_to(8080), access=after)
    assert (HELD in codes(report), world.gates()) == (True, [])
    assert is_published(world, before)
    commit(world, access=before, copy=after.replace("name: chat", "name: copy"))
    assert (is_published(world, before), open_step(world)) == (True, "50pct")


def test_mesh_policy_covers_the_label_and_the_port_of_both_revisions(world):
    start(world, chat=chat(version="v1"), access=authorizing(8000, version="v1"))
    after = authorizing(8080, version="v2")
    commit(world, chat=chat(2, 8080, version="v2"), service=leading_to(8080), access=after)
    world.settle()
    assert is_published(world, authorizing(8080, 8000))
    merge_with_open_port(world)
    assert is_published(world, after)


def test_selector_of_a_pool_covers_both_revisions(world):
    start(world, chat=chat(version="v1"), pool=pool(8000, version="v1"))
    commit(world, chat=chat(2, version="v2"), pool=pool(8000, version="v2"))
    world.settle()
    assert is_published(world, pool(8000))
    merge_until(world, "complete", "chat")
    assert is_published(world, pool(8000, version="v2"))


def test_port_of_a_pool_moves_with_the_only_gate_of_an_update_in_place(world):
    start(world, policy="", service="", pool=pool(8000))
    commit(world, chat=chat(2, 8080), pool=pool(8080))
    assert is_published(world, pool(8000))
    world.merge()
    world.settle()
    assert is_published(world, pool(8080))
    with world.open() as runner:
        runner.run_urgent_pass(world.now, {world.workload: Command.ABORT})
    assert is_published(world, pool(8000))
