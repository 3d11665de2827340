"""Errors and warnings about user input, with the location that they refer to.

Problems are returned as values instead of raised, so that one bad spec does not stop the others.
"""

from dataclasses import dataclass, replace


@dataclass(frozen=True, slots=True, order=True)
class Problem:
    """An error or a warning. `code` is stable, and `message` explains what is wrong and how to fix it.

    `document` is the position of the YAML document in `file`, from 1; 0 means the whole file. `path` names a
    field, such as `spec.template.roles[1].name`. A message never contains the value of a Secret.
    """

    file: str = ""
    document: int = 0
    path: str = ""
    code: str = ""
    message: str = ""

    def within(self, file: str, document: int) -> Problem:
        """Return a copy that is located in the given file and document."""
        return replace(self, file=file, document=document)

    def under(self, path: str) -> Problem:
        """Return a copy whose path is prefixed with the `path` of the enclosing field."""
        separator = "" if not self.path or self.path.startswith("[") else "."
        return replace(self, path=f"{path}{separator}{self.path}")

    @property
    def located_message(self) -> str:
        """Return the message, after the file and the path."""
        location = self.file + (f" (document {self.document})" if self.document else "")
        prefix = ": ".join(part for part in (location, self.path) if part)
        return f"{prefix}: {self.message}" if prefix else self.message

    def __str__(self) -> str:
        return f"{self.located_message} [{self.code}]"
