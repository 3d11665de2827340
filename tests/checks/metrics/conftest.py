"""A Prometheus shared by the tests of metric checks."""

from collections.abc import Iterator

import pytest

from tests.checks.metrics.support.vllm_history import Minutes, Pod
from tests.servers.prometheus import serve

PODS = (
    Pod("good"),
    Pod("failing", failing=Minutes(20, 26)),
    Pod("broken", name="chat-1", failing=Minutes(0, 60)),
    Pod("slow", slow=Minutes(20, 26)),
    Pod("quiet", idle=Minutes(15, 25)),
    Pod("unseen", unseen=Minutes(15, 25)),
    Pod("late", unseen=Minutes(0, 15)),
    Pod("restarted", restarts=20),
)


@pytest.fixture(scope="session")
def prometheus(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a server that holds an hour of samples for each of `PODS`."""
    history = {name: samples for pod in PODS for name, samples in pod.history().items()}
    with serve(tmp_path_factory.mktemp("prometheus"), history) as url:
        yield url
