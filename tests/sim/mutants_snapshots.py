"""The planted bugs of read-only snapshots and replication, in the format of mutants.py."""

PAIR = "master/cluster/replication/pair.c"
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
    ("replication: an offer counts as received", PAIR,
     "!pair_holds(peer, pair->next)", "pair->next == 0"),
    ("replication: a late request replaces the offer", PAIR,
     "pair->next == pull->rejects && ", ""),
    ("replication: a demoted primary counts as up to date", PAIR,
     "offer.common != 0 && peer->own == 0", "offer.common != 0"),
    ("replication: a promotion needs no rollback", PAIR,
     "pair->applying != 0 && pair->applying != newest", "false"),
    ("replication: a restored primary is followed", PAIR, "peer->number > pair->number", "false"),
]
