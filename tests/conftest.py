"""Configuration of the whole test run: Hypothesis profiles, markers, temporary files and server fixtures."""

import gc
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from hypothesis import HealthCheck, is_hypothesis_test, settings

from tests import written_policies
from tests.drawn import SEED, drawn
from tests.programs import folder_of
from tests.selection.plugin import FastTests, ListedTests, Shard, is_long
from tests.summary import Summary

if TYPE_CHECKING:
    from playwright.sync_api import Page

    from tests.servers.api_server import ApiServer
    from tests.servers.gitea import GiteaServer

# pytest shows the values of a failed `assert` only in test modules and in these.
pytest.register_assert_rewrite(
    "tests.abort.forge_rollout",
    "tests.api.policy",
    "tests.cli.support",
    "tests.cluster.support",
    "tests.journeys",
    "tests.setup",
    "tests.planner.support.graphs",
    "tests.planner.support.parallel_serving",
    "tests.preview.simulate.support.dynamo_operator",
)

# No deadlines, because a busy machine is not a bug. Unless a seed is given, every run has the same examples,
# so that a failure is caused by the change under test.
settings.register_profile(
    "project",
    drawn(100, deadline=None, suppress_health_check=[HealthCheck.too_slow]),
    derandomize=not SEED,
    database=None,
    print_blob=True,
)
settings.load_profile("project")


# Collect garbage less often. Simulations keep whole trees and histories alive, and rescanning them took an
# eighth of the CPU time of the model, simulator and loader tests.
gc.set_threshold(100_000, 50, 100)

# The same for the API server, Gitea, kubectl and the other Go programs.
os.environ.setdefault("GOGC", "400")
os.environ.setdefault("GOMEMLIMIT", "1500MiB")

# Over HTTPS, git spends three quarters of its time loading the system's authorities, which no test needs.
os.environ["GIT_SSL_CAPATH"] = str(Path(__file__).parent / "servers" / "no_authorities")

# The product and the examples look for these on the PATH.
os.environ["PATH"] = ":".join(
    [*(str(folder_of(name)) for name in ("kustomize", "kubectl", "helm")), os.environ["PATH"]]
)

_MEMORY = Path("/dev/shm")
_MIN_FREE_BYTES = 8 * 2**30
_TEMP_ROOT = pytest.StashKey[Path]()
# These run first, so that no worker is left alone with one at the end, and the image is built only once.
_LONGEST = (
    "tests/project/test_image.py",
    "tests/manual/test_production.py",
    "tests/cluster/rollouts/test_canary_under_load.py",
    "tests/reconcile/cache/test_memory_growth.py",
)


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    if SEED:
        config.option.hypothesis_seed = str(SEED)
    elif config.option.hypothesis_seed is not None:
        raise pytest.UsageError("set GITOPS_ROLLOUT_SEED instead of --hypothesis-seed")
    _choose_temp_root(config)
    config.pluginmanager.register(written_policies)
    if config.option.record_durations and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Summary(config.option.record_durations))
    _register_selection(config)


def _register_selection(config: pytest.Config) -> None:
    options = config.option
    if options.fast:
        config.pluginmanager.register(FastTests())
    if options.listed:
        config.pluginmanager.register(ListedTests(options.listed))
    if options.shard:
        config.pluginmanager.register(Shard(options.shard))
    if options.measure:
        from tests.selection.measurements import Recorder  # noqa: PLC0415  # the wheel's tests lack psutil

        config.pluginmanager.register(Recorder(options.measure))


def _choose_temp_root(config: pytest.Config) -> None:
    """Keep the thousands of temporary repositories in /dev/shm, unless a location is already configured."""
    configured = config.option.basetemp or "PYTEST_DEBUG_TEMPROOT" in os.environ or "TMPDIR" in os.environ
    if not configured and _roomy(_MEMORY):
        config.stash[_TEMP_ROOT] = Path(tempfile.mkdtemp(prefix="gitops-rollout-", dir=_MEMORY))
        config.option.basetemp = str(config.stash[_TEMP_ROOT] / "tests")


def _roomy(folder: Path) -> bool:
    """Check that a folder has enough free space and allows execution, which Git hooks need."""
    if not os.access(folder, os.W_OK):
        return False
    return shutil.disk_usage(folder).free > _MIN_FREE_BYTES and not os.statvfs(folder).f_flag & os.ST_NOEXEC


