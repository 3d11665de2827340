"""The options and the help of `simulate`."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.cli.decorators import handled, with_options
from gitops_rollout.cli.options import (
    ConfigMapsOption,
    CrdPaths,
    DynamoOption,
    DynamoVersionOption,
    FormatOption,
    KnownFields,
    KthenaOption,
    OutputFormat,
    RelaxedRules,
    expand_home,
    file_option,
)
from gitops_rollout.preview.simulate.faults import fault_descriptions

_CONTROLLER_HELP = (
    f"Controller to simulate. ModelServing: {', '.join(Kthena)}. Graph: {', '.join(Dynamo)} (default: "
    "from --kthena and --dynamo)"
)
_FAULTS_HELP = (
    "Faults to inject: none, some (the common ones), all, or a comma-separated list of "
    + ", ".join(fault_descriptions())
)


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulateOptions:
    before: Annotated[
        Path,
        typer.Argument(metavar="BEFORE", help="The manifest as it is published now", callback=expand_home),
    ]
    after: Annotated[
        Path, typer.Argument(metavar="AFTER", help="The manifest after the merge", callback=expand_home)
    ]
    policy: Annotated[
        list[Path] | None,
        file_option("--policy", "File with the workload's policy or route; may be repeated"),
    ] = None
    faults: Annotated[str, typer.Option("--faults", help=_FAULTS_HELP)] = "none"
    seed: Annotated[
        int, typer.Option("--seed", help="Random seed for faults; the same seed gives the same run")
    ] = 0
    form: FormatOption = OutputFormat.TEXT
    svg: Annotated[Path | None, file_option("--svg", "Write a chart of the run to this file")] = None
    kthena: KthenaOption = None
    dynamo: DynamoOption = None
    known_field: KnownFields = None
    controller: Annotated[
        str | None, typer.Option("--controller", metavar="VERSION", help=_CONTROLLER_HELP)
    ] = None
    config_maps: ConfigMapsOption = None
    crd: CrdPaths = None
    relax_rule: RelaxedRules = None
    dynamo_version: DynamoVersionOption = None
    spare_gpus: Annotated[
        int | None,
        typer.Option(
            "--spare-gpus",
            min=0,
            metavar="N",
            help="GPUs that are free before the rollout (default: no limit)",
        ),
    ] = None
    load_time: Annotated[
        str,
        typer.Option(
            "--load-time", metavar="DURATION", help="How long a new pod loads its model, such as 40m"
        ),
    ] = "0"


@with_options(SimulateOptions)
@handled
def simulate(args: SimulateOptions) -> None:
    """Simulate a whole rollout without a cluster, and show what it costs in capacity.

    The plan, the commits and the gates are real. The cluster, its controller, the gateway, Argo CD or Flux,
    and the reviewers are simulated. A rollout that is held by a partition, a pause, a freeze or its policy
    passes, and the output shows where it stops.

    Examples:
      gitops-rollout simulate old.yaml new.yaml --policy policy.yaml
      gitops-rollout simulate old.yaml new.yaml --faults all --seed 7
      gitops-rollout simulate old.yaml new.yaml --spare-gpus 0 --load-time 40m

    Exit codes: 0 passed, 1 the rollout does not finish, 2 bad usage, 3 input was refused.
    """
