"""The `diff` and `validate` commands, which read only local files and Git revisions.

They use no cluster or forge, and need no settings file. To start fast in CI and in hooks, they must
not import the code that runs a pass.
"""

import copy
import os
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import cast

import typer
from rich.markup import escape

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.text.controls import printable_json, single_line
from gitops_rollout.api.text.markdown import code_span, escape_markdown
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import Spec
from gitops_rollout.cli.commands.diff_and_validate import (
    DiffFormat,
    DiffOptions,
    ValidateOptions,
)
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.local_settings import select_pipelines
from gitops_rollout.cli.options import (
    OutputFormat,
)
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.schema_options import lint_relax_option, parse_relax_option, read_crd_option
from gitops_rollout.cli.selection import (
    parse_dynamo_option,
    parse_dynamo_version_option,
    parse_known_fields,
    parse_kthena_option,
)
from gitops_rollout.cli.working_tree import find_working_tree, open_uncommitted
from gitops_rollout.infra.git.local_trees import ask_checkout, find_checkout
from gitops_rollout.output.render.diff_text import impact_lines, join_lines, problem_item
from gitops_rollout.preview.diff.comparison import Comparison, join_pipelines
from gitops_rollout.preview.diff.headline import write_headline
from gitops_rollout.preview.diff.locations import STANDARD_INPUT, Location, is_in_source
from gitops_rollout.preview.diff.objects import Action, field_line, holds_secrets, markdown_lines
from gitops_rollout.preview.diff.own_settings import OwnSettings
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.preview.diff.validation import find_unrelated, join_validations, validate_locations
from gitops_rollout.preview.diff.workloads import WorkloadComparison
from gitops_rollout.service.pipeline.settings_file import default_settings_file
from gitops_rollout.source.lint.manifests.unmanaged import UNGATED_CODES
from gitops_rollout.source.passthrough.display_names import object_name
from gitops_rollout.source.survey.units import environment_of
from gitops_rollout.workloads.registry import UpstreamSettings, known_kinds, workload_ref

_MAX_UNRELATED = 10
"""`validate` only counts the problems that concern no workload if there are more."""
_NOTHING_TO_REPORT = "<!-- gitops-rollout: nothing to report -->"
"""The last line of a Markdown report that is not worth a comment. CI jobs look for it."""


def diff(args: DiffOptions) -> None:
    sides = [side for side in (args.old, args.new) if side is not None]
    if len(sides) == 1:
        raise BadSettings("B is missing: name both sides, or none to compare HEAD with the working tree")
    # Imported lazily: `validate` does not need it.
    from gitops_rollout.preview.diff.without_policy.repositories import compare_repositories  # noqa: PLC0415

    with ExitStack() as stack:
        opened = _open_all(stack, args, sides, args.path)
        with console.spinner("Comparing"):
            results = {
                reader.pipeline.name: compare_repositories(
                    reader, old, new, build_all=args.build_all, may_fetch=args.fetch_charts
                )
                for reader, (old, new) in opened
            }
        result = join_pipelines(results)
        _PRINTERS[args.form](
            replace(result, warnings=(*result.warnings, *lint_relax_option(args.relax_rule)))
        )
    if result.errors:
        raise typer.Exit(ExitCode.REFUSED)
    may_disrupt = any(each.may_disrupt for each in results.values())
    raise typer.Exit(ExitCode.RESTARTS if args.exit_code and may_disrupt else ExitCode.FINE)


