"""Objects that SOPS encrypted are published byte for byte, where something can decrypt them."""

import json
from base64 import b64encode
from copy import replace

import pytest

from gitops_rollout.source.items import ItemCategory
from tests.reconcile.support.world import World, codes
from tests.source.manifests import CIPHERTEXT, SOPS, classify, encrypted, manifest, warnings_of
from tests.source.source_repo import policy, serving

PUBLISHED = "rollouts/serving/_others/secret-chat.yaml"
ENV_FILE = f"TOKEN={CIPHERTEXT}\nEMPTY=\nsops_mac={CIPHERTEXT}\nsops_version=3.13.1\n"
YAML_FILE = f"token: {CIPHERTEXT}\n{SOPS}\n"


def generated(**files):
    data = {name: b64encode(content.encode()).decode() for name, content in files.items()}
    return manifest("v1", "Secret", f"data: {json.dumps(data)}")


@pytest.mark.parametrize(
    "text",
    [encrypted(values="    empty: ''\n"), encrypted("ConfigMap"), generated(a=ENV_FILE, b=YAML_FILE)],
    ids=["secret", "config map", "generated"],
)
def test_an_encrypted_object_is_published_with_a_reminder(text):
    assert classify(text).content_digest
    assert warnings_of(text) == ["SOPS_PUBLISHED"]


@pytest.mark.parametrize(
    ("text", "path"),
    [
        (encrypted(values="    other: aHVzaA==\n"), "data.other"),
        (encrypted(values=f"    other: {CIPHERTEXT} hush\n"), "data.other"),
        (encrypted(values="stringData: {pin: 1234}\n"), "stringData.pin"),
        (encrypted(annotations="kubectl.kubernetes.io/last-applied-configuration: hush"), "metadata"),
        (manifest("v1", "Secret", f"stringData: {{a: hush}}\n{SOPS}"), "stringData.a"),
        (generated(a=YAML_FILE, b="hush"), "data.b"),
        (generated(a=f"other: hush\n{YAML_FILE}"), "kind"),
        (generated(a=f"OTHER=hush\n{ENV_FILE}"), "kind"),
    ],
    ids=range(8),
)
def test_a_secret_with_a_plain_value_is_not_published(text, path):
    item = classify(text)
    (warning,) = item.warnings
    assert (item.category, item.content_digest, warning.code) == (
        ItemCategory.KEPT,
        "",
        "SECRET_NOT_PUBLISHED",
    )
    assert warning.path.startswith(path)
    assert "hush" not in warning.message


@pytest.mark.parametrize(
    ("text", "options", "words"),
    [
        (encrypted(), {"applies": True}, "apply: true"),
        (encrypted().replace(SOPS, ""), {}, "no sops block"),
        (generated(TOKEN=CIPHERTEXT, sops_mac=CIPHERTEXT), {}, "env file"),
    ],
    ids=["apply", "no metadata", "envs"],
)
def test_a_secret_that_nothing_can_decrypt_is_never_published(text, options, words):
    (warning,) = classify(text, **options).warnings
    (problem,) = classify(text, secrets=True, **options).problems
    assert (warning, warning.code) == (problem, "SOPS_NOT_DECRYPTED")
    assert words in warning.message


@pytest.mark.parametrize(
    ("text", "category"),
    [
        (f"{serving('chat')}            args: ['{CIPHERTEXT}']\n{SOPS}", ItemCategory.REFUSED),
        (policy("slow", f"{{soak: '{CIPHERTEXT}'}}") + SOPS, ItemCategory.POLICY),
        (manifest(CIPHERTEXT, CIPHERTEXT, SOPS), ItemCategory.UNKNOWN),
    ],
    ids=["workload", "policy", "identity"],
)
def test_a_document_that_must_be_read_is_refused_if_encrypted(text, category):
    item = classify(text)
    assert (item.category, [problem.code for problem in item.problems]) == (category, ["SOPS_NOT_DECRYPTED"])


def test_apply_publishes_what_is_decrypted_in_the_cluster():
    for_operator = manifest(
        "isindir.github.com/v1alpha3", "SopsSecret", f"spec: {{a: '{CIPHERTEXT}'}}\n{SOPS}"
    )
    item = classify(for_operator, applies=True)
    assert (bool(item.content_digest), item.problems, item.warnings) == (True, (), ())
    for_pod = generated(a=YAML_FILE)
    assert classify(for_pod, applies=True, secrets=True).content_digest
    assert warnings_of(for_pod, applies=True) == ["SOPS_NOT_DECRYPTED"]


def test_a_build_is_said_to_break_the_mac():
    assert "--ignore-mac" in classify(encrypted(), built=True).warnings[0].message
    assert "--ignore-mac" not in classify(encrypted()).warnings[0].message


def test_a_secret_passes_through_unchanged_and_survives_a_commit_in_plain_text(tmp_path):
    world = World(tmp_path)
    secret = encrypted().replace(" namespace: serving,", "")
    world.configure(default_namespace="serving", output=replace(world.pipeline.output, flux=True))
    world.commit({"specs/chat.yaml": serving("chat"), "specs/token.yaml": secret})
    assert "SOPS_PUBLISHED" in codes(world.poll())
    assert world.read(PUBLISHED) == secret
    before = world.tree()
    world.commit({"specs/token.yaml": manifest("v1", "Secret", "stringData: {token: hush}")})
    assert "SECRET_NOT_PUBLISHED" in codes(world.settle())
    assert world.tree() == before
