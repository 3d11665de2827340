"""Classify and validate one document: as a workload, a policy, a pass-through object, or none of these.

The result depends only on the document and the `ParseOptions`, so it can be cached by content. Checks across
documents come later, in `group_documents`.

The main problem codes:

- NOT_AN_OBJECT: apiVersion, kind or name is missing.
- NAME: a name that Kubernetes would reject.
- LIST: several objects in one document.
- UNKNOWN_KIND: an unsupported or misspelt kind, group or version.

`encryption` has the codes of Secrets and SOPS, and `lint.manifests` the warnings.
"""

import hashlib
import json
import re
import sys
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout import __version__
from gitops_rollout.api.documents.alias_limits import find_alias_overflow
from gitops_rollout.api.documents.ambiguity import find_merge_keys, is_unambiguous
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, Limits
from gitops_rollout.api.documents.load_errors import TEMPLATED
from gitops_rollout.api.documents.templates import find_unrendered
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.policy.freezes import read_freeze
from gitops_rollout.api.policy.gateway import MODEL_ROUTE
from gitops_rollout.api.policy.parsing import API_VERSION, GROUP, read_policy, read_rollout
from gitops_rollout.api.policy.probe_requests import read_probe_requests
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import (
    holds_only_variables,
    list_open_variables,
    refuse_open_variables,
)
from gitops_rollout.api.semantics.sops import is_ciphertext, is_encrypted
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.source.broken.outlines import find_outlines
from gitops_rollout.source.classify.cluster_scoped_kinds import CLUSTER_SCOPED
from gitops_rollout.source.classify.encryption import (
    ENCRYPTED_IDENTITY,
    ENCRYPTED_SPEC,
    published_encrypted,
    uses_sops,
    why_undecryptable,
    why_withheld,
)
from gitops_rollout.source.classify.misspelt_kinds import ReadKind, find_intended_kind, find_kind_by_content
from gitops_rollout.source.classify.object_names import (
    PATH_SEGMENT,
    name_warning,
    stricter_name_error,
    takes_path_segment,
)
from gitops_rollout.source.classify.scale_targets import find_scale_targets
from gitops_rollout.source.file_discovery import is_json
from gitops_rollout.source.helm.version_selectors import (
    SELECTOR_WARNING,
    selects_by_version,
    without_version_selectors,
)
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.lint.documents import lint_outside_spec
from gitops_rollout.source.lint.manifests.document import lint_manifest
from gitops_rollout.workloads.changes.references import find_config_maps
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import index_kinds_by_alias, is_kthena_before_v1_1
from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS, add_prune_protection
from gitops_rollout.workloads.routes.kthena.objects import API_VERSION as MODEL_ROUTE_VERSION
from gitops_rollout.workloads.routes.kthena.schema import model_route_problems

CACHE_FORMAT = 20
"""Part of every cache key. Increase it when the same bytes would be parsed differently."""

MAX_REPLICAS = 10_000
_MAX_OBJECT_BYTES = 1536 * 1024
"""etcd's default size limit for one object, in bytes."""

_DNS_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", re.ASCII)
_DNS_SUBDOMAIN = re.compile(
    r"(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*", re.ASCII
)
_CORE_VERSION = re.compile(r"v[0-9]{1,5}((alpha|beta)[0-9]{1,5})?", re.ASCII)
"""Without a group, anything else is a group that lacks its version, such as `apps`."""
_VERSION = re.compile(r"[a-z]([-a-z0-9]{0,61}[a-z0-9])?", re.ASCII)
"""A CRD may name its versions with any DNS label that starts with a letter."""
_KIND = re.compile(r"[A-Z][A-Za-z0-9]{0,62}", re.ASCII)
_PLACEHOLDER = re.compile(r"\$\{[^}]*\}?|\$\([^)]*\)?|\$\w+|\{\{[^}]*(\}\})?|<[^>]+>")
"""Matches unrendered template syntax: `${X}`, `$(X)`, `$X`, `{{X}}` or `<X>`."""
_OUR_CLUSTER_SCOPED_KINDS = {(GROUP, "RolloutPolicy"), (GROUP, "Freeze"), (GROUP, "ProbeRequests")}


