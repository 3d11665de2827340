"""The cache holds specs and Secrets, so other users of the machine must not be able to read it."""

import os

import pytest

from gitops_rollout.infra.cache.private_folder import private_folder
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World


@pytest.fixture(autouse=True)
def _usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def exposed(folder):
    return [path for path in (folder, *folder.rglob("*")) if path.lstat().st_mode & 0o077]


def test_new_and_existing_caches_are_private(tmp_path):
    world = World(tmp_path)
    world.commit({"specs/chat.yaml": serving()})
    world.poll()
    assert exposed(world.cache) == []
    assert all(path.stat().st_mode & 0o004 for path in (world.output / "objects").rglob("*"))

    (folder,) = world.cache.iterdir()
    for path in (world.cache, *world.cache.rglob("*")):
        path.chmod(path.stat().st_mode | 0o055)
    with world.open():
        assert folder not in exposed(folder)
    assert exposed(world.cache) == [world.cache]


def test_links_out_of_the_cache_are_not_followed(tmp_path):
    (tmp_path / "theirs").mkdir()
    (tmp_path / "theirs/file").touch()
    with private_folder(tmp_path / "cache"):
        for name in ("theirs", "theirs/file"):
            (tmp_path / "cache" / name.replace("/", "-")).symlink_to(tmp_path / name)
    assert len(exposed(tmp_path / "theirs")) == 2
