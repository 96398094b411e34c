"""C structs as typed, immutable Python objects.

A structure is declared once, field by field in the order of the header:

    @structure("gfs_replica")
    class Replica:
        server: Annotated[str, c_char * 37]
        state: Annotated[ReplicaState, c_int]

People and type checkers see a dataclass with a `str` and an enum; `Replica.C` is the ctypes struct
that the library fills, and `take(value, Replica)` makes the one of the other. Nothing in the result
points into memory of the library, so that may be freed at once.
"""

from __future__ import annotations

import ctypes
import dataclasses
import enum
import os
import typing
from typing import Any, Callable

from ._checks import Structure


class Many:
    """An array: a pointer in C, whose length is in another field of the struct."""

    def __init__(self, count_field: str):
        self.count_field = count_field


@typing.dataclass_transform(frozen_default=True)
def structure(c_name: str) -> Callable[[type], type]:
    """Makes a dataclass of annotations, and `cls.C`, the same as a ctypes struct."""
    def decorate(cls: type) -> type:
        made = dataclasses.dataclass(frozen=True)(cls)
        made.hints = typing.get_type_hints(made, include_extras=True)
        fields = [(name, _c_type(hint)) for name, hint in made.hints.items()]
        made.C = type(c_name, (Structure,), {"_fields_": fields})
        return made
    return decorate


def take(value: ctypes.Structure, cls: type) -> Any:
    """The Python object for a filled C struct."""
    return cls(**{name: _python(value, name, hint) for name, hint in cls.hints.items()})


def take_array(pointer: Any, count: int, cls: type) -> list:
    """The same for an array of structs."""
    return [take(pointer[i], cls) for i in range(count)]


def text(value: bytes | None) -> str:
    """Names are bytes; what is not UTF-8 comes through as it does from os.listdir."""
    return os.fsdecode(value) if value else ""


def _split(hint: Any) -> tuple[Any, Any]:
    """Annotated[T, kind] -> (T, kind); a nested structure is its own kind."""
    if typing.get_origin(hint) is typing.Annotated:
        return typing.get_args(hint)[:2]
    return hint, hint


def _item(python_type: Any) -> Any:
    """tuple[T, ...] -> T"""
    return typing.get_args(python_type)[0]


def _c_type(hint: Any) -> Any:
    python_type, kind = _split(hint)
    if isinstance(kind, Many):
        item = _item(python_type)
        return ctypes.POINTER(ctypes.c_char_p if item is str else item.C)
    return kind.C if hasattr(kind, "C") else kind


def _python(value: ctypes.Structure, name: str, hint: Any) -> Any:
    python_type, kind = _split(hint)
    field = getattr(value, name)
    if isinstance(kind, Many):
        item = _item(python_type)
        count = getattr(value, kind.count_field)
        return tuple(text(field[i]) if item is str else take(field[i], item) for i in range(count))
    if hasattr(kind, "C"):
        return take(field, kind)
    if python_type is str:
        return text(field)
    if typing.get_origin(python_type) is tuple:
        return tuple(field)
    return python_type(field) if issubclass(python_type, enum.Enum) else field
