#include "super.h"

#include <assert.h>
#include <string.h>

#include "attrs.h"
#include "common/objects/objects.h"
#include "record.h"
#include "saved_table.h"

enum gfs_err ns_start(struct namespace *ns, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK) {
        ns->inode_ids.limit = ns->inode_ids.next + NS_ID_RANGE;
        ns->handle_ids.limit = ns->handle_ids.next + NS_ID_RANGE;
        record_put_super(ns, changes);
    }
    return err;
}

void ns_stop(struct namespace *ns)
{
    assert(ns->inode_ids.limit != 0 && ns->handle_ids.limit != 0);
    assert(ns->pending == NULL && ns->recounted == NULL && ns->observer == NULL);
    assert(ns->exemptions == 0 && ns->saved.views == 0 && ns->chunkmap.worklists == NULL);
    ns->inode_ids = (struct ns_ids){.next = ns->inode_ids.limit};
    ns->handle_ids = (struct ns_ids){.next = ns->handle_ids.limit};
    ns->open_files.holds_all = false;
    ns->open_files.reservations.count = 0;
    ns->open_files.reservations.bytes = 0;
    ns->goals.walk.top = 0;
    /* The next leader goes on from there. By a later uptime, its trash would look too old. */
    ns_uptime_restore(ns, ns->saved_uptime_ms);
}

#define BEGIN_AGAIN_INODES  (1ull << 32)
#define BEGIN_AGAIN_HANDLES (1ull << 40)

enum gfs_err ns_begin_again(struct namespace *ns, const struct ns_origin *origin,
                            struct changes *changes)
{
    if (ns->inode_ids.next > NS_ID_MAX - BEGIN_AGAIN_INODES ||
        ns->handle_ids.next > NS_HANDLE_MAX - BEGIN_AGAIN_HANDLES) {
        return GFS_ERR_TOO_LARGE;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES + RECORD_ORIGIN_MAX_BYTES);
    if (err == GFS_OK) {
        ns->inode_ids.next += BEGIN_AGAIN_INODES;
        ns->handle_ids.next += BEGIN_AGAIN_HANDLES;
        ns->inode_ids.limit = ns->inode_ids.next;
        ns->handle_ids.limit = ns->handle_ids.next;
        /* What an unfinished recovery has lost is still missing. */
        int64_t from_ms = ns->origin.is_unfinished ? ns->origin.lost_from_ms : origin->as_of_ms;
        ns->origin = *origin;
        ns->origin.lost_from_ms = from_ms;
        ns->origin.is_unfinished = origin->recovery != 0;
        record_put_super(ns, changes);
        record_put_origin(ns, changes);
    }
    return err;
}

const struct ns_origin *ns_origin(const struct namespace *ns)
{
    return &ns->origin;
}

enum gfs_err ns_finish_recovery(struct namespace *ns, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, RECORD_ORIGIN_MAX_BYTES);
    if (err == GFS_OK) {
        ns->origin.is_unfinished = false;
        record_put_origin(ns, changes);
    }
    return err;
}

enum gfs_err ns_give_up_unknown(struct namespace *ns, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, RECORD_ORIGIN_MAX_BYTES);
    if (err == GFS_OK) {
        ns->origin.keeps_unknown = false;
        record_put_origin(ns, changes);
    }
    return err;
}

void ns_cluster_id(const struct namespace *ns, uint8_t ret_id[GFS_UUID_BYTES])
{
    memcpy(ret_id, ns->cluster_id, GFS_UUID_BYTES);
}

uint64_t ns_handle_limit(const struct namespace *ns)
{
    return ns->handle_ids.limit;
}

uint64_t ns_handle_next(const struct namespace *ns)
{
    return ns->handle_ids.next;
}

