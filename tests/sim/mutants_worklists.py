"""The planted bugs that forget to queue a chunk or a file, in the format of mutants.py."""

ACCOUNTING = "master/chunks/map/accounting.c"
ATTENTION = "master/chunks/repair/repair_attention.c"
MONITOR = "master/chunks/repair/monitor.c"
CONVERT = "master/chunks/coding/service_convert_walk.c"

WORKLIST_MUTANTS = [
    ("worklist: a changed replica marks no chunk", ACCOUNTING,
     "    add_replica(map, chunk, location, by);\n    chunkmap_mark(map, chunk);\n",
     "    add_replica(map, chunk, location, by);\n"),
    ("worklist: a new length or goal marks no chunk", ACCOUNTING, "    if (by > 0) {\n",
     "    if (false) {\n"),
    ("worklist: a lost server starts no walk", ATTENTION, "server->up << 2 | ", ""),
    ("worklist: a drain starts no walk", ATTENTION, "(server->duty == REGISTRY_DRAINING)", "0"),
    ("worklist: a chunk with work does not wait", MONITOR,
     "if (has_work || repair_may_get_work(", "if (repair_may_get_work("),
    ("worklist: a hot chunk is not marked", "master/chunks/heat/service_heat.c",
     "            chunkmap_mark(map, chunk);\n", ""),
    ("worklist: a replica's bytes stay in the totals", "master/chunks/map/update.c",
     "        account_chunk(map, chunk, -1);\n    } else {", "    } else {"),
    ("coding: worklist: a changed part does not mark its chunk", ACCOUNTING,
     "    worklist_mark(list, set->holder);\n", ""),
    ("coding: worklist: a changed chunk does not mark its file", ACCOUNTING,
     "        chunkmap_mark_inode(map, chunk->owner);\n", ""),
    ("coding: worklist: a new policy does not mark its directory",
     "master/fs/files/namespace_policy_set.c", "        inode_mark(ns, dir);\n", ""),
    ("coding: worklist: a directory does not mark its entries", "master/fs/files/namespace_check.c",
     "            inode_mark(ns, dentry_inode(ns, entries[i]));\n", ""),
    ("coding: worklist: a file with work does not wait", CONVERT,
     "if (has_work || falls_short || may_get_work(", "if (may_get_work("),
]
