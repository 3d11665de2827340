"""Pass-through objects are published byte for byte, and protected from accidental deletion."""

import pytest

from gitops_rollout.api.settings.settings import PassthroughMode, SourceSettings
from tests.reconcile.support.specs import config, policy, serving
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

FOLDER = "rollouts/serving/_others"
NOTES = f"{FOLDER}/configmap-notes.yaml"


def publish(world: World, **files: str) -> None:
    """Publish `chat`, three ConfigMaps and the given files."""
    configs = {f"specs/{name}.yaml": config(name) for name in ("notes", "more", "third")}
    world.commit(
        {"specs/chat.yaml": serving(), **configs, **{f"specs/{k}.yaml": v for k, v in files.items()}}
    )
    world.settle()


def test_an_object_is_published_byte_for_byte(world: World) -> None:
    odd = "# a word before\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: odd}\ndata:\n  a:   'yes'\n"
    world.commit({"specs/all.yaml": config() + "---\n" + odd + "---\n" + serving()})
    world.settle()
    assert config() in world.read(NOTES)
    assert "  a:   'yes'\n" in world.read("rollouts/default/_others/configmap-odd.yaml")


def test_a_change_follows_at_once_and_touches_nothing_else(world: World) -> None:
    publish(world)
    before = world.head()
    world.commit({"specs/notes.yaml": config(value="two")})
    world.settle()
    assert world.changed(before) == [NOTES]
    assert world.log()[0] == "other objects: 1 changed"


def test_an_object_that_is_gone_is_removed(world: World) -> None:
    publish(world)
    world.commit({"specs/notes.yaml": None})
    world.settle()
    assert NOTES not in world.tree()
    assert "notes" not in world.read(f"{FOLDER}/kustomization.yaml")


def test_a_mass_removal_is_held(world: World) -> None:
    publish(world)
    before = world.refs()
    world.commit({"specs/notes.yaml": None, "specs/more.yaml": None})
    assert "DELETION_HELD" in codes(world.settle())
    assert world.refs() == before


@pytest.mark.parametrize("kind", ["PersistentVolumeClaim", "Namespace", "CustomResourceDefinition"])
def test_a_removed_object_that_holds_data_is_kept_and_reported(world: World, kind: str) -> None:
    publish(world, data=config("data", kind=kind))
    data_files = [path for path in world.tree() if path.endswith("-data.yaml")]
    world.commit({"specs/data.yaml": None})
    assert "KEPT" in codes(world.settle())
    assert data_files == [path for path in world.tree() if path.endswith("-data.yaml")] != []


def test_user_files_in_a_passthrough_folder_survive(world: World) -> None:
    publish(world)
    world.edit({f"{FOLDER}/by-hand.yaml": config("by-hand"), f"{FOLDER}/deep/er.txt": "words"})
    world.commit({"specs/notes.yaml": None, "specs/more.yaml": config("more", "two")})
    world.settle()
    assert world.read(f"{FOLDER}/by-hand.yaml") == config("by-hand")
    assert world.read(f"{FOLDER}/deep/er.txt") == "words"


def test_a_duplicated_object_keeps_its_published_version(world: World) -> None:
    publish(world)
    world.commit({"specs/copy.yaml": config(value="two")})
    assert world.settle().refused
    assert config() in world.read(NOTES)


def test_a_secret_is_published_only_when_that_is_allowed(world: World) -> None:
    publish(world, secret=config("key", kind="Secret"))
    assert f"{FOLDER}/secret-key.yaml" not in world.tree()
    world.configure(secrets=True)
    world.settle()
    assert f"{FOLDER}/secret-key.yaml" in world.tree()


def test_ignore_mode_publishes_no_passthrough_object(world: World) -> None:
    world.configure(others=PassthroughMode.IGNORE)
    publish(world)
    assert not [path for path in world.tree() if "_others" in path]


def test_switching_to_ignore_mode_keeps_published_objects(world: World) -> None:
    publish(world)
    before = world.tree()
    world.configure(others=PassthroughMode.IGNORE)
    world.commit({"specs/notes.yaml": None})
    world.settle()
    assert world.tree() == before


def test_policies_are_never_published(world: World) -> None:
    publish(world, steps=policy())
    assert not [path for path in world.tree() if "policy" in path]


def test_a_file_name_collision_is_reported_and_causes_no_commit_loop(world: World) -> None:
    thing = "apiVersion: {}/v1\nkind: Thing\nmetadata: {{name: {}, namespace: serving}}\n"
    publish(world, one=thing.format("my.example", "a-b"), two=thing.format("my.example-a", "b"))
    world.commit({"README.md": "look again"})
    assert "PATH_TAKEN" in codes(world.poll())
    assert world.poll().had_nothing_to_push
    assert "my.example/v1" in world.read(f"{FOLDER}/thing.my.example-a-b.yaml")


def test_overlong_names_are_shortened_to_distinct_stable_file_names(world: World) -> None:
    publish(world, a=config("x" * 249 + "a"), b=config("x" * 249 + "b"))
    names = [path.rpartition("/")[2] for path in world.tree() if "xxx" in path]
    assert (len(names), max(map(len, names)) < 255) == (2, True)
    assert world.poll().idle or world.poll().had_nothing_to_push


def test_several_folders_are_sources(world: World) -> None:
    world.configure(source=SourceSettings(url=str(world.source), paths=("a", "b")))
    world.commit({"a/chat.yaml": serving(), "b/notes.yaml": config(), "c/more.yaml": config("more")})
    world.settle()
    assert [path for path in world.tree() if path.endswith(("notes.yaml", "more.yaml"))] == [NOTES]


@pytest.mark.parametrize("kind", ["Namespace", "CustomResourceDefinition"])
def test_namespaces_and_crds_are_published_with_prune_protection(world: World, kind: str) -> None:
    world.commit({"specs/n.yaml": config(kind=kind)})
    world.settle()
    (path,) = [
        file for file in world.tree() if file.endswith(f"{kind.lower()}-notes.yaml") or "-notes" in file
    ]
    assert "Prune=false,Delete=false" in world.read(path)
    assert "kustomize.toolkit.fluxcd.io/prune: disabled" in world.read(path)
    assert world.poll().commits == ()