@dataclass(frozen=True)
class ParseOptions:
    """The settings that affect parsing. They are part of every cache key."""

    kinds: Mapping[tuple[str, str], Kind]
    """The workload kinds, by API group and kind."""
    default_namespace: str = "default"
    secrets: bool = False
    """Whether plain Secrets are published."""
    publishes_passthrough: bool = True
    """Whether pass-through objects are published. If not, their own tool still runs hooks and decrypts."""
    applies: bool = False
    """Whether gitops-rollout applies the output itself, so that nothing decrypts SOPS."""
    flux: bool = False
    """Whether the pipeline is one for Flux, which reads some unquoted values differently."""

    @cached_property
    def certain_kinds(self) -> Mapping[tuple[str, str], Kind]:
        """The kinds whose every object is a workload."""
        return {name: kind for name, kind in self.kinds.items() if not kind.needs_opt_in}

    @cached_property
    def kind_names(self) -> frozenset[str]:
        return frozenset(kind.kind for kind in self.certain_kinds.values())

    @cached_property
    def read_kinds(self) -> tuple[ReadKind, ...]:
        return tuple(
            ReadKind(kind.kind, tuple(kind.api_versions), kind.short) for kind in self.certain_kinds.values()
        )

    @cached_property
    def kind_aliases(self) -> Mapping[str, str]:
        """Maps each lower-case name or abbreviation that users may write to its workload kind."""
        return {word: kind.kind for word, kind in index_kinds_by_alias(self.kinds.values()).items()}

    @property
    def may_have_model_providers(self) -> bool:
        """False if Kthena is known to be older than the kind ExternalModelProvider."""
        return not is_kthena_before_v1_1(self.kinds.values())

    @cached_property
    def cache_key(self) -> str:
        """A digest of these options, for cache keys."""
        inputs = [
            __version__,
            CACHE_FORMAT,
            sorted(map(repr, self.kinds.values())),
            self.default_namespace,
            self.secrets,
            self.publishes_passthrough,
            self.applies,
            self.flux,
        ]
        return hashlib.sha256(json.dumps(inputs).encode()).hexdigest()[:16]


def parse_options_of(pipeline: Pipeline, kinds: Mapping[tuple[str, str], Kind]) -> ParseOptions:
    """Return the options with which a pipeline reads its source."""
    return ParseOptions(
        kinds,
        pipeline.default_namespace,
        pipeline.secrets,
        pipeline.publishes_passthrough,
        pipeline.apply,
        pipeline.output.flux,
    )


def classify_document(document: Document, file: str, options: ParseOptions) -> tuple[SourceItem, bytes]:
    """Classify a document, and return it with the content to cache (see `SourceItem.content_digest`).

    The content of a spec is JSON of its text (the fields that define a revision) and its controls (those that
    restart nothing, such as replica counts). That of a pass-through object is its bytes. Other documents have
    none.
    """
    item, body = _classify(document, file, options)
    if item.problems and item.category in (ItemCategory.UNKNOWN, ItemCategory.NOTHING):
        item = replace(item, outlines=find_outlines(document.raw))
    return item, body


def _classify(document: Document, file: str, options: ParseOptions) -> tuple[SourceItem, bytes]:
    blank = SourceItem(ItemCategory.UNKNOWN, document.index, file=file)
    value = document.value
    if is_json(file) and not (isinstance(value, dict) and {"apiVersion", "kind"} & value.keys()):
        # Skip JSON that is not a manifest, such as a dashboard or a package.json.
        message = "it has no apiVersion and no kind, so it is skipped"
        return _with_warning(replace(blank, category=ItemCategory.NOTHING), "JSON_SKIPPED", message), b""
    if not isinstance(value, dict):
        return blank.with_problem(
            _not_an_object("", "a document must be a mapping with apiVersion, kind and metadata")
        ), b""
    if "pipelines" in value and not {"apiVersion", "kind", "metadata"} & value.keys():
        # Our own settings file, which lies among the specs if those are at the root of the repository.
        return replace(blank, category=ItemCategory.NOTHING), b""
    intended = find_intended_kind(text(value.get("apiVersion")), text(value.get("kind")), options.read_kinds)
    intended = intended or find_kind_by_content(value, options.read_kinds)
    if intended is not None:
        return _refuse_misspelt(blank, document, intended, options), b""
    return _classify_object(blank, document, options)


