"""The check that cores do no I/O: they use no clock, socket, file, thread or random device.

Every file in one of CORE_FOLDERS is a core, except those that SHELLS names, so a new file there is
checked without a declaration. Elsewhere a file is a core if its opening comment says "Floor 5".
"""

import fnmatch
import os
import re

import floors

CORE_FOLDERS = {
    "chunkserver/mutation", "client/lib/replay", "client/lib/retry", "client/mount/nodes",
    "common/coding", "common/health", "common/objects", "common/rate",
    "master/chunks/coding", "master/chunks/compare", "master/chunks/heat", "master/chunks/lease",
    "master/chunks/map", "master/chunks/placement", "master/chunks/repair",
    "master/chunks/replicas", "master/cluster/ca", "master/cluster/raft", "master/cluster/servers",
    "master/cluster/replication", "master/core/events", "master/core/limits", "master/core/tables",
    "master/fs/dedup", "master/fs/files", "master/fs/image", "master/fs/inodes", "master/fs/locks",
    "master/fs/retention", "master/fs/sessions", "master/fs/snapshots", "master/fs/trash",
    "master/fs/tree", "master/objects/buckets", "master/objects/versions", "master/objects/watch",
    "master/objects/accounts", "master/cluster/signin", "master/fs/rollback",
}
SHELLS = [
    "master/*/service_*", "master/*/request_*", "master/*_module.h",
    "master/chunks/lease/chunk_viewer.*", "master/chunks/lease/leases.h",
    "master/chunks/repair/monitor.c",
    "master/chunks/replicas/replicas.h", "master/cluster/replication/replication.h",
    "master/cluster/ca/ca_life.c", "master/cluster/ca/ca_*_requests.c", "master/cluster/ca/issuer*",
    "master/cluster/raft/raft_node*", "master/cluster/raft/raft_store.*",
    "master/cluster/servers/token_fill.*", "master/fs/image/image.c",
    "master/fs/locks/close_waits.*",
    "master/fs/sessions/early.*", "master/fs/sessions/sessions_shell.h",
    *(f"master/fs/sessions/session_{name}.c"
      for name in ("barrier", "changes", "files", "life", "scopes", "silence")),
    "master/fs/snapshots/snapshots.h", "master/fs/trash/trash.h",
    "master/objects/versions/versions_impl.h",
    *(f"master/objects/versions/version_{name}.c"
      for name in ("after", "alter", "change", "guard", "keep", "writers")),
]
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
