"""The rooms check: a room is entered by its door, and nothing includes in a circle.

A folder below common/, master/, chunkserver/ or client/ is a room. One header of it is its door: its
opening comment says so ("Door of common/kv"). From outside only the door is included; tests may
include what they test. A room within a room (chunkserver/store/log) is open only to the outer one and
to its other rooms; it may include the outer one's door, for the types that it works with.

A room that has both a core and a shell has a second door, for other cores: "Public header of the core
of master/chunks/lease". The cores of master/fs and master/objects may also include an "Internal
header of" a room. Tables are open to all.

A module is a .c file with the header of its name. Modules never include each other in a circle, and
neither do rooms. A room within a room counts as one of its own.
"""

import collections
import os
import re

import cores
import floors

ROOTS = ("common/", "master/", "chunkserver/", "client/")
# Programs: nobody includes from them.
NO_ROOMS = ("client/gfsctl", "client/mount", "client/s3", "client/csi", "client/examples")
# Folders that only group modules: those inside are open to all.
GROUPS = ("client/lib", "master/core", "master/fs", "master/objects", "master/chunks",
          "master/cluster")
FREE = ("tests/", "bench/grow/grow_disk.c")  # it measures the parts of a store, as a test would


def opening_comment(lines):
    return " ".join(line.strip(" */") for line in "\n".join(lines).split("*/")[0].splitlines())


def rooms_of(paths):
    """Folder -> its headers."""
    rooms = collections.defaultdict(list)
    for path in paths:
        folder = os.path.dirname(path)
        if path.startswith(ROOTS) and "/" in folder and folder not in NO_ROOMS:
            rooms[folder] += [path] if path.endswith(".h") else []
    return rooms


def doors_of(text):
    """({folder: doors}, findings)."""
    doors = {}
    findings = []
    for room, headers in sorted(rooms_of(text).items()):
        said = claiming(text, headers, rf"(Public header|Door) of {room}")
        of_core = claiming(text, headers, f"Public header of the core of {room}")
        if len(said) != 1:
            findings.append(f"{room}: {len(said)} headers say \"Public header of {room}\" in their opening "
                            "comment, one must")
        if [floors.said_floor(text[path]) for path in of_core] not in ([], [5]):
            findings.append(f"{room}: its core may have one public header, of layer 5")
        doors[room] = said[:1] + of_core
    return doors, findings


def claiming(text, headers, claim):
    return [path for path in headers
            if re.search(rf"\b{claim}[.:,]", opening_comment(text[path]))]


def is_open_internally(text, path, target):
    is_core = os.path.dirname(path) == "master/fs/image" or cores.is_core(path, None)
    return (is_core and path.startswith(("master/fs/", "master/objects/")) and
            claiming(text, [target], f"Internal header of {os.path.dirname(target)}"))


def includes(path, lines, text):
    for number, line in enumerate(lines, 1):
        match = floors.INCLUDE.match(line)
        target = match and match[1][0] == '"' and floors.resolve(match[1].strip('"'), path, text)
        if target:
            yield number, target


def check_doors(text):
    doors, findings = doors_of(text)
    for path, lines in text.items():
        folder = os.path.dirname(path)
        for number, target in includes(path, lines, text):
            room = os.path.dirname(target)
            if room not in doors or room == folder or path.startswith(FREE):
                continue
            if target.endswith(".tbl") or is_open_internally(text, path, target):
                continue
            outer = os.path.dirname(room)
            if target not in doors[room]:
                findings.append(f"{path}:{number}: {target} is not the door of {room}")
            elif "/" in outer and outer not in (*GROUPS, folder, os.path.dirname(folder)):
                findings.append(f"{path}:{number}: {room} is open to {outer} only")
    return findings


def circles(graph):
    """The strongly connected parts of more than one module (Tarjan)."""
    index, low, stack, found = {}, {}, [], []

    def visit(module):
        index[module] = low[module] = len(index)
        stack.append(module)
        for target in graph.get(module, ()):
            if target not in index:
                visit(target)
                low[module] = min(low[module], low[target])
            elif target in stack:
                low[module] = min(low[module], index[target])
        if low[module] == index[module]:
            part = stack[stack.index(module):]
            del stack[stack.index(module):]
            if len(part) > 1:
                found.append(sorted(part))

    for module in graph:
        if module not in index:
            visit(module)
    return found


def check_circles(text):
    graph = collections.defaultdict(set)
    for path, lines in text.items():
        module = os.path.splitext(path)[0]
        for _, target in includes(path, lines, text):
            graph[module] |= {os.path.splitext(target)[0]} - {module}
    return ["a circle of includes: " + " ".join(part) for part in circles(graph)]


def check_room_circles(text):
    """Different modules of two rooms can close a circle that no two modules do."""
    rooms = rooms_of(text)
    graph = collections.defaultdict(set)
    for path, lines in text.items():
        room = os.path.dirname(path)
        if room in rooms:
            graph[room] |= {os.path.dirname(target) for _, target in includes(path, lines, text)}
            graph[room].discard(os.path.dirname(room))
    return ["a circle of rooms: " + " ".join(part) for part in circles(graph)]


def check(root, paths):
    """One line a finding."""
    text = {path: floors.read(root, path) for path in paths}
    return check_doors(text) + check_circles(text) + check_room_circles(text)
