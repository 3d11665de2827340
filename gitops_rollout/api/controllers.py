"""The Kthena versions and Dynamo modes that users can name in the settings and on the command line.

Kthena is the Kubernetes controller that runs ModelServing workloads. NVIDIA Dynamo's operator runs
DynamoGraphDeployments ("graphs"). Their versions and modes differ in how they replace pods, so the rollout
planner must know which one runs. This module only names them; the `workloads` package describes the behaviour
of each.
"""

import re
from enum import StrEnum

from gitops_rollout.api.spelling.choices import match_choice


class Kthena(StrEnum):
    """The version of the Kthena controller that runs in the cluster."""

    V0_4 = "v0.4"
    V1_0 = "v1.0"
    V1_1 = "v1.1"


LATEST_KTHENA = Kthena.V1_0
"""The version that is assumed when none is configured.

It does not follow Kthena's releases, since that would change the meaning of existing settings.
"""

NEWEST_KTHENA = Kthena.V1_1
"""The newest Kthena release that is known."""

RELEASED_BEFORE_V1_1 = frozenset({Kthena.V0_4, Kthena.V1_0})

_RELEASE = re.compile(r"v?(\d+)(?:\.(\d+)(?:\.(?:\d+|x))?)?", re.ASCII | re.IGNORECASE)
"""Matches a release, with its major and minor number. YAML reads an unquoted `1.0` as `1`."""


def parse_kthena_version(name: str) -> Kthena:
    """Parse a Kthena version or release tag. Raises ValueError, which lists the known versions.

    A patch release, such as `v1.0.1`, counts as its minor version.
    """
    release = _RELEASE.fullmatch(name.strip())
    version = match_choice(f"v{release[1]}.{release[2] or 0}" if release else name, Kthena)
    if version is None:
        raise ValueError(f"{name} is not a known Kthena version; write one of {', '.join(Kthena)}")
    return version


class Dynamo(StrEnum):
    """The controller that creates the pods of a DynamoGraphDeployment."""

    MANAGED = "managed"
    """The Dynamo operator itself, with one Deployment per component and generation of workers."""
    GROVE = "grove"
    """Grove, NVIDIA's operator for groups of pods that are scheduled together."""
    LWS = "lws"
    """LeaderWorkerSets, used for multi-node components when Grove is not installed."""
    PROPOSAL = "proposal"
    """An operator that honours the partitions in `spec.rollout`, as a design proposal for Dynamo describes.

    No release implements it.
    """


def parse_dynamo_mode(name: str) -> Dynamo:
    """Parse a Dynamo mode. Raises ValueError, which lists the known modes."""
    mode = match_choice(name, Dynamo)
    if mode is None:
        raise ValueError(f"{name} is not a known Dynamo mode; write one of {', '.join(Dynamo)}")
    return mode
