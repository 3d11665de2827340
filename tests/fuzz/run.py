"""Fuzz one parser for a limited time (`make fuzz`).

    python -m tests.fuzz.run TARGET FOLDER [SECONDS]

atheris mutates bytes, guided by coverage. Half of the time, a header or a value inside the document is
replaced instead, to reach the code behind the parser. FOLDER keeps the corpus. A finding ends the run and is
saved there as `crash-…`; add its minimized form to test_regressions.py.
"""

import json
import random
import sys
from pathlib import Path
from typing import Any

import atheris
import yaml

with atheris.instrument_imports(include=["gitops_rollout"]):
    from tests.fuzz.seeds import seeds
    from tests.fuzz.targets import TARGETS

ODD_VALUES: tuple[Any, ...] = (
    *(
        None,
        True,
        False,
        0,
        -1,
        1 << 62,
        10**30,
        1.5,
        1e300,
        "",
        " ",
        "0",
        "9" * 5_000,
        "-",
        "\ud800",
        "\x00",
        "é",
        "a\nb",
    ),
    *(
        [],
        {},
        [None],
        [[]],
        {"": None},
        "2026-01-01T00:00:00Z",
        "../x",
        "100%",
        "=",
        "<<",
        "~",
        "#",
        "{{",
        "r0123456789",
    ),
)


def nested_slots(value: Any) -> list[tuple[Any, Any]]:
    """List the (container, key) pair of every nested value."""
    inner = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    return [slot for key, child in inner for slot in [(value, key), *nested_slots(child)]]


def mutate_structure(raw: bytes, rng: random.Random) -> bytes | None:
    """Replace a header, or values in the body, with odd values.

    Return None if the body is no YAML document.
    """
    head, gap, body = raw.rpartition(b"\n\n")
    if gap and rng.random() < 0.3:
        lines = head.split(b"\n")
        at = rng.randrange(len(lines))
        odd = str(rng.choice(ODD_VALUES)).encode("latin-1", "replace")
        lines[at] = lines[at].partition(b": ")[0] + b": " + odd
        return b"\n".join(lines) + gap + body
    try:
        value = yaml.load(body, Loader=yaml.CSafeLoader)
        for _ in range(rng.choice((1, 1, 2, 4))):
            inside, key = rng.choice(nested_slots(value))
            inside[key] = rng.choice([*ODD_VALUES, rng.choice(nested_slots(value))[0]])
        return head + gap + json.dumps(value, default=str).encode()
    except yaml.YAMLError, ValueError, IndexError, RecursionError, TypeError:
        return None


def mutate(raw: bytes, most: int, seed: int) -> bytes:
    """Mutate an input, either structurally or with atheris's byte mutator."""
    rng = random.Random(seed)
    new = mutate_structure(raw, rng) if rng.random() < 0.5 else None
    return new if new is not None and len(new) <= most else bytes(atheris.Mutate(raw, most))


def main() -> None:
    """Fuzz until the time is up or an input fails."""
    name, folder, seconds = sys.argv[1], Path(sys.argv[2]), (sys.argv[3:] or ["60"])[0]
    folder.mkdir(parents=True, exist_ok=True)
    for number, seed in enumerate(seeds()[name]):
        (folder / f"seed-{number}").write_bytes(seed)
    flags = [f"-max_total_time={seconds}", "-max_len=16384", "-timeout=10", f"-artifact_prefix={folder}/"]
    atheris.Setup(
        [sys.argv[0], *flags, "-print_final_stats=1", str(folder)], TARGETS[name], custom_mutator=mutate
    )
    atheris.Fuzz()


if __name__ == "__main__":
    main()