def validate(args: ValidateOptions) -> None:
    with ExitStack() as stack:
        opened = _open_all(stack, args, args.paths)
        reader, locations = opened[0]
        with console.spinner("Checking"):
            result = join_validations([validate_locations(*each, environment_of) for each in opened])
            found = (*result.problems, *result.warnings)
            # With settings, a pass reads every one of these files.
            is_noisy = len(found) > _MAX_UNRELATED and not reader.has_settings
            folders = [location for location in locations if not location.is_single_file]
            searches = is_noisy and len(folders) == len(locations)
            unrelated = find_unrelated(reader, folders, found) if searches else set()
    problems = tuple(sorted(result.problems, key=unrelated.__contains__))
    warnings = tuple(sorted(result.warnings, key=unrelated.__contains__))
    warnings += lint_relax_option(args.relax_rule, result.warnings, reader.kinds.values())
    if args.form is OutputFormat.JSON:
        # Imported lazily: the module also loads the types of pass reports, which slows the start.
        from gitops_rollout.reconcile.report import json_output  # noqa: PLC0415

        console.show_json(
            {
                "workloads": [json_output.key_json(key) for key in result.workloads],
                "errors": json_output.problems_json(problems),
                "warnings": json_output.problems_json(warnings),
            }
        )
    else:
        counted = unrelated if len(unrelated) > _MAX_UNRELATED and not args.lists_all else set()
        console.show_problems(
            (problem for problem in problems if problem not in counted),
            (warning for warning in warnings if warning not in counted),
        )
        _summarize_unrelated("warning", counted.intersection(warnings))
        _summarize_unrelated("refused", counted.intersection(problems))
        if ungated := sorted({warning.file for warning in warnings if warning.code in UNGATED_CODES}):
            line = f"NOT GATED: objects in {first_few(ungated)} get no steps, checks or abort."
            console.out.print(line, style="bold", markup=False, emoji=False)
        console.out.print(
            f"{plural(len(result.workloads), 'workload')} valid, {plural(len(problems), 'problem')}."
        )
    raise typer.Exit(ExitCode.REFUSED if problems else ExitCode.FINE)


def _summarize_unrelated(level: str, problems: Collection[Problem]) -> None:
    files_by_code: dict[str, dict[str, None]] = {}
    for problem in sorted(problems):
        files_by_code.setdefault(problem.code, {})[problem.file] = None
    lines = [
        f"  {plural(len(files), 'file')}: {first_few(list(files), 1)} [{code}]"
        for code, files in sorted(files_by_code.items())
    ]
    if lines:
        heading = f"{len(problems)} more, in folders without a workload; --all lists them:"
        console.show_message(level, "\n".join([heading, *lines]))


def _open_all(
    stack: ExitStack, args: DiffOptions | ValidateOptions, arguments: Sequence[str], folder: str = ""
) -> list[tuple[SideReader, list[Location]]]:
    """Open the arguments once for each pipeline that reads them, with a reader for its settings.

    No arguments stand for HEAD and the working tree.
    """
    checkout = None if arguments else find_working_tree()
    if arguments.count(STANDARD_INPUT) > 1:
        raise BadSettings("standard input can be read only once; give the other input as a file or as <(…)")
    # One side of a comparison is often a copy of the source in some other folder.
    enough = any if isinstance(args, DiffOptions) else all
    named = arguments or [os.devnull]  # like a stream, it is in any source unless --path leads outside
    sides = arguments or ["HEAD", str(checkout)]
    # A patch is for one pipeline.
    is_whole = not (folder or args.form is DiffFormat.JSONPATCH or any(map(_is_file_or_stream, sides)))
    settings, pipelines = select_pipelines(
        args.config,
        args.pipeline,
        lambda found: enough(is_in_source(argument, folder, found.source.paths) for argument in named),
        checkout,
        lambda found: is_whole and enough(_contains_source(side, found) for side in sides),
    )
    values = [Path(os.path.expanduser(path)) for path in args.values or ()]
    opened = []
    for pipeline in pipelines:
        reader = _create_reader(args, settings, pipeline)
        if reader.has_settings and args.config is None:
            reader = replace(reader, own_settings=_find_own_settings(args, checkout))
        if checkout is not None:
            locations = open_uncommitted(stack, reader, checkout, folder)
        else:
            locations = [reader.open(stack, argument, folder) for argument in named]
        opened.append((reader, reader.name_charts(locations, values, args.release)))
    return opened


def _find_own_settings(args: DiffOptions | ValidateOptions, checkout: Path | None) -> OwnSettings | None:
    """Return None if the settings file that was found lies outside the repository."""
    file = default_settings_file()
    if checkout is not None and not file.is_file():
        file = checkout / file
    root = find_checkout(Path.cwd())
    if root is None or not file.resolve().is_relative_to(root):
        return None
    options = {"default_namespace": args.namespace, "config_maps": args.config_maps}
    return OwnSettings(
        file.resolve().relative_to(root).as_posix(), {name for name in options if options[name]}
    )


def _is_file_or_stream(argument: str) -> bool:
    path = os.path.expanduser(argument)
    return argument == STANDARD_INPUT or (os.path.lexists(path) and not os.path.isdir(path))