def _refuse_misspelt(
    blank: SourceItem, document: Document, intended: ReadKind, options: ParseOptions
) -> SourceItem:
    """Refuse a document as the object that it was meant to be, which therefore does not count as deleted."""
    value = mapping(document.value)
    written = text(value["apiVersion"])
    api_version = written if written in intended.api_versions else intended.api_versions[0]
    corrected: Object = {**value, "apiVersion": api_version, "kind": intended.kind}
    item, _ = _classify_object(blank, replace(document, value=corrected), options)
    wrong = [field for field in ("kind", "apiVersion") if value[field] != corrected[field]]
    spelling = " and ".join(f"{field}: {corrected[field]}" for field in wrong)
    problem = Problem(
        path=wrong[0], code="UNKNOWN_KIND", message=f"this is not read; did you mean {spelling}?"
    )
    # Which objects a release stands for is unknown until it is rendered.
    stand_ins = {ItemCategory.KEPT: ItemCategory.OTHER, ItemCategory.RELEASE: ItemCategory.UNKNOWN}
    category = stand_ins.get(item.category, item.category)
    return replace(item, category=category, content_digest="", problems=(), warnings=()).with_problem(problem)


def _classify_object(
    blank: SourceItem, document: Document, options: ParseOptions
) -> tuple[SourceItem, bytes]:
    value = mapping(document.value)
    problem = _check_shape(value)
    if problem is not None:
        if value.get("kind") == "ChartRelease":  # its values files must not be mistaken for manifests
            blank = replace(blank, kind="ChartRelease", value=value)
        identity = (value.get("apiVersion"), value.get("kind"), *mapping(value.get("metadata")).values())
        return blank.with_problem(ENCRYPTED_IDENTITY if any(map(is_ciphertext, identity)) else problem), b""
    group, _, _ = text(value["apiVersion"]).rpartition("/")
    kind = text(value["kind"])
    cluster_scoped = (group, kind) in CLUSTER_SCOPED or (group, kind) in _OUR_CLUSTER_SCOPED_KINDS
    namespace = (
        "" if cluster_scoped else text(at(value, "metadata", "namespace")) or options.default_namespace
    )
    named = replace(
        blank,
        group=sys.intern(group),
        kind=sys.intern(kind),
        namespace=sys.intern(namespace),
        name=text(at(value, "metadata", "name")),
        annotations=_our_annotations(value),
    )
    if (group, kind) == (GROUP, "ChartRelease"):  # validated by `helm.release`; its values may hold templates
        return replace(named, category=ItemCategory.RELEASE, value=value), b""
    return _complete(*_classify_by_kind(named, value, document.raw, options), document, options)


def classify_opted_in(
    item: SourceItem, document: Document, options: ParseOptions
) -> tuple[SourceItem, bytes]:
    """Classify a pass-through object again, as a workload."""
    value = mapping(document.value)
    kind = options.kinds[item.group, item.kind]
    if uses_sops(value, document.raw, is_secret=False):
        return replace(item, category=ItemCategory.REFUSED).with_problem(ENCRYPTED_SPEC), b""
    return _complete(*_classify_workload(item, value, kind, options), document, options)


def _complete(
    item: SourceItem, body: bytes, document: Document, options: ParseOptions
) -> tuple[SourceItem, bytes]:
    """Run the checks that apply to every category, and add the digest."""
    value = mapping(document.value)
    if document.templated and item.category not in (ItemCategory.OTHER, ItemCategory.KEPT):
        # Pass-through objects are published byte for byte, and may legitimately contain template syntax.
        path = next(find_unrendered(value), None)
        if path is not None:
            return item.with_problem(Problem(path=path, code="TEMPLATED", message=TEMPLATED)), b""
    item = lint_manifest(
        item, value, document.raw, options.kind_names, publishes_passthrough=options.publishes_passthrough
    )
    return (replace(item, content_digest=hashlib.sha256(body).hexdigest()) if body else item), body


def _classify_by_kind(
    item: SourceItem, value: Object, raw: bytes, options: ParseOptions
) -> tuple[SourceItem, bytes]:
    kind = options.certain_kinds.get((item.group, item.kind))
    if kind is None and item.group != GROUP:
        return _classify_other(item, value, raw, options)
    if kind is not None:
        item, body = _classify_workload(item, value, kind, options)
    else:
        item, body = _classify_policy(item.with_warnings(lint_outside_spec(value)), value, options), b""
    if uses_sops(value, raw, is_secret=False):
        return replace(item, problems=(), warnings=()).with_problem(ENCRYPTED_SPEC), b""
    return item, body


