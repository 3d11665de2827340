"""Every public name of a release can still be imported, with its parameters and members."""

import dataclasses
import inspect
import json
import subprocess
import sys
import warnings
from importlib import import_module
from itertools import takewhile
from pathlib import Path
from pkgutil import resolve_name
from unittest import mock

import pytest

from gitops_rollout.compat.aliases import accept_old_parameters
from gitops_rollout.gates.text.context import GateContext
from gitops_rollout.output.attempts import AttemptRecord

RELEASES = sorted(Path(__file__).parent.glob("*.json"))
TAKEN_POSITIONS = {
    "19c8bc9": [
        "api.policy.Policy(router_policy)",
        "api.policy_document.Fields(router_policy)",
        "api.settings.Pipeline(confirm_deletion)",
        "api.settings.Settings(interval)",
        "kinds.rules.Rules(excusable)",
        "rollout.draft.Order(skip_soak)",
        "rollout.draft.Desired(scopes)",
        "simulate.dynamo.Dynamo(kind)",
        "simulate.faults.Faults(router_restarts)",
        "simulate.kthena.Group(uid)",
        "simulate.kthena.Ordinals(kind)",
        "simulate.kthena.Kthena(kind)",
        "simulate.kthena_roles.KthenaRoles(kind)",
        "simulate.service.Service(blocked)",
        "source.source.Source(observes)",
    ],
    "8ccefc7": ["simulate.faults.Faults(crash_loop)"],
    "ec34d12": ["gates.text.context.GateContext(setbacks)"],  # it tells the two apart by their type
}
"""A later release gave these positions to other fields, so restoring them would break it. Add none."""


def parameter_names(function):
    return [name for name in inspect.signature(function).parameters if name not in {"self", "cls"}]


def positional_names(function):
    parameters = inspect.signature(function).parameters.values()
    return [
        parameter.name
        for parameter in parameters
        if parameter.kind is parameter.POSITIONAL_OR_KEYWORD and parameter.name not in {"self", "cls", "_cls"}
    ]


def moved_arguments(where, function, shape):
    """Report the first released positional parameter that has lost its place. Private ones are free."""
    released = takewhile(lambda name: name != "*" and not name.startswith("_"), shape)
    # A renamed parameter has its old name in the wrapper, and its new name in the wrapped function.
    places = [*zip(positional_names(function), positional_names(inspect.unwrap(function)), strict=True)]
    for index, name in enumerate(released):
        if index >= len(places) or name not in places[index]:
            yield f"{where}({name}) has moved"
            return


def incompatibilities(where, value, shape):
    if isinstance(shape, list) and (inspect.isfunction(value) or inspect.ismethod(value)):
        parameters, released = parameter_names(value), shape
        shape = [name for name in released if name != "*"]
        if value.__module__.startswith("gitops_rollout.cli.commands.") and hasattr(value, "__wrapped__"):
            # A command's decorator builds these arguments, and takes the options by keyword only.
            parameters, shape = (
                sorted(parameters),
                sorted(set(shape) - {"aim", "asked", "where", "target", "options"}),
            )
        else:
            yield from moved_arguments(where, value, released)
        # A function with renamed parameters shows their old names, and wraps the one with the new names.
        spellings = (parameters, parameter_names(inspect.unwrap(value)))
        if all([name for name in names if name in shape] != shape for names in spellings):
            yield f"{where} takes {parameters}, not {shape}"
    elif isinstance(shape, dict):
        yield from class_incompatibilities(where, value, shape)


def class_incompatibilities(where, value, shape):
    declared = {name for base in value.__mro__ for name in inspect.get_annotations(base)}
    for name, member in shape.items():
        if name == "()":
            constructor = value.__new__ if issubclass(value, tuple) else value.__init__
            yield from moved_arguments(where, constructor, member)
        elif name not in declared and not hasattr(value, name):
            yield f"{where}.{name} is gone"
        elif name not in declared:
            yield from incompatibilities(f"{where}.{name}", getattr(value, name), member)
    if dataclasses.is_dataclass(value):
        fields = [field.name for field in dataclasses.fields(value)]
        kept = [name for name in shape if name in fields]
        if [name for name in fields if name in kept] != kept:
            yield f"{where} has its fields in another order"


