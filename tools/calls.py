"""The calls check: within a room, files do not call each other in a circle.

Who reads such a file can read it after those that it calls. Function pointers do not count: a
callback is how a lower file gives word to a higher one.

The master counts as one room, since a header there may declare what a higher folder defines. Its
folders do not call each other in a circle either.
"""

import collections
import os
import re

import floors
import rooms

ROOTS = ("common/", "master/", "chunkserver/", "client/")
CALL = re.compile(r"\b([a-z]\w+)\(")


def scope(path):
    return "master" if path.startswith("master/") else os.path.dirname(path)


def check(root, paths, functions):
    """One line a finding. functions(lines) gives (line, name, length)."""
    text = {path: floors.read(root, path) for path in paths
            if path.startswith(ROOTS) and path.endswith(".c")}
    makers = collections.defaultdict(dict)  # of each room: function -> module
    for path, lines in text.items():
        for number, name, _ in functions(lines):
            if not lines[number - 1].startswith("static"):
                makers[scope(path)][name] = os.path.splitext(path)[0]
    graph = collections.defaultdict(set)
    for path, lines in text.items():
        module, room = os.path.splitext(path)[0], makers[scope(path)]
        own = {name for _, name, _ in functions(lines)}
        for line in lines:
            if line.startswith((" ", "\t")) and not line.startswith(" *"):
                graph[module] |= {room[name] for name in CALL.findall(line)
                                  if name in room and name not in own}
        graph[module].discard(module)
    folders = collections.defaultdict(set)
    for module, called in graph.items():
        folders[os.path.dirname(module)] |= {os.path.dirname(other) for other in called}
    return [f"{what} that call each other in a circle: " + " ".join(part)
            for what, calls in (("files", graph), ("folders", folders))
            for part in rooms.circles(dict(calls))]