def _classify_other(
    item: SourceItem, value: Object, raw: bytes, options: ParseOptions
) -> tuple[SourceItem, bytes]:
    """Classify an object that is neither a workload nor a policy."""
    is_secret = (item.group, item.kind) == ("", "Secret")
    encrypted = uses_sops(value, raw, is_secret=is_secret)
    if options.applies and options.publishes_passthrough and list_open_variables(value):
        problem = refuse_open_variables(value, "`apply: true` does not substitute. Sync the output with Flux")
        return replace(item, category=ItemCategory.OTHER).with_problem(problem), b""
    if is_secret and not options.secrets and not holds_only_variables(value):
        warning = why_withheld(value, encrypted=encrypted, applies=options.applies)
        if warning is not None:
            return replace(item, category=ItemCategory.KEPT).with_warnings([warning]), b""
    if encrypted and options.publishes_passthrough:
        undecryptable = why_undecryptable(value, applies=options.applies)
        if undecryptable is not None:
            return replace(item, category=ItemCategory.OTHER).with_problem(undecryptable), b""
        item = item.with_warnings([published_encrypted(value, is_whole_file=item.document == 1)])
    if options.publishes_passthrough and not encrypted:
        item = _check_admission(item, value, options)
        if item.problems:
            return item, b""
    if item.kind in NEVER_PRUNED_KINDS:
        # Add prune protection. Deleting a Namespace, for example, deletes even the protected objects in it.
        protected_value = add_prune_protection(value)
        value, raw = protected_value, raw if protected_value == value else emit(protected_value).encode()
    targets = tuple(find_scale_targets(value, item.namespace, {kind for _, kind in options.kinds}))
    return _classify_passthrough(replace(item, scale_targets=targets), value, raw)


def _check_admission(item: SourceItem, value: Object, options: ParseOptions) -> SourceItem:
    """Refuse a pass-through object that the cluster is known to refuse, because it would fail the sync."""
    item = replace(item, category=ItemCategory.OTHER)
    if why := stricter_name_error(item.group, item.kind, value):
        return item.with_problem(Problem(path="metadata.name", code="NAME", message=why))
    if why := name_warning(item.group, item.kind, item.name):
        return item.with_warnings([Problem(path="metadata.name", code="NAME", message=why)])
    if (value["apiVersion"], item.kind) == (MODEL_ROUTE_VERSION, MODEL_ROUTE):
        for problem in model_route_problems(value, has_providers=options.may_have_model_providers):
            item = item.with_problem(problem)
    return item


def _classify_passthrough(item: SourceItem, value: Object, raw: bytes) -> tuple[SourceItem, bytes]:
    """Accept a pass-through object as written, or re-serialized if YAML parsers would disagree about it."""
    annotations = mapping(at(value, "metadata", "annotations"))
    if annotations.get(_LOCAL_CONFIG_ANNOTATION) == "true":
        return _with_warning(replace(item, category=ItemCategory.KEPT), "LOCAL_CONFIG", _LOCAL_CONFIG), b""
    path = next(find_merge_keys(value), None)
    if path is not None:
        lost_key = Problem(path=path, code="KEY_LOST", message=_KEY_LOST)
        return replace(item, category=ItemCategory.OTHER).with_problem(lost_key), b""
    lost = sorted(key for key in annotations if key.startswith(_KUSTOMIZE_ANNOTATIONS))
    if lost:
        item = _with_warning(item, "ANNOTATION_LOST", f"{', '.join(lost)}: {_ANNOTATION_LOST}")
    item = replace(item, category=ItemCategory.OTHER)
    if is_encrypted(value):
        return item, raw  # serializing it again would break SOPS's MAC
    widened = without_version_selectors(value)
    if selects_by_version(widened):
        item = replace(item, value=widened)
    if widened != value:
        return _with_warning(item, "SELECTOR_WIDENED", SELECTOR_WARNING), emit(widened).encode()
    # Aliases that fit only into raised limits are expanded, so that the object can be read without those.
    is_portable = is_unambiguous(raw) and not find_alias_overflow(raw, Limits.for_accepted(raw))
    return item, raw if is_portable else emit(value).encode()


