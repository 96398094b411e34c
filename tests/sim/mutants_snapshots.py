"""The planted bugs of read-only snapshots, in the format of mutants.py."""

SNAPSHOT_MUTANTS = [
    ("snapshots: leases go on", "master/fs/snapshots/service_snapshot_settle.c",
     "snapshot->leased_count = count;", "snapshot->leased_count = 0;"),
    ("snapshots: a lease ends only once", "master/fs/snapshots/service_snapshot_settle.c",
     "at->version = 0;", ""),
    ("snapshots: a saved name has no inode", "master/fs/files/save.c",
     ".ref = inode != NULL ? inode->id : 0};", ".ref = inode != NULL && false};"),
    ("snapshots: a saved file has no chunks", "master/fs/files/save.c",
     "inode_has_segment(saver->ns, file, at / NS_SEGMENT)", "at > 0"),
    ("snapshots: a removal drops what the one before needs", "master/fs/snapshots/history.c",
     "id < earlier->id && own == NULL", "false"),
]