def _contains_source(argument: str, pipeline: Pipeline) -> bool:
    """Return whether a folder or a Git revision has any of the pipeline's paths."""
    path = Path(os.path.expanduser(argument))
    if os.path.isdir(path):
        return any(os.path.isdir(path / known) for known in pipeline.source.paths)
    lookup = ("rev-parse", "--verify", "--quiet", "--end-of-options")
    return any(ask_checkout(Path(), *lookup, f"{argument}:{known}") for known in pipeline.source.paths)


def _create_reader(args: DiffOptions | ValidateOptions, settings: Settings, pipeline: Pipeline) -> SideReader:
    """Apply the options to a pipeline's settings."""
    kinds = known_kinds(
        parse_kthena_option(args.kthena) or pipeline.kthena,
        parse_dynamo_option(args.dynamo) or pipeline.dynamo,
        (*parse_known_fields(args.known_field), *pipeline.known_fields),
        UpstreamSettings(
            (*parse_relax_option(args.relax_rule), *pipeline.relaxed_rules),
            read_crd_option(args.crd, pipeline.crds),
            parse_dynamo_version_option(args.dynamo_version) or pipeline.dynamo_version,
        ),
    )
    pipeline = copy.replace(
        pipeline,
        default_namespace=_parse_namespace(args.namespace) or pipeline.default_namespace,
        config_maps=args.config_maps or pipeline.config_maps,
    )
    return SideReader(kinds, pipeline, settings)


def _parse_namespace(name: str | None) -> str | None:
    if name is not None and not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", name):
        raise BadSettings("--namespace: write at most 63 of a-z, 0-9 and inner dashes")
    return name


def spec_json_patch(old: Spec, new: Spec) -> list[Object]:
    """Return the RFC 6902 patch from one spec, as written, to another."""
    return _json_patch(old.text, new.text)


def _json_patch(old: Object, new: Object) -> list[Object]:
    """Compute a JSON patch, and verify that applying it to `old` yields `new`."""
    # Imported lazily: only `diff -o jsonpatch` needs it.
    import jsonpatch  # noqa: PLC0415

    operations = jsonpatch.make_patch(old, new)
    if operations.apply(old) != new:
        raise AssertionError("a patch must give what it was made from")
    return cast("list[Object]", operations.patch)


def _print_text(result: Comparison) -> None:
    listed, unchanged = _split_unchanged(result)
    for workload in listed:
        site = f" ({place})" if (place := workload.site or workload.pipeline) else ""
        name = escape(single_line(workload_ref(workload.key) + site))
        verdict = console.verdict_markup(workload.impact.verdict) if workload.is_certain else "MAY RESTART"
        console.out.print(f"[bold]{name}[/]: {verdict}", emoji=False)
        console.show_impact(workload.impact)
    for change in result.objects:
        console.out.print(single_line(change.title), style="bold", markup=False)
        for field in change.fields:
            console.out.print(f"  {field_line(field)}", markup=False, emoji=False)
    for unread in result.not_compared:
        console.out.print(
            f"{single_line(unread.file)}: CHANGED, BUT NOT COMPARED", style="bold", markup=False, emoji=False
        )
        console.out.print(f"  {single_line(unread.message)} [{unread.code}]", markup=False, emoji=False)
    for line in unchanged:
        console.out.print(line, style="dim")
    if not (result.workloads or result.objects or result.errors or result.not_compared or unchanged):
        console.out.print("No workload on either side.")
    console.show_problems(result.errors, result.warnings)


def _split_unchanged(result: Comparison) -> tuple[list[WorkloadComparison], list[str]]:
    """Return the workloads to list individually, and lines that count unchanged workloads and builds."""
    unchanged = sum(workload.has_nothing_to_report for workload in result.workloads)
    changed = [workload for workload in result.workloads if not workload.has_nothing_to_report]
    line = f"Overlays and releases with unchanged files: {result.unchanged_builds}, not built"
    builds = [f"{line} (--all builds them)"] if result.unchanged_builds else []
    if result.unrelated:
        builds.insert(0, f"Changes that concern no model server: {result.unrelated} (--all lists them)")
    if unchanged and (result.objects or result.not_compared or result.unrelated):
        # Printing NO_CHANGE here would read as the verdict on the whole diff, although something changed.
        return changed, [f"{plural(unchanged, 'workload')}: same spec", *builds]
    # Several unchanged workloads are only counted; a single one is listed by name.
    if unchanged > 1:
        return changed, [f"{unchanged} workloads: {Verdict.NO_CHANGE}", *builds]
    return [*result.workloads], builds


