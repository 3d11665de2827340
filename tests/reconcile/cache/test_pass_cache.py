"""The pass cache saves work but never changes the result, even when it is damaged or out of date."""

import json
from collections.abc import Callable
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.settings.settings import PassthroughMode, ReadingLimits, Settings
from tests import gitrepo
from tests.reconcile.support.crashes import settled_refs
from tests.reconcile.support.moments import Moments, crash
from tests.reconcile.support.scenarios import merged_gate, two_changes
from tests.reconcile.support.specs import config, policy, serving
from tests.reconcile.support.world import NOON, World, codes, image

pytestmark = pytest.mark.slow


def pass_cache_file(world: World) -> Path:
    (path,) = world.cache.glob("*/memory.json")
    return path


def cut(path: Path) -> None:
    """Truncate the file to half its size."""
    path.write_bytes(path.read_bytes()[: path.stat().st_size // 2])


def spoil(path: Path) -> None:
    """Overwrite everything but the beginning."""
    whole = path.read_bytes()
    path.write_bytes(whole[:100] + b"\xa5" * (len(whole) - 100))


def flip(path: Path) -> None:
    """Corrupt the image names in the file without breaking its structure."""
    path.write_bytes(path.read_bytes().replace(b"engine:", b"ENGINE:"))


def folder(path: Path) -> None:
    """Replace the file with a non-empty directory."""
    path.unlink()
    (path / "full").mkdir(parents=True)


DAMAGES: dict[str, Callable[[Path], object]] = {
    "gone": Path.unlink,
    "empty": lambda path: path.write_bytes(b""),
    **{damage.__name__: damage for damage in (cut, spoil, flip, folder)},
}


@pytest.mark.parametrize("file", ["memory.json", "read.sqlite"])
def test_a_damaged_cache_changes_nothing(world: World, file: str) -> None:
    two_changes(world)
    world.keep()
    expected = settled_refs(world)
    for name, damage in DAMAGES.items():
        world.back()
        (path,) = world.cache.glob(f"*/{file}")
        damage(path)
        assert settled_refs(world) == expected, name


NONSENSE = (b"null", b"[]", b'"x"', b"{", b'{"settings": 1}', b"[" * 100_000, b"\xed\xa0\x80")


def test_a_cache_file_with_invalid_content_is_ignored(world: World) -> None:
    two_changes(world)
    world.settle()
    expected = world.refs()
    for content in NONSENSE:
        pass_cache_file(world).write_bytes(content)
        assert settled_refs(world) == expected, content[:20]


@pytest.mark.parametrize("field", ["heads", "wake", "source", "refused"])
def test_a_cache_file_with_an_invalid_field_does_not_stop_a_pass(world: World, field: str) -> None:
    world.commit({"specs/chat.yaml": serving()})
    world.settle()
    wrong: tuple[object, ...] = (None, 7, "x", [], {"ModelServing/chat": 7}, "2026-01-01T00:00:00")
    for number, value in enumerate(wrong, 2):
        cached = json.loads(pass_cache_file(world).read_text())
        pass_cache_file(world).write_text(json.dumps({**cached, field: value}))
        world.commit({"specs/chat.yaml": serving(image=f"engine:{number}")})
        world.poll()
        assert image(world, world.gate()) == f"engine:{number}", value


def test_an_idle_pass_does_not_fetch_or_write_the_output(world: World) -> None:
    two_changes(world)
    world.settle()
    assert world.poll().idle
    moments = Moments(crash, 0)
    assert world.poll(around=moments).idle
    assert moments.passed == 0


def test_changed_settings_take_effect_at_once(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/p.yaml": policy("slow", "{steps: [1, 100%]}")})
    world.commit({"specs/notes.yaml": config()})
    world.settle()
    world.configure(default_policy="slow")
    assert world.poll().workloads[0].change_summary == "follow its policy"
    world.configure(others=PassthroughMode.IGNORE)
    assert not world.poll().idle


def test_a_raised_limit_takes_effect_at_once(world: World) -> None:
    world.settings = _limited(world, 300)
    world.commit({"specs/chat.yaml": serving(), "specs/b.yaml": serving("b", "e:2" + "x" * 200)})
    assert "LIMIT" in codes(world.settle())
    assert world.poll().idle
    world.settings = _limited(world, 4000)
    world.settle()
    assert image(world, name="b").startswith("e:2")


def test_a_refused_spec_is_reported_in_every_pass(world: World) -> None:
    world.commit({"specs/chat.yaml": serving(), "specs/b.yaml": serving("b", replicas=-1)})
    assert [world.poll().refused for _ in range(4)] == [True] * 4


def test_a_soak_wakes_an_idle_service(world: World) -> None:
    merged_gate(world)
    world.commit({"specs/steps.yaml": policy(spec="{steps: [1, 50%, 100%], soak: 30m}")})
    report = world.settle()
    assert world.gates() == []
    assert report.workloads[0].gate_from is not None
    world.later(minutes=29, seconds=59)
    assert world.poll().idle
    world.later(seconds=1)
    world.poll()
    assert "50pct" in world.gate()


def test_a_clock_that_was_set_back_starts_the_soak_again_and_does_not_wait_for_years(world: World) -> None:
    merged_gate(world)
    world.commit({"specs/steps.yaml": policy(spec="{steps: [1, 50%, 100%], soak: 30m}")})
    world.settle()
    world.now = NOON.replace(year=2020)
    world.settle()
    world.later(minutes=29)
    assert world.poll().idle
    world.later(minutes=1)
    world.poll()
    assert "50pct" in world.gate()


def test_a_deleted_gate_branch_is_made_again(world: World) -> None:
    two_changes(world)
    world.settle()
    before = world.refs()
    gitrepo.point(world.output, world.gate("b"), None)
    world.poll()
    assert world.refs() == before


def _limited(world: World, size: int) -> Settings:
    return replace(world.settings, limits=ReadingLimits(file_bytes=size))
