"""Patterns of paths, and where copy, get and put take what they match.

Releases of fsspec differ in both. Here they are as its documentation has them, whichever is installed;
for local paths too, since put reads them.
"""

from __future__ import annotations

import errno
import posixpath
import re
from typing import Any

from fsspec.utils import stringify_path

_SPECIAL = re.compile(r"[*?[]")
_TOKEN = re.compile(r"(?P<set>\[(?P<no>!?)(?P<of>[^]/]+)\])|(?<=/)\*\*/|\*\*+|.", re.DOTALL)
_REGEX = {"**/": "(?:.*/)?", "*": "[^/]*", "?": "[^/]"}


def _regex_of(token: re.Match) -> str:
    if token["set"]:
        chars = re.sub(r"([\\^[&~|])", r"\\\1", token["of"])
        return f"(?!/)[{'^' if token['no'] else ''}{chars}]"
    return _REGEX.get(token[0]) or (".*" if token[0].startswith("**") else re.escape(token[0]))


def glob(fs: Any, pattern: str, maxdepth: int | None = None) -> dict[str, dict]:
    """What matches, with its info. `**/` is any number of directories, or none; another `**` is any text.
    `maxdepth` says how deep the first `**` goes. A pattern that ends with / matches directories."""
    if maxdepth is not None and maxdepth < 1:
        raise ValueError(f"maxdepth {maxdepth}: at least 1")
    path = fs._strip_protocol(pattern)
    special = _SPECIAL.search(path)
    if not special:
        return {path: fs.info(path)} if fs.exists(path) else {}
    root = path[:special.start()].rpartition("/")[0]
    below = path[len(root) + 1:]
    levels: int | None = below.count("/") + 1
    if "**" in below:
        levels = None if maxdepth is None else below[:below.index("**")].count("/") + maxdepth
    regex = re.compile(_TOKEN.sub(_regex_of, path), re.DOTALL)
    return {name: info
            for name, info in fs.find(root or "/", maxdepth=levels, withdirs=True, detail=True).items()
            if regex.fullmatch(name) and (info["type"] == "directory" or not pattern.endswith("/"))}


def _is_pattern(fs: Any, path: str) -> bool:
    """A name that exists means itself."""
    return bool(_SPECIAL.search(path)) and not fs.exists(path)


def expand(fs: Any, paths: Any, recursive: bool = False, maxdepth: int | None = None) -> dict[str, dict]:
    """The names that paths and patterns stand for, in order, with their infos; {} where none was needed."""
    if maxdepth is not None and maxdepth < 1:
        raise ValueError(f"maxdepth {maxdepth}: at least 1")
    paths = stringify_path(paths)
    found: dict[str, dict] = {}
    for one in [paths] if isinstance(paths, str) else paths:
        one = stringify_path(one)
        name, depth = fs._strip_protocol(one), maxdepth
        if _is_pattern(fs, name):
            matches = glob(fs, one, maxdepth)
            depth = maxdepth and maxdepth - 1
        else:
            matches = {} if recursive and not fs.exists(name) else {name: {}}
        found.update(matches)
        for match, info in matches.items() if recursive and depth != 0 else ():
            if info.get("type", "directory") == "directory":
                found.update(fs.find(match, maxdepth=depth, withdirs=True, detail=True))
    if not found and paths != []:
        raise FileNotFoundError(errno.ENOENT, "nothing is there or matches", str(paths))
    return dict(sorted(found.items()))


def _check_listed(fs: Any, found: dict[str, dict]) -> None:
    """`find` shows a directory that may not be read as empty. This raises its error."""
    parents = {posixpath.dirname(name) for name in found}
    for name, info in found.items():
        if name not in parents and (info["type"] == "directory" if info else fs.isdir(name)):
            fs.ls(name)


def _from_list(fs: Any, sources: list, directory: str, recursive: bool,
               maxdepth: int | None) -> list[tuple[str, str]]:
    """Each goes into the directory under its own name, with what is below it."""
    pairs = {}
    for root in [root for one in sources for root in expand(fs, one)]:
        below = fs.find(root, maxdepth=maxdepth, withdirs=True, detail=True) if recursive else {}
        if recursive and maxdepth is None:
            _check_listed(fs, {root: {}, **below})
        for name in sorted({root, *below}):
            target = f"{directory}/{posixpath.basename(root)}{name[len(root):]}"
            if pairs.setdefault(target, name) != name:
                raise ValueError(f"{pairs[target]} and {name} would both become {target}")
    return [(name, target) for target, name in pairs.items()]


def transfers(fs: Any, source: Any, other: Any, target: Any, recursive: bool,
              maxdepth: int | None) -> list[tuple[Any, Any]]:
    """Pairs of a name in `fs` and the one that it gets in the file system `other`."""
    source, target = stringify_path(source), stringify_path(target)
    if not isinstance(target, str):
        names = list(expand(fs, source, recursive, maxdepth)) if isinstance(source, str) else source
        if len(names) != len(target):
            raise ValueError(f"{len(names)} sources and {len(target)} targets")
        return list(zip(names, target))
    directory = other._strip_protocol(target).rstrip("/")
    if not isinstance(source, str):
        return _from_list(fs, source, directory, recursive, maxdepth)

    found = expand(fs, source, recursive, maxdepth)
    names = list(found)
    if not recursive or maxdepth is not None:
        names = [name for name, info in found.items()
                 if not (info["type"] == "directory" if info else fs.isdir(name))]
    else:
        _check_listed(fs, found)
    if not names:
        return []
    base = fs._strip_protocol(source)
    above, last = posixpath.split(base)
    if _is_pattern(fs, base) and last in ("*", "**") and not _SPECIAL.search(above):
        keeps_name = True  # also that of a single directory, unlike in fsspec
    elif _is_pattern(fs, base):
        base = posixpath.commonpath(names)
        keeps_name = len(names) == 1
    else:
        keeps_name = not source.endswith("/") and (target.endswith("/") or other.isdir(target))
    base = (posixpath.dirname(base) if keeps_name else base).rstrip("/")
    return [(name, directory + name[len(base):] or "/") for name in names]
