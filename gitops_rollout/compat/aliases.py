"""Build the aliases that stand in for renamed members and parameters."""

import inspect
import warnings
from collections.abc import Callable, Mapping
from functools import wraps
from types import ModuleType
from typing import Any


def warn_deprecated(old: str, new: str, stacklevel: int) -> None:
    """Warn as `warnings.warn` would if the caller called it with this `stacklevel`."""
    warnings.warn(f"{old} is deprecated: use {new}", DeprecationWarning, stacklevel=stacklevel + 1)


def parse_entry(entry: str) -> tuple[str, dict[str, str]]:
    """Split an entry such as `plan(scene=inputs)` into the new name and the renamed parameters."""
    name, _, parameters = entry.removesuffix(")").partition("(")
    pairs = (pair.partition("=") for pair in parameters.split(", ") if pair)
    return name, {old: new for old, _, new in pairs}


def add_alias(module: ModuleType, old: str, entry: str) -> None:
    """Make a member of a class, or a function that kept its place, work as it was released."""
    class_name, _, old_name = old.rpartition(".")
    owner = getattr(module, class_name) if class_name else module
    new_name, parameters = parse_entry(entry)
    member = inspect.getattr_static(owner, new_name, None)
    if new_name == old_name and isinstance(member, classmethod | staticmethod):
        alias: object = type(member)(accept_old_parameters(member.__func__, parameters))
    elif new_name == old_name:
        alias = accept_old_parameters(getattr(owner, new_name), parameters)
    elif inspect.isfunction(member):
        alias = _method_alias(old, member, parameters)
    else:
        alias = _MemberAlias(old, new_name, parameters)
    setattr(owner, old_name, alias)


def link_subclasses(base: type[Any], renamed: Mapping[str, str]) -> None:
    """Apply `link_methods` to a class, and to each subclass when it is defined."""

    def init_subclass(subclass: type[Any], /, **options: Any) -> None:
        super(base, subclass).__init_subclass__(**options)
        link_methods(subclass, renamed)

    if renamed:
        link_methods(base, renamed)
        base.__init_subclass__ = classmethod(init_subclass)  # type: ignore[assignment]


def link_methods(cls: type, renamed: Mapping[str, str]) -> None:
    """Make the old and the new name of each method run the same code, whichever of them a class overrides."""
    for old, new in renamed.items():
        members = next((vars(base) for base in cls.__mro__ if old in vars(base) or new in vars(base)), None)
        if members and new not in members:
            setattr(cls, new, members[old])
        elif members and old not in members:
            setattr(cls, old, _fixed_alias(old, new, members[new]))


def _fixed_alias(old: str, new: str, method: Any) -> Callable[..., Any]:
    """Call exactly this method. A lookup on `self` would loop when an override calls `super().old()`."""

    @wraps(method)
    def alias(self: object, *args: Any, **kwargs: Any) -> Any:
        warn_deprecated(f"{type(self).__name__}.{old}", new, stacklevel=2)
        return method.__get__(self, type(self))(*args, **kwargs)

    return alias


def accept_old_parameters(function: Callable[..., Any], renamed: Mapping[str, str]) -> Callable[..., Any]:
    """Wrap a function so that it also takes the old keywords in `renamed`, and shows its old signature."""

    @wraps(function)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        if kwargs:
            for old in renamed.keys() & kwargs.keys():
                warn_deprecated(f"{function.__qualname__}({old}=)", f"{renamed[old]}=", stacklevel=2)
                # The old keyword wins: `dataclasses.replace` also passes the current value under the new one.
                kwargs[renamed[old]] = kwargs.pop(old)
        return function(*args, **kwargs)

    vars(wrapper)["__signature__"] = _old_signature(function, renamed)
    return wrapper


def _method_alias(old: str, method: Callable[..., Any], parameters: Mapping[str, str]) -> Callable[..., Any]:
    """Build a plain method under the old name, which tools such as `create_autospec` can recognise."""

    @wraps(method)
    def alias(self: object, *args: Any, **kwargs: Any) -> Any:
        warn_deprecated(old, f"{type(self).__name__}.{method.__name__}", stacklevel=2)
        renamed = {parameters.get(name, name): value for name, value in kwargs.items()}
        return getattr(self, method.__name__)(*args, **renamed)

    if parameters:
        vars(alias)["__signature__"] = _old_signature(method, parameters)
    return alias


def _old_signature(function: Callable[..., Any], renamed: Mapping[str, str]) -> inspect.Signature:
    old_names = {new: old for old, new in renamed.items()}
    signature = inspect.signature(function)
    parameters = [
        parameter.replace(name=old_names.get(name, name)) for name, parameter in signature.parameters.items()
    ]
    return signature.replace(parameters=parameters)


class _MemberAlias:
    """A descriptor that forwards the old name of a field, property or class method to the new one."""

    def __init__(self, old: str, new_name: str, parameters: Mapping[str, str]) -> None:
        self._old, self._new_name, self._parameters = old, new_name, parameters

    def __get__(self, instance: object, owner: type) -> Any:
        if instance is None and not hasattr(owner, self._new_name):
            return self  # a field that exists only on instances
        warn_deprecated(self._old, f"{owner.__name__}.{self._new_name}", stacklevel=2)
        member = getattr(owner if instance is None else instance, self._new_name)
        return accept_old_parameters(member, self._parameters) if self._parameters else member

    def __set__(self, instance: object, value: object) -> None:
        warn_deprecated(self._old, f"{type(instance).__name__}.{self._new_name}", stacklevel=2)
        setattr(instance, self._new_name, value)
