"""The string and number types that Gateway API schemas share, such as names, hostnames and ports.

The patterns are those of the Gateway API v1.6.1 (standard channel) and InferencePool v1.6.0 CRDs. `Text(1,
63)` is a string of 1 to 63 characters.
"""

import re
from collections.abc import Sequence

from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    Choice,
    Fields,
    Number,
    SchemaNode,
    StringFormat,
    Table,
    Text,
)

_DNS = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
# The documentation forbids IP addresses as hostnames, but the CRD's pattern accepts them.
_IP = re.compile(r"(\*\.)?[0-9]{1,3}(\.[0-9]{1,3}){3}")

_LABEL = StringFormat(re.compile(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"), 'a name of a-z, 0-9 and inner "-"')
_SUBDOMAIN = StringFormat(
    re.compile(f"^{_DNS}$"), 'a lower-case DNS name: a-z, 0-9, inner "-", parts joined by "."'
)
_GROUP = StringFormat(
    re.compile(f"^$|^{_DNS}$"), 'an API group: a lower-case DNS name, or "" for the core group'
)
_KIND = StringFormat(
    re.compile(r"^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$"), "a kind: letters and digits, a letter first"
)
_HOST = StringFormat(
    re.compile(rf"^(\*\.)?{_DNS}$"),
    'a hostname: a lower-case DNS name, no IP address and no port; "*." is allowed as a prefix',
    forbidden=_IP,
)
_PRECISE_HOST = StringFormat(
    re.compile(f"^{_DNS}$"),
    "a hostname: a lower-case DNS name, no wildcard, no IP address and no port",
    forbidden=_IP,
)
_TOKEN = StringFormat(
    re.compile(r"^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$"), "an HTTP token: letters, digits and !#$%&'*+-.^_`|~"
)
_LABEL_VALUE = StringFormat(
    re.compile(r"^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$"),
    'a label value: letters, digits, inside also "-", "_" and "."',
    code="LABEL",
)
# A CRD cannot constrain map keys. But the API server checks every object's label keys, so a selector with an
# invalid key could match no pod.
LABEL_KEY = StringFormat(
    # An optional DNS prefix of up to 253 characters and "/", then a name of up to 63: `example.com/tier`.
    re.compile(rf"(?=.{{1,253}}/|[^/]*$)({_DNS}/)?(?=.{{1,63}}$)[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?"),
    'a label key: at most 63 letters, digits, "-", "_" and ".", with or without a DNS name and "/" in front',
    code="LABEL",
)

NAME = Text(1, 253)
NAMESPACE = Text(1, 63, _LABEL)
SUBDOMAIN = Text(1, 253, _SUBDOMAIN)
GROUP = Text(0, 253, _GROUP)
KIND = Text(1, 63, _KIND)
HOST = Text(1, 253, _HOST)
PRECISE_HOST = Text(1, 253, _PRECISE_HOST)
TOKEN = Text(1, 256, _TOKEN)
PORT = Number(1, 65535)


LABEL_VALUE = Text(0, 63, _LABEL_VALUE)

REFERENCE: dict[str, SchemaNode] = {"group": GROUP, "kind": KIND, "name": NAME}
METADATA = Fields(
    {"name": SUBDOMAIN, "namespace": NAMESPACE, "labels": Table(LABEL_KEY, LABEL_VALUE, nullable=True)},
    ("name",),
    rejects_unknown=False,
)
"""The metadata fields that the API server validates for every object. Other fields are not checked."""


STATUS = Fields({}, rejects_unknown=False)
"""Any mapping is accepted, because gateways write the status and a user's value is ignored."""


def api_version_field(*versions: str) -> Choice:
    return Choice(versions, code="KIND")


def kind_field(name: str) -> Choice:
    return Choice((name,), code="KIND")


def object_schema(kind: str, versions: Sequence[str], **fields: SchemaNode) -> Fields:
    header: dict[str, SchemaNode] = {"apiVersion": api_version_field(*versions), "kind": kind_field(kind)}
    return Fields({**header, "metadata": METADATA, **fields}, ("apiVersion", "kind", "metadata", "spec"))
