"""Compare one changed overlay or release among many and few: `python -m tests.bench.builds --help`.

A pass runs in this process with the cache of the passes before it, as in the service. `diff` runs as a new
process with an empty cache, as in CI, and compares two revisions of a checkout.

Among 200, each action may take 1.5 times the CPU that it takes among 20.

A root kustomization is rebuilt whole if it has fewer than eight folders, folders that refer to each other, or
its own patches, replacements, components or generators.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.bench.measuring import Cost, lowest, measure, print_comparison, print_comparison_header
from tests.bench.run import Bench, spec
from tests.gitrepo import commit_files, make_bare
from tests.programs import program
from tests.source.helm.charts import SERVING

LIMIT = 1.5
RUNS = 3


@dataclass(frozen=True, slots=True)
class Layout:
    """A source in which many small folders are built from the same shared files."""

    noun: str
    program: str
    shared_files: Mapping[str, str]
    files_of: Callable[[int, str], Mapping[str, str]]
    """Returns the files of one folder, given its number and an image tag."""


def overlay_files(number: int, tag: str) -> dict[str, str]:
    kustomization = f"""\
resources: [../../base]
namespace: team-{number % 20}
nameSuffix: "-{number}"
patches:
- target: {{kind: ModelServing}}
  patch: |
    - op: replace
      path: /spec/template/roles/0/entryTemplate/spec/containers/0/image
      value: registry.example.com/engine:{tag}
"""
    return {f"specs/overlays/model-{number}/kustomization.yaml": kustomization}


def release_files(number: int, tag: str) -> dict[str, str]:
    release = f"""\
apiVersion: gitops-rollout.io/v1alpha1
kind: ChartRelease
metadata: {{name: model-{number}, namespace: team-{number % 20}}}
spec: {{chart: /charts/model, valuesFiles: [values.yaml]}}
"""
    folder = f"specs/model-{number}"
    return {f"{folder}/release.yaml": release, f"{folder}/values.yaml": f'tag: "{tag}"\n'}


LAYOUTS = {
    "overlays": Layout(
        "overlay",
        "kustomize",
        {
            "specs/base/kustomization.yaml": "resources: [model.yaml]\n",
            "specs/base/model.yaml": spec(0, "1.0"),
        },
        overlay_files,
    ),
    "releases": Layout(
        "release",
        "helm",
        {
            "charts/model/Chart.yaml": "apiVersion: v2\nname: model\nversion: 0.1.0\n",
            "charts/model/templates/model.yaml": SERVING,
        },
        release_files,
    ),
}


def measure_one_change(layout: Layout, size: int) -> dict[str, Cost]:
    """Publish `size` folders, then measure a pass and a `diff` after changing one of them."""
    with tempfile.TemporaryDirectory() as folder:
        bench = Bench(Path(folder), size)
        make_bare(bench.source)
        make_bare(bench.output)
        files = dict(layout.shared_files)
        for number in range(size):
            files |= layout.files_of(number, "1.0")
        commit_files(bench.source, "main", files)
        published = bench.once()
        assert len(published.workloads) == size, published.problems
        passes, diffs = [], []
        for number in range(RUNS):
            bench.settle()
            commit_files(bench.source, "main", dict(layout.files_of(number, "2.0")))
            passes.append(measure(bench.publish_change))
            diffs.append(measure_diff(bench.source))
    return {"a pass": lowest(passes), "`diff`": lowest(diffs)}


def measure_diff(source: Path) -> Cost:
    """Measure `diff` of the source's last commit."""
    with tempfile.TemporaryDirectory() as folder:
        checkout = Path(folder) / "checkout"
        subprocess.run(["git", "clone", "--quiet", source, checkout], check=True)
        command = [sys.executable, "-m", "gitops_rollout", "diff", "--exit-code", "HEAD~1", "HEAD"]
        environment = os.environ | {"XDG_CACHE_HOME": folder}

        def diff() -> None:
            done = subprocess.run(command, cwd=checkout, env=environment, capture_output=True, check=False)
            assert done.returncode == 4, done  # something restarts

        return measure(diff)


def print_rows(layout: Layout, few: int = 20, many: int = 200) -> None:
    folder = Path(program(layout.program)).parent
    os.environ["PATH"] = f"{folder}{os.pathsep}{os.environ['PATH']}"
    among_few, among_many = measure_one_change(layout, few), measure_one_change(layout, many)
    for action, cost in among_many.items():
        subject = f"{action}, one changed {layout.noun} among {many}"
        print_comparison(subject, cost, f"one among {few}", among_few[action], LIMIT)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("layout", choices=LAYOUTS)
    parser.add_argument("few", type=int, nargs="?", default=20)
    parser.add_argument("many", type=int, nargs="?", default=200)
    arguments = parser.parse_args()
    print_comparison_header()
    print_rows(LAYOUTS[arguments.layout], arguments.few, arguments.many)


if __name__ == "__main__":
    main()
