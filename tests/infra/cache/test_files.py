"""Cache files keep the format of earlier releases, and a damaged one counts as missing."""

import json

import pytest

from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.forge.previews.publisher import PreviewBackoff
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.reconcile.pass_cache import read_pass_cache, write_pass_cache

FIRST_FORGE_FORMAT = {"seen": {"7": ["noon", 1.0, 2.5]}, "pages": {"gate": "url"}, "reminded": [3, 7]}
FORGE = FIRST_FORGE_FORMAT | {
    "scanned": 2.5,
    "unposted": {"1/0": ["refused", "not UTF-8: \udcff"]},
    "locked": [7],
    "refused": {"label": [1.0, "no"]},
    "rollouts": {},
    "idle": {"7": ["version", 2.5]},
    "merges": {},
}
PASS = {
    "settings": "digest",
    "heads": "refs",
    "since": "2026-01-01T00:00:00.000123+00:00",
    "wake": None,
    "refused": True,
    "source": "a" * 40,
    "output": "",
    "may_have_candidate": True,
}


@pytest.fixture
def path(tmp_path):
    return tmp_path / "cache.json"


@pytest.mark.parametrize("damage", [b"", b"null", b"[]", b'{"a": "bob"}', b'{"a": [1]}', b"\xff"])
def test_a_damaged_file_counts_as_missing(path, damage):
    path.write_bytes(damage)
    assert CacheFile(path, dict[str, list[str]]).load() is None


def test_a_failed_write_keeps_the_old_content(path):
    file = CacheFile(path, dict[str, int])
    assert file.save({"a": 1})
    path.with_suffix(".new").mkdir()
    assert (file.save({"a": 2}), file.load()) == (False, {"a": 1})


@pytest.mark.parametrize(
    ("content", "rewrite"),
    [
        (FORGE, lambda path: ForgeCache.read(path).write()),
        ({"7": ["locked", "version", 2]}, lambda path: PreviewBackoff.read(path).write()),
        (PASS, lambda path: write_pass_cache(path, "digest", read_pass_cache(path, "digest"), {})),
    ],
)
def test_a_file_is_written_back_byte_for_byte(path, content, rewrite):
    path.write_text(json.dumps(content, indent=1))
    rewrite(path)
    assert path.read_text() == json.dumps(content)


def test_a_forge_cache_without_the_newer_fields_is_read(path):
    path.write_text(json.dumps(FIRST_FORGE_FORMAT))
    assert ForgeCache.read(path) == ForgeCache(path, {7: ("noon", 1.0, 2.5)}, {"gate": "url"}, {3, 7})
