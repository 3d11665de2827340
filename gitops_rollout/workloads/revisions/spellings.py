"""Recognise a field's value in another revision, which may spell it differently or add to it.

A value has marks, by which it is recorded, and traits, which are compared with those. For example, the image
`engine:2` has the trait of `mirror.example.com/engine:2@sha256:…`, and a file has one for each line.
"""

import hashlib
from collections.abc import Iterable, Iterator

from gitops_rollout.api.images import Image
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.revisions.changed_fields import Field

Value = tuple[Json, ...] | None
"""The value of a field; None if a revision lacks the field."""
_COMMAND_LINE = ("command", "args")


def digest_value(value: Iterable[Json] | None) -> str:
    """Hash a field's value, which may be a whole file of a ConfigMap."""
    return hashlib.sha256(canonical_bytes(None if value is None else list(value))).hexdigest()[:16]


def normalize_path(field: Field) -> tuple[str, ...]:
    """Return a field's path in one spelling, for any container. Engines read `--a_b` as `--a-b`."""
    path = ("args" if name in _COMMAND_LINE else name for name in field.path)
    return tuple(name.replace("_", "-") if name.startswith("--") else name for name in path)


def list_marks(field: Field, old: Value, new: Value) -> set[str]:
    """Return the digests by which the change from `old` to `new` is recognised."""
    if field.is_image:
        return {digest_value([mark]) for image in new or () for mark in _mark_image(Image.parse(str(image)))}
    return list_traits(field, new) - list_traits(field, old) - {digest_value(new)}


def list_traits(field: Field, value: Value) -> set[str]:
    """Return the digests of a whole value, and of each part that makes sense alone."""
    return {digest_value(value), *(digest_value([part]) for part in _split(field, value or ()))}


def _mark_image(image: Image) -> Iterator[str]:
    if image.digest:
        yield image.digest
    if image.tag or not image.digest:
        yield _mark_tag(image, is_pinned=bool(image.digest))


def _mark_tag(image: Image, *, is_pinned: bool) -> str:
    return f"{'pinned' if is_pinned else 'plain'} {image.name}:{image.tag or 'latest'}"


def _split_image(image: Image) -> Iterator[str]:
    """Yield the marks that an image matches. Of two pinned images, only the digests count."""
    yield image.digest or _mark_tag(image, is_pinned=True)
    if image.tag or not image.digest:
        yield _mark_tag(image, is_pinned=False)


def _split(field: Field, value: tuple[Json, ...]) -> Iterator[Json]:
    name = field.path[-1] if field.path else ""
    if field.is_image:
        for reference in value:
            yield from _split_image(Image.parse(str(reference)))
    elif name.startswith("-") and value:
        yield [unquoted for word in value if (unquoted := str(word).strip("'\""))]
    else:
        for member in value:
            lines = (line.strip() for line in member.splitlines()) if isinstance(member, str) else (member,)
            yield from (line for line in lines if not isinstance(line, str) or line[:1] not in ("", "#"))
