"""Find the places where an object of any kind mentions the address of a Service.

An address is the Service's name in a URL, with a port, with its namespace, or in a field that holds a host.
Strings that hold YAML or JSON are searched as the values that they encode.
"""

import base64
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.source.passthrough.references import Ref
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.values import without

_WORD = re.compile(rb"\\[nrt]|([a-z0-9][a-z0-9-]*+)")
"""A DNS label. An escaped line break does not belong to the label after it."""
_NO_CALL = re.compile(
    r"(?i).*(labels|selectors?|labelings)|matchExpressions|image|repository|description|summary|expr|query"
    r"|targetRef(s|erence)?|scaleTargetRef|validation|dnsNames|commonName|sni|subjectAltNames"
    rf"|.*/last-applied-configuration|{re.escape(LABEL_DOMAIN)}/.*"
)
"""The fields that label, select, describe or certify something, and send no request to it."""
_HOST_FIELD = re.compile(
    r"(?i).*(host|hostname|fqdn|addr|address|server|service|svc|endpoint|url|uri|upstream|backend(Ref)?)(e?s)?"
)
_NAME_FIELD = re.compile(
    r"(?i).*(name|names|nameOverride|account|app|component|instance|job|id|key|model"
    r"|path|pathExpr|dir|directory|folder|file)"
)
"""The fields whose whole value names something else, such as an object or a file."""
_PRECEDING_FIELD = re.compile(r"""([\w.-]++)["']?[:=\s]+["'\[]*$""")
_PORT = re.compile(r":[\d$]|:\{|\s\d{2,5}(?![\w.])")
_CLUSTER_DOMAIN = re.compile(r"\.([a-z0-9-]+)(\.svc(\.[\w.-]+)?)?")
_MAX_FIELD_LENGTH = 80


class WordIndex[Key]:
    """Tells which documents contain a name, so that the others need not be parsed."""

    def __init__(self, documents: Iterable[tuple[Key, bytes]]) -> None:
        self.by_word: dict[str, list[Key]] = {}
        for key, raw in documents:
            for word in set(_WORD.findall(raw.lower())):
                self.by_word.setdefault(word.decode(), []).append(key)

    def containing(self, word: str) -> list[Key]:
        return self.by_word.get(word, [])


def searched_part(manifest: Object) -> Object:
    """Return the fields of an object that may hold an address, with a Secret's data decoded."""
    part = without(manifest, ("apiVersion", "kind", "metadata", "status"))
    if manifest.get("kind") == "Secret":
        part["data"] = {name: _decode(text(value)) for name, value in mapping(part.get("data")).items()}
    return {**part, "metadata": {"annotations": at(manifest, "metadata", "annotations")}}


def searched_text(manifest: Object) -> bytes:
    return json.dumps(searched_part(manifest)).encode()


def _decode(encoded: str) -> str:
    with suppress(ValueError):
        return base64.b64decode(encoded).decode()
    return ""


@lru_cache(64)
def _parse_embedded(value: str) -> list[Json]:
    """Parse a string once. A proxy's configuration is searched for the address of every model in it."""
    return load_published(value.encode(errors="replace"))


def find_mention(manifest: Object, namespace: str, service: Ref, *, is_unique: bool = False) -> str | None:
    """Return the path of the first field in which an object of `namespace` mentions a Service.

    `is_unique` says that the name is unlikely to mean anything else, as that of a generated Service is. It
    then also counts as the whole value of any field that is not a name.
    """
    spec = manifest.get("spec")
    # A HelmRelease or an Application runs its pods elsewhere.
    home = text(at(spec, "targetNamespace") or at(spec, "destination", "namespace")) or namespace
    search = _Search(service, is_unique, home == service.namespace)
    return next((path.lstrip(".") for path in search.find(searched_part(manifest), "", "")), None)


