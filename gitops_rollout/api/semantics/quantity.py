"""Parse quantities such as `500m` and `1Gi` exactly as Kubernetes' resource.Quantity does."""

import re
from functools import lru_cache

type RawQuantity = str | int | float

_NANO, _UNIT = 9, 1_000_000_000
_DECIMAL = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15, "E": 18}
"""The power of ten of each decimal suffix. `_BINARY` has the powers of two."""
_BINARY = {"Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40, "Pi": 50, "Ei": 60}
_QUANTITY = re.compile(
    r"(?P<sign>[+-]?)(?P<whole>[0-9]*)(?:\.(?P<part>[0-9]*))?"
    r"(?:(?P<binary>[KMGTPE]i)|(?P<decimal>[numkMGTPE]?)|[eE](?P<exponent>[+-]?[0-9]+))"
)
# Kubernetes caps only quantities that have a binary suffix.
_BINARY_CAP = (2**63 - 1) * _UNIT
# Without a bound on the exponent, twelve bytes of text could produce a number that takes a gigabyte.
_MAX_EXPONENT, _MAX_DIGITS = 64, 1_000


@lru_cache(maxsize=256, typed=True)  # validation, hashing and reports each parse the quantities of a spec
def quantity_to_nano(quantity: RawQuantity) -> int:
    """Return a quantity in units of 10⁻⁹, rounded away from zero. Raises ValueError if it is invalid.

    Strings are never converted to float, so `9007199254740993` stays exact. This is stricter than Kubernetes
    in two ways: it rejects a quantity without any digit, and an exponent beyond ±64.
    """
    if isinstance(quantity, bool):
        raise ValueError("a boolean is not a quantity")
    if isinstance(quantity, int):
        return quantity * _UNIT
    text = repr(quantity) if isinstance(quantity, float) else quantity
    match = _QUANTITY.fullmatch(text)
    if match is None or len(text) > _MAX_DIGITS:
        raise ValueError("not a quantity")
    digits = match["whole"] + (match["part"] or "")
    exponent = int(match["exponent"] or _DECIMAL[match["decimal"] or ""])
    if not digits or abs(exponent) > _MAX_EXPONENT:
        raise ValueError("not a quantity")
    shift = _NANO + exponent - len(match["part"] or "")
    units = int(digits) << _BINARY.get(match["binary"] or "", 0)
    scale: int = 10 ** abs(shift)
    amount = units * scale if shift >= 0 else -(-units // scale)
    if match["binary"]:
        amount = min(amount, _BINARY_CAP)
    return -amount if match["sign"] == "-" else amount


def quantity_to_decimal(quantity: RawQuantity) -> str:
    """Format a quantity as a plain decimal number: `1Gi` → `1073741824`, `500m` → `0.5`."""
    amount = quantity_to_nano(quantity)
    whole, part = divmod(abs(amount), _UNIT)
    sign = "-" if amount < 0 else ""
    return f"{sign}{whole}.{part:0{_NANO}}".rstrip("0").rstrip(".")
