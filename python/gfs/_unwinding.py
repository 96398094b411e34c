"""Tells a `close` that cleans up after a failure from one that completes a file.

fsspec, pandas and the compression modules close their files in any case, and do not pass the
exception on. All that is left to see is the exception that is being handled, and its handler.
"""

from __future__ import annotations

import dis
import sys

_HANDLER_ENDS = {"RERAISE": True, "RAISE_VARARGS": True, "POP_EXCEPT": False}


def current() -> BaseException | None:
    return sys.exc_info()[1]


def is_failing(known: BaseException | None) -> bool:
    """Whether an exception other than `known` is on its way to the caller.

    That is so while it leaves a `with` block, in a `finally` clause, and in an `except` clause that
    goes on to raise. A clause that ends normally has dealt with the exception.
    """
    error = current()
    if error is None or error is known or error.__traceback__ is None:
        return False
    handler = error.__traceback__.tb_frame
    for instruction in dis.get_instructions(handler.f_code):
        if instruction.offset > handler.f_lasti and instruction.opname in _HANDLER_ENDS:
            return _HANDLER_ENDS[instruction.opname]
    return True
