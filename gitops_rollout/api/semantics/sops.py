"""Recognise objects that SOPS encrypted. Nothing here decrypts them.

SOPS replaces each value with `ENC[AES256_GCM,...]` and adds a top-level `sops` block with the wrapped keys
and a MAC. Empty values stay as they are. The MAC covers the plain values too, in their order, so such an
object must not be edited or serialized again. Flux also decrypts whole encrypted files in a Secret's `data`,
which is what a `secretGenerator` makes of them.
"""

import re
from base64 import b64decode
from collections.abc import Iterator

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.semantics.paths import format_path, iter_scalars

_CIPHERTEXT = re.compile(r"ENC\[AES256_GCM,data:[^,\s]*,iv:[^,\s]+,tag:[^,\s]+,type:\w+\]")
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
"""An annotation that repeats the whole object, including a Secret's values."""


def is_ciphertext(value: Json) -> bool:
    """Return whether a value is one that SOPS encrypted."""
    return isinstance(value, str) and _CIPHERTEXT.fullmatch(value) is not None


def plaintext_length(ciphertext: str) -> int:
    """Return the size in bytes of an encrypted value. AES-GCM does not pad, and `data` is in base64."""
    data = ciphertext.partition("data:")[2].partition(",")[0]
    return len(data.rstrip("=")) * 3 // 4


def is_encrypted(manifest: Object) -> bool:
    """Return whether a document has the block with which SOPS decrypts it."""
    return bool(text(at(manifest, "sops", "mac")))


def has_ciphertext(manifest: Object) -> bool:
    """Return whether any value of a document is encrypted, with or without a `sops` block."""
    return any(map(is_ciphertext, iter_strings(manifest)))


def holds_encrypted_files(secret: Object) -> bool:
    """Return whether a Secret's `data` holds a file that SOPS encrypted."""
    return any(_is_encrypted_file(_decode(value)) for value in mapping(secret.get("data")).values())


def holds_encrypted_env_file(secret: Object) -> bool:
    """Return whether a generator made one key of each line of an encrypted env file, metadata included."""
    return "sops_mac" in mapping(secret.get("data"))


def find_plain_values(secret: Object) -> Iterator[str]:
    """Yield the path of each value of a Secret that can be read without a key."""
    sensitive: Object = {
        "data": secret.get("data"),
        "stringData": secret.get("stringData"),
        "metadata": {"annotations": {_LAST_APPLIED: at(secret, "metadata", "annotations", _LAST_APPLIED)}},
    }
    for path, value in iter_scalars(sensitive):
        if not (_reveals_nothing(value) or _is_encrypted_file(_decode(value))):
            yield format_path(path)


def _reveals_nothing(value: Json) -> bool:
    return value in (None, "") or is_ciphertext(value)


def _decode(value: Json) -> str:
    try:
        return b64decode(text(value)).decode()
    except ValueError:
        return ""


def _is_encrypted_file(content: str) -> bool:
    """Return whether a YAML, JSON or env file is encrypted by SOPS, with no value left out."""
    if "ENC[" not in content or "&" in content:  # SOPS writes no anchors, and expanding them can take long
        return False
    if "\nsops_mac=" in content:
        lines = (line.partition("=") for line in content.splitlines() if line and not line.startswith("#"))
        return all(
            name.startswith("sops_") or (sign and _reveals_nothing(value)) for name, sign, value in lines
        )
    document = mapping(load_single_or_none(content.encode()))
    values = iter_scalars({**document, "sops": None})
    return is_encrypted(document) and all(_reveals_nothing(value) for _, value in values)
