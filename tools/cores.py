"""The check that cores do no I/O: they use no clock, socket, file, thread or random device.

Every file in one of CORE_FOLDERS is a core, except those that SHELLS names, so a new file there is
checked without a declaration. Elsewhere a file is a core if its opening comment says "Floor 5".
"""

import fnmatch
import os
import re

import floors

CORE_FOLDERS = {
    "chunkserver/mutation", "client/mount/nodes", "client/lib/replay", "client/lib/retry",
    "master/chunks",
    "common/coding", "common/objects", "master/convert", "master/events", "master/replay",
    "master/heat", "master/lease", "master/limits", "master/locks", "master/namespace",
    "common/health", "master/frontends",
    "master/raft", "master/repair", "master/servers", "master/sessions", "master/tables",
    "common/rate",
    "master/ca",
}
SHELLS = ["master/namespace/image.c", "master/raft/raft_node*", "master/raft/raft_store.*"]
IO_HEADER = re.compile(r"<(unistd|time|fcntl|dirent|poll|netdb|pthread|semaphore|signal|"
                       r"(sys|netinet|arpa)/[a-z]+)\.h>|\"common/(loop|rpc|kv|process|http)/")
# I/O that the permitted headers declare: <stdio.h>, <stdlib.h> and common/base.
IO_CALL = re.compile(r"(?<![\w.>])(f?open|fread|fwrite|v?f?printf|f?puts|fgets|perror|getenv|"
                     r"system|s?rand|s?random|opendir|dir_next|whole_file_\w+|addr_resolve)\(")


def is_core(path: str, floor: int | None) -> bool:
    if os.path.dirname(path) in CORE_FOLDERS:
        return not any(fnmatch.fnmatch(path, shell) for shell in SHELLS)
    return floor == 5


def check(root: str, paths: list[str]) -> list[str]:
    """One line for each finding."""
    text = {path: floors.read(root, path) for path in paths}
    said = {path: floors.said_floor(lines) for path, lines in text.items()}
    findings = []
    for path in paths:
        if not is_core(path, floors.floor_of(path, said)):
            continue
        for number, line in enumerate(text[path], 1):
            include = floors.INCLUDE.match(line)
            if include and IO_HEADER.search(include[1]):
                findings.append(f"{path}:{number}: a core includes {include[1]}")
            elif call := IO_CALL.search(line):
                findings.append(f"{path}:{number}: a core calls {call[1]}")
    return findings
