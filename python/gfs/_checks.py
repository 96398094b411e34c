"""Checks of the values that cross into C.

ctypes silently truncates an integer that does not fit, and C ends a string at its first NUL byte.
"""

from __future__ import annotations

import ctypes
import functools
import operator
from typing import Any, Callable


class RangeError(OverflowError, ValueError):
    """Python itself raises the first for a number too large and the second for a negative one."""


@functools.cache
def _limits(c_type: Any) -> tuple[int, int] | None:
    """The range of an integer type; None for other types."""
    code = getattr(c_type, "_type_", None)
    if not isinstance(code, str) or code not in "bBhHiIlLqQ":
        return None
    bits = 8 * ctypes.sizeof(c_type)
    return (0, (1 << bits) - 1) if code.isupper() else (-(1 << bits - 1), (1 << bits - 1) - 1)


def in_range(value: Any, c_type: Any, what: str) -> int:
    """Returns the value if the integer type can hold it."""
    limits = _limits(c_type)
    assert limits is not None
    number = operator.index(value)
    if not limits[0] <= number <= limits[1]:
        raise RangeError(f"{what}: {number} is out of range ({limits[0]} to {limits[1]})")
    return number


def without_nul(value: Any, what: str) -> Any:
    if isinstance(value, bytes) and b"\0" in value:
        raise ValueError(f"{what}: {value!r} contains a NUL byte")
    return value


def checked(function: Any) -> Callable[..., Any]:
    """A function of the library, whose argtypes are set, with its arguments checked."""
    name = function.__name__
    integers = [(at, kind) for at, kind in enumerate(function.argtypes) if _limits(kind)]
    strings = [at for at, kind in enumerate(function.argtypes) if kind is ctypes.c_char_p]
    if not integers and not strings:
        return function

    def call(*args: Any) -> Any:
        for at, kind in integers:
            in_range(args[at], kind, name)
        for at in strings:
            without_nul(args[at], name)
        return function(*args)
    return call


@functools.cache
def _integer_fields(structure: Any) -> dict[str, Any]:
    return {name: kind for name, kind in structure._fields_ if _limits(kind)}


class Structure(ctypes.Structure):
    """A struct whose integer fields refuse what they cannot hold, in the constructor too."""

    def __setattr__(self, name: str, value: Any) -> None:
        kind = _integer_fields(self.__class__).get(name)
        super().__setattr__(name, in_range(value, kind, name) if kind else value)