enum gfs_err ns_skip_handles(struct namespace *ns, uint64_t next, struct changes *changes)
{
    assert(next >= ns->handle_ids.next);
    if (next > NS_HANDLE_MAX - NS_ID_RANGE) {
        return GFS_ERR_TOO_LARGE;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK) {
        ns->handle_ids = (struct ns_ids){next, next + NS_ID_RANGE};
        record_put_super(ns, changes);
    }
    return err;
}

uint64_t ns_inode_next(const struct namespace *ns)
{
    return ns->inode_ids.next;
}

enum gfs_err ns_skip_inodes(struct namespace *ns, uint64_t next, struct changes *changes)
{
    assert(next >= ns->inode_ids.next);
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK && next <= NS_ID_MAX - BEGIN_AGAIN_INODES) {
        ns->inode_ids = (struct ns_ids){next, next + NS_ID_RANGE};
        record_put_super(ns, changes);
    }
    return err;
}

int64_t ns_uptime_ms(const struct namespace *ns)
{
    return ns->uptime_ms;
}

void ns_uptime_set(struct namespace *ns, int64_t uptime_ms)
{
    ns->uptime_ms = uptime_ms > 0 ? uptime_ms : 1;
    ns->chunkmap.now_s = (uint32_t)((ns->uptime_ms + 999) / 1000);
}

void ns_uptime_restore(struct namespace *ns, int64_t saved_ms)
{
    ns->saved_uptime_ms = saved_ms;
    ns_uptime_set(ns, saved_ms);
}

enum gfs_err ns_uptime_save(struct namespace *ns, struct changes *changes)
{
    if (past_first(&ns->trash.past) == NULL && ns->retention.records == 0 && !saved_is_in_use(ns)) {
        return GFS_ERR_NOT_FOUND;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_NAME_MAX_BYTES);
    if (err == GFS_OK) {
        record_put_history(ns, changes);
    }
    return err;
}

/* ---- new ids ---- */

enum gfs_err ns_reserve_inodes(struct namespace *ns, uint32_t count)
{
    if (ns->inode_ids.limit == 0) {
        return GFS_ERR_STARTING;
    }
    if (ns->inode_ids.limit > NS_ID_MAX - NS_ID_RANGE) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err = ns_limit_check_names(ns, count);
    return err == GFS_OK ? ns_reserve_slots(ns, count) : err;
}

/* Room for RECORD_SUPER. */
static uint64_t take_id(struct namespace *ns, struct ns_ids *ids, struct changes *changes)
{
    assert(ids->next < ids->limit);
    uint64_t id = ids->next++;
    /* Half a range ahead: longer than the journal's queue, so that the new limit is durable before
     * an id beyond the old one is told to anybody. */
    if (ids->limit - ids->next < NS_ID_RANGE / 2) {
        ids->limit += NS_ID_RANGE / 2;
        record_put_super(ns, changes);
    }
    return id;
}

uint64_t ns_new_inode_id(struct namespace *ns, struct changes *changes)
{
    uint64_t replayed = ns->replayed_inode;
    ns->replayed_inode = 0;
    return replayed != 0 ? replayed : take_id(ns, &ns->inode_ids, changes);
}

uint64_t ns_new_saved_id(struct namespace *ns, struct changes *changes)
{
    return take_id(ns, &ns->inode_ids, changes);
}

enum gfs_err ns_check_handles(const struct namespace *ns)
{
    if (ns->handle_ids.limit == 0) {
        return GFS_ERR_STARTING;
    }
    return ns->handle_ids.limit > NS_HANDLE_MAX ? GFS_ERR_BUSY : GFS_OK;
}

uint64_t ns_new_handle(struct namespace *ns, struct changes *changes)
{
    return take_id(ns, &ns->handle_ids, changes);
}

enum gfs_err ns_take_handle(struct namespace *ns, struct changes *changes, uint64_t *ret_handle)
{
    enum gfs_err err = ns_check_handles(ns);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    }
    if (err == GFS_OK) {
        *ret_handle = ns_new_handle(ns, changes);
    }
    return err;
}

