"""The planted bugs of a mount's restart, in the format of mutants.py."""

RESTART_MUTANTS = [
    ("restart: a resent change runs again", "client/mount/vfs/op.c",
     "inode_set_request(op->req != NULL ? op->req->number : 0);", "inode_set_request(0);"),
    ("restart: lost writes are not reported", "client/mount/vfs/resume.c",
     "            at->has_failed = true;\n", ""),
    ("restart: the kernel's size is forgotten", "client/mount/nodes/effects.c",
     "        node_restore_size(table, node, name);\n", ""),
    ("restart: the reply to a resent request proves the size", "client/mount/nodes/pages.c",
     " ||\n           task->is_resent;", ";", "test_node_restore"),
    ("restart: a resent open is never refused", "client/mount/vfs/entry.c",
     "(changes || !vfs->knows_retries)", "(changes || true)"),
    ("restart: an inode that the kernel has dropped stays", "client/mount/nodes/invalidations.c",
     "node->is_restored && self->misses", "false && self->misses"),
]