@pytest.mark.filterwarnings("ignore:.* is deprecated:DeprecationWarning")
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.stem)
def test_every_released_name_still_works(release):
    broken = []
    for path, names in json.loads(release.read_text("utf-8")).items():
        module = import_module(path)
        for name, shape in names.items():
            broken += incompatibilities(f"{path}.{name}", getattr(module, name), shape)
    assert broken == [f"gitops_rollout.{name} has moved" for name in TAKEN_POSITIONS.get(release.stem, ())]


def test_gate_context_takes_the_positional_calls_of_both_releases():
    first = [None] * 15
    setbacks, targets = (mock.Mock(spec=AttemptRecord),), ("stable: Service/chat",)
    assert GateContext(*first, setbacks) == GateContext(*first, setbacks=setbacks)
    assert GateContext(*first, targets, setbacks) == GateContext(*first, targets=targets, setbacks=setbacks)
    assert GateContext(*first, targets).targets == targets


@pytest.mark.parametrize(
    "today", [lambda a, new=0, b=0: None, lambda a, *, b=0: None], ids=["inserted", "keyword-only"]
)
def test_a_moved_argument_is_caught(today):
    assert [*incompatibilities("f", today, ["a", "b"])] == ["f(b) has moved"]
    assert [*incompatibilities("f", today, ["a", "*", "b"])] == []


@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.stem)
@pytest.mark.slow
def test_every_released_module_can_be_imported_from_its_package(release):
    paths = [path for path in json.loads(release.read_text("utf-8")) if "." in path]
    program = f"""
import sys, gitops_rollout.sdk
for path in {paths!r}:
    package, _, name = path.rpartition(".")
    exec(f"from {{package}} import {{name}} as module")
    assert module is sys.modules[path], path
"""
    ran = run_python(program, "-W", "ignore")
    assert ran.returncode == 0, ran.stderr


def run_python(program, *options):
    """Use a new interpreter, because a module warns only when it is first imported."""
    return subprocess.run(
        [sys.executable, *options, "-c", program], capture_output=True, text=True, check=False
    )


def test_an_old_import_warns_at_the_caller_and_names_the_replacement():
    ran = run_python("\nfrom gitops_rollout.wiring import opened")
    assert ran.returncode == 0
    assert (
        "<string>:2: DeprecationWarning: gitops_rollout.wiring.opened is deprecated: "
        "use gitops_rollout.pipeline.runner.open_pipeline"
    ) in ran.stderr


def test_the_table_is_read_once_and_not_before_a_module_is_imported():
    program = """
import sys
def report(event, arguments):
    if event == "open" and str(arguments[0]).endswith("table.json"):
        print("read")
sys.addaudithook(report)
import gitops_rollout
print("package")
import gitops_rollout.errors, gitops_rollout.compat.table
"""
    assert run_python(program).stdout == "package\nread\n"


def test_an_old_module_loads_the_new_one_only_when_a_name_is_used():
    ran = run_python(
        "import sys, gitops_rollout.wiring; print('gitops_rollout.pipeline.runner' in sys.modules)"
    )
    assert ran.stdout == "False\n"


