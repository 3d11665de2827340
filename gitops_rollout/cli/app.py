"""The root Typer application, with `--version` and the top-level help. `COMMANDS` lists its commands."""

from dataclasses import dataclass
from importlib import import_module
from typing import Annotated, Any

import typer
from typer.core import TyperCommand, TyperGroup

from gitops_rollout import __version__
from gitops_rollout.cli.help_page import use_help_page
from gitops_rollout.planner.state.format_version import FORMAT

# The table of all top-level commands, which lets the CLI import a command only when it runs. Imports take
# most of a command's start-up time. `COMMANDS` therefore has the line that lists each command, so that
# `--version`, `--help` and shell completion of names import no command module. A command's own help is its
# docstring.


@dataclass(frozen=True, slots=True)
class CommandEntry:
    """A top-level command: its line in `--help`, and the location of its implementation."""

    name: str
    import_path: str
    """`module:attribute` in the `cli.commands` package.

    The attribute is a function, or a Typer app with subcommands.
    """
    help: str
    panel: str
    """The heading under which `--help` lists the command."""
    hidden: bool = False

    @property
    def placeholder(self) -> TyperCommand:
        """Return a placeholder that has only the name and help line, for listing the command without an
        import.
        """
        return TyperCommand(self.name, help=self.help, hidden=self.hidden, rich_help_panel=self.panel)

    @property
    def real_command(self) -> Any:
        """Import the implementation and return the real command, with all its options."""
        module, _, attribute = self.import_path.partition(":")
        implementation = getattr(import_module(f"gitops_rollout.cli.commands.{module}"), attribute)
        app = typer.Typer(add_completion=False, rich_markup_mode="rich")
        if isinstance(implementation, typer.Typer):
            app.add_typer(implementation, name=self.name)
            return use_help_page(typer.main.get_group(app).commands[self.name])
        app.command(self.name, hidden=self.hidden, help=self.help if self.hidden else None)(implementation)
        return use_help_page(typer.main.get_command(app))


SETUP_PANEL, PREVIEW_PANEL, ROLLOUT_PANEL = "Set up", "Preview a change", "Roll out"
INSPECT_PANEL, ROLLBACK_PANEL, OTHER_PANEL = "Inspect", "Abort and roll back", "Experimental"

COMMANDS = (
    CommandEntry("init", "init:init", "Write settings and propose a canary policy.", SETUP_PANEL),
    CommandEntry("install", "install:install", "Hand over, install the service and check it.", SETUP_PANEL),
    CommandEntry(
        "doctor", "doctor:doctor", "Check a pipeline's setup, or a controller upgrade.", SETUP_PANEL
    ),
    CommandEntry("adopt", "adopt:adopt", "Compare the output branch with running workloads.", SETUP_PANEL),
    CommandEntry(
        "import-history",
        "import_history:import_history",
        "Import earlier revisions from Kthena.",
        SETUP_PANEL,
    ),
    CommandEntry("schemas", "schemas:schemas", "Write JSON Schemas for your editor.", SETUP_PANEL),
    CommandEntry("export", "export:export", "Write plain manifests, to stop using this tool.", SETUP_PANEL),
    CommandEntry(
        "give-back", "give_back:give_back", "Return the workloads to their old owners.", SETUP_PANEL
    ),
    CommandEntry("probe", "probe:probe", "Test a running server, or compare two.", PREVIEW_PANEL),
    CommandEntry(
        "validate", "diff_and_validate:validate", "Check specs and policies for errors.", PREVIEW_PANEL
    ),
    CommandEntry(
        "diff", "diff_and_validate:diff", "Show what a change restarts, in pods and GPUs.", PREVIEW_PANEL
    ),
    CommandEntry(
        "simulate", "simulate:simulate", "Simulate a whole rollout without a cluster.", PREVIEW_PANEL
    ),
    CommandEntry("plan", "once_and_plan:plan", "Show what the next pass would do.", PREVIEW_PANEL),
    CommandEntry(
        "once", "once_and_plan:once", "Run one pass: publish changes and open gates.", ROLLOUT_PANEL
    ),
    CommandEntry("sync", "once_and_plan:once", "The same as once.", ROLLOUT_PANEL, hidden=True),
    CommandEntry("run", "run:run", "Run passes continuously, as a service.", ROLLOUT_PANEL),
    CommandEntry("gate", "gate:gate", "List, approve, decline or retry gates.", ROLLOUT_PANEL),
    CommandEntry("promote", "promote:promote", "Skip gates up to a later step.", ROLLOUT_PANEL),
    CommandEntry("check", "check:check", "List external checks, or report a result.", ROLLOUT_PANEL),
    CommandEntry("status", "status:status", "Show all rollouts, or one in detail.", INSPECT_PANEL),
    CommandEntry("wait", "wait:wait", "Wait for a rollout to reach a state.", INSPECT_PANEL),
    CommandEntry(
        "history", "history_and_render:history", "List revisions, and who decided what.", INSPECT_PANEL
    ),
    CommandEntry(
        "render", "history_and_render:render", "Print a workload's published manifests.", INSPECT_PANEL
    ),
    CommandEntry("explain", "explain:explain", "Explain a state or an error code.", INSPECT_PANEL),
    CommandEntry("abort", "rollback:abort", "Stop a running rollout and return to stable.", ROLLBACK_PANEL),
    CommandEntry("rollback", "rollback:rollback", "Return to an earlier revision.", ROLLBACK_PANEL),
    CommandEntry("resume", "rollback:resume", "Follow the source again after a rollback.", ROLLBACK_PANEL),
    CommandEntry("router", "router:router", "Run the reference router, or test a router.", OTHER_PANEL),
)
_BY_NAME = {command.name: command for command in COMMANDS}


class _LazyCommandGroup(TyperGroup):
    """The root command group. It holds placeholders, and imports a command once it is invoked."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**{**options, "commands": [command.placeholder for command in COMMANDS]})
        use_help_page(self)

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Replace the placeholder with the real command. Typer suggests similar names for an unknown one."""
        name, placeholder, rest = super().resolve_command(ctx, args)
        return name, _BY_NAME[name].real_command if name is not None else placeholder, rest


app = typer.Typer(
    name="gitops-rollout",
    cls=_LazyCommandGroup,
    no_args_is_help=True,
    epilog="Run `gitops-rollout COMMAND --help` for a command's options and examples.\n\n"
    "Exit codes: 0 success, 1 error, 2 bad usage or settings, 3 some input was refused, "
    "4 something would restart, 5 to 7 a verdict of probe.",
    context_settings={"help_option_names": ["-h", "--help"]},
    pretty_exceptions_enable=False,
    rich_markup_mode="rich",
)


def _print_version(wanted: bool) -> None:
    if wanted:
        typer.echo(f"gitops-rollout {__version__}")
        # On stderr, because scripts take the version from the last word of stdout.
        typer.echo(f"output format {FORMAT}", err=True)
        raise typer.Exit


@app.callback()
def main(
    version: Annotated[
        bool,
        typer.Option(
            "--version", callback=_print_version, is_eager=True, help="Print the version and format"
        ),
    ] = False,
) -> None:
    """Roll out LLM servers from Git: Deployments, Kthena and Dynamo workloads.

    You commit specs to the source. Each pass publishes them to the output branch, which Argo CD or Flux
    applies. A change that restarts pods is published in steps, and you approve a step by merging its gate, a
    pull request.

    To compare two running servers, without any set-up:
      gitops-rollout probe NEW_URL --against OLD_URL

    To get started:
      gitops-rollout init
      gitops-rollout once
      gitops-rollout status
    """
