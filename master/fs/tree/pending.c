#include "pending.h"

#include "common/base/base.h"
#include "keys.h"
#include "master/core/tables/tables.h"
#include "master/fs/inodes/internal.h"

/* ---- changes ------------------------------------------------------------------------------- */

static void mark_key(struct pending *pending, const uint8_t *key, size_t key_bytes)
{
    if (key_bytes < RECORD_NAME_KEY_BYTES) {
        return;
    }
    uint64_t id = be64_get(key + 1);
    const struct path_name name = {key + RECORD_NAME_KEY_BYTES,
                                   (uint32_t)(key_bytes - RECORD_NAME_KEY_BYTES)};
    switch (key[0]) {
    case RECORD_KIND_INODE:
    case RECORD_KIND_SEGMENT:
        pending_mark_id(pending, PENDING_INODE, id);
        break;
    case RECORD_KIND_NAME:
        pending_mark_name(pending, id, name);
        pending_mark_id(pending, PENDING_ENTRIES, id);
        break;
    case RECORD_KIND_POLICY:
        pending_mark_id(pending, PENDING_INHERITED, id);
        break;
    case RECORD_KIND_CHUNK:
        pending_mark_id(pending, PENDING_CHUNK, id);
        break;
    case RECORD_KIND_PAST:
        pending_mark_id(pending, PENDING_TRASH, 0);
        break;
    default:
        break; /* servers, events, options, operation ids: not part of the tree */
    }
}

void ns_pending_add(struct namespace *ns, const struct changes *changes, uint64_t sequence,
                    bool overtakes)
{
    struct pending *pending = ns_pending_table(ns);
    struct change change;
    size_t at = 0;
    while (changes_next(changes, &at, &change)) {
        mark_key(pending, change.key, change.key_bytes);
    }
    pending_set_appended(pending, sequence);
    if (overtakes) {
        pending_mark_everything(pending); /* their marks have this entry's number */
    }
}

void ns_pending_set_durable(struct namespace *ns, uint64_t sequence)
{
    pending_set_durable(ns_pending_table(ns), sequence);
}

/* ---- reads --------------------------------------------------------------------------------- */

/* Going from a directory to one of its names. */
static uint64_t sequence_of_step(const struct pending *pending, const struct inode *dir,
                                 struct path_name name)
{
    return max_u64(pending_find_id(pending, PENDING_INHERITED, dir->id),
                   pending_find_name(pending, dir->id, name));
}

struct path_steps {
    const struct pending *pending;
    uint64_t sequence;
};

static void add_step(void *arg, const struct inode *dir, struct path_name name, size_t dir_bytes)
{
    struct path_steps *steps = arg;
    steps->sequence = max_u64(steps->sequence, sequence_of_step(steps->pending, dir, name));
}

uint64_t ns_pending_snapshots(const struct namespace *ns)
{
    const struct inode *numbers = saved_section(ns, SAVED_NUMBERS);
    return numbers != NULL ? ns_pending_entries(ns, numbers) : 0;
}

uint64_t ns_pending_path(const struct namespace *ns, const struct ns_address *address,
                         const struct inode **ret_inode)
{
    struct path_steps steps = {.pending = ns_pending_table(ns)};
    struct ns_resolved at;
    if (address->base != 0) {
        steps.sequence = ns_pending_id(ns, address->base, ret_inode);
    }
    uint8_t path[NS_KEY_PATH_MAX_BYTES];
    ns_resolve_any(ns, address, add_step, &steps, path, &at);
    *ret_inode = at.inode;
    return at.err == GFS_ERR_IN_SNAPSHOT ? max_u64(steps.sequence, ns_pending_snapshots(ns))
                                         : steps.sequence;
}

uint64_t ns_pending_id(const struct namespace *ns, uint64_t id, const struct inode **ret_inode)
{
    const struct pending *pending = ns_pending_table(ns);
    if (id > NS_ID_MAX) {
        *ret_inode = NULL;
        return ns_pending_snapshots(ns);
    }
    const struct inode *inode = inode_find(ns, id);
    *ret_inode = inode;
    if (inode == NULL) {
        return pending_find_id(pending, PENDING_INODE, id);
    }
    uint64_t sequence = 0;
    for (const struct inode *dir; (dir = inode_parent(ns, inode)) != NULL; inode = dir) {
        sequence = max_u64(sequence, sequence_of_step(pending, dir, entries_name(ns, inode)));
    }
    if (inode->id != NS_ROOT_INODE) { /* removed, or not published yet */
        sequence = max_u64(sequence, pending_find_id(pending, PENDING_INODE, inode->id));
    }
    if (inode_dentry(ns, inode)->kept) {
        sequence = max_u64(sequence, pending_find_id(pending, PENDING_TRASH, 0));
    }
    return sequence;
}

uint64_t ns_pending_attr(const struct namespace *ns, uint64_t id)
{
    const struct pending *pending = ns_pending_table(ns);
    uint64_t sequence = pending_find_id(pending, PENDING_INODE, id);
    sequence = max_u64(sequence, pending_find_id(pending, PENDING_ENTRIES, id));
    return max_u64(sequence, pending_find_id(pending, PENDING_USAGE, id));
}

uint64_t ns_pending_entries(const struct namespace *ns, const struct inode *dir)
{
    return max_u64(pending_find_id(ns_pending_table(ns), PENDING_ENTRIES, dir->id),
                   pending_find_id(ns_pending_table(ns), PENDING_INHERITED, dir->id));
}

uint64_t ns_pending_policy(const struct namespace *ns, const struct inode *inode)
{
    return pending_find_id(ns_pending_table(ns), inode->is_dir ? PENDING_INHERITED : PENDING_INODE,
                           inode->id);
}

uint64_t ns_pending_chunk(const struct namespace *ns, uint64_t handle)
{
    return pending_find_id(ns_pending_table(ns), PENDING_CHUNK, handle);
}

uint64_t ns_pending_any(const struct namespace *ns)
{
    return pending_find_any(ns_pending_table(ns));
}
