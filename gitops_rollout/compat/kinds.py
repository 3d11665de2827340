"""Keep the workload kinds working that were written for an earlier release.

Such a kind need not inherit from the protocols, so it may have neither their defaults nor their new names.
"""

from collections.abc import Iterable
from inspect import getattr_static
from typing import Any

from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.compat.aliases import link_methods, link_subclasses
from gitops_rollout.compat.renames import load_renames
from gitops_rollout.kinds.observation.observer import WorkloadObserver
from gitops_rollout.kinds.protocol import ComponentPartitions, Kind, ParallelObjects


def adapt_kinds(kinds: Iterable[Kind]) -> None:
    """Add today's members to the classes of these kinds, of their variants and of their parts."""
    for kind in kinds:
        for variant in (kind, *map(kind.under, (None, *Strategy))):
            _adapt(variant, Kind)
            _adapt(variant.observed, WorkloadObserver)
            _adapt(variant.parallel, ParallelObjects)
            _adapt(variant.component_partitions, ComponentPartitions)


def _adapt(part: Any, protocol: type) -> None:
    cls = type(part)
    if part is None or protocol in cls.__mro__:
        return
    if hasattr(part, "lacks") and not hasattr(part, "expected"):
        cls.why_not_serving = lambda self, ask, _expected=None: self.lacks(ask)  # it had one parameter then
    link_methods(cls, _renamed_methods(protocol))
    for name in dir(protocol):
        if not name.startswith("_") and not hasattr(part, name):
            setattr(cls, name, getattr_static(protocol, name))


def _renamed_methods(protocol: type) -> dict[str, str]:
    renamed = load_renames().protocol_methods[protocol.__module__.removeprefix("gitops_rollout.")]
    return {old: new for old, new in renamed.items() if hasattr(protocol, new)}


def _build_mixin(name: str, members: str, **overrides: object) -> Any:
    """Copy these defaults of `Kind`. A subclass of `Kind` would hide the methods of later base classes."""
    defaults = {member: getattr_static(Kind, member) for member in members.split()}
    mixin = type(name, (), {"__slots__": (), **defaults, **overrides})
    link_subclasses(mixin, _renamed_methods(Kind))
    return mixin


SingleControllerDefaults = _build_mixin(
    "SingleControllerDefaults",
    "guarantees parked recreated_text effective_controls profile possible_profiles ordinal_scopes "
    "reorder_components respelling_impact",
)
SingleObjectDefaults = _build_mixin(
    "SingleObjectDefaults",
    "warning_applies waives_errors check_update keep_spelling roles endpoint entry_component "
    "by_component labels_by_component adapter_components git_owned_counts mid_update_effects retain "
    "restore_text exporters exposure deletion_labels",
    check_policy=lambda self, spec, policy: iter(()),  # noqa: ARG005
)
