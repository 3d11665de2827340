"""An import hook that serves old module paths and old names from their new locations.

An old path that no longer exists is imported as an empty module that forwards every name. A path that still
exists is imported as usual, and then forwards only the names that it lost. Its classes also get aliases for
their renamed members. A new module is imported only when one of its names is used.
"""

import sys
from collections.abc import Callable, Sequence
from functools import cache
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from types import ModuleType
from typing import Any

from gitops_rollout.compat.aliases import (
    accept_old_parameters,
    add_alias,
    link_subclasses,
    parse_entry,
    warn_deprecated,
)
from gitops_rollout.compat.renames import load_renames

_PREFIX = "gitops_rollout."
_REPLACED_VALUES: dict[tuple[str, str], list[Any]] = {}
"""For each old module and name that has been patched: the values to restore, newest last."""


def install() -> None:
    """Put the hook in front of Python's own finders, once."""
    if _Finder not in sys.meta_path:
        sys.meta_path.insert(0, _Finder)


class _Finder:
    @staticmethod
    def find_spec(
        fullname: str, path: Sequence[str] | None, target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        module = fullname.removeprefix(_PREFIX)
        if module == fullname or not load_renames().has_module(module):
            return None
        spec = PathFinder.find_spec(fullname, path, target)
        # A spec without a loader is a leftover folder, such as one that holds only __pycache__.
        if spec is None or spec.loader is None:
            loader: Any = _MovedModuleLoader()
            return ModuleSpec(fullname, loader, is_package=True)
        aliasing: Any = _AliasingLoader(spec.loader)
        spec.loader = aliasing
        return spec


class _MovedModuleLoader:
    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return _MovedModule(spec.name)

    def exec_module(self, module: ModuleType) -> None:
        new_module, _ = _entry_of(module)
        warn_deprecated(module.__name__, new_module, stacklevel=2)


class _AliasingLoader:
    """Wraps the real loader of a module, and adds the module's old names once it has run."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        self._loader.exec_module(module)
        path = module.__name__.removeprefix(_PREFIX)
        renames = load_renames()
        for old, entry in renames.members.get(path, {}).items():
            add_alias(module, old, entry)
        if renamed := renames.protocol_methods.get(path):
            for value in vars(module).values():
                if isinstance(value, type) and value.__module__ == module.__name__:
                    link_subclasses(value, {old: new for old, new in renamed.items() if new in vars(value)})
        if path in renames.moved:
            module.__class__ = _ModuleWithOldNames


class _ModuleWithOldNames(ModuleType):
    """Forwards the names that the table lists. Assignments are forwarded too, so that patching works."""

    def _forwards(self, name: str) -> bool:
        _, names = _entry_of(self)
        return name in names

    def _own_names(self) -> list[str]:
        return list(vars(self))

    def __getattr__(self, name: str) -> Any:
        if name == "__all__":
            _, names = _entry_of(self)
            return sorted({*names, *(own for own in self._own_names() if not own.startswith("_"))})
        if not self._forwards(name):
            raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")
        module, new_name, parameters = _locate(self, name)
        value = getattr(module, new_name)
        warn_deprecated(f"{self.__name__}.{name}", f"{module.__name__}.{new_name}", stacklevel=2)
        is_patched = getattr(value, "__module__", None) != module.__name__
        return _old_function(self, name, value) if parameters and not is_patched else value

    def __setattr__(self, name: str, value: Any) -> None:
        if not self._forwards(name):
            super().__setattr__(name, value)
            return
        module, new_name, _ = _locate(self, name)
        _REPLACED_VALUES.setdefault((self.__name__, name), []).append(getattr(module, new_name))
        setattr(module, new_name, value)

    def __delattr__(self, name: str) -> None:
        # mock and monkeypatch undo a patch by deleting the name, because it was not in this module's dict.
        if replaced := _REPLACED_VALUES.get((self.__name__, name)):
            module, new_name, _ = _locate(self, name)
            setattr(module, new_name, replaced.pop())
        else:
            super().__delattr__(name)


class _MovedModule(_ModuleWithOldNames):
    """Stands in for a module that moved, and also forwards every name that its successor has."""

    def _forwards(self, name: str) -> bool:
        # An old submodule is left to the import system, even if the successor has something of that name.
        is_submodule = f"{self.__name__.removeprefix(_PREFIX)}.{name}" in load_renames().moved
        if is_submodule or name.startswith("__"):
            return False
        return super()._forwards(name) or name in self._own_names()

    def _own_names(self) -> list[str]:
        new_module, _ = _entry_of(self)
        return list(vars(import_module(new_module)))

    @property
    def __file__(self) -> str | None:  # type: ignore[override]
        new_module, _ = _entry_of(self)
        spec = find_spec(new_module)
        return spec.origin if spec else None

    def __dir__(self) -> list[str]:
        return list(self.__all__)


def _entry_of(module: ModuleType) -> tuple[str, dict[str, str]]:
    """Return the full name of an old module's successor, and the names that changed."""
    new_module, names = load_renames().moved[module.__name__.removeprefix(_PREFIX)]
    return _PREFIX + new_module, names


def _locate(module: ModuleType, name: str) -> tuple[ModuleType, str, dict[str, str]]:
    """Return today's module and name for an old name, and its renamed parameters."""
    new_module, names = _entry_of(module)
    location, parameters = parse_entry(names.get(name, name))
    other_module, _, new_name = location.rpartition(":")
    return import_module(_PREFIX + other_module if other_module else new_module), new_name, parameters


@cache
def _old_function(module: ModuleType, name: str, function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function with its old parameters. It carries its old name, so that it can be pickled."""
    _, _, parameters = _locate(module, name)
    wrapper = accept_old_parameters(function, parameters)
    wrapper.__module__, wrapper.__name__, wrapper.__qualname__ = module.__name__, name, name
    return wrapper
