"""Read `--crd` and `--relax-rule`, for the commands that validate local files."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.lint import SETTING_INEFFECTIVE
from gitops_rollout.api.settings.relaxed_rules import RelaxedRule, parse_relaxed_rule, why_never_matches
from gitops_rollout.cli.options import parsing_option
from gitops_rollout.infra.cache.content_cache import MemoryCache
from gitops_rollout.service.pipeline.crd_files import read_crd_files
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import InstalledSchemas, list_spec_schemas
from gitops_rollout.workloads.validation.unused_relaxations import why_unused


def read_crd_option(paths: Sequence[Path] | None, configured: Iterable[str] = ()) -> InstalledSchemas:
    """Read the CRDs of `--crd`, or else those that the settings name. Raises BadSettings."""
    try:
        files = read_crd_files(map(str, paths or configured), MemoryCache())
    except BadSettings as error:
        raise BadSettings(
            f"--crd {error}" if paths else f"crds: {error} (--crd replaces this setting)"
        ) from None
    return {kind: crd.schemas for kind, crd in files.items()}


def parse_relax_option(entries: Iterable[str] | None) -> tuple[RelaxedRule, ...]:
    """Parse the values of `--relax-rule`. Raises BadSettings if one is malformed."""
    with parsing_option("--relax-rule"):
        return tuple(map(parse_relaxed_rule, entries or ()))


def lint_relax_option(
    entries: Iterable[str] | None, warnings: Sequence[Problem] | None = None, kinds: Iterable[Kind] = ()
) -> tuple[Problem, ...]:
    """Warn about each `--relax-rule` without effect. Without the specs' `warnings`, check only its code."""
    rules = parse_relax_option(entries)
    schemas = list_spec_schemas(kinds) if rules else ()
    reasons = (
        why_never_matches(rule) or ("" if warnings is None else why_unused(rule, warnings, schemas))
        for rule in rules
    )
    return tuple(
        Problem(path="--relax-rule", code=SETTING_INEFFECTIVE, message=why) for why in reasons if why
    )