@pytest.hookimpl(trylast=True)
def pytest_unconfigure(config: pytest.Config) -> None:
    """Free the memory, even after a failure. Pass --basetemp to keep the files."""
    if _TEMP_ROOT in config.stash:
        shutil.rmtree(config.stash[_TEMP_ROOT], ignore_errors=True)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--update-golden", action="store_true", help="rewrite the golden trees; read the diff")
    parser.addoption("--record-durations", type=Path, help="write each test's seconds to this file")
    parser.addoption("--fast", action="store_true", help="run only the fast tests")
    parser.addoption("--listed", type=Path, help="run only the tests in this list, such as tests/ci.tsv")
    parser.addoption("--shard", help="run only one part of the tests, such as 2/8")
    parser.addoption("--measure", type=Path, help="record each test's CPU seconds in this folder")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the number of explored states and steps, and the seeds."""
    lines = [
        f"{report.nodeid.rpartition('::')[2]}: {value}"
        for report in terminalreporter.getreports("passed")
        for name, value in report.user_properties
        if name == "explored"
    ]
    if lines:
        terminalreporter.section("explored")
        terminalreporter.write("\n".join([*sorted(lines), ""]))
    if SEED:
        terminalreporter.write_line(f"To repeat this run, set GITOPS_ROLLOUT_SEED={SEED}")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=lambda item: not item.nodeid.startswith(_LONGEST))
    for item in items:
        if is_hypothesis_test(getattr(item, "obj", None)):
            item.add_marker("law")
        if _asks_a_server(item):
            item.add_marker("real")
        if is_long(item) and not item.get_closest_marker("timeout"):
            # These can take minutes on a busy machine.
            item.add_marker(pytest.mark.timeout(1800))


def pytest_collection_finish() -> None:
    """Exempt the imported modules from garbage collection, which keeps `_collect_garbage` cheap."""
    gc.collect()
    gc.freeze()


def _asks_a_server(item: pytest.Item) -> bool:
    """Check whether a test needs a program that must be built or fetched first (see `make help`)."""
    if item.nodeid.startswith("tests/upstream/"):
        return True
    fixtures = set(getattr(item, "fixturenames", ()))
    return bool(fixtures & {"cluster", "server", "gitea", "prometheus", "browser"}) or "[gitea" in item.name


@pytest.fixture(scope="module", autouse=True)
def _collect_garbage() -> Iterator[None]:
    """Make an unclosed file, socket or database fail the module that leaked it, in every run.

    Otherwise its warning fails whichever test is running at the next collection, or none. The survivors are
    caches, which later collections need not scan again.
    """
    yield
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def _judge_simulations() -> Iterator[None]:
    """Fail any test in which the simulation of a command, a preview or an example breaks an invariant."""
    from tests.preview.simulate.judge.strict import judge_by_default  # noqa: PLC0415  # after assert rewriting

    with judge_by_default():
        yield


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator["ApiServer"]:
    """A real API server; started by the first test that asks for it."""
    from tests.servers.api_server import serve  # noqa: PLC0415  # few tests need what it imports

    with serve(tmp_path_factory.mktemp("apiserver")) as started:
        yield started


@pytest.fixture(scope="session")
def gitea(tmp_path_factory: pytest.TempPathFactory) -> Iterator["GiteaServer"]:
    """A real Gitea; started by the first test that asks for it."""
    from tests.servers.gitea import serve  # noqa: PLC0415

    with serve(tmp_path_factory.mktemp("gitea")) as started:
        yield started


@pytest.fixture(scope="session")
def populated(gitea: "GiteaServer") -> "GiteaServer":
    """The real Gitea with the test accounts created."""
    from tests.forge.support.gitea_testbed import populate  # noqa: PLC0415

    populate(gitea)
    return gitea


@pytest.fixture(scope="session")
def program(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A folder to put on a shell's PATH, with a `gitops-rollout` that starts quickly."""
    from tests.servers.program import forking_executable  # noqa: PLC0415

    with forking_executable(tmp_path_factory.mktemp("program")) as folder:
        yield folder


@pytest.fixture
def browser() -> Iterator["Page"]:
    """A tab of a real Chromium."""
    from tests.servers.browser import open_tab  # noqa: PLC0415

    with open_tab() as opened:
        yield opened
