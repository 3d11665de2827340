"""Generate random values of Kubernetes Go types, and equivalent or slightly changed variants of them."""

import random
from fractions import Fraction

from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, TypeRef, core_types
from gitops_rollout.api.semantics.quantity import quantity_to_nano

_WORDS = ["", "a", "b", "main", "é"]
_SCALARS: dict[str, list[Json]] = {
    "s": list(_WORDS),
    "b": [True, False],
    "i32": [0, 1, -1, 80, 2**31 - 1],
    "i64": [0, 1, 2**63 - 1],
    "q": [0, "0", 1, "1", "1000m", 0.5, "500m", "1Gi", "1024Mi", "1G", "1e3", "-2"],
    "ios": [0, 80, "80", "", "http"],
    "t": ["2024-01-02T03:04:05Z", "2024-01-02T04:04:05+01:00", "0001-01-01T00:00:00Z"],
    "raw": [{"f:a": {}}, {}],
}


def random_value(type_: TypeRef, chance: random.Random, depth: int = 0) -> Json:
    """Return a random value of the type, or occasionally null."""
    if chance.random() < 0.1:
        return None
    if isinstance(type_, str):
        return chance.choice(_SCALARS[type_])
    kind, of = type_
    if kind == "*":
        return random_value(of, chance, depth)
    size = chance.randint(0, 3) if depth < 7 else 0
    if kind == "[]":
        return [random_value(of, chance, depth + 1) for _ in range(size)]
    if kind == "map":
        return {name: random_value(of, chance, depth + 1) for name in chance.sample(_WORDS, size)}
    fields = core_types()[str(of)]
    names = chance.sample(sorted(fields), min(size + (depth < 3), len(fields)))
    return {name: random_value(fields[name], chance, depth + 1) for name in names}


def respelled(value: Json, type_: TypeRef, chance: random.Random) -> Json:
    """Return an equivalent value with other key order, nulls, empty values, zeros and units."""
    if isinstance(type_, str):
        return (
            _respelled_quantity(value, chance)
            if type_ == "q" and isinstance(value, str | int | float)
            else value
        )
    kind, of = type_
    if kind == "*":
        return respelled(value, of, chance)
    if kind == "[]":
        return [respelled(item, of, chance) for item in value] if isinstance(value, list) else value
    if not isinstance(value, dict):
        return value
    fields = core_types()[str(of)] if kind == "struct" else dict.fromkeys(value, of)
    result: Object = {key: respelled(item, fields[key], chance) for key, item in value.items()}
    if kind == "struct":
        absent = [name for name in fields if value.get(name) is None]
        result |= {
            name: _absent_value(fields[name], chance) for name in chance.sample(absent, min(3, len(absent)))
        }
    items = list(result.items())
    chance.shuffle(items)
    return dict(items)


def mutated(value: Json, type_: TypeRef, chance: random.Random) -> Json:
    """Replace one nested value at random. The result may still be equivalent."""
    if isinstance(type_, str) or value is None or chance.random() < 0.1:
        return random_value(type_, chance, 5)
    kind, of = type_
    if kind == "*":
        return mutated(value, of, chance)
    if isinstance(value, list):
        at = chance.randrange(len(value) + 1)
        return value[:at] + [mutated(item, of, chance) for item in value[at : at + 1]] + value[at + 1 :]
    if not isinstance(value, dict) or not value:
        return value
    name = chance.choice(sorted(value))
    inner = core_types()[str(of)][name] if kind == "struct" else of
    return {**value, name: mutated(value[name], inner, chance)}


def _absent_value(type_: TypeRef, chance: random.Random) -> Json:
    """Return a random value that is equivalent to an absent field of this type."""
    spellings: dict[str, list[Json]] = {
        "struct": [None, {}],
        "map": [None, {}],
        "[]": [None, []],
        "s": [None, ""],
        "b": [None, False],
        "i32": [None, 0, 0.0],
        "q": [None, "0", 0, "0Ki"],
        "ios": [None, 0],
    }
    return chance.choice(spellings.get(type_ if isinstance(type_, str) else str(type_[0]), [None]))


def _respelled_quantity(value: str | int | float, chance: random.Random) -> Json:
    units = quantity_to_nano(value)
    exact = Fraction(units, 10**9)
    plain: list[Json] = [f"{units}n", value, f"{units}e-9"]
    return chance.choice([*plain, int(exact)] if exact.denominator == 1 else plain)


randoms = st.randoms(use_true_random=False)
pod_templates = randoms.map(lambda chance: random_value(POD_TEMPLATE, chance))
