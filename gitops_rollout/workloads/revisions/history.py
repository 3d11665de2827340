"""The revision history of one workload, and the labels that identify a revision on its pods.

A revision's content is its `text`: a mapping of the spec's fields that shape pods. Revisions are looked up by
content, so a respelled spec or a return to an earlier one reuses the recorded revision. A recorded revision
is never overwritten; only its number rises when it is used again. Pruning never removes a revision that is
still in use.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.semantics.canonical import canonical_bytes, forms_equal
from gitops_rollout.api.workload import DeviceClaims, Spec, WorkloadKey
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.identity import revision_digest, revision_id
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN, Revision

REVISION_LABEL = f"{LABEL_DOMAIN}/revision"
ROLE_LABEL = f"{LABEL_DOMAIN}/role-revision"
_MIN_PREFIX = 4
"""A shorter prefix of an id could match by a slip of the finger."""


@dataclass(frozen=True, slots=True)
class History:
    """All recorded revisions of one workload, ordered by number. Methods return updated copies."""

    revisions: tuple[Revision, ...] = ()
    damaged: tuple[str, ...] = ()
    """The names of recorded ControllerRevisions that cannot be read.

    They are left in place, and nothing is pruned while there are any.
    """
    claims: DeviceClaims = field(default_factory=dict, compare=False, repr=False)
    """The source's claims, by which the accelerators of a revision are counted. They are not recorded."""

    def __iter__(self) -> Iterator[Revision]:
        return iter(self.revisions)

    def get(self, revision: str | None) -> Revision | None:
        """Find a revision by its id."""
        return next((recorded for recorded in self.revisions if recorded.id == revision), None)

    def spec(
        self, key: WorkloadKey, text: Object, controls: Object, config_maps: tuple[ConfigMapVersion, ...] = ()
    ) -> Spec:
        """Return a recorded text as a spec whose accelerators can be counted."""
        return Spec(key, text, controls, config_maps=config_maps, claims=self.claims)

    def find_named(self, name: str) -> Revision | None:
        """Find the revision that a user names by its number, its id, or a prefix that only one id has."""
        name = name.strip().lower()
        if (number := name.removeprefix("#")).isascii() and number.isdigit():
            return next(
                (revision for revision in self.revisions if str(revision.number) == number.lstrip("0")), None
            )
        matches = [
            revision
            for revision in self.revisions
            if len(name) >= _MIN_PREFIX and revision.id.startswith(name)
        ]
        return self.get(name) or (matches[0] if len(matches) == 1 else None)

    def why_not_found(self, name: str) -> str:
        """Explain why `find_named` finds nothing, and list the revisions."""
        is_ambiguous = sum(revision.id.startswith(name.lower()) for revision in self.revisions) > 1
        return (
            f"{name} is {'ambiguous' if is_ambiguous else 'not recorded'}; the revisions are {self.listing}"
        )

    @property
    def listing(self) -> str:
        """Return the ids with their numbers, newest first."""
        return ", ".join(f"{revision.id} ({revision.number})" for revision in reversed(self.revisions))

    def __getitem__(self, revision: str) -> Revision:
        recorded = self.get(revision)
        if recorded is None:
            raise KeyError(revision)
        return recorded

    def find_equal(
        self, kind: Kind, text: Object, preferred_ids: Sequence[str | None] = ()
    ) -> Revision | None:
        """Find the revision that is semantically equal to `text`.

        Among several, the first in `preferred_ids` wins, and otherwise the newest. This compares canonical
        bytes and never hashes: equal hashes do not prove equality, and a hash may change between releases
        although the content did not. Two revisions that an older release distinguished may be equal today.
        Pass the revisions in use as `preferred_ids`, so that this does not start a rollout.
        """
        form = kind.canonical(text)
        equal = [recorded for recorded in self.revisions if forms_equal(kind.canonical(recorded.text), form)]
        return max(
            equal,
            key=lambda recorded: (-_preference_rank(recorded.id, preferred_ids), recorded.number),
            default=None,
        )

    def digest_of(self, kind: Kind, text: Object, preferred_ids: Sequence[str | None] = ()) -> str:
        """Return the digest under which `text` is recorded, or a new digest if no equal revision exists."""
        known = self.find_equal(kind, text, preferred_ids)
        return known.digest if known is not None else self.new_digest(kind, text)

    def new_digest(self, kind: Kind, text: Object) -> str:
        """Return the digest for a text that equals no recorded revision.

        A revision keeps its digest when it is pointed at the copies of its ConfigMaps. If its original text
        returns, that is another revision and needs another digest.
        """
        taken = {recorded.digest for recorded in self.revisions if recorded.config_maps}
        digest = revision_digest(kind.canonical(text))
        while digest in taken:
            digest = revision_digest(digest)
        return digest

    @property
    def next_number(self) -> int:
        """Return the number for the next revision."""
        return max((recorded.number for recorded in self.revisions), default=0) + 1

    def record(self, revision: Revision) -> History:
        """Add a revision, replacing any with the same id."""
        others = [recorded for recorded in self.revisions if recorded.id != revision.id]
        return replace(
            self, revisions=tuple(sorted([*others, revision], key=lambda recorded: recorded.number))
        )

    def with_newest(self, revision: str) -> History:
        """Renumber an older revision as the newest. Nothing changes if it is the newest already."""
        if self.revisions and self.revisions[-1].id == revision:
            return self
        return self.record(replace(self[revision], number=self.next_number))

    def pruned(self, live: Collection[str], limit: int) -> History:
        """Keep the revisions in use (`live`) and the newest `limit` others. This does not check `damaged`."""
        unused = [recorded for recorded in self.revisions if recorded.id not in live]
        removed = {recorded.id for recorded in unused[: max(0, len(unused) - limit)]}
        return replace(
            self, revisions=tuple(recorded for recorded in self.revisions if recorded.id not in removed)
        )


