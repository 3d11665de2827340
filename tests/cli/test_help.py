"""Every `--help` fits 80 columns, describes every option, and has examples that the command accepts."""

import re
import shlex

import pytest

from gitops_rollout.api.codes import load_explanations
from gitops_rollout.cli.app import COMMANDS
from tests.cli.shell import run


def walk(path, command):
    yield path, command
    for name, subcommand in getattr(command, "commands", {}).items():
        yield from walk(f"{path} {name}", subcommand)


ALL = dict(pair for entry in COMMANDS for pair in walk(entry.name, entry.real_command))


def parse(line):
    """Return the parameters of a command line, or raise its usage error."""
    words = shlex.split(line, comments=True)
    name = " ".join(words[:2]) if " ".join(words[:2]) in ALL else words[0]
    command = ALL["doctor check" if name == "doctor" else name]
    return command.make_context(name, words[len(name.split()) :]).params


@pytest.mark.parametrize("path", ["", *ALL])
def test_help_fits_and_its_examples_are_accepted(path):
    page = run(*path.split(), "--help").out
    assert [line for line in page.splitlines() if len(line) > 80] == []
    for example in re.findall(r"^ +gitops-rollout (.*)$", page.replace("\\\n", ""), re.MULTILINE):
        assert parse(example)


def test_the_commands_that_explanations_give_for_a_workload_are_accepted():
    remedies = " ".join(entry["do"] for entry in load_explanations().values())
    commands = set(re.findall(r"`gitops-rollout ([^`]* WORKLOAD[^`]*)`", remedies))
    assert "rollback WORKLOAD" in commands
    assert all(map(parse, commands))


@pytest.mark.parametrize("path", ALL)
def test_help_describes_every_option_and_argument(path):
    page = " ".join(run(*path.split(), "--help").out.split())
    for parameter in (parameter for parameter in ALL[path].params if not parameter.hidden):
        assert parameter.help, parameter.name
        assert " ".join(parameter.help.split()).removesuffix(".") in page
        assert all(flag in page for flag in parameter.opts if flag.startswith("-"))


def test_the_overview_lists_each_command_on_one_line():
    page = run("--help").out
    for entry in COMMANDS:
        listed = re.search(rf"^  {entry.name} +{re.escape(entry.help)}$", page, re.MULTILINE)
        assert bool(listed) != entry.hidden, entry.name


def test_a_group_without_a_command_prints_its_help():
    assert "approve" in run("gate").out


def test_help_names_every_kind():
    assert "Deployments, Kthena and Dynamo" in run("--help").out
