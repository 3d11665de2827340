"""Rewrite a chart's templates, to find out what its output depends on.

helm has no option to set the clock, and two renderings in a row agree on the date, and often on a small
random number. So a chart is also rendered with these functions replaced. A field that then differs depends on
them; a function in a branch that is not taken changes nothing. The variants are only compared with the real
output, except for the fields that `versions` takes from `pin_versions`.

The probes also find unsorted `keys`. They miss `date` of a missing value, and comparisons with a distant
date.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.chart_release_schema import PinnedVersion
from gitops_rollout.source.helm.archives import Chart, iter_files, rewrite_files
from gitops_rollout.source.helm.runner import ChartInput

DEFAULT_PINNED_VERSION = "0.0.0"
_LATER = b"((now.AddDate 1 1 1).Add 46861000000000)"
"""A time that differs from now in every field. It has no quotes, so it fits into any string."""

_TEMPLATE = re.compile(r"(charts/[^/]+/)*templates/")
_LITERAL = rb'"(?:[^"\\\n]|\\.)*+"|`[^`]*+`|/\*.*?(?:\*/|\Z)'
_ACTION = re.compile(rb"\{\{(?:%s|[^}]|\}(?!\}))*+(?:\}\}|\Z)" % _LITERAL, re.DOTALL)
_LOOSE_ACTION = re.compile(rb"\{\{(?:[^{}]|\}(?!\}))*+")
"""Matches an action also in a string or a values file, which `tpl` may evaluate."""
_OWNER = rb"(?<![\w)\].$])((?:\$\w*)?(?:\.\w+)*?)"
"""Matches the path to the root object: nothing, `$`, `$root` or `.context`."""
_OPERANDS = rb"(?:\s+(?:[$.\w]++|\([^()]*+\)))*+(?=\s*(?:[|)]|-?\}\}))"
_VERSION_LINE = re.compile(rb"(?m)^version:[ \t]+\S.*$")
_APP_VERSION_LABEL = re.compile(rb"(?m)app\.kubernetes\.io/version.*$")


def _function(names: bytes, rest: bytes = b"") -> re.Pattern[bytes]:
    return re.compile(rb"(?<![\w.$])(?:%s)\b%s" % (names, rest))


_NOW = _function(b"now", rb"(?!\()")  # now() is Jinja
_EVALUATES_TEXT = _function(b"tpl")
_AGO = _function(b"ago")
_RELEASE_TIME = re.compile(rb"%s\.Release\.Time\b" % _OWNER)
_RANDOM_NUMBER = _function(b"randInt")
_KEYS = _function(b"keys", _OPERANDS)
_VALUES = _function(b"values", _OPERANDS)
_MAY_REPEAT = _function(rb"rand[A-Z]\w*|shuffle|keys|values")
_ASKS_OUTSIDE = _function(b"lookup|getHostByName")


def vary(given: ChartInput) -> list[ChartInput]:
    """Return variants that render what `given` does, unless it depends on chance or on the time."""
    low = _rewrite_code(given.chart, _RANDOM_NUMBER, rb"min")
    low = _rewrite_code(low, _KEYS, rb"\g<0> | sortAlpha")
    low = _rewrite_code(low, _AGO, rb"toString")
    # Helm no longer sets .Release.Time, and `date` takes a missing time for now.
    low = _rewrite_code(low, _RELEASE_TIME, rb"now")
    values, texts = given.values, given.file_values
    if _calls(given.chart, _EVALUATES_TEXT):
        low = rewrite_files(low, lambda _, raw: _advance_clock_in_text(raw))
        values = [_advance_clock_in_text(raw) for raw in values]
        texts = [(name, _advance_clock_in_text(raw)) for name, raw in texts]
    variants = [ChartInput(_rewrite_code(low, _NOW, _LATER), values, texts)]
    if _calls(given.chart, _MAY_REPEAT):
        high = _rewrite_code(given.chart, _RANDOM_NUMBER, rb"max")
        high = _rewrite_code(high, _KEYS, rb"\g<0> | sortAlpha | reverse | toStrings")
        variants.append(replace(given, chart=_rewrite_code(high, _VALUES, rb"\g<0> | reverse")))
    return variants


def _calls(chart: Chart, function: re.Pattern[bytes]) -> bool:
    return _rewrite_code(chart, function, b"") != chart


def _advance_clock_in_text(raw: bytes) -> bytes:
    if b"now" not in raw:
        return raw
    return _LOOSE_ACTION.sub(lambda action: _replace_code(action[0], _NOW, _LATER), raw)


def restore_unevaluated(output: bytes) -> bytes:
    """Undo `vary` in text that the chart only copied, such as a chat template with `{{ now }}`."""
    return output.replace(_LATER, b"now")


def break_lookups(given: ChartInput) -> tuple[ChartInput, list[str]]:
    """Return a variant that fails if it asks the cluster or DNS, and the templates that could ask."""
    broken = _rewrite_code(given.chart, _ASKS_OUTSIDE, b"fail")
    pairs = zip(iter_files(given.chart), iter_files(broken), strict=True)
    return replace(given, chart=broken), [before[0] for before, after in pairs if before != after]


def pin_versions(given: ChartInput, pins: Sequence[PinnedVersion]) -> ChartInput:
    """Return a variant whose templates see fixed chart versions.

    The top chart's version is replaced in its Chart.yaml, which reaches every use, also in `tpl`. A subchart
    must stay in its parent's range of versions, so its version is replaced in the templates. The app version
    is fixed only in its label, because elsewhere it selects the image.
    """
    version = _build_version_lookup({pin.name: pin.version for pin in pins})
    app_version = _build_version_lookup({pin.name: pin.app_version for pin in pins if pin.app_version})
    pattern = re.compile(rb"%s\.Chart\.AppVersion\b" % _OWNER)
    chart = _rewrite_code(given.chart, re.compile(rb"%s\.Chart\.Version\b" % _OWNER), version)
    chart = _rewrite_templates(
        chart,
        lambda raw: _APP_VERSION_LABEL.sub(
            lambda line: _replace_in_actions(line[0], pattern, app_version), raw
        ),
    )
    texts = (*(raw for _, raw in (*iter_files(given.chart), *given.file_values)), *given.values)
    if any(b".Version" in raw for raw in texts):
        chart = _pin_top_chart(chart, pins)
    return replace(given, chart=chart)


def _pin_top_chart(chart: Chart, pins: Sequence[PinnedVersion]) -> Chart:
    raw = chart.get("Chart.yaml")
    if not isinstance(raw, bytes):
        return chart
    name = at(load_single_or_none(raw, Limits()), "name")
    version = next((pin.version for pin in pins if pin.name == name), DEFAULT_PINNED_VERSION)
    return {**chart, "Chart.yaml": _VERSION_LINE.sub(f'version: "{version}"'.encode(), raw)}


def _build_version_lookup(versions: dict[str, str]) -> bytes:
    """Return a replacement that looks up the version by the name of the chart that is being rendered."""
    entries = "".join(f' "{name}" "{version}"' for name, version in versions.items())
    return rf'(get (dict{entries}) \1.Chart.Name | default "{DEFAULT_PINNED_VERSION}")'.encode()


def _rewrite_templates(chart: Chart, rewrite: Callable[[bytes], bytes]) -> Chart:
    return rewrite_files(chart, lambda path, raw: rewrite(raw) if _TEMPLATE.match(path) else raw)


def _rewrite_code(chart: Chart, pattern: re.Pattern[bytes], replacement: bytes) -> Chart:
    return _rewrite_templates(chart, lambda raw: _replace_in_actions(raw, pattern, replacement))


def _replace_in_actions(raw: bytes, pattern: re.Pattern[bytes], replacement: bytes) -> bytes:
    if not pattern.search(raw):
        return raw
    return _ACTION.sub(lambda action: _replace_code(action[0], pattern, replacement), raw)


def _replace_code(action: bytes, pattern: re.Pattern[bytes], replacement: bytes) -> bytes:
    """Replace a pattern in one action, except in its strings and comments."""
    parts = re.split(b"(%s)" % _LITERAL, action, flags=re.DOTALL)
    parts[::2] = [pattern.sub(replacement, code) for code in parts[::2]]
    return b"".join(parts)