enum gfs_err ns_set_inodes_aside(struct namespace *ns, uint32_t count, struct changes *changes,
                                 uint64_t *ret_first)
{
    assert(count > 0 && count < NS_ID_RANGE / 4);
    enum gfs_err err = ns_reserve_inodes(ns, 1);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    }
    if (err == GFS_OK) {
        *ret_first = ns->inode_ids.next;
        ns->inode_ids.next += count - 1;
        ns_new_inode_id(ns, changes);
    }
    return err;
}

/* Each master begins above the numbers that its predecessors had reserved. */
bool ns_may_draw_again(const struct namespace *ns, const struct ns_draw *draw)
{
    return draw->stamp_count < NS_NS_PER_MS && draw->inode < ns->inode_ids.next &&
           (draw->inode == 0 || inode_find(ns, draw->inode) == NULL);
}

void ns_draw_again(struct namespace *ns, const struct ns_draw *draw)
{
    ns->replayed_inode = draw != NULL ? draw->inode : 0;
    if (draw != NULL) {
        assert(ns_may_draw_again(ns, draw));
        ns->stamp_ms = draw->stamp_ms;
        ns->stamp_count = draw->stamp_count;
    }
}

/* ---- the format ---- */

uint32_t ns_format_number(const struct namespace *ns)
{
    return ns->format;
}

bool ns_upgrade_is_finished(const struct namespace *ns)
{
    return ns->format == RECORD_FORMAT;
}

bool ns_format_allows(const struct namespace *ns, uint32_t format)
{
    return format <= RECORD_FORMAT_LINKS || format <= ns->format || format <= ns->allowed_format;
}

enum gfs_err ns_format_reserve(struct changes *changes)
{
    return changes_hold(changes, RECORD_SUPER_MAX_BYTES);
}

void ns_format_raise(struct namespace *ns, uint32_t format, struct changes *changes)
{
    assert(ns->format < format && format <= RECORD_FORMAT && ns->inode_ids.limit != 0);
    changes_unhold(changes, RECORD_SUPER_MAX_BYTES);
    ns->format = format;
    for (uint32_t raised = 0; raised <= format; raised++) {
        ns->readers[raised].count = 0;
    }
    record_put_super(ns, changes);
}

const struct ns_readers *ns_format_readers(const struct namespace *ns, uint32_t format)
{
    return &ns->readers[format];
}

enum gfs_err ns_format_set_readers(struct namespace *ns, uint32_t format,
                                   const struct ns_readers *readers, struct changes *changes)
{
    assert(readers->count <= NS_READERS_MAX && ns->inode_ids.limit != 0);
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK) {
        ns->readers[format] = *readers;
        record_put_super(ns, changes);
    }
    return err;
}

/* ---- accounts ---- */

#define ACCOUNT_WORD(ns, uid) \
    (ns)->account_uids[(uid) / 64 % (sizeof((ns)->account_uids) / sizeof(uint64_t))]

void ns_note_account(struct namespace *ns, const uint8_t *key, size_t key_bytes)
{
    const size_t name_at = RECORD_ACCOUNT_HEAD_BYTES + 1;
    if (key_bytes > name_at && key[name_at - 1] == ACCOUNT_USER) {
        uint32_t uid = le32_get(key + 1), hash = crc32c(0, key + name_at, key_bytes - name_at);
        ACCOUNT_WORD(ns, uid) |= UINT64_C(1) << uid % 64;
        ACCOUNT_WORD(ns, hash) |= UINT64_C(1) << hash % 64;
    }
}

bool ns_may_have_account(const struct namespace *ns, uint32_t uid, const char *name)
{
    uint32_t hash = crc32c(0, name, strlen(name));
    return ((ACCOUNT_WORD(ns, uid) >> uid % 64 | ACCOUNT_WORD(ns, hash) >> hash % 64) & 1) != 0;
}