@pytest.mark.parametrize(
    "program",
    [
        "import gitops_rollout.adapters.git; gitops_rollout.adapters.git.GitRepository",
        "from gitops_rollout.adapters import git; git.GitRepository",
        "from gitops_rollout.wiring import *; opened, Opened",
        "from gitops_rollout.api.settings import *; Settings",
        "import pickle; from gitops_rollout.api.duration import written as f\n"
        "assert pickle.loads(pickle.dumps(f)) is f",
        "import os, gitops_rollout.wiring as module; assert os.path.isfile(module.__file__)",
        "import pickle; pickle.loads(b'cgitops_rollout.api.policy\\nPolicy\\n.')",
    ],
)
def test_every_form_of_import_works(program):
    ran = run_python(program)
    assert ran.returncode == 0, ran.stderr


@pytest.mark.filterwarnings("ignore:.* is deprecated:DeprecationWarning")
def test_patching_an_old_name_reaches_the_code_that_uses_it(monkeypatch):
    reconciler = import_module("gitops_rollout.reconcile.reconciler")
    monkeypatch.setattr("gitops_rollout.reconcile.one_pass.TRIES", 1)
    assert reconciler.MAX_PUSH_ATTEMPTS == 1
    monkeypatch.undo()
    assert reconciler.MAX_PUSH_ATTEMPTS == 5


@pytest.mark.filterwarnings("ignore:.* is deprecated:DeprecationWarning")
def test_a_renamed_field_can_be_passed_read_and_replaced_under_its_old_name():
    report = import_module("gitops_rollout.reconcile.report").Report(
        pipeline="p", source="abc", output=None, workloads=()
    )
    assert (report.source, report.source_commit) == ("abc", "abc")
    assert dataclasses.replace(report, source="def").source_commit == "def"
    assert dataclasses.replace(report, idle=True).source == "abc"


@pytest.mark.filterwarnings("ignore:.* is deprecated:DeprecationWarning")
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("api.duration.seconds", "api.duration.parse_duration"),
        ("adapters.git.open_repository", "git.repository.open_repository"),
    ],
)
def test_nested_patches_of_an_old_name_reach_the_new_one_and_are_undone(old, new):
    old, new = f"gitops_rollout.{old}", f"gitops_rollout.{new}"
    original = resolve_name(new)
    with mock.patch(old) as outer:
        with mock.patch(old) as inner:
            assert resolve_name(old) is resolve_name(new) is inner
        assert resolve_name(new) is outer
    assert resolve_name(new) is original


def test_a_renamed_method_warns_and_calls_the_new_one():
    board = import_module("gitops_rollout.service.dashboard.status_board").StatusBoard()
    with pytest.warns(DeprecationWarning, match="use StatusBoard.record_error"):
        board.failed("p", "no route to host")
    assert board.version == 1


def test_an_old_keyword_reaches_the_renamed_parameter():
    scale = accept_old_parameters(lambda value, factor=1: value * factor, {"by": "factor"})
    assert scale(2, factor=3) == 6
    with pytest.warns(DeprecationWarning, match="use factor="):
        assert scale(2, by=4) == 8


def test_an_override_keeps_the_old_keyword_of_the_method_that_it_used_to_inherit():
    strategy = import_module("gitops_rollout.rollout.strategies.graph_partitions.strategy").GraphPartitions()
    builder = mock.Mock(rolling_back=False)
    with pytest.warns(DeprecationWarning, match="use builder="):
        assert strategy.keeps_shown(None, mock.Mock(), draft=builder) is builder


def test_a_name_that_never_existed_is_still_an_error():
    with pytest.raises(ModuleNotFoundError):
        import_module("gitops_rollout.nothing")
    with warnings.catch_warnings(action="ignore"):
        for path in ("gitops_rollout.wiring", "gitops_rollout.api.settings"):
            assert not hasattr(import_module(path), "nothing")


def test_the_product_itself_uses_no_old_name():
    program = """
import importlib, pkgutil, gitops_rollout
for module in pkgutil.walk_packages(gitops_rollout.__path__, "gitops_rollout."):
    importlib.import_module(module.name)
"""
    ran = run_python(program, "-W", "always")
    assert ran.returncode == 0, ran.stderr
    assert " is deprecated: use " not in ran.stderr
