"""Validate an InferencePool v1 offline, as the API server would.

This follows the InferencePool CRD v1.6.0: its schema with defaults applied, and its CEL (Common Expression
Language) rules. In the definitions, `Fields` takes the fields and then the required names. `Items` takes the
maximum count before the minimum, and `Table` the minimum before the maximum.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.schema.field_types import (
    LABEL_KEY,
    LABEL_VALUE,
    PORT,
    REFERENCE,
    STATUS,
    object_schema,
)
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import (
    Choice,
    Fields,
    Items,
    Table,
    find_duplicates,
    is_integer,
)
from gitops_rollout.workloads.values import problem

POOL_GROUP = "inference.networking.k8s.io"


def pool_problems(pool: Object) -> tuple[Problem, ...]:
    """Return every reason why the API server would reject this InferencePool."""
    return tuple(POOL.problems(pool))


def _repeated_ports(ports: list[Json]) -> Iterator[Problem]:
    numbers = ((index, mapping(port).get("number")) for index, port in enumerate(ports))
    for index, first in find_duplicates((i, number) for i, number in numbers if is_integer(number)):
        yield problem(f"[{index}].number", "DUPLICATE", f"this port already appears at [{first}]; remove one")


def _check_picker_port(ref: Object) -> Iterator[Problem]:
    """Require a port if the endpoint picker's kind is Service, in any group."""
    if ref.get("kind", "Service") == "Service" and "port" not in ref:
        yield problem("port", "REQUIRED", "a Service needs a port; write port.number")


_PORT = Fields({"number": PORT}, ("number",))

_PICKER = Fields(
    {**REFERENCE, "port": _PORT, "failureMode": Choice(("FailOpen", "FailClose"))},
    ("name",),
    rules=(_check_picker_port,),
)

_SPEC = Fields(
    {
        "selector": Fields({"matchLabels": Table(LABEL_KEY, LABEL_VALUE, 1, 64)}, ("matchLabels",)),
        "targetPorts": Items(_PORT, 8, 1, rules=(_repeated_ports,)),
        "appProtocol": Choice(("http", "kubernetes.io/h2c")),
        "endpointPickerRef": _PICKER,
    },
    ("selector", "targetPorts"),
)
POOL = object_schema("InferencePool", [f"{POOL_GROUP}/v1"], spec=_SPEC, status=STATUS)
