"""Commands that run without the settings file: `--source` with `--output`, and `simulate`."""

import pytest

from tests.cli.shell import run
from tests.config_maps.support import chat, config_map


def run_by_urls(world, *arguments):
    where = ("--source", world.source, "--output", world.output, "--cache", world.folder / "laptop")
    return run(*arguments, *where, "--pipeline", "test", "--kthena", "v1.1")


@pytest.mark.slow
def test_abort_keeps_a_change_that_the_service_has_not_seen_from_stable(rolling):
    rolling.commit({"specs/engine.yaml": config_map("three")})
    result = run_by_urls(rolling, "abort", "ms/chat", "-n", "serving")
    assert result.code == 0, result.err
    assert "CONFIG_UNVERSIONED" not in result.out + result.err
    assert rolling.reads() == {"plain one"}
    rolling.finish()
    assert rolling.reads() == {"copy three"}


@pytest.mark.slow
def test_abort_holds_a_first_change_before_the_output_has_any_copy(running):
    running.push(chat=chat("engine:2"))
    running.approve()
    running.commit({"specs/engine.yaml": config_map("two")})
    assert run_by_urls(running, "abort", "ms/chat", "-n", "serving").code == 0
    assert running.plain() == "one"


@pytest.mark.parametrize(("options", "plain"), [((), "two"), (("--config-maps", "versioned"), "one")])
def test_option_versions_an_output_that_was_written_without_the_setting(running, options, plain):
    running.commit({"specs/engine.yaml": config_map("two")})
    assert run_by_urls(running, "once", *options).code == 0
    assert running.plain() == plain


def simulate(folder, content, *options):
    for name, value in (("before", "one"), ("after", content)):
        (folder / f"{name}.yaml").write_text(f"{chat()}---\n{config_map(value)}")
    return run("simulate", folder / "before.yaml", folder / "after.yaml", "-o", "json", *options)


def test_simulate_rolls_out_a_changed_config_map(tmp_path):
    result = simulate(tmp_path, "two")
    assert (result.code, result.err) == (0, "")
    _, changed = result.json["revisions"]
    assert any(row["replicas"].get(changed, {}).get("ready") for row in result.json["timeline"])


def test_simulate_says_that_it_leaves_config_maps_out(tmp_path):
    result = simulate(tmp_path, "two", "--config-maps", "Unversioned")
    assert (result.code, len(result.json["revisions"])) == (0, 1)
    assert "leave out --config-maps" in result.err


def test_simulate_refuses_an_invalid_config_map(tmp_path):
    result = simulate(tmp_path, 2)
    assert (result.code, "CONFIG_INVALID" in result.err) == (3, True)
