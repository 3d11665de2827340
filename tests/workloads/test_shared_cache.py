"""Two revisions that share an external KV cache, and differ in its content or format, need a person."""

import json

import pytest
import yaml

from gitops_rollout.workloads.changes.shared_cache import describe_cache_conflict
from tests.cli.shell import run
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.selectors import gate_text
from tests.reconcile.support.specs import policy, serving

PUBLISHED = "rollouts/serving/chat/capacity/modelserving.yaml"
FP8 = "--kv-cache-dtype fp8"
REDIS = {"LMCACHE_REMOTE_URL": "redis://:secret@cache:6379"}


def connector(name, **settings):
    config = {"kv_connector": name, "kv_role": "kv_both", "kv_connector_extra_config": settings}
    return f"--kv-transfer-config '{json.dumps(config)}'"


def tiers(*entries):
    return connector("OffloadingConnector", spec_name="TieringOffloadingSpec", secondary_tiers=entries)


LMCACHE, FILES = (
    connector("LMCacheConnectorV1"),
    connector("ExampleConnector", shared_storage_path="/kv/chat"),
)


def workload(flags, variables=None, volume="persistentVolumeClaim"):
    value = yaml.safe_load(serving(policy="steps"))
    pod = value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]
    pod["volumes"] = [{"name": "kv", volume: {} if volume == "emptyDir" else {"claimName": "kv"}}]
    pod["containers"][0] |= {
        "command": ["sh", "-c", f"vllm serve org/a {flags}"],
        "env": [{"name": name, "value": content} for name, content in (variables or {}).items()],
        "volumeMounts": [{"name": "kv", "mountPath": "/kv"}],
    }
    return value


@pytest.mark.parametrize(
    ("flags", "variables", "is_shared"),
    [
        (LMCACHE, REDIS, True),
        (LMCACHE, {"LMCACHE_CONFIG_FILE": "/etc/lmcache.yaml"}, True),
        (LMCACHE, {"LMCACHE_LOCAL_DISK": "file:///kv/"}, True),
        (LMCACHE, {"LMCACHE_LOCAL_CPU": "True"}, False),
        (connector("LMCacheMPConnector", **{"lmcache.mp.host": "tcp://cache"}), {}, True),
        (connector("MooncakeStoreConnector"), {"MOONCAKE_CONFIG_PATH": "/etc/store.json"}, True),
        (connector("MooncakeConnector"), {"MOONCAKE_CONFIG_PATH": "/etc/store.json"}, False),
        ("--hicache-storage-backend=hf3fs", {}, True),
        ("--hicache-storage-backend file", {"SGLANG_HICACHE_FILE_BACKEND_STORAGE_DIR": "/kv"}, True),
        ("--hicache-storage-backend file", {}, False),
        (FILES, {}, True),
        (connector("OffloadingConnector", shared_storage_path="/unmounted"), {}, False),
        (connector("OffloadingConnector", cpu_bytes_to_use=10**9), {}, False),
        (tiers({"type": "fs", "root_dir": "/unmounted"}), {}, False),
        (tiers({"type": "fs", "root_dir": "/kv"}), {}, True),
        (tiers({"type": "fs", "root_dir": "$KV_DIR"}), {}, True),
        (tiers({"type": "fs", "root_dir": "/unmounted"}, {"type": "obj"}), {}, True),
        (tiers({"type": "p2p", "port": 7777}), {}, True),
        (tiers({"type": "Own", "module_path": "own.tier"}), {}, True),
        (connector("OffloadingConnector", spec_name="FutureSpec"), {}, True),
        (connector("DynamoConnector"), {"DYN_KVBM_CPU_CACHE_GB": "100"}, False),
        ("--connector kvbm", {"DYN_KVBM_OBJECT_ENABLED": "1"}, True),
        ("--connector kvbm", {"KVBM_CONFIG_PATH": "/etc/kvbm.toml"}, True),
        (connector("NixlConnector"), {}, False),
        ("--kv-transfer-config.kv_connector=NixlConnector", {}, False),
        ("--connector nixl", {}, False),
        (connector("LMCacheMPConnector"), {}, True),
        (connector("LMCacheMPConnector", **{"lmcache.mp.server_urls": "tcp://cache:5555"}), {}, True),
        ('--kv-transfer-config "$(cat /etc/lmcache/transfer.json)"', {}, True),
        ("--kv-transfer-config $KV_CONFIG", {}, True),
        (connector("FutureConnector"), {}, True),
        (connector("MultiConnector", connectors=[{"kv_connector": "NixlConnector"}]), {}, False),
        (connector("MultiConnector", connectors=[{"kv_connector": "FlexKVConnectorV1"}]), {}, True),
    ],
)
def test_only_a_store_outside_the_pod_is_shared(flags, variables, is_shared):
    conflict = describe_cache_conflict(workload(flags, variables), workload(f"{flags} {FP8}", variables))
    assert ("differ in KV data type" in conflict, "secret" in conflict) == (is_shared, False)


