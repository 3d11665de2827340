"""A workload's identity and its spec, independent of its kind.

A workload is one object, such as a ModelServing. Its spec is split in two: the fields that shape pods
and therefore define a revision, and the controls (replicas, partitions, update strategy), which can change
without restarting anything.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem

# A number for each component that rolls on its own: its replica count, or its partition (as in a StatefulSet,
# the replicas numbered below it keep the old revision). A ModelServing that rolls by whole groups has the
# single component WHOLE; one that rolls by roles has one per role.
type Thresholds = Mapping[str, int]
WHOLE = "*"
type DeviceClaims = Mapping[tuple[str, str], int]
"""The accelerators of each ResourceClaim and ResourceClaimTemplate of one namespace, by kind and name."""


@dataclass(frozen=True, slots=True, order=True)
class WorkloadKey:
    """The identity of a workload. It does not depend on the file that defines it."""

    namespace: str
    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind}/{self.name} -n {self.namespace}"


@dataclass(frozen=True, slots=True)
class Spec:
    """One workload as read from Git, validated and split into the fields that shape pods, and the controls.

    Neither `text` nor `controls` is ever mutated.
    """

    key: WorkloadKey
    text: Object
    """A mapping, not a string: apiVersion, kind and the fields that shape pods, exactly as written.

    Order, spelling and the absence of defaults are preserved. Other modules call this the "source text".
    """
    controls: Object
    """The remaining fields that go into the output, normalised so that equivalent controls compare equal."""
    warnings: tuple[Problem, ...] = ()
    file: str = ""
    document: int = 0
    """The position of the YAML document in `file`, from 1."""
    config_maps: tuple[ConfigMapVersion, ...] = ()
    """The ConfigMap versions that `text` refers to. Empty until `bind_config_maps` has chosen them."""
    claims: DeviceClaims = field(default_factory=dict, compare=False, repr=False)
    """The claims that the source has in its namespace. They only serve to report its size."""