@dataclass(frozen=True, slots=True)
class _Search:
    service: Ref
    is_unique: bool
    is_local: bool
    """Whether a name without a namespace means one in the Service's namespace."""

    def find(self, value: Json, path: str, field: str) -> Iterator[str]:
        if isinstance(value, dict):
            yield from self._find_in_mapping(value, path, field)
        elif isinstance(value, list):
            yield from self._find_in_list(value, path, field)
        elif isinstance(value, str) and self.service.name in value.lower():
            is_document = "\n" in value.strip() or value.startswith(("{", "["))
            embedded = _parse_embedded(value) if is_document else []
            if any(isinstance(document, dict | list) for document in embedded):
                is_found = any(self.find(embedded, path, field))
            else:
                is_found = self._is_in_text(value, field)
            if is_found:
                yield path

    def _find_in_mapping(self, value: Object, path: str, field: str) -> Iterator[str]:
        if "name" in value and "kind" in value and value["kind"] != "Service":
            value = without(value, ("name",))
        is_reference = value.get("kind") == "Service" or _HOST_FIELD.fullmatch(field)
        has_port = "port" in value or "servicePort" in value
        for name, member in value.items():
            label = text(value.get("name")) if name == "value" else name
            if _NO_CALL.fullmatch(name):
                continue
            if self.service.name in name and self._is_in_text(name, "name"):
                yield f"{path}.{name}"
            if (name == "name" and is_reference) or (name == "serviceName" and (is_reference or has_port)):
                label = "host"
            yield from self._beside(value, member).find(member, f"{path}.{name}", label)

    def _find_in_list(self, value: list[Json], path: str, field: str) -> Iterator[str]:
        variables = {text(at(entry, "name")): at(entry, "value") for entry in value}
        previous = ""
        for index, entry in enumerate(value):
            label = previous if previous.startswith("-") else field
            yield from self._beside(variables, at(entry, "value")).find(entry, f"{path}[{index}]", label)
            previous = text(entry)

    def _beside(self, siblings: Mapping[str, Json], member: Json) -> _Search:
        """Resolve a bare name in the namespace that a field beside it gives."""
        if member != self.service.name:
            return self
        if namespace := text(siblings.get("namespace")):
            return replace(self, is_local=namespace == self.service.namespace)
        # A field such as POD_NAMESPACE may have another purpose, so it rules nothing out.
        named = (value for name, value in siblings.items() if name.lower().endswith("namespace"))
        return replace(self, is_local=self.is_local or self.service.namespace in named)

    def _is_in_text(self, value: str, field: str) -> bool:
        name = re.escape(self.service.name)
        pattern = rf"(?i)(?:(?<![\w-])|(?<=:-)){name}(?![\w-])(?P<domain>(?:\.[a-z0-9][a-z0-9-]*)*)"
        return any(self._is_address(match, field) for match in re.finditer(pattern, value))

    def _is_address(self, match: re.Match[str], field: str) -> bool:
        before = match.string[max(0, match.start() - _MAX_FIELD_LENGTH) : match.start()]
        after = match.string[match.end() : match.end() + _MAX_FIELD_LENGTH]
        in_url = before.endswith(("://", ":///", "@"))
        if before.endswith("/") and not in_url:
            # Any other path, such as that of an image, is no host.
            prefix = re.split(r"[\s=,\"']", before)[-1][:-1]
            is_typed = prefix in ("svc", "service", "services") and self.is_local
            return is_typed or (prefix == self.service.namespace and bool(_HOST_FIELD.fullmatch(field)))
        if match["domain"]:
            domain = _CLUSTER_DOMAIN.fullmatch(match["domain"].lower())
            is_own = domain is not None and domain[1] == self.service.namespace
            return is_own and (not before.endswith(".") or ".svc" in match["domain"])
        if before.endswith(".") or not self.is_local:
            return False
        if in_url or _PORT.match(after) or after.startswith((".$", ".{{")):
            return True
        if preceding := _PRECEDING_FIELD.search(before):
            return bool(_HOST_FIELD.fullmatch(preceding[1]))
        is_whole = self.service.name in match.string.strip().split(",")
        may_be_host = _HOST_FIELD.fullmatch(field) or (self.is_unique and not _NAME_FIELD.fullmatch(field))
        return is_whole and bool(may_be_host)