@pytest.mark.parametrize(
    ("flags", "subject"),
    [
        ("--revision 2", "weights"),
        ("--block-size=64", "block size"),
        ("-tp 2", "tensor parallelism"),
        ("--kv-cache-dtype auto --tensor-parallel-size 1 --max-num-seqs 8", None),
    ],
)
def test_only_other_weights_or_another_format_conflict(flags, subject):
    conflict = describe_cache_conflict(workload(FILES), workload(f"{FILES} {flags}"))
    assert f"differ in {subject}." in conflict if subject else not conflict


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (workload(LMCACHE, REDIS), workload(f"{LMCACHE} {FP8}", {"LMCACHE_REMOTE_URL": "redis://other"})),
        (workload(FILES), workload(f"{FILES.replace('/kv/chat', '/kv/fp8')} {FP8}")),
        (workload(FILES, volume="emptyDir"), workload(f"{FILES} {FP8}", volume="emptyDir")),
    ],
    ids=["store", "directory", "emptyDir"],
)
def test_a_store_of_its_own_ends_the_conflict(old, new):
    assert describe_cache_conflict(old, new) == ""


@pytest.mark.parametrize("path", ["label", "envFrom"])
def test_a_store_that_the_spec_does_not_name_is_shared(path):
    specs = [workload(f"{LMCACHE * (path == 'envFrom')} --revision {number}") for number in (1, 2)]
    for spec in specs:
        template = spec["spec"]["template"]["roles"][0]["entryTemplate"]
        if path == "label":
            template["metadata"] = {"labels": {"lmcache.ai/lmcache-inject": "true"}}
        else:
            template["spec"]["containers"][0]["envFrom"] = [{"configMapRef": {"name": "cache"}}]
    assert "same LMCache store, but differ in weights" in describe_cache_conflict(*specs)


@pytest.mark.slow
@pytest.mark.parametrize(("flags", "conflicts"), [(FP8, True), ("--max-num-seqs 8", False)])
def test_a_conflict_is_shown_and_stops_an_automatic_start(tmp_path, flags, conflicts):
    old, new = (json.dumps(workload(line, REDIS)) for line in (LMCACHE, f"{LMCACHE} {flags}"))
    world = ObservedWorld(tmp_path)
    automatic = policy(spec="{steps: [50%, 100%], soak: 10m, gate: Automatic, proof: Cluster}")
    for text in (old, new):
        world.commit({"specs/chat.yaml": text, "specs/policy.yaml": automatic})
        for _ in range(3):
            world.settle()
            world.sync()
            world.later(minutes=1)
    assert (flags in world.read(PUBLISHED)) != conflicts
    if conflicts:
        assert "same LMCache store" in gate_text(world)
        world.merge(world.gate())
        world.settle()
        assert flags in world.read(PUBLISHED)
    for name, text in (("old.yaml", old), ("new.yaml", new)):
        (tmp_path / name).write_text(text)
    assert ("KV_CACHE_SHARED" in run("diff", tmp_path / "old.yaml", tmp_path / "new.yaml").out) == conflicts
