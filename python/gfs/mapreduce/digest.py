"""Tells a resumed job whether its functions have changed, in any way that pickling would show."""

from __future__ import annotations

import functools
import hashlib
import pathlib
import re
import sys
import types
from typing import Any, Iterator

from .inputs import Format
from .parcel import is_users


def _names(code: types.CodeType) -> Iterator[str]:
    yield from code.co_names
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType):
            yield from _names(inner)


def _cell(cell: types.CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:  # not yet assigned
        return None


def _source(module: types.ModuleType) -> bytes:
    """What a function imports itself is not loaded yet, and so not seen."""
    try:
        return pathlib.Path(module.__file__ or "").read_bytes()
    except (AttributeError, OSError):
        return b""


def _is_users(defined: Any) -> bool:
    return is_users(sys.modules.get(defined.__module__))


def _parts(value: Any) -> list[Any]:
    """What it consists of. Installed code counts by its name."""
    if isinstance(value, types.CodeType):
        return [value.co_code, value.co_names, value.co_consts]
    if isinstance(value, types.ModuleType):
        return [value.__name__, _source(value) if is_users(value) else None]
    if isinstance(value, (types.FunctionType, type)) and not _is_users(value):
        return [value.__qualname__, getattr(value, "__wrapped__", None)]
    if isinstance(value, types.FunctionType):
        return [value.__code__, value.__defaults__, value.__kwdefaults__,
                list(map(_cell, value.__closure__ or ())),
                list(map(value.__globals__.get, _names(value.__code__)))]
    if isinstance(value, type):
        return [value.__bases__, [one for name, one in vars(value).items()
                                  if name != "__firstlineno__" and not name.startswith("_abc_")]]
    if isinstance(value, functools.partial):
        return [value.func, value.args, value.keywords]
    if isinstance(value, (types.MethodType, staticmethod, classmethod)):
        return [value.__func__, getattr(value, "__self__", None)]
    if isinstance(value, dict):
        return list(value.items())
    if isinstance(value, (set, frozenset)):
        return sorted(map(code_digest, value))
    if isinstance(value, (list, tuple)):
        return list(value)
    if isinstance(value, types.BuiltinFunctionType):
        return [value.__qualname__]
    if isinstance(value, re.Pattern):
        return [value.pattern, value.flags]
    is_ours = isinstance(value, Format) or _is_users(type(value))
    return [type(value), getattr(value, "__dict__", None) if is_ours else None,
            getattr(value, "__wrapped__", None) if callable(value) else None]


def code_digest(*values: Any) -> str:
    """Of functions, with their code and the user's functions, modules and values that they name."""
    digest = hashlib.sha256()
    seen: dict[int, Any] = {}  # keeps them alive, so that no id is used twice
    waiting = list(values)
    while waiting:
        value = waiting.pop()
        if value is None or type(value) in (str, bytes, int, float, bool):
            digest.update(repr(value).encode(errors="backslashreplace") + b",")
        elif id(value) not in seen:
            if not isinstance(value, tuple):  # equal ones are shared or not, as the compiler likes
                seen[id(value)] = value
            parts = _parts(value)
            digest.update(b"%d(" % len(parts))
            waiting += parts
    return digest.hexdigest()