def _print_json(result: Comparison) -> None:
    from gitops_rollout.reconcile.report import json_output  # slow to import  # noqa: PLC0415

    workloads: Json = [
        {**json_output.key_json(workload.key), **json_output.impact_json(workload.impact)}
        | ({"deployedBy": workload.site} if workload.site else {})
        | ({"pipeline": workload.pipeline} if workload.pipeline else {})
        for workload in result.workloads
    ]
    objects: Json = [change.to_json() for change in result.objects]
    console.show_json(
        {
            "workloads": workloads,
            "errors": json_output.problems_json(result.errors),
            "objects": objects,
            "warnings": json_output.problems_json((*result.not_compared, *result.warnings)),
            "notCompared": [*dict.fromkeys(unread.file for unread in result.not_compared)],
            "unchangedBuilds": result.unchanged_builds,
        }
    )


def _print_jsonpatch(result: Comparison) -> None:
    """Print a single patch, or a mapping of names to patches. Objects without one go to standard error."""
    patches = {}
    for workload in result.workloads:
        if workload.old and workload.new and workload.site:
            patches[f"{workload.key} ({workload.site})"] = spec_json_patch(workload.old, workload.new)
        elif workload.old and workload.new:
            patches[str(workload.key)] = spec_json_patch(
                result.before.specs[workload.key], result.after.specs[workload.key]
            )
    # The builds that were left out have workloads, too.
    count = len(result.workloads) + result.unchanged_builds
    for change in result.objects:
        key = change.key
        # With exactly one workload the output is its bare patch, which leaves no room for another.
        has_patch = change.action is Action.CHANGED and not holds_secrets(key) and count != 1
        if has_patch and change.values:
            patches[f"{object_name(key)} ({change.site})"] = _json_patch(*change.values)
        elif has_patch and not change.site:
            patches[object_name(key)] = _json_patch(
                result.before.passthrough[key].value, result.after.passthrough[key].value
            )
        else:
            console.err.print(single_line(change.title), markup=False)
    single = count <= 1 and len(patches) <= 1
    typer.echo(printable_json(next(iter(patches.values()), []) if single else patches, indent=2))
    console.show_problems(result.errors, (*result.not_compared, *result.warnings))


def _print_markdown(result: Comparison) -> None:
    listed, unchanged = _split_unchanged(result)
    typer.echo(f"## {write_headline(result)}\n")
    for workload in listed:
        impact = workload.impact
        verdict = impact.verdict if workload.is_certain else "MAY RESTART"
        site = f" ({code_span(place)})" if (place := workload.site or workload.pipeline) else ""
        title = f"### {_as_text(workload_ref(workload.key))}{site}: {verdict}"
        # Messages quote the user's model names and paths.
        warnings, notes = (
            tuple(replace(problem, message=_as_text(problem.message)) for problem in problems)
            for problems in (impact.warnings, impact.notes)
        )
        lines = impact_lines(replace(impact, warnings=warnings, notes=notes))
        typer.echo(f"{title}\n\n{join_lines(lines)}" if lines else f"{title}\n")
    if result.objects:
        typer.echo(f"### Other objects\n\n{join_lines(markdown_lines(result.objects))}")
    # Standard output is often all that a reviewer gets to see, in a comment or a job summary.
    for title, problems in (
        ("Changed, but not compared", result.not_compared),
        ("Refused", result.errors),
        ("Warnings", result.warnings),
    ):
        if problems:
            typer.echo(f"### {title}\n\n{join_lines(map(problem_item, problems))}")
    for line in unchanged:
        typer.echo(f"{line}\n")
    if result.has_nothing_to_report:
        typer.echo(_NOTHING_TO_REPORT)
    console.show_problems(result.errors, ())


def _as_text(message: str) -> str:
    return escape_markdown(single_line(mask_text(message)).strip())


_PRINTERS: Mapping[DiffFormat, Callable[[Comparison], None]] = {
    DiffFormat.TEXT: _print_text,
    DiffFormat.JSON: _print_json,
    DiffFormat.JSONPATCH: _print_jsonpatch,
    DiffFormat.MARKDOWN: _print_markdown,
}
