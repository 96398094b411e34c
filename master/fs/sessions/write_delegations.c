/*
 * Layer 5. The records are in docs/internals/disk-format-master.md.
 *
 * The entry that ends a delegation follows all changes that were made under it, and the journal
 * loses only a suffix. So a leader that lacks one of those changes knows the delegation.
 */
#define HASH_NONFATAL_OOM 1
#include "write_delegations.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"

#define NUMBER_KEY_BYTES (sizeof(KEY_PREFIX) + sizeof(uint64_t))
#define DIR_KEY_BYTES    (NUMBER_KEY_BYTES + sizeof(uint64_t))

static const uint8_t KEY_PREFIX[] = {RECORD_PREFIX(REPLAY)};

/* The key of the holder's number is its beginning. */
static void make_key(const struct write_holder *holder, uint64_t dir,
                     uint8_t ret_key[DIR_KEY_BYTES])
{
    memcpy(ret_key, KEY_PREFIX, sizeof(KEY_PREFIX));
    be64_put(ret_key + sizeof(KEY_PREFIX), holder->session);
    be64_put(ret_key + NUMBER_KEY_BYTES, dir);
}

/* ---- delegations ---- */

struct write_delegation *write_delegation_find(const struct write_delegations *table,
                                               uint64_t inode)
{
    struct write_delegation *delegation;
    HASH_FIND(hh, table->by_inode, &inode, sizeof(inode), delegation);
    return delegation;
}

static bool add(struct write_delegations *table, const struct write_delegation *wanted)
{
    struct write_delegation *delegation = malloc(sizeof(*delegation));
    if (delegation == NULL) {
        return false;
    }
    *delegation = *wanted;
    HASH_ADD(hh, table->by_inode, inode, sizeof(delegation->inode), delegation);
    if (delegation->hh.tbl == NULL) {
        free(delegation);
        return false;
    }
    DL_APPEND(wanted->holder->delegations, delegation);
    wanted->holder->count++;
    wanted->holder->early_count += wanted->kind == WRITE_DELEGATION_EARLY;
    table->dir_count += wanted->kind != WRITE_DELEGATION_FILE;
    return true;
}

bool write_delegation_add(struct write_delegations *table, const struct write_delegation *wanted,
                          struct changes *changes)
{
    assert(wanted->kind != WRITE_DELEGATION_EARLY && !wanted->is_recalled);
    assert(write_delegation_find(table, wanted->inode) == NULL);
    if (!add(table, wanted)) {
        return false;
    }
    if (wanted->kind == WRITE_DELEGATION_DIR) {
        uint8_t key[DIR_KEY_BYTES];
        make_key(wanted->holder, wanted->inode, key);
        be64_put(changes_put(changes, key, sizeof(key), sizeof(uint64_t)), wanted->lowest);
    }
    return true;
}

void write_delegation_recall(struct write_delegation *delegation, uint64_t now_ms)
{
    delegation->reminded_ms = now_ms;
    if (!delegation->is_recalled) {
        delegation->is_recalled = true;
        delegation->recalled_ms = now_ms;
    }
}

static void drop(struct write_delegations *table, struct write_delegation *take_delegation)
{
    struct write_delegation *delegation = take_delegation;
    struct write_holder *holder = delegation->holder;
    assert(table->by_inode != NULL && holder->count > 0);
    HASH_DEL(table->by_inode, delegation);
    DL_DELETE(holder->delegations, delegation);
    holder->count--;
    holder->early_count -= delegation->kind == WRITE_DELEGATION_EARLY;
    table->dir_count -= delegation->kind != WRITE_DELEGATION_FILE;
    free(delegation);
}

static enum gfs_err delete_record(const struct write_holder *holder, uint64_t dir,
                                  struct changes *changes)
{
    uint8_t key[DIR_KEY_BYTES];
    enum gfs_err err = changes_reserve(changes, CHANGES_HEAD_BYTES + sizeof(key));
    if (err == GFS_OK) {
        make_key(holder, dir, key);
        changes_delete(changes, key, dir != 0 ? DIR_KEY_BYTES : NUMBER_KEY_BYTES);
    }
    return err;
}

