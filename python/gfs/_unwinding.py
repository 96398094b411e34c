"""Tells a `close` that cleans up after a failure from one that completes a file.

fsspec, pandas and the compression modules close their files in any case, and do not pass the
exception on. All that is left to see is the exception that is being handled, and its handler.
"""

from __future__ import annotations

import dis
import sys
from types import FrameType

_HANDLER_ENDS = ("RERAISE", "RAISE_VARARGS", "POP_EXCEPT")
_POP_EXCEPT = dis.opmap["POP_EXCEPT"]
_LEAVES = ("JUMP_FORWARD", "JUMP_BACKWARD", "RETURN_")  # the next instruction does not follow


def current() -> BaseException | None:
    return sys.exc_info()[1]


def _comes_from_signal(error: BaseException) -> bool:
    """A signal handler gets the frame that it has interrupted as an argument."""
    at = error.__traceback__
    while at is not None and at.tb_next is not None:
        for value in at.tb_next.tb_frame.f_locals.values():
            if any(one is at.tb_frame for one in (value if type(value) is tuple else [value])):
                return True
        at = at.tb_next
    return False


def is_failure(error: BaseException | None) -> bool:
    if isinstance(error, SystemExit) and error.code in (None, 0):
        return _comes_from_signal(error)
    return error is not None


def is_releasing() -> bool:
    """Whether the caller runs as a finalizer, because a handler is releasing its exception, and
    with it the frames that the exception has left."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        code, at = frame.f_code.co_code, frame.f_lasti
        after = code[at + 2:at + 3]
        # The end of `except ... as NAME`.
        unbinds = at >= 4 and after and dis.opname[after[0]].startswith("DELETE_")
        if code[at - 4 if unbinds else at] == _POP_EXCEPT:
            return True
        frame = frame.f_back
    return False


def is_failing(known: BaseException | None) -> bool:
    """Whether an exception other than `known` is on its way to the caller.

    That is so while it leaves a `with` block, in a `finally` clause, and in an `except` clause that
    always raises. A clause that can end normally has dealt with the exception.
    """
    error = current()
    if error is None or error is known or error.__traceback__ is None or not is_failure(error):
        return False
    handler = error.__traceback__.tb_frame
    code = list(dis.get_instructions(handler.f_code))
    index_of = {instruction.offset: index for index, instruction in enumerate(code)}
    waiting = [sum(instruction.offset <= handler.f_lasti for instruction in code)]
    reached: dict[int, str] = {}
    while waiting:
        index = waiting.pop()
        if index in reached or index == len(code):
            continue
        name = reached[index] = code[index].opname
        if code[index].opcode in dis.hasjrel:
            waiting.append(index_of[code[index].argval])
        if name not in _HANDLER_ENDS and not name.startswith(_LEAVES):
            waiting.append(index + 1)
    return "RERAISE" in reached.values() or "POP_EXCEPT" not in reached.values()
