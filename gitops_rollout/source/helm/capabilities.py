"""Name the objects that a chart leaves out because `.Capabilities` lacks an API.

The cluster is not asked, so a chart sees only helm's built-in APIs and the release's `apiVersions`. It is
rendered again with the other APIs that it mentions. A test that the values turn off then changes nothing.
"""

import re
from collections.abc import Callable, Iterator, Sequence

from gitops_rollout.api.json_values import at
from gitops_rollout.api.problems import Problem
from gitops_rollout.source.helm.archives import iter_files
from gitops_rollout.source.helm.objects import RenderedObject
from gitops_rollout.source.helm.runner import ChartInput

_API = re.compile(rb"""(?<=[\s"'`])[-a-z0-9]+(?:\.[-a-z0-9]+)+/v\d\w*(?:/[A-Z]\w*)?(?:(?![-./\w])|(?=/%))""")
_TEST = re.compile(rb"(?i)APIVersions")
_PRERELEASE = re.compile(r"(?<=\d)(alpha|beta)\d+/")
_MAX_APIS = 200
_MAX_SINGLE_TRIALS = 12

RenderWith = Callable[[Sequence[str]], Sequence[RenderedObject] | None]
"""Renders the chart with more APIs. Returns None if helm then fails."""


def warn_of_missing_apis(
    given: ChartInput, listed: Sequence[str], objects: Sequence[RenderedObject], render_with: RenderWith
) -> Iterator[Problem]:
    """Yield a warning for each API that would add to the rendered `objects`."""
    mentioned = _list_mentioned_apis(given)
    yield from _warn_of_older_versions(mentioned, objects, render_with)
    apis = [api for api in mentioned if api not in listed][:_MAX_APIS]
    if not apis:
        return
    known = {found.describe() for found in objects}

    def list_added(rendered: Sequence[RenderedObject] | None) -> list[str]:
        return sorted({found.describe() for found in rendered or ()} - known)

    with_all = render_with(apis)
    for api in apis[:_MAX_SINGLE_TRIALS]:
        if with_all is not None and not list_added(with_all):
            return
        if added := list_added(render_with([api])):
            known.update(added)
            yield _warning(added, api)
    if added := list_added(with_all):
        yield _warning(added, f"some of {', '.join(apis[:_MAX_SINGLE_TRIALS])}")


def _warn_of_older_versions(
    mentioned: Sequence[str], objects: Sequence[RenderedObject], render_with: RenderWith
) -> Iterator[Problem]:
    """Warn if the chart falls back to an alpha or beta version, which the cluster may not serve."""

    def list_apis(rendered: Sequence[RenderedObject] | None) -> set[str]:
        return {f"{at(found.value, 'apiVersion')}/{found.kind}" for found in rendered or ()}

    for api in sorted(api for api in list_apis(objects) if _PRERELEASE.search(api))[:_MAX_SINGLE_TRIALS]:
        stable = _PRERELEASE.sub("/", api)
        tests = [stable, stable.rpartition("/")[0]]
        if any(test in mentioned for test in tests) and stable in list_apis(render_with(tests)):
            message = f"the chart falls back to {api}. If the cluster serves it, add {' and '.join(tests)}"
            yield Problem(path="spec.apiVersions", code="HELM_API_MISSING", message=message)


def _list_mentioned_apis(given: ChartInput) -> list[str]:
    """List the APIs that a chart may test for, the likeliest first. A test can also take a variable."""
    texts = [
        raw for path, raw in iter_files(given.chart) if "templates/" in path or path.endswith("values.yaml")
    ]
    texts += given.values
    tests = [line for raw in texts if _TEST.search(raw) for line in raw.splitlines() if _TEST.search(line)]
    if not any(b".APIVersions" in line for line in tests):
        return []
    return list(dict.fromkeys(api.decode() for raw in (*tests, *texts) for api in _API.findall(raw)))


def _warning(objects: Sequence[str], apis: str) -> Problem:
    message = (
        f"the chart leaves out {', '.join(objects)} for lack of {apis}. Add that to spec.apiVersions if the "
        "cluster serves it, or turn these objects off in the values"
    )
    return Problem(path="spec.apiVersions", code="HELM_API_MISSING", message=message)
