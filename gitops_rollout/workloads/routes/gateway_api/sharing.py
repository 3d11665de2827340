"""Keep the precedence between the rules of a route when some of them move to another route.

Within a route, the earlier rule wins a tie. Between routes, gateways disagree, so such a tie is refused.

A canary rule has one header more than the rule that it copies. It could therefore tie with or outrank a
neighbour that is more specific only by a header or a query parameter. That neighbour's match is "guarded":
its rule also gets a copy with the canary header. A guard can outrank a third match, which then needs one too.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import product

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Header
from gitops_rollout.workloads.routes.gateway_api.defaults import matches_with_defaults
from gitops_rollout.workloads.routes.gateway_api.render import with_header
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import MAX_MATCHES
from gitops_rollout.workloads.routes.neighbours import count_conditions

_REGEX = "RegularExpression"
_MAX_RULE_MATCHES = 64
_LITERAL_START = re.compile(r"\^?((?:[\w/-](?![?*{]))*)")


@dataclass(frozen=True, slots=True)
class _Match:
    rule: int
    value: Object

    @property
    def rank(self) -> tuple[int, int]:
        return count_conditions(self.value)


def find_guarded(rules: Sequence[Object], own: Collection[int], header: Header) -> dict[int, list[Json]]:
    """Return the matches to guard if the rules other than `own` get canary rules, by the rule's index."""
    others = [match for match in _list_matches(rules) if match.rule not in own]
    return _by_rule(rules, _find_threatened(rules, others, header), header)


def add_guards(rules: Sequence[Object], matches: Sequence[Object], header: Header) -> list[Object]:
    """Return the rules with guards against the canary rules of a generated route with these matches."""
    written = _list_matches(rules)
    copied = [
        next((match for match in written if match.value == value), _Match(len(rules), value))
        for value in matches
    ]
    guarded = list(rules)
    for index, values in _by_rule(rules, _find_threatened(rules, copied, header), header).items():
        present = matches_with_defaults(rules[index].get("matches"))
        guards = [guard for value in values if (guard := with_header(value, header)) not in present]
        guarded[index] = {**rules[index], "matches": [*present, *guards]}
    return guarded if len(_list_matches(guarded)) <= MAX_MATCHES else list(rules)


def sharing_faults(
    rules: Sequence[Object], own: Collection[int], header: Header, other_headers: Collection[Header]
) -> Iterator[str]:
    """Yield the reasons why moving the rules `own` could send a request to another workload."""
    matches = _list_matches(rules)
    ours = [match for match in matches if match.rule in own]
    theirs = [match for match in matches if match.rule not in own]
    for our, their in product(ours, theirs):
        if our.rank == their.rank and _compete(our.value, their.value):
            yield (
                f"only their order decides between spec.rules[{our.rule}] and spec.rules[{their.rule}], "
                "which has another backend, and two routes have no order. Make one match more specific"
            )
    threatened = _find_threatened(rules, ours, header)
    neighbours = [match for match in threatened if match.rule not in own]
    for match in (*neighbours, *_find_threatened(rules, neighbours, header)):
        why = _why_unguardable(rules[match.rule], match, header)
        if len(matches) + len(threatened) > MAX_MATCHES:
            why = "the route has no room for more matches. Move the rules of other paths away"
        if {*other_headers} - {header}:
            why = (
                "the route's workloads have different canary headers. Give all the same gateway.canaryHeader"
            )
        if why:
            yield f"the canary rule would take requests from spec.rules[{match.rule}], because {why}"


def find_exposed(rules: Sequence[Object], matches: Sequence[Object], header: Header) -> list[int]:
    """Return the rules of another route that have no guard against the canary rules for these matches."""
    written = _list_matches(rules)
    threatened = _find_threatened(rules, [_Match(-1, value) for value in matches], header)
    return sorted(
        {
            match.rule
            for match in threatened
            if _Match(match.rule, with_header(match.value, header)) not in written
        }
    )


def _list_matches(rules: Sequence[Object]) -> list[_Match]:
    return [
        _Match(index, mapping(value))
        for index, rule in enumerate(rules)
        for value in matches_with_defaults(rule.get("matches"))
    ]


def _find_threatened(rules: Sequence[Object], copied: Iterable[_Match], header: Header) -> list[_Match]:
    """Return the matches that could lose a request once the `copied` ones exist with the header too."""
    matches = _list_matches(rules)
    pending = list(copied)
    found = []
    while pending:
        lower = pending.pop()
        copy = _Match(lower.rule, with_header(lower.value, header))
        for match in matches:
            wins = match.rule != lower.rule and (match.rank, lower.rule) > (lower.rank, match.rule)
            if wins and copy.rank >= match.rank and match not in found and _compete(copy.value, match.value):
                found.append(match)
                pending.append(match)
    return [match for match in matches if match in found]


def _by_rule(rules: Sequence[Object], matches: Iterable[_Match], header: Header) -> dict[int, list[Json]]:
    guarded: dict[int, list[Json]] = {}
    for match in matches:
        if not _why_unguardable(rules[match.rule], match, header):
            guarded.setdefault(match.rule, []).append(match.value)
    return guarded


def _why_unguardable(rule: Object, match: _Match, header: Header) -> str:
    if header.name.lower() in _conditions(match.value, "headers"):
        return f"that matches {header.name} itself. Choose another gateway.canaryHeader"
    owners = (rule, *sequence(rule.get("backendRefs")))
    filters = [entry for owner in owners for entry in sequence(at(owner, "filters"))]
    for entry, field in product(filters, ("urlRewrite", "requestRedirect")):
        if at(entry, field, "path", "type") == "ReplacePrefixMatch":
            return "ReplacePrefixMatch allows that rule no second match. Give it a longer path, or a method"
    if 2 * len(sequence(rule.get("matches"))) > _MAX_RULE_MATCHES:
        return "that rule has no room for more matches. Split it"
    return ""


def _compete(first: Object, second: Object) -> bool:
    """Return whether a request may satisfy both matches, and neither its path nor its method decides."""
    paths = [mapping(match.get("path")) for match in (first, second)]
    if first.get("method") != second.get("method") or paths[0].get("type") != paths[1].get("type"):
        return False
    if paths[0].get("type") == "PathPrefix":
        paths = [{"value": text(path.get("value")).rstrip("/")} for path in paths]
    pairs = [paths]
    for section in ("headers", "queryParams"):
        others = _conditions(second, section)
        pairs += [
            [entry, others[name]] for name, entry in _conditions(first, section).items() if name in others
        ]
    return all(_may_overlap(*pair) for pair in pairs)


def _conditions(match: Object, section: str) -> dict[str, Object]:
    fold = str.lower if section == "headers" else str
    return {fold(text(at(entry, "name"))): mapping(entry) for entry in reversed(sequence(match.get(section)))}


def _may_overlap(first: Object, second: Object) -> bool:
    """Compare two conditions on one value. An expression is never run: only its literal start counts."""
    if _REGEX not in (first.get("type"), second.get("type")):
        return first.get("value") == second.get("value")
    shorter, longer = sorted(map(_literal_start, (first, second)), key=len)
    return longer.startswith(shorter)


def _literal_start(condition: Object) -> str:
    value = text(condition.get("value"))
    if condition.get("type") != _REGEX:
        return value
    start = _LITERAL_START.match(value)
    return start[1] if start and "|" not in value else ""
