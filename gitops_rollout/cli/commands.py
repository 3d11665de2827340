"""All commands by name, with the line the help says of each; the module of one is imported when it runs.

`--version`, `--help` and the completion of names import none. A test compares this table with what the
commands say of themselves.
"""

from dataclasses import dataclass
from importlib import import_module
from typing import Any

import typer
from typer.core import TyperCommand, TyperGroup


@dataclass(frozen=True, slots=True)
class Command:
    """A command as the help knows it, and where it is: a function, or a Typer with commands of its own."""

    name: str
    place: str
    help: str
    panel: str
    hidden: bool = False

    @property
    def listed(self) -> TyperCommand:
        """Give what stands for it in a list of commands."""
        return TyperCommand(self.name, help=self.help, hidden=self.hidden, rich_help_panel=self.panel)

    @property
    def imported(self) -> Any:
        """Give the command itself, with its options, as Typer makes it."""
        module, _, attribute = self.place.partition(":")
        found = getattr(import_module(f"gitops_rollout.cli.{module}"), attribute)
        app = typer.Typer(add_completion=False, rich_markup_mode="rich")
        if isinstance(found, typer.Typer):
            app.add_typer(found, name=self.name)
            return typer.main.get_group(app).commands[self.name]
        app.command(self.name, hidden=self.hidden, help=self.help if self.hidden else None)(found)
        return typer.main.get_command(app)


LOOK, ROLL_OUT, GO_BACK = "Before a merge", "Roll out", "Go back"
REST = "Set up, look back, routers"

COMMANDS = (
    Command("plan", "passes:plan", "Show what the next pass would write and ask. Nothing is written.", LOOK),
    Command(
        "diff",
        "compare:diff",
        "Show what really changes between A and B: what restarts, how many pods and GPUs, and what does not.",
        LOOK,
    ),
    Command(
        "validate",
        "compare:validate",
        "Check specs and policies as a pass would, every problem of every file at once.",
        LOOK,
    ),
    Command(
        "simulate",
        "simulate:simulate",
        "Play a rollout to its end in a simulated world, and check every safety invariant after every step.",
        LOOK,
    ),
    Command(
        "once",
        "passes:once",
        "Do exactly one pass: read both repositories, commit what follows, ask what is due.",
        ROLL_OUT,
    ),
    Command("sync", "passes:once", "The same as once.", ROLL_OUT, hidden=True),
    Command(
        "run",
        "start:run",
        "Poll all pipelines until SIGTERM: with jitter, one pass at a time for each output.",
        ROLL_OUT,
    ),
    Command(
        "status",
        "watching:status",
        "Show where every rollout stands, what it waits for, and who can move it.",
        ROLL_OUT,
    ),
    Command(
        "wait",
        "watching:wait",
        "Wait until a rollout is stable, has an open gate, or is rolled back: for scripts and pipelines.",
        ROLL_OUT,
    ),
    Command("gate", "orders:gate", "Open gates: list, approve, decline, ask again.", ROLL_OUT),
    Command(
        "promote",
        "ways:promote",
        "Approve all steps up to one of them, as merging their gates would.",
        ROLL_OUT,
    ),
    Command(
        "abort",
        "orders:aborted",
        "Go back to stable. The revision is not offered again until the source wants another one, "
        "or until `gate retry`.",
        GO_BACK,
    ),
    Command(
        "rollback",
        "ways:rollback",
        "Go back to an earlier revision, and stay until `resume`, or until the source wants another one.",
        GO_BACK,
    ),
    Command("resume", "ways:resume", "End a rollback that is held: the source is followed again.", GO_BACK),
    Command(
        "init",
        "start:init",
        "Write a settings file from two URLs; everything in it can be changed afterwards.",
        REST,
    ),
    Command(
        "doctor",
        "doctor:doctor",
        "Check that a pipeline can do its work, or what a controller's upgrade would restart.",
        REST,
    ),
    Command(
        "history",
        "history:history",
        "List the recorded revisions of a workload, the newest first, then what happened: when, who, why.",
        REST,
    ),
    Command(
        "explain",
        "explain:explain",
        "Say what a code or a state means, what it means for pods, and what to do.",
        REST,
    ),
    Command(
        "render",
        "history:render",
        "Print a workload as it is published now, or with the pods of a recorded revision.",
        REST,
    ),
    Command(
        "adopt",
        "adopt:adopt",
        "Show what applying the output would change in the cluster. It is a dry run: nothing changes.",
        REST,
    ),
    Command(
        "import-history",
        "ways:import_history",
        "Keep ControllerRevisions of an older Kthena as baselines. Nothing that runs is touched.",
        REST,
    ),
    Command(
        "router",
        "router:router",
        "Routers that follow a policy: run the reference router, or test any router.",
        REST,
    ),
)
_BY_NAME = {command.name: command for command in COMMANDS}


class Commands(TyperGroup):
    """The group of all commands: what is listed is not imported, what runs or says its own help is."""

    def __init__(self, **told: Any) -> None:
        super().__init__(**{**told, "commands": [command.listed for command in COMMANDS]})

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Give the command that runs; a name that is none is told with those that are near."""
        name, listed, rest = super().resolve_command(ctx, args)
        return name, _BY_NAME[name].imported if name is not None else listed, rest
