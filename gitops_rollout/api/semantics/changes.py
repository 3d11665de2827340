"""List the semantic differences between two typed values.

Values are compared by their canonical forms (see `canonicalize`), so a mere respelling such as `1Gi` for
`1024Mi` is not a change. Each change is reported with the original spelling and with a path that names list
elements where possible, for reviewers to read. A `TypeRef` describes a value's Go type: "*" is a pointer,
"[]" a list and "q" a quantity.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.semantics.alignment import align, join_item, note_option
from gitops_rollout.api.semantics.canonical import canonical_bytes, canonicalize, forms_equal
from gitops_rollout.api.semantics.go_types import Table, TypeRef
from gitops_rollout.api.semantics.paths import join_change_path
from gitops_rollout.api.semantics.quantity import quantity_to_decimal
from gitops_rollout.api.semantics.scalars import ZERO_FORMS
from gitops_rollout.api.text.masking import mask_pair

ORDER_ONLY = "order only"
ORDER = "order"

# The field that identifies the elements of a list, where it is not `name`.
_KEYS = {"core.VolumeMount": "mountPath"}
# Levels that are left out of paths, because they add no information.
_HIDDEN_LEVELS = {("core.PodTemplateSpec", "spec")}


def find_changes(old: Json, new: Json, type_: TypeRef, types: Table, path: str) -> tuple[FieldChange, ...]:
    """Return a change, below `path`, for every leaf whose canonical form differs.

    The result is empty exactly if the forms are equal. Paths look like
    `path/containers[main]/env[TOKEN]/value`: list elements appear by name if all have a unique one, otherwise
    by position, and a pod template's `spec` level is omitted.

    An added or removed element is one change. A list that was only reordered is one change with the note
    "order only". If its elements changed too, an extra change lists their names with the note "order". A
    changed quantity is noted as plain numbers.
    """
    forms = canonicalize(old, type_, types).form, canonicalize(new, type_, types).form
    if forms_equal(*forms):
        return ()
    # Masked as a whole: a single argument does not show that the flag before it names a credential.
    return tuple(_Comparison(types).walk(_Pair(*mask_pair(old, new), *forms), type_, path))


@dataclass(frozen=True, slots=True)
class _Pair:
    """The old and the new value in their original spelling (None if absent), and their canonical forms."""

    old: Json
    new: Json
    old_form: Json
    new_form: Json

    def fits(self, python_type: type) -> bool:
        """Return whether each side is of this type or absent."""
        return all(value is None or isinstance(value, python_type) for value in (self.old, self.new))

    def field(self, name: str) -> _Pair:
        return _Pair(
            *(mapping(side).get(name) for side in (self.old, self.new, self.old_form, self.new_form))
        )

    def item(self, old_at: int, new_at: int) -> _Pair:
        """Return the pair of list elements at the old index `old_at` and the new index `new_at`."""
        old, old_form = sequence(self.old)[old_at], sequence(self.old_form)[old_at]
        new, new_form = sequence(self.new)[new_at], sequence(self.new_form)[new_at]
        return _Pair(old, new, old_form, new_form)


@dataclass(frozen=True, slots=True)
class _Comparison:
    """Walks a pair of values along their type and yields the changes."""

    types: Table

    def walk(self, pair: _Pair, type_: TypeRef, path: str) -> Iterator[FieldChange]:
        if forms_equal(pair.old_form, pair.new_form):
            return
        if isinstance(type_, str):
            yield _leaf_change(pair, path, type_)
            return
        kind, element_type = type_
        python_type = list if kind == "[]" else dict
        if kind == "*" and pair.old is not None and pair.new is not None:
            yield from self.walk(pair, element_type, path)
        elif kind == "*" or not pair.fits(python_type):
            # A pointer was set or cleared, or one side has the wrong type: report the value as a whole.
            yield _leaf_change(pair, path, "")
        elif kind == "struct":
            yield from self._struct(pair, str(element_type), path)
        elif kind == "map":
            yield from self._map(pair, element_type, path)
        else:
            yield from self._list(pair, element_type, path)

    def _struct(self, pair: _Pair, name: str, path: str) -> Iterator[FieldChange]:
        fields = self.types[name]
        for key in sorted(mapping(pair.old_form).keys() | mapping(pair.new_form).keys()):
            inner = path if (name, key) in _HIDDEN_LEVELS else join_change_path(path, key)
            yield from self.walk(pair.field(key), fields.get(key, "raw"), inner)

    def _map(self, pair: _Pair, element_type: TypeRef, path: str) -> Iterator[FieldChange]:
        old, new = mapping(pair.old_form), mapping(pair.new_form)
        for key in sorted(old.keys() | new.keys()):
            inner = _Pair(
                _map_entry(mapping(pair.old), key, element_type),
                _map_entry(mapping(pair.new), key, element_type),
                old.get(key),
                new.get(key),
            )
            if key in old and key in new:
                yield from self.walk(inner, element_type, join_change_path(path, key))
            else:
                yield _leaf_change(inner, join_change_path(path, key), "")

    def _list(self, pair: _Pair, element_type: TypeRef, path: str) -> Iterator[FieldChange]:
        old, new = sequence(pair.old_form), sequence(pair.new_form)
        if sorted(map(canonical_bytes, old)) == sorted(map(canonical_bytes, new)):
            yield FieldChange(path, pair.old, pair.new, ORDER_ONLY)
            return
        old_names, new_names = self._index_by_name(old, element_type), self._index_by_name(new, element_type)
        if old_names is not None and new_names is not None:
            yield from self._by_name(pair, element_type, path, (old_names, new_names))
        else:
            yield from self._by_content(pair, element_type, path)

    def _index_by_name(self, forms: list[Json], element_type: TypeRef) -> dict[str, int] | None:
        """Return the position of each element by name; None unless every element has a unique name."""
        if isinstance(element_type, str) or element_type[0] != "struct":
            return None
        key = _KEYS.get(str(element_type[1]), "name")
        names = [text(mapping(form).get(key)) for form in forms]
        unique = all(names) and len(set(names)) == len(names)
        return {name: index for index, name in enumerate(names)} if unique else None

    def _by_name(
        self, pair: _Pair, element_type: TypeRef, path: str, names: tuple[dict[str, int], dict[str, int]]
    ) -> Iterator[FieldChange]:
        old, new = names
        for name, index in old.items():
            if name in new:
                yield from self.walk(pair.item(index, new[name]), element_type, f"{path}[{name}]")
            else:
                yield FieldChange(f"{path}[{name}]", sequence(pair.old)[index], None)
        for name, index in new.items():
            if name not in old:
                yield FieldChange(f"{path}[{name}]", None, sequence(pair.new)[index])
        if [name for name in old if name in new] != [name for name in new if name in old]:
            yield FieldChange(path, list(old), list(new), ORDER)

    def _by_content(self, pair: _Pair, element_type: TypeRef, path: str) -> Iterator[FieldChange]:
        """A removed element has its old position in its path, and any other its new one."""
        old, new = (
            [_null_as_zero(element, element_type) for element in sequence(side)]
            for side in (pair.old, pair.new)
        )
        for was, now in align(sequence(pair.old_form), sequence(pair.new_form)):
            if not now:
                yield FieldChange(f"{path}[{was.start}]", join_item(old[was.start : was.stop]), None)
            elif not was:
                yield FieldChange(f"{path}[{now.start}]", None, join_item(new[now.start : now.stop]))
            else:
                for change in self.walk(
                    pair.item(was.start, now.start), element_type, f"{path}[{now.start}]"
                ):
                    yield replace(change, note=change.note or note_option(old[: was.start], new[: now.start]))


def _leaf_change(pair: _Pair, path: str, kind: str) -> FieldChange:
    note = ""
    if kind == "q" and isinstance(pair.old_form, str) and isinstance(pair.new_form, str):
        # A quantity's canonical form counts units of 10⁻⁹, hence the suffix "n".
        amounts = quantity_to_decimal(f"{pair.old_form}n"), quantity_to_decimal(f"{pair.new_form}n")
        # The note is redundant if both quantities were written as plain numbers.
        note = "" if amounts == (str(pair.old), str(pair.new)) else " -> ".join(amounts)
    return FieldChange(path, pair.old, pair.new, note)


def _map_entry(values: Object, key: str, element_type: TypeRef) -> Json:
    return _null_as_zero(values[key], element_type) if key in values else None


def _null_as_zero(value: Json, element_type: TypeRef) -> Json:
    """Return an element, replacing null with its type's zero value so that it does not look absent."""
    if value is not None:
        return value
    if isinstance(element_type, str):
        return ZERO_FORMS[element_type]
    zeros: Object = {"[]": [], "map": {}, "struct": {}}
    return zeros.get(str(element_type[0]))
