"""A job as it goes to its workers: one file beside the output, which each of them reads once.

- The job's functions go as they are now, with the values of the global variables
  that they use (cloudpickle).
- Their modules, and those beside them, go as source, and are imported by name where the functions need them. So
  their classes are the same ones in every process, and keys and values can be pickled.
- What is installed on this machine, in site-packages, must be installed there, too.
"""

from __future__ import annotations

import ast
import contextlib
import dataclasses
import functools
import importlib.abc
import importlib.util
import inspect
import io
import pathlib
import pickle
import secrets
import sys
import sysconfig
import types
import typing
from typing import Any

from ..client import Client

_OWN = __name__.partition(".")[0]


@dataclasses.dataclass(frozen=True)
class Parcel:
    """Where a worker finds the plan with its job."""
    master: str
    path: str

    def open(self, client: Client) -> Any:
        return _opened(client, self.path)


@functools.lru_cache(maxsize=1)  # a process has the modules of one job
def _opened(client: Client, path: str) -> Any:
    sources, plan = pickle.loads(client.read(path))
    _sent.use(sources)
    return pickle.loads(plan)


# ---- on the worker ----------------------------------------------------------------------------------
class _Sent(importlib.abc.MetaPathFinder, importlib.abc.SourceLoader):
    """Imports modules that came with jobs: (file on the driver's machine, source) by name."""

    def __init__(self) -> None:
        self._modules: dict[str, tuple[str, bytes]] = {}

    def use(self, modules: dict[str, tuple[str, bytes]]) -> None:
        """Replaces those of the previous job."""
        if modules != self._modules:
            for name in self._modules | modules:
                sys.modules.pop(name, None)
            self._modules = modules
        if self not in sys.meta_path:
            sys.meta_path.insert(0, self)

    def find_spec(self, name: str, path: Any, target: Any = None) -> Any:
        return importlib.util.spec_from_loader(name, self) if name in self._modules else None

    def get_filename(self, name: str) -> str:
        return self._modules[name][0]

    def get_data(self, path: str) -> bytes:
        for file, source in self._modules.values():
            if file == path:
                return source
        raise FileNotFoundError(path)


_sent = _Sent()


# ---- on the driver ----------------------------------------------------------------------------------
def _is_installed(root: pathlib.Path) -> bool:
    return root.name in ("site-packages", "dist-packages") or \
        str(root) in (sysconfig.get_path("stdlib"), sysconfig.get_path("platstdlib"))


def is_users(module: types.ModuleType | None) -> bool:
    """Whether it is a script, a notebook or a module that is neither installed nor ours."""
    name = getattr(module, "__name__", "").partition(".")[0]
    file = getattr(module, "__file__", None) or ""
    return name == "__main__" or (bool(file) and name != _OWN and not any(
        map(_is_installed, pathlib.Path(file).parents)))


def _imported_names(source: bytes) -> list[str]:
    """Those that may be modules, with their packages."""
    names: list[str] = []
    with contextlib.suppress(SyntaxError):
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Import):
                names += (alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and node.level == 0:
                names += (f"{node.module}.{alias.name}" for alias in node.names)
    return [name.rsplit(".", cut)[0] for name in names for cut in range(name.count(".") + 1)]


def _modules_beside(module: Any) -> dict[str, tuple[str, bytes]]:
    """The module and what else was imported from its directory, as `_Sent` wants them."""
    if not getattr(module, "__file__", None):
        return {}  # a notebook
    file = pathlib.Path(module.__file__).resolve()
    name = module.__spec__.name if module.__spec__ else ""
    root = file.parents[name.count(".") + (file.name == "__init__.py")]
    found = {}
    for name, other in list(sys.modules.items()):
        path = pathlib.Path(getattr(other, "__file__", None) or "/")
        below = root.joinpath(*name.split("."))
        if path.resolve() in (below.with_suffix(".py"), below / "__init__.py") and \
                name.partition(".")[0] != _OWN:
            found[name] = str(path), path.read_bytes()
    if _is_installed(root):
        return {}
    unread = list(found)
    while unread:  # imports inside functions have not run yet
        for name in _imported_names(found[unread.pop()][1]):
            below = root.joinpath(*name.split("."))
            for path in below / "__init__.py", below.with_suffix(".py"):
                if name not in found and name not in sys.modules and path.is_file():
                    found[name] = str(path), path.read_bytes()
                    unread.append(name)
    return found


def _pickled(modules: list[types.ModuleType], sources: dict, plan: Any) -> bytes:
    import cloudpickle

    class Pickler(cloudpickle.CloudPickler):
        """Classes of modules that are sent go by name."""

        def reducer_override(self, obj: Any) -> Any:
            if isinstance(obj, type):
                if obj.__module__ in sources and "<locals>" not in obj.__qualname__:
                    return NotImplemented
                if vars(obj).get("__orig_bases__") == (typing.NamedTuple,):
                    del obj.__orig_bases__  # cloudpickle cannot make such a class anew
            return super().reducer_override(obj)
    by_value = [module for module in modules if module.__name__ != "__main__"]
    for module in by_value:
        cloudpickle.register_pickle_by_value(module)
    try:
        with io.BytesIO() as file:
            Pickler(file).dump(plan)
            return file.getvalue()
    finally:
        for module in by_value:
            cloudpickle.unregister_pickle_by_value(module)


def _unwrapped(function: Any) -> Any:
    while isinstance(function, functools.partial):
        function = function.func
    return inspect.unwrap(function) if callable(function) else function


def send(client: Client, plan: Any) -> Parcel:
    """Writes the parcel beside the job's output."""
    job, sources, modules = plan.job, {}, []
    for function in job.map, job.reduce, job.combine, job.fold, job.output, job.input:
        module = sys.modules.get(getattr(_unwrapped(function), "__module__", None) or "")
        if module is not None and module not in modules and module.__name__.partition(".")[0] != _OWN:
            beside = _modules_beside(module)
            sources |= beside
            if beside or (function is job.map and module.__name__ not in sys.stdlib_module_names):
                modules.append(module)
    path = f"{plan.output}/.job/parcel-{secrets.token_hex(4)}"  # another one for each --resume
    client.write(path, pickle.dumps((sources, _pickled(modules, sources, plan))))
    return Parcel(plan.master, path)