def _preference_rank(revision: str, preferred_ids: Sequence[str | None]) -> int:
    return preferred_ids.index(revision) if revision in preferred_ids else len(preferred_ids)


def unused_revision_id(history: History, digest: str) -> str:
    """Return the revision id for a digest, deterministically skipping ids that are taken."""
    taken = {recorded.id for recorded in history}
    collisions = 0
    while (name := revision_id(digest, collisions)) in taken:
        collisions += 1
    return name


def build_pod_labels(kind: Kind, stable: Revision | None, text: Object, shared_id: str | None) -> Injection:
    """Return the labels to add to the pod templates of a new revision.

    If the workload rolls as one unit, `shared_id` is the revision's id and every template ("*") gets it. If
    components roll separately, `shared_id` is None. An unchanged component then keeps stable's labels,
    because a new label would restart its pods, and a changed one is labelled with a digest of its own
    content. `stable` is None if nothing runs yet.
    """
    if shared_id is not None:
        return Injection({"*": {REVISION_LABEL: shared_id}})
    stable_components = kind.components(stable.text) if stable is not None else {}
    stable_bytes = {name: canonical_bytes(form) for name, form in stable_components.items()}
    labels = {}
    for name, form in kind.components(text).items():
        if stable is not None and stable_bytes.get(name) == canonical_bytes(form):
            labels[name] = stable.injection.labels_for(name)
        else:
            labels[name] = {ROLE_LABEL: revision_id(revision_digest(form))}
    return Injection({name: added for name, added in labels.items() if added})


def add_revision_label(labels: Injection, stable: Revision | None, name: str) -> Injection:
    """Add the revision's id, `name`, to the labels of the components that restart anyway.

    Dynamo routers need it to select workers by revision. `labels` is the result of `build_pod_labels`, so a
    component whose labels equal stable's is unchanged. It keeps the id of the revision that last changed it.
    """
    return Injection(
        {
            component: component_labels
            if stable is not None and component_labels == stable.injection.labels_for(component)
            else {**component_labels, REVISION_LABEL: name}
            for component, component_labels in labels.labels.items()
        }
    )
