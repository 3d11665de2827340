"""Clocks and table printing that the benchmarks share."""

import gc
import os
import re
import resource
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

misses: list[float] = []
"""The figures that exceeded their limits."""


@dataclass(frozen=True, slots=True)
class Cost:
    """Elapsed seconds, and the CPU seconds of this process and of the children that have exited."""

    seconds: float
    cpu: float

    def __str__(self) -> str:
        return f"{self.seconds:.3g} s"


def measure(action: Callable[[], object]) -> Cost:
    """Run `action` once, and collect garbage as rarely as the command line does."""
    thresholds = gc.get_threshold()
    gc.set_threshold(20_000)
    try:
        started, used = time.perf_counter(), _cpu_seconds()
        action()
        return Cost(time.perf_counter() - started, _cpu_seconds() - used)
    finally:
        gc.set_threshold(*thresholds)


def _cpu_seconds() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def lowest(costs: Iterable[Cost]) -> Cost:
    """Return the best of several runs. Noise from other processes only ever adds time."""
    seconds, cpu = zip(*((cost.seconds, cost.cpu) for cost in costs), strict=True)
    return Cost(min(seconds), min(cpu))


def print_header(*titles: str) -> None:
    """Start a Markdown table."""
    print()
    print_row(*titles)
    print("|---" * len(titles) + "|")


def print_row(*cells: object) -> None:
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def print_comparison_header() -> None:
    print_header("measured", "compared with", "figures", "ratio", "CPU ratio", "limit")


def print_comparison(
    subject: str, cost: Cost, baseline_name: str, baseline: Cost, limit: float, *, by_cpu: bool = True
) -> None:
    """Print a ratio beside its limit. It is that of CPU times, which are steadier, unless waiting matters."""
    ratio = cost.seconds / baseline.seconds
    cpu_ratio = cost.cpu / baseline.cpu
    figures = f"{cost} / {baseline}; CPU {cost.cpu:.3g} s / {baseline.cpu:.3g} s"
    verdict = check_limit(cpu_ratio, limit, " in CPU") if by_cpu else check_limit(ratio, limit)
    print_row(subject, baseline_name, figures, f"{ratio:.2f}", f"{cpu_ratio:.2f}", verdict)


def check_limit(value: float, limit: float, unit: str = "") -> str:
    """Return the verdict for a table, and record a miss."""
    if value > limit:
        misses.append(value)
    return f"{limit:g}{unit}: {'met' if value <= limit else 'MISSED'}"


def image_environment() -> dict[str, str]:
    """Return this process's environment, with the allocator's settings of the image."""
    dockerfile = (Path(__file__).parents[2] / "Dockerfile").read_text(encoding="utf-8")
    variables = dict(re.findall(r"(MALLOC_\w+)=(\d+)", dockerfile))
    assert variables
    return os.environ | variables


@dataclass(frozen=True, slots=True)
class PeakMemory:
    """Resident megabytes of a process, alone and together with the processes that it started."""

    alone: float
    with_children: float


def watch_memory(pid: int, action: Callable[[], object]) -> PeakMemory:
    """Sample a process's memory twenty times a second while `action` runs. This needs Linux."""
    alone = together = 0.0
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(action)
        while not running.done():
            sizes = list(_resident_sizes(pid))
            alone, together = max([alone, *sizes[:1]]), max(together, sum(sizes))
            time.sleep(0.05)
        running.result()
    return PeakMemory(alone, together)


def _resident_sizes(pid: int) -> Iterator[float]:
    """Yield the size of a process and of its descendants, except those that play the Git server."""
    folder = Path("/proc", str(pid))
    with suppress(OSError):  # it has just exited
        command = (folder / "cmdline").read_bytes()
        if b"git-receive-pack" in command or b"git-upload-pack" in command:
            return
        yield int((folder / "statm").read_text().split()[1]) * resource.getpagesize() / 2**20
        for children in folder.glob("task/*/children"):
            for child in children.read_text().split():
                # Until it has called exec, a child shares its parent's memory.
                if Path("/proc", child, "cmdline").read_bytes() != command:
                    yield from _resident_sizes(int(child))
