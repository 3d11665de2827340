"""Read the Secrets that a SopsSecret of isindir/sops-secrets-operator lists.

The operator creates one Secret for each entry, and deletes a Secret whose entry is gone. An entry's keys are
always readable. Its name is usually encrypted, and then only its length is known: `chat` reads as `????`.
The same ciphertext proves the same name. Another ciphertext proves nothing, because encrypting the file again
changes them all.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.sops import is_ciphertext, plaintext_length
from gitops_rollout.workloads.changes.references import produced_object

SOPS_KIND = "SopsSecret"
_ENTRY_FIELDS = ("secretTemplates", "secret_templates")
"""The second is that of v1alpha1."""


def entries_path(manifest: Object) -> tuple[str, str]:
    field = next((field for field in _ENTRY_FIELDS if at(manifest, "spec", field)), _ENTRY_FIELDS[0])
    return "spec", field


def list_entries(manifest: Object) -> list[Object]:
    entries = at(manifest, *entries_path(manifest)) if manifest.get("kind") == SOPS_KIND else None
    return [mapping(entry) for entry in sequence(entries)]


def mask(name: str) -> str:
    """Return a name as it reads when it is encrypted."""
    return "?" * len(name)


def read_name(entry: Json) -> str:
    name = text(at(entry, "name"))
    return "?" * plaintext_length(name) if is_ciphertext(name) else name


def may_be_same(name: str, other: str) -> bool:
    """Either name may be masked."""
    return name in (other, mask(other)) or other == mask(name)


def list_products(manifest: Object) -> list[tuple[str, str]]:
    """Return each (kind, name) by which pods refer to an object of any kind. Encrypted names are masked."""
    return [("Secret", read_name(entry)) for entry in list_entries(manifest)] or [produced_object(manifest)]


def list_successors(entry: Object, before: Object, after: Object) -> list[Object]:
    """Return the entries of `after` that may produce the same Secret as this entry of `before`."""
    entries = list_entries(after)
    if unchanged := [other for other in entries if other.get("name") == entry.get("name")]:
        return unchanged
    old_names = [other.get("name") for other in list_entries(before)]
    added = (other for other in entries if other.get("name") not in old_names)
    return [other for other in added if may_be_same(read_name(entry), read_name(other))]
