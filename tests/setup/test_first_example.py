"""The warnings that a newcomer sees after a plain `init` on an example."""

import re

import pytest

from tests.cli.shell import run
from tests.project.checkout import ROOT

pytestmark = pytest.mark.slow


def read_example(folder):
    return {
        f"specs/{file.name}": file.read_text() for file in (ROOT / "examples" / folder / "specs").iterdir()
    }


def list_codes(result):
    return re.findall(r"\[([A-Z_]+)\]$", result.out + result.err, re.M)


def test_the_first_example_gets_no_warning_about_its_files(user):
    files = read_example("01-first-rollout")
    user.has(files)
    assert user("init").err == ""
    user.push()
    assert user("validate", "specs").err == ""
    assert list_codes(user("once")) == ["ADOPTED_UNSEEN"]  # no cluster is configured
    user.has({name: text.replace("0.10.1", "0.10.2") for name, text in files.items()})
    result = user("once")
    assert "step 1/3" in result.out
    assert result.err == ""


def test_steps_that_cannot_be_kept_are_refused(user):
    files = read_example("14-in-place")
    user.has(files)
    user("init")
    user("once")
    files["specs/policy.yaml"] += "  strategy: InPlace\n"
    user.has({name: text.replace("0.10.1", "0.10.2") for name, text in files.items()})
    for command in ("validate specs", "plan", "once"):
        result = run(*command.split())
        assert (result.code, "STEPS_NOT_KEPT" in list_codes(result)) == (3, True)
        assert "write steps: [100%]" in " ".join((result.out + result.err).split())
    assert user.gates() == {}


def test_verbose_output_repeats_no_warning(user):
    files = read_example("01-first-rollout")
    user.has(files)
    user("init")
    user("once")
    resized = files["specs/chat.yaml"].replace("gpu: 1", "gpu: 2").replace("replicas: 4", "replicas: 8")
    user.has({"specs/chat.yaml": resized})
    for command in ("plan", "once", "status"):
        assert list_codes(user(command, "--verbose")).count("COUNT_DEFERRED") == 1
