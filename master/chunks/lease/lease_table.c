#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"
#include "lease_impl.h"

enum gfs_err lease_table_new(const struct lease_options *options, struct lease_table **ret_table)
{
    struct lease_table *table = calloc(1, sizeof(*table));
    if (table == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    table->options = *options;
    *ret_table = table;
    return GFS_OK;
}

void lease_table_free(struct lease_table *table)
{
    if (table == NULL) {
        return;
    }
    for (struct lease *lease = table->granted; lease != NULL; lease = lease->next) {
        free(lease->member_links);
    }
    HASH_FREE_ALL(table->by_handle);
    free(table->effects);
    free(table);
}

/* ---- effects ------------------------------------------------------------------------------- */

bool lease_next_effect(struct lease_table *table, struct lease_effect *ret_effect)
{
    if (table->effect_count == 0) {
        return false;
    }
    *ret_effect = table->effects[table->effect_first];
    table->effect_first = (table->effect_first + 1) % table->effect_cap;
    table->effect_count--;
    return true;
}

static void reserve_effects(struct lease_table *table, size_t more)
{
    size_t need = table->effect_count + more;
    if (need <= table->effect_cap) {
        return;
    }
    size_t cap = table->effect_cap == 0 ? 64 : table->effect_cap;
    while (cap < need) {
        cap *= 2;
    }
    struct lease_effect *effects = need_memory(cap * sizeof(*effects)); /* must not be lost */
    for (size_t i = 0; i < table->effect_count; i++) {
        effects[i] = table->effects[(table->effect_first + i) % table->effect_cap];
    }
    free(table->effects);
    table->effects = effects;
    table->effect_first = 0;
    table->effect_cap = cap;
}

struct lease_effect *lease_push_effect(struct lease_table *table, const struct lease *lease,
                                       enum lease_effect_kind kind)
{
    reserve_effects(table, 1);
    size_t at = (table->effect_first + table->effect_count++) % table->effect_cap;
    struct lease_effect *effect = &table->effects[at];
    memset(effect, 0, sizeof(*effect));
    effect->kind = kind;
    effect->grant.handle = lease->handle;
    effect->grant.version = lease->version;
    effect->grant.agreed_bytes = lease->agreed_bytes;
    effect->grant.count = lease->count;
    memcpy(effect->grant.members, lease->members, sizeof(lease->members));
    effect->grant.remaining_ms = table->options.lease_ms;
    return effect;
}

/* ---- the table ----------------------------------------------------------------------------- */

struct lease *lease_find(const struct lease_table *table, uint64_t handle)
{
    struct lease *lease;
    HASH_FIND(hh, table->by_handle, &handle, sizeof(handle), lease);
    return lease;
}

struct lease *lease_find_or_add(struct lease_table *table, uint64_t handle)
{
    struct lease *lease = lease_find(table, handle);
    if (lease != NULL) {
        return lease;
    }
    if (table->closed || HASH_COUNT(table->by_handle) >= LEASE_TABLE_MAX) {
        return NULL;
    }
    lease = calloc(1, sizeof(*lease));
    if (lease != NULL) {
        lease->handle = handle;
        lease->ungranted_link.lease = lease;
        DL_APPEND(table->ungranted, &lease->ungranted_link);
        HASH_ADD(hh, table->by_handle, handle, sizeof(handle), lease);
    }
    return lease;
}

static void append_granted(struct lease_table *table, struct lease *lease)
{
    assert_slow(table->granted == NULL || table->granted->prev->expires_ms <= lease->expires_ms);
    DL_APPEND(table->granted, lease);
}

void lease_enter_granted(struct lease_table *table, struct lease *lease)
{
    assert(lease->state != LEASE_GRANTED && lease->count > 0);
    lease->state = LEASE_GRANTED;
    append_granted(table, lease);
    table->granted_count++;
    assert(table->granted_count <= HASH_COUNT(table->by_handle));
    DL_DELETE(table->ungranted, &lease->ungranted_link);
    lease->member_links = need_memory(lease->count * sizeof(*lease->member_links));
    for (uint8_t i = 0; i < lease->count; i++) {
        struct lease_link *link = &lease->member_links[i];
        *link = (struct lease_link){.lease = lease, .slot = lease->members[i]};
        DL_APPEND(table->by_server[link->slot % LEASE_SERVER_LISTS], link);
    }
}

void lease_leave_granted(struct lease_table *table, struct lease *lease)
{
    if (lease->state == LEASE_GRANTED) {
        for (uint8_t i = 0; i < lease->count; i++) {
            struct lease_link *link = &lease->member_links[i];
            assert(link->slot == lease->members[i]);
            DL_DELETE(table->by_server[link->slot % LEASE_SERVER_LISTS], link);
        }
        free(lease->member_links);
        DL_APPEND(table->ungranted, &lease->ungranted_link);
        DL_DELETE(table->granted, lease);
        table->granted_count--;
        assert((table->granted_count == 0) == (table->granted == NULL));
        lease->state = LEASE_IDLE;
    }
}

void lease_forget(struct lease_table *table, struct lease *lease)
{
    assert(lease->waiters == NULL && lease->cut_waiter == NULL);
    lease_leave_granted(table, lease);
    DL_DELETE(table->ungranted, &lease->ungranted_link);
    HASH_DEL(table->by_handle, lease);
    free(lease);
    assert(table->by_handle != NULL || (table->waiter_count == 0 && table->granted_count == 0));
}

bool lease_moving(const struct lease *lease)
{
    return lease->state != LEASE_IDLE && lease->state != LEASE_GRANTED;
}

void lease_add_waiter(struct lease_table *table, struct lease *lease, struct lease_waiter *waiter)
{
    if (waiter != NULL) {
        assert(lease->waiter_count < LEASE_CHUNK_WAITERS_MAX);
        LL_PREPEND(lease->waiters, waiter);
        lease->waiter_count++;
        table->waiter_count++;
    }
}

void lease_answer_cut(struct lease_table *table, struct lease *lease, enum gfs_err err)
{
    if (lease->cut_waiter != NULL) {
        assert(table->waiter_count > lease->waiter_count && (err != GFS_OK || lease->durable));
        struct lease_effect *effect = lease_push_effect(table, lease, LEASE_EFFECT_ANSWER);
        effect->err = err;
        effect->waiter = lease->cut_waiter;
        lease->cut_waiter = NULL;
        table->waiter_count--;
    }
}

void lease_answer_all(struct lease_table *table, struct lease *lease, enum gfs_err err)
{
    assert(err != GFS_OK || (lease->state == LEASE_GRANTED && lease->durable));
    assert(table->waiter_count >= lease->waiter_count);
    lease_answer_cut(table, lease, err);
    struct lease_waiter *waiter, *tmp;
    LL_FOREACH_SAFE (lease->waiters, waiter, tmp) {
        struct lease_effect *effect = lease_push_effect(table, lease, LEASE_EFFECT_ANSWER);
        effect->err = err;
        effect->waiter = waiter;
        table->waiter_count--;
    }
    lease->waiters = NULL;
    lease->waiter_count = 0;
    if (err == GFS_OK) {
        lease->told = true;
    }
}

const struct lease_waiter *lease_waiter_of(const struct lease_table *table, uint64_t handle)
{
    const struct lease *lease = lease_find(table, handle);
    if (lease == NULL) {
        return NULL;
    }
    return lease->cut_waiter != NULL ? lease->cut_waiter : lease->waiters;
}

/* ---- the rest ------------------------------------------------------------------------------ */

bool lease_extend(struct lease_table *table, uint64_t handle, uint16_t slot, uint64_t now_ms)
{
    struct lease *lease = lease_find(table, handle);
    if (lease == NULL || lease->state != LEASE_GRANTED || lease->members[0] != slot ||
        lease->last) {
        return false;
    }
    lease->expires_ms = now_ms + table->options.lease_ms;
    DL_DELETE(table->granted, lease);
    append_granted(table, lease);
    return true;
}

void lease_stop_extending(struct lease_table *table, uint64_t handle)
{
    struct lease *lease = lease_find(table, handle);
    if (lease != NULL) {
        lease->last = true;
    }
}

void lease_note_untracked(struct lease_table *table, const struct lease_grant *grant)
{
    struct lease *lease = lease_find(table, grant->handle);
    if (lease != NULL && lease->version == grant->version) {
        lease->untracked_version = grant->version;
    }
}

bool lease_is_untracked(const struct lease_table *table, uint64_t handle)
{
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && lease->untracked_version == lease->version;
}

void lease_note_uncommitted(struct lease_table *table, uint64_t handle, uint64_t now_ms)
{
    struct lease *lease = lease_find(table, handle);
    if (lease != NULL) {
        lease->uncommitted_until_ms = now_ms + table->options.lease_ms;
    }
}

bool lease_has_uncommitted(const struct lease_table *table, uint64_t handle, uint64_t now_ms)
{
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && now_ms < lease->uncommitted_until_ms;
}

bool lease_freeze(struct lease_table *table, uint64_t handle, bool has_writers, uint64_t now_ms)
{
    struct lease *lease = lease_find(table, handle);
    if (lease == NULL || lease->state != LEASE_GRANTED) {
        return false;
    }
    if (now_ms < lease->expires_ms && (has_writers || lease->untracked_version == lease->version)) {
        return false;
    }
    lease->frozen_version = lease->version;
    lease->last = true;
    return true;
}

void lease_note_commit(struct lease_table *table, uint64_t handle, uint32_t version,
                       uint64_t sequence)
{
    struct lease *lease = lease_find(table, handle);
    if (lease != NULL && lease->committed_version != version) {
        lease->committed_version = version;
        lease->commit_sequence = sequence;
    }
}

void lease_note_reader(struct lease_table *table, uint64_t handle)
{
    struct lease *lease = lease_find(table, handle);
    if (lease != NULL) {
        lease->committed_version = 0;
    }
}

bool lease_may_lose_commit(const struct lease_table *table, uint64_t handle, uint32_t version,
                           uint64_t durable_sequence)
{
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && lease->state == LEASE_GRANTED && lease->version == version &&
           lease->frozen_version != version && lease->committed_version == version &&
           lease->commit_sequence <= durable_sequence;
}

void lease_server_down(struct lease_table *table, uint16_t slot)
{
    const struct lease_link *link = table->by_server[slot % LEASE_SERVER_LISTS];
    while (link != NULL) {
        struct lease *lease = link->lease;
        while (link != NULL && link->lease == lease) { /* its members may share a list */
            link = link->next;
        }
        if (lease->members[0] == slot) {
            lease_forget(table, lease);
        }
    }
}

void lease_drop(struct lease_table *table, uint64_t handle, enum gfs_err err)
{
    struct lease *lease = lease_find(table, handle);
    if (lease != NULL) {
        lease_answer_all(table, lease, err);
        lease_forget(table, lease);
    }
}

void lease_drop_all(struct lease_table *table, enum gfs_err err)
{
    struct lease *lease, *tmp;
    HASH_ITER (hh, table->by_handle, lease, tmp) {
        lease_answer_all(table, lease, err);
        lease_forget(table, lease);
    }
}

void lease_table_close(struct lease_table *table)
{
    table->closed = true;
    lease_drop_all(table, GFS_ERR_STOPPING);
}

void lease_tick(struct lease_table *table, uint64_t now_ms)
{
    while (table->granted != NULL &&
           now_ms >= table->granted->expires_ms + table->options.lease_ms) {
        lease_forget(table, table->granted);
    }
}

bool lease_is_moving(const struct lease_table *table, uint64_t handle)
{
    /* The repair scan asks for every chunk, and mostly there is no round at all. */
    if (table->granted_count == HASH_COUNT(table->by_handle)) {
        return false;
    }
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && lease_moving(lease);
}

bool lease_is_live(const struct lease_table *table, uint64_t handle)
{
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && lease->state != LEASE_IDLE;
}

bool lease_lists_slot(const uint16_t *slots, size_t count, uint16_t slot)
{
    for (size_t i = 0; i < count; i++) {
        if (slots[i] == slot) {
            return true;
        }
    }
    return false;
}

static bool has_member(const struct lease *lease, uint16_t slot)
{
    return lease->state != LEASE_IDLE && lease_lists_slot(lease->members, lease->count, slot);
}

bool lease_has_member(const struct lease_table *table, uint64_t handle, uint16_t slot)
{
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && has_member(lease, slot);
}

bool lease_next_of(const struct lease_table *table, uint16_t slot, const void **cursor,
                   uint64_t *ret_handle)
{
    const struct lease_link *last = *cursor;
    const struct lease_link *link =
        last != NULL ? last->next : table->by_server[slot % LEASE_SERVER_LISTS];
    if (last == NULL || last->lease->state == LEASE_GRANTED) {
        while (link != NULL && link->slot != slot) {
            link = link->next;
        }
        link = link != NULL ? link : table->ungranted;
    }
    while (link != NULL && !has_member(link->lease, slot)) {
        link = link->next;
    }
    if (link == NULL) {
        return false;
    }
    *cursor = link;
    *ret_handle = link->lease->handle;
    return true;
}

bool lease_holder(const struct lease_table *table, uint64_t handle, uint32_t *ret_version,
                  uint16_t *ret_slot)
{
    const struct lease *lease = lease_find(table, handle);
    if (lease == NULL || lease->state != LEASE_GRANTED) {
        return false;
    }
    *ret_version = lease->version;
    *ret_slot = lease->members[0];
    return true;
}

bool lease_find_granted(const struct lease_table *table, uint64_t handle, uint64_t now_ms,
                        struct lease_grant *ret_grant)
{
    const struct lease *lease = lease_find(table, handle);
    if (lease == NULL || lease->state != LEASE_GRANTED || now_ms >= lease->expires_ms) {
        return false;
    }
    *ret_grant = (struct lease_grant){.handle = handle,
                                      .version = lease->version,
                                      .remaining_ms = (uint32_t)(lease->expires_ms - now_ms),
                                      .count = lease->count};
    memcpy(ret_grant->members, lease->members, sizeof(lease->members));
    return true;
}

bool lease_moves_with(const struct lease_table *table, uint16_t slot, size_t most)
{
    const struct lease_link *link = table->ungranted;
    for (size_t i = 0; link != NULL && i < most; i++, link = link->next) {
        if (has_member(link->lease, slot)) {
            return true;
        }
    }
    return false;
}

bool lease_next_granted(const struct lease_table *table, const void **cursor,
                        struct lease_grant *ret_grant)
{
    const struct lease *lease =
        *cursor == NULL ? table->granted : ((const struct lease *)*cursor)->next;
    if (lease == NULL) {
        return false;
    }
    *cursor = lease;
    ret_grant->handle = lease->handle;
    ret_grant->version = lease->version;
    ret_grant->remaining_ms = 0;
    ret_grant->count = lease->count;
    memcpy(ret_grant->members, lease->members, sizeof(lease->members));
    return true;
}

void lease_list(const struct lease_table *table, uint64_t *ret_handles)
{
    for (const struct lease *lease = table->by_handle; lease != NULL; lease = lease->hh.next) {
        *ret_handles++ = lease->handle;
    }
}

bool lease_is_known(const struct lease_table *table, uint64_t handle)
{
    return lease_find(table, handle) != NULL;
}

bool lease_is_unexpired(const struct lease_table *table, uint64_t handle, uint64_t now_ms)
{
    const struct lease *lease = lease_find(table, handle);
    return lease != NULL && now_ms < lease->expires_ms;
}

uint32_t lease_version_over(const struct lease_table *table, uint64_t handle,
                            uint32_t chunk_version)
{
    const struct lease *lease = lease_find(table, handle);
    if (lease != NULL && lease_moving(lease)) {
        return chunk_version;
    }
    uint32_t base = table->options.epoch << LEASE_EPOCH_SHIFT;
    uint32_t over = base > 0 ? base - 1 : 0; /* rounds of masters before this one */
    if (lease != NULL && lease->tried > over) {
        over = lease->tried;
    }
    return over > chunk_version ? over : chunk_version;
}

bool lease_epoch_wanted(const struct lease_table *table)
{
    return table->epoch_wanted;
}

void lease_set_epoch(struct lease_table *table, uint32_t epoch)
{
    assert(epoch >= table->options.epoch);
    table->options.epoch = epoch;
    table->epoch_wanted = false;
}

void lease_set_min_replicas(struct lease_table *table, uint32_t min_replicas)
{
    table->options.min_replicas = min_replicas;
}

size_t lease_count(const struct lease_table *table)
{
    return HASH_COUNT(table->by_handle);
}