_LOCAL_CONFIG_ANNOTATION = "config.kubernetes.io/local-config"
_KUSTOMIZE_ANNOTATIONS = (
    "config.kubernetes.io/index",
    "config.kubernetes.io/path",
    "config.kubernetes.io/origin",
    "internal.config.kubernetes.io/",
)
_LOCAL_CONFIG = (
    f"{_LOCAL_CONFIG_ANNOTATION} marks it as local, so kustomize drops it and it is not published. "
    "Remove the annotation if the cluster needs the object"
)
_KEY_LOST = "kustomize drops a key named <<, so the cluster would not get it; rename it"
_ANNOTATION_LOST = "kustomize reserves and drops this, so the cluster does not get it"


def _classify_workload(
    item: SourceItem, value: Object, kind: Kind, options: ParseOptions
) -> tuple[SourceItem, bytes]:
    if list_open_variables(value):
        remedy = (
            "a revision must be known in full. If the value is no secret, write it out, which restarts no "
            "pod. Otherwise let the pods read it with `secretKeyRef`, which restarts them once"
        )
        return replace(item, category=ItemCategory.REFUSED).with_problem(
            refuse_open_variables(value, remedy)
        ), b""
    checked = kind.check(value, options.default_namespace)
    item = replace(
        item,
        category=ItemCategory.SPEC
        if checked.spec is not None and not checked.problems
        else ItemCategory.REFUSED,
        problems=_locate_problems(checked.problems, item),
        warnings=_locate_problems(checked.warnings or (checked.spec.warnings if checked.spec else ()), item),
    )
    spec = checked.spec or checked.excusable
    if spec is None:
        return item, b""
    if (count := max(kind.counts(spec.controls).values(), default=0)) > MAX_REPLICAS:
        message = f"{count} replicas, but at most {MAX_REPLICAS} are rolled out; split the workload"
        refused = replace(item, category=ItemCategory.REFUSED)
        return refused.with_problem(Problem(path="spec", code="RANGE", message=message)), b""
    content = [spec.text, spec.controls]
    body = json.dumps(content, ensure_ascii=False, separators=(",", ":"), allow_nan=False).encode()
    if len(body) > _MAX_OBJECT_BYTES:
        message = (
            f"{len(body)} bytes, but the API server stores at most {_MAX_OBJECT_BYTES} per object; shorten it"
        )
        return item.with_problem(Problem(path="spec", code="RANGE", message=message)), b""
    return replace(item, config_maps=tuple(find_config_maps(spec.text, item.namespace))), body


def _classify_policy(item: SourceItem, value: Object, options: ParseOptions) -> SourceItem:
    if item.kind == "Freeze":
        # An invalid one stays a freeze and freezes everything, instead of being ignored.
        category, problems = ItemCategory.FREEZE, read_freeze(value)[1]
    elif item.kind == "ProbeRequests":
        category, problems = ItemCategory.REQUESTS, read_probe_requests(value)[1]
    elif item.kind == "RolloutPolicy":
        category, problems = ItemCategory.POLICY, read_policy(value)[1]
    elif item.kind == "RevisionRollout":
        rollout, problems = read_rollout(value, options.default_namespace, options.kind_aliases)
        category = ItemCategory.ROLLOUT if rollout else ItemCategory.NOTHING
    else:
        message = (
            f"write a RolloutPolicy, a RevisionRollout, a Freeze, a ChartRelease or ProbeRequests of "
            f"{API_VERSION}; nothing else of {GROUP} is read"
        )
        problem = Problem(path="kind", code="UNKNOWN_KIND", message=message)
        return replace(item, category=ItemCategory.NOTHING).with_problem(problem)
    return replace(item, category=category, value=value, problems=_locate_problems(problems, item))


