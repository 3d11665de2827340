"""Limit the total size and work of expanding variables, templates and generators.

A limit on each piece is not enough, because the pieces multiply: a variable by its uses, and a template by
its generator's results.
"""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Json

_LIMIT = 2**24
_STEP = 8
"""The cost of a step, in characters."""


class TooLarge(ValueError):
    """An expansion has used up its budget."""


@dataclass(slots=True)
class Budget:
    spent: int = 0

    def spend(self, characters: int = 0, steps: int = 1) -> None:
        """Raises TooLarge."""
        self.spent += characters + steps * _STEP
        if self.spent > _LIMIT:
            raise TooLarge(
                f"the expansion is too large: it exceeds {_LIMIT >> 20} MiB of text or {_LIMIT // _STEP:,} "
                "steps in total. Use fewer or smaller values"
            )

    def spend_on(self, value: Json) -> None:
        """Spend the whole size of a value. Raises TooLarge."""
        self.spend(len(value) if isinstance(value, str) else 0)
        if isinstance(value, dict | list):
            for member in [*value, *value.values()] if isinstance(value, dict) else value:
                self.spend_on(member)
