"""Decide whether a Secret, or an object that SOPS encrypted, can be published.

gitops-rollout has no key. It copies such an object, and the tool that applies the output decrypts it.

If a skipped Secret was published encrypted before, that version stays. Encrypted values without a `sops`
block are not published, and an encrypted workload, policy, kind or name is refused. Under `apply: true`, a
Secret of whole encrypted files, which a pod decrypts, needs `secrets: true`.

Problem codes:

- SECRET_NOT_PUBLISHED: a Secret with a plain value is skipped. That is a warning, unless a workload needs it.
- SOPS_NOT_DECRYPTED: nothing would decrypt the object, so it is not published.
- SOPS_PUBLISHED (warning): it is published, and the tool that applies the output may be unable to decrypt it.
"""

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.sops import (
    find_plain_values,
    has_ciphertext,
    holds_encrypted_env_file,
    holds_encrypted_files,
    is_encrypted,
)

NOT_DECRYPTED = "SOPS_NOT_DECRYPTED"
ENCRYPTED_IDENTITY = Problem(
    path="kind",
    code=NOT_DECRYPTED,
    message="SOPS encrypted its kind or name too, so the object cannot be identified. Encrypt only the "
    "values, with --encrypted-regex '^(data|stringData)$'",
)
ENCRYPTED_SPEC = Problem(
    path="sops",
    code=NOT_DECRYPTED,
    message="a workload or policy is read and rewritten, which needs its values, and SOPS is not "
    "decrypted. Commit it unencrypted, and move secret values into a Secret",
)
_PLAIN = "a plain Secret is not published; encrypt it with SOPS, or set secrets: true in the pipeline"
_PARTLY_PLAIN = "SOPS did not encrypt this value, so the Secret is not published; encrypt all of its values"
_APPLIED = (
    "it is encrypted with SOPS, which apply: true does not decrypt, so it is not published. Let Flux apply "
    "the output, or use a SealedSecret or an ExternalSecret"
)
_ENV_FILE = (
    "a generator read an env file that is encrypted with SOPS. Flux decrypts that only before the build, so "
    "the result is not published. Commit an encrypted Secret instead"
)
_NO_METADATA = (
    "it has values that SOPS encrypted but no sops block, so nothing can decrypt them and it is not "
    "published. Encrypt the whole manifest, not a patch or a part of it"
)
_PUBLISHED = (
    "it is published encrypted, so the tool that applies the output must decrypt it. Check that Flux's "
    "Kustomization of this namespace's _others folder has spec.decryption and the key, or that Argo CD has a "
    "SOPS plugin. Otherwise the sync of that whole folder fails, or applies the ciphertext"
)
_MAC_BROKEN = (
    ". It is not a copy of one whole file, so its MAC no longer matches: Flux ignores that, and sops needs "
    "--ignore-mac"
)


def uses_sops(value: Object, raw: bytes, *, is_secret: bool) -> bool:
    """Return whether SOPS encrypted a part of an object that must be decrypted before it is applied."""
    if text(value.get("kind")).endswith("SopsSecret"):
        return False  # an operator decrypts it in the cluster
    if is_secret and (holds_encrypted_env_file(value) or holds_encrypted_files(value)):
        return True
    return b"ENC[" in raw and has_ciphertext(value)


def why_withheld(secret: Object, *, encrypted: bool, applies: bool) -> Problem | None:
    """Return why a Secret is skipped without `secrets: true`; None if it is published."""
    if not encrypted:
        return Problem(path="kind", code="SECRET_NOT_PUBLISHED", message=_PLAIN)
    if applies:
        return Problem(path="sops", code=NOT_DECRYPTED, message=_APPLIED)
    problem = why_undecryptable(secret, applies=False)
    if problem is None and (path := next(find_plain_values(secret), None)):
        return Problem(path=path, code="SECRET_NOT_PUBLISHED", message=_PARTLY_PLAIN)
    return problem


def why_undecryptable(value: Object, *, applies: bool) -> Problem | None:
    """Return why nothing would decrypt an object that uses SOPS; None if something could."""
    reasons = (
        # Whole encrypted files are valid data, which the pod may decrypt itself.
        (applies and (is_encrypted(value) or not holds_encrypted_files(value)), _APPLIED),
        (holds_encrypted_env_file(value), _ENV_FILE),
        (not is_encrypted(value) and has_ciphertext(value), _NO_METADATA),
    )
    return next(
        (Problem(path="sops", code=NOT_DECRYPTED, message=why) for holds, why in reasons if holds), None
    )


def published_encrypted(value: Object, *, is_whole_file: bool) -> Problem:
    """Return the warning for an encrypted object that is published."""
    mac_broken = is_encrypted(value) and not is_whole_file
    return Problem(
        path="sops", code="SOPS_PUBLISHED", message=_PUBLISHED + (_MAC_BROKEN if mac_broken else "")
    )