enum gfs_err write_delegation_end(struct write_delegations *table,
                                  struct write_delegation *delegation, struct changes *changes)
{
    enum gfs_err err = delegation->kind != WRITE_DELEGATION_FILE
                           ? delete_record(delegation->holder, delegation->inode, changes)
                           : GFS_OK;
    if (err == GFS_OK) {
        drop(table, delegation);
    }
    return err;
}

void write_delegations_bar(struct write_delegations *table, uint64_t top, uint64_t until_ms)
{
    size_t chosen = 0;
    for (size_t i = 1; i < WRITE_BARS && table->bars[chosen].top != top; i++) {
        if (table->bars[i].top == top || table->bars[i].until_ms < table->bars[chosen].until_ms) {
            chosen = i;
        }
    }
    table->bars[chosen].top = top;
    table->bars[chosen].until_ms = until_ms;
}

bool write_delegations_is_barred(const struct write_delegations *table, uint64_t top,
                                 uint64_t now_ms)
{
    for (size_t i = 0; i < WRITE_BARS; i++) {
        if (table->bars[i].top == top && now_ms < table->bars[i].until_ms) {
            return true;
        }
    }
    return false;
}

/* ---- holders ---- */

struct write_holder *write_holder_find(const struct write_delegations *table, uint64_t session)
{
    struct write_holder *holder;
    HASH_FIND(hh, table->holders, &session, sizeof(session), holder);
    return holder;
}

struct write_holder *write_holder_get(struct write_delegations *table, uint64_t session)
{
    struct write_holder *holder = write_holder_find(table, session);
    if (holder != NULL || (holder = calloc(1, sizeof(*holder))) == NULL) {
        return holder;
    }
    holder->session = session;
    HASH_ADD(hh, table->holders, session, sizeof(holder->session), holder);
    if (holder->hh.tbl == NULL) {
        free(holder);
        return NULL;
    }
    return holder;
}

void write_holder_count_change(struct write_holder *holder, struct changes *changes)
{
    uint8_t key[DIR_KEY_BYTES];
    make_key(holder, 0, key);
    be64_put(changes_put(changes, key, NUMBER_KEY_BYTES, sizeof(uint64_t)), ++holder->number);
}

enum gfs_err write_holder_remove(struct write_delegations *table, struct write_holder *holder,
                                 struct changes *changes)
{
    enum gfs_err err = GFS_OK;
    for (struct write_delegation *at = holder->delegations, *next; err == GFS_OK && at != NULL;
         at = next) {
        next = at->next;
        err = write_delegation_end(table, at, changes);
    }
    if (err == GFS_OK && holder->number != 0) {
        err = delete_record(holder, 0, changes);
    }
    if (err == GFS_OK) {
        assert(table->holders != NULL);
        HASH_DEL(table->holders, holder);
        free(holder);
    }
    return err;
}

void write_delegations_release(struct write_delegations *table)
{
    HASH_FREE_ALL(table->by_inode);
    HASH_FREE_ALL(table->holders);
    *table = (struct write_delegations){0};
}

enum gfs_err write_delegations_load(struct write_delegations *table, const struct change *record)
{
    bool has_value = record->value_bytes == sizeof(uint64_t);
    bool is_number = record->key_bytes == NUMBER_KEY_BYTES && has_value;
    if (!is_number && record->key_bytes != DIR_KEY_BYTES) {
        return GFS_ERR_CORRUPT;
    }
    struct write_holder *holder =
        write_holder_get(table, be64_get(record->key + sizeof(KEY_PREFIX)));
    if (holder == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (is_number) {
        holder->number = be64_get(record->value);
        return GFS_OK;
    }
    const struct write_delegation wanted = {
        .inode = be64_get(record->key + NUMBER_KEY_BYTES),
        .holder = holder,
        .kind = has_value ? WRITE_DELEGATION_DIR : WRITE_DELEGATION_EARLY,
        .lowest = has_value ? be64_get(record->value) : 0,
    };
    return add(table, &wanted) ? GFS_OK : GFS_ERR_NO_MEMORY;
}
