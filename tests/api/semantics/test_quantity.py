"""Resource quantities such as `500m` and `1Gi` are parsed as Kubernetes parses them."""

from decimal import Decimal
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.semantics.quantity import quantity_to_decimal, quantity_to_nano
from tests.shared import vectors

amounts = st.integers(-(10**30), 10**30)


def parse_or_none(text: str) -> int | None:
    try:
        return quantity_to_nano(text)
    except ValueError:
        return None


def expected(row: dict[str, Any]) -> int | None:
    """Return Kubernetes' value in nano units, or None if it or our stricter parser refuses the text."""
    stricter = not any(sign.isdigit() for sign in row["in"].lower().partition("e")[0])
    exponent = row["in"].lower().partition("e")[2]
    huge = exponent.lstrip("+-").isdigit() and abs(int(exponent)) > 64
    return int(Fraction(row["value"]) * 10**9) if row["valid"] and not stricter and not huge else None


def test_quantities_match_the_kubernetes_vectors() -> None:
    rows = vectors("quantity.json")["cases"]
    assert [row["in"] for row in rows if parse_or_none(row["in"]) != expected(row)] == []


def test_few_quantities_valid_in_kubernetes_are_refused() -> None:
    rows = [row for row in vectors("quantity.json")["cases"] if row["valid"]]
    assert len([row for row in rows if parse_or_none(row["in"]) is None]) < len(rows) / 50


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("0.5", "500m"),
        (0.5, "500m"),
        ("1e3", "1k"),
        ("1k", 1000),
        ("3Gi", "3072Mi"),
        ("1000M", "1G"),
        ("0.1n", "1n"),
    ],
)
def test_equivalent_quantities_are_equal(one: str, other: str) -> None:
    assert quantity_to_nano(one) == quantity_to_nano(other)


@pytest.mark.parametrize(
    ("one", "other"), [("1Gi", "1G"), ("1m", "1M"), ("1", "1m"), ("9007199254740993", "9007199254740992")]
)
def test_different_quantities_are_unequal(one: str, other: str) -> None:
    assert quantity_to_nano(one) != quantity_to_nano(other)


@pytest.mark.parametrize(
    "text",
    [
        "",
        " ",
        "1 Gi",
        "1GB",
        "1K",
        "1ki",
        "m",
        ".",
        "+",
        "1e",
        "1e1.5",
        "1_0",
        "1,0",
        "0x1",
        "NaN",
        "inf",
        "١",
        "1e65",
        "1" * 2000,
    ],
)
def test_malformed_quantity_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="not a quantity"):
        quantity_to_nano(text)


@pytest.mark.parametrize("number", [True, float("nan"), float("inf")])
def test_booleans_and_non_finite_numbers_are_refused(number: float) -> None:
    with pytest.raises(ValueError, match="not a quantity"):
        quantity_to_nano(number)


@given(amounts)
def test_nano_units_round_trip(units: int) -> None:
    assert quantity_to_nano(f"{units}n") == units
    assert quantity_to_nano(f"{units}e-9") == units


@given(amounts)
def test_decimal_form_round_trips(units: int) -> None:
    assert quantity_to_nano(quantity_to_decimal(f"{units}n")) == units


@given(st.floats(1e-60, 1e60))
def test_float_equals_its_decimal_representation(number: float) -> None:
    assert (
        quantity_to_nano(number)
        == -quantity_to_nano(-number)
        == quantity_to_nano(f"{Decimal(repr(number)):f}")
    )


@pytest.mark.parametrize(
    ("written", "number"),
    [("1Gi", "1073741824"), ("500m", "0.5"), ("1e3", "1000"), ("0", "0"), ("-1.50", "-1.5"), (100, "100")],
)
def test_quantity_is_formatted_as_a_plain_decimal(written: str, number: str) -> None:
    assert quantity_to_decimal(written) == number
