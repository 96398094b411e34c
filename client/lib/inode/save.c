#include "save.h"

#include <stdlib.h>
#include <string.h>

#define REQUEST_CHANGES_MAX 16U

static _Thread_local struct {
    uint64_t number;
    uint32_t changes;
} request;

void inode_set_request(uint64_t number)
{
    request.number = number;
    request.changes = 0;
}

bool save_has_request(const struct inode_client *client)
{
    return client->saved != NULL && request.number != 0;
}

void save_make_id(const struct inode_client *client, uint8_t ret_id[FS_ID_BYTES])
{
    if (!save_has_request(client) || request.changes == REQUEST_CHANGES_MAX) {
        fs_make_id(client->fs, ret_id);
        return;
    }
    uint64_t number = request.number * REQUEST_CHANGES_MAX + request.changes++;
    memcpy(ret_id, client->ids.id_prefix, sizeof(client->ids.id_prefix));
    memcpy(ret_id + sizeof(client->ids.id_prefix), &number, sizeof(number));
}

void save_session(const struct client_session *session)
{
    struct inode_client *client = session->client;
    const struct saved_session record = {.id = session->id, .timeout_ms = session->timeout_ms};
    saved_remove(client->saved, client->saved_session);
    client->saved_session =
        saved_add(client->saved, SAVED_SESSION, &record, sizeof(record), NULL, 0);
}

void save_session_ended(const struct client_session *session)
{
    struct inode_client *client = session->client;
    if (client->saved_session != NULL && client->saved_session->id == session->id) {
        saved_remove(client->saved, client->saved_session);
        client->saved_session = NULL;
    }
}

void save_handle(struct handle *handle)
{
    const Gfs__Caller *caller = &handle->context.caller;
    const struct saved_file record = {.session = handle->session->id,
                                      .handle = handle->context.msg.handle,
                                      .read = handle->read,
                                      .write = handle->write,
                                      .has_caller = handle->context.msg.caller != NULL,
                                      .uid = caller->uid,
                                      .gid = caller->gid,
                                      .group_count = (uint32_t)caller->n_groups};
    handle->saved = saved_add(handle->session->client->saved, SAVED_FILE, &record,
                              offsetof(struct saved_file, groups), caller->groups,
                              caller->n_groups * sizeof(uint32_t));
}

void save_handle_opened(const struct handle *handle, uint32_t chunk_size_bytes)
{
    struct saved_file *record = handle->saved;
    if (record != NULL && handle->proof.len <= sizeof(record->proof)) {
        record->chunk_size_bytes = chunk_size_bytes;
        record->proof_bytes = (uint32_t)handle->proof.len;
        memcpy(record->proof, handle->proof.data, handle->proof.len);
        record->inode = handle->inode->number;
    }
}

struct saved_lock *save_lock(const struct handle *handle, enum saved_type type,
                             const struct lock_range *range, uint64_t number)
{
    const struct saved_lock record = {.session = handle->session->id,
                                      .inode = handle->inode->number,
                                      .owner = range->owner.id,
                                      .start = range->start,
                                      .end = range->end,
                                      .number = number,
                                      .pid = range->pid,
                                      .mode = (uint8_t)range->mode,
                                      .flock = range->owner.flock};
    return saved_add(handle->session->client->saved, type, &record, sizeof(record), NULL, 0);
}

struct lock_range save_range_of(const struct saved_lock *lock)
{
    return (struct lock_range){.owner = {.id = lock->owner, .flock = lock->flock != 0},
                               .start = lock->start,
                               .end = lock->end,
                               .mode = (enum lock_mode)lock->mode,
                               .pid = lock->pid};
}

static bool is_same(const struct saved_lock *lock, const struct lock_range *range)
{
    return lock != NULL && lock->owner == range->owner.id && lock->flock == range->owner.flock &&
           lock->start == range->start && lock->end == range->end && lock->mode == range->mode;
}

/* New records come before old ones go. A successor takes the strongest mode of each byte, which
 * lies between the states before and after. */
void save_locks(const struct handle *handle)
{
    struct saved *saved = handle->session->client->saved;
    if (saved == NULL) {
        return;
    }
    struct open_inode *inode = handle->inode;
    const struct lock_range *ranges = inode->locks.ranges;
    struct saved_lock **old = inode->saved_locks;
    uint32_t count = inode->locks.count, first = 0, end = count, old_end = inode->saved_lock_count;
    struct saved_lock **records =
        count > 0 ? (struct saved_lock **)need_memory(count * sizeof(void *)) : NULL;
    for (; first < end && first < old_end && is_same(old[first], &ranges[first]); first++) {
        records[first] = old[first];
    }
    while (end > first && old_end > first && is_same(old[old_end - 1], &ranges[end - 1])) {
        records[--end] = old[--old_end];
    }
    for (uint32_t i = first; i < end; i++) {
        records[i] = save_lock(handle, SAVED_LOCK, &ranges[i], 0);
    }
    for (uint32_t i = first; i < old_end; i++) {
        saved_remove(saved, old[i]);
    }
    free((void *)old);
    inode->saved_locks = records;
    inode->saved_lock_count = count;
}

void save_free_user(struct lock_user *take_user)
{
    saved_remove(take_user->handle->session->client->saved, take_user->saved);
    free(take_user);
}