def _check_shape(value: Object) -> Problem | None:
    """Return why a mapping is not a properly named Kubernetes object, or None. Names become file paths."""
    for name in ("apiVersion", "kind"):
        if not text(value.get(name)):
            message = f"{name} is missing or not a string; only Kubernetes objects belong here"
            return _not_an_object(name, _unquoted_hint(name, value.get(name)) or message)
    if isinstance(value.get("items"), list) and text(value["kind"]).endswith("List"):
        return Problem(
            path="items", code="LIST", message="write the items of a list as documents of their own"
        )
    metadata = mapping(value.get("metadata"))
    if "generateName" in metadata and not metadata.get("name"):
        return _not_an_object(
            "metadata.generateName", "an object without a fixed name cannot be tracked; write metadata.name"
        )
    if not text(metadata.get("name")):
        message = (
            _unquoted_hint("metadata.name", metadata.get("name"))
            or "metadata.name is missing or not a string"
        )
        return _not_an_object("metadata.name", message)
    return _check_names(value, metadata)


def _check_names(value: Object, metadata: Object) -> Problem | None:
    group, _, version = text(value["apiVersion"]).rpartition("/")
    namespace = "default" if metadata.get("namespace") in (None, "") else metadata["namespace"]
    name_rule = (_DNS_SUBDOMAIN, "use at most 253 characters: a-z, 0-9, inner dashes and dots")
    if takes_path_segment(group, text(value["kind"])):
        name_rule = (PATH_SEGMENT, 'use any name but "." and "..", without "/", "%" and control characters')
    version_pattern = _VERSION if group else _CORE_VERSION
    rules = (
        ("apiVersion", version, version_pattern, "write group/version, such as apps/v1"),
        ("apiVersion", group or "core", _DNS_SUBDOMAIN, "the group is not a DNS name"),
        ("kind", value["kind"], _KIND, "a kind must consist of letters and digits, and start with a capital"),
        ("metadata.name", metadata["name"], *name_rule),
        ("metadata.namespace", namespace, _DNS_LABEL, "use at most 63 characters: a-z, 0-9 and inner dashes"),
    )
    for path, actual, pattern, rule in rules:
        if not isinstance(actual, str) or not pattern.fullmatch(actual):
            hint = (
                _placeholder_hint(actual)
                or _unquoted_hint(path, actual)
                or rule + ("" if pattern is PATH_SEGMENT else _bad_character_hint(actual))
            )
            return Problem(path=path, code="NAME", message=hint)
    return None


def _unquoted_hint(path: str, actual: object) -> str:
    """Explain that YAML parsed an unquoted name as a number or boolean.

    Names are not secret, so it is shown.
    """
    if actual is None or isinstance(actual, str | dict | list):
        return ""
    return f"{path} is read as {json.dumps(actual)}, which is not a string; quote it"


def _placeholder_hint(actual: object) -> str:
    """Explain that a name still contains a template placeholder; empty if it does not."""
    placeholder = _PLACEHOLDER.search(actual) if isinstance(actual, str) else None
    shown = (
        placeholder[0]
        if placeholder and placeholder[0].isascii() and placeholder[0].isprintable()
        else "a placeholder"
    )
    return f"holds the placeholder `{shown}`; commit the rendered text instead" if placeholder else ""


def _bad_character_hint(actual: object) -> str:
    """Point out the first character that no name may contain, by its code point unless it is
    printable ASCII.
    """
    letters = actual if isinstance(actual, str) else ""
    bad_character = next(
        (letter for letter in letters if not re.match(r"[-.a-zA-Z0-9]", letter, re.ASCII)), ""
    )
    if not bad_character:
        return ""
    return (
        f"; here stands {bad_character}"
        if bad_character.isascii() and bad_character.isprintable()
        else f"; it contains U+{ord(bad_character):04X}"
    )


def _our_annotations(value: Object) -> Mapping[str, str]:
    """Return the object's `gitops-rollout.io/` annotations."""
    annotations = mapping(at(value, "metadata", "annotations"))
    return {
        name: annotation
        for name, annotation in annotations.items()
        if name.startswith(f"{GROUP}/") and isinstance(annotation, str)
    }


def _not_an_object(path: str, message: str) -> Problem:
    return Problem(path=path, code="NOT_AN_OBJECT", message=message)


def _locate_problems(problems: tuple[Problem, ...], item: SourceItem) -> tuple[Problem, ...]:
    return tuple(problem.within(item.file, item.document) for problem in problems)


def _with_warning(item: SourceItem, code: str, message: str) -> SourceItem:
    return item.with_warnings([Problem(path="kind", code=code, message=message)])
