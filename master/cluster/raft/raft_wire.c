#include "raft_wire.h"

#include <stdlib.h>
#include <string.h>

#include "raft.pb-c.h"
#include "raft_conf.h"
#include "raft_lib.h"

/* ---- to bytes ------------------------------------------------------------------------------ */
static void raft_wire_fill(const struct raft_message *message, Gfs__RaftMsg *msg)
{
    switch (message->type) {
    case RAFT_IO_APPEND_ENTRIES:
        msg->term = message->append_entries.term;
        msg->index = message->append_entries.prev_log_index;
        msg->index_term = message->append_entries.prev_log_term;
        msg->commit = message->append_entries.leader_commit;
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        msg->term = message->append_entries_result.term;
        msg->index = message->append_entries_result.last_log_index;
        msg->rejected = message->append_entries_result.rejected;
        break;
    case RAFT_IO_REQUEST_VOTE:
        msg->term = message->request_vote.term;
        msg->index = message->request_vote.last_log_index;
        msg->index_term = message->request_vote.last_log_term;
        msg->disrupt = message->request_vote.disrupt_leader;
        msg->pre_vote = message->request_vote.pre_vote;
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        msg->term = message->request_vote_result.term;
        msg->granted = message->request_vote_result.vote_granted;
        msg->pre_vote = message->request_vote_result.pre_vote == RAFT_LIB_TRUE;
        break;
    case RAFT_IO_TIMEOUT_NOW:
        msg->term = message->timeout_now.term;
        msg->index = message->timeout_now.last_log_index;
        msg->index_term = message->timeout_now.last_log_term;
        break;
    default:
        break;
    }
}

/* How many entries go into one message. */
static unsigned raft_wire_fitting(const struct raft_append_entries *append)
{
    size_t bytes = 0;
    unsigned count = 0;
    while (count < append->n_entries) {
        bytes += append->entries[count].buf.len + 32;
        if (count > 0 && bytes > RAFT_NODE_DATA_MAX_BYTES) {
            break;
        }
        count++;
    }
    return count;
}

static enum gfs_err raft_wire_fill_entries(const struct raft_append_entries *append,
                                           Gfs__RaftMsg *msg)
{
    unsigned count = raft_wire_fitting(append);
    if (count == 0) {
        return GFS_OK;
    }
    Gfs__RaftEntryMsg *entries = calloc(count, sizeof(*entries) + sizeof(*msg->entries));
    if (entries == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    msg->entries = (Gfs__RaftEntryMsg **)(entries + count);
    msg->n_entries = count;
    for (unsigned i = 0; i < count; i++) {
        const struct raft_entry *entry = &append->entries[i];
        gfs__raft_entry_msg__init(&entries[i]);
        entries[i].term = entry->term;
        entries[i].kind = entry->type;
        entries[i].data.data = entry->buf.base;
        entries[i].data.len = entry->buf.len;
        msg->entries[i] = &entries[i];
    }
    return GFS_OK;
}

enum gfs_err raft_wire_encode(const struct raft_wire_head *head, const struct raft_message *message,
                              uint8_t **ret_bytes, size_t *ret_len_bytes)
{
    Gfs__RaftMsg msg = GFS__RAFT_MSG__INIT;
    char address[RAFT_NODE_ADDRESS_MAX_BYTES];
    memcpy(address, head->from_address, sizeof(address));
    msg.group = head->group;
    msg.from = head->from;
    msg.to = head->to;
    msg.stamp_ms = head->stamp_ms;
    msg.from_address = address;
    msg.kind = message->type;
    msg.behind = head->behind;
    msg.fitness = head->fitness;
    raft_wire_fill(message, &msg);
    if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        msg.index_term = head->last_term;
    }
    if (message->type == RAFT_IO_APPEND_ENTRIES) {
        enum gfs_err err = raft_wire_fill_entries(&message->append_entries, &msg);
        if (err != GFS_OK) {
            return err;
        }
    }
    size_t len_bytes = gfs__raft_msg__get_packed_size(&msg);
    uint8_t *bytes = malloc(len_bytes);
    if (bytes != NULL) {
        gfs__raft_msg__pack(&msg, bytes);
        *ret_bytes = bytes;
        *ret_len_bytes = len_bytes;
    }
    if (msg.n_entries > 0) {
        free(msg.entries[0]);
    }
    return bytes != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

/* ---- from bytes ---------------------------------------------------------------------------- */
static bool raft_wire_entry_is_good(const Gfs__RaftEntryMsg *entry, uint64_t least_term,
                                    uint64_t most_term)
{
    if (entry->term < least_term || entry->term > most_term || entry->term == 0 ||
        entry->data.len > RAFT_NODE_DATA_MAX_BYTES) {
        return false;
    }
    struct raft_node_member members[RAFT_NODE_MEMBERS_MAX];
    size_t count;
    return entry->kind == RAFT_COMMAND || entry->kind == RAFT_BARRIER ||
           (entry->kind == RAFT_CHANGE &&
            raft_conf_decode(entry->data.data, entry->data.len, members, &count) == GFS_OK);
}

/* All entries' data is one piece of memory: libraft frees it by `batch`. */
static enum gfs_err raft_wire_take_entries(const Gfs__RaftMsg *msg,
                                           struct raft_append_entries *append)
{
    size_t bytes = 0;
    uint64_t term = msg->index_term;
    for (size_t i = 0; i < msg->n_entries; i++) {
        if (!raft_wire_entry_is_good(msg->entries[i], term, msg->term)) {
            return GFS_ERR_PROTO;
        }
        term = msg->entries[i]->term;
        bytes += msg->entries[i]->data.len;
    }
    if (msg->n_entries == 0) {
        return GFS_OK;
    }
    struct raft_entry *entries = raft_calloc(msg->n_entries, sizeof(*entries));
    uint8_t *batch = raft_malloc(bytes + 1);
    if (entries == NULL || batch == NULL) {
        raft_free(entries);
        raft_free(batch);
        return GFS_ERR_NO_MEMORY;
    }
    uint8_t *at = batch;
    for (size_t i = 0; i < msg->n_entries; i++) {
        const Gfs__RaftEntryMsg *entry = msg->entries[i];
        entries[i].term = entry->term;
        entries[i].type = (unsigned short)entry->kind;
        entries[i].buf.base = at;
        entries[i].buf.len = entry->data.len;
        entries[i].batch = batch;
        if (entry->data.len > 0) {
            memcpy(at, entry->data.data, entry->data.len);
        }
        at += entry->data.len;
    }
    append->entries = entries;
    append->n_entries = (unsigned)msg->n_entries;
    return GFS_OK;
}

static enum gfs_err raft_wire_take(const Gfs__RaftMsg *msg, struct raft_message *message)
{
    switch (msg->kind) {
    case RAFT_IO_APPEND_ENTRIES:
        message->append_entries.term = msg->term;
        message->append_entries.prev_log_index = msg->index;
        message->append_entries.prev_log_term = msg->index_term;
        message->append_entries.leader_commit = msg->commit;
        return raft_wire_take_entries(msg, &message->append_entries);
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        message->append_entries_result.term = msg->term;
        message->append_entries_result.last_log_index = msg->index;
        message->append_entries_result.rejected = msg->rejected;
        return GFS_OK;
    case RAFT_IO_REQUEST_VOTE:
        message->request_vote.term = msg->term;
        message->request_vote.candidate_id = msg->from;
        message->request_vote.last_log_index = msg->index;
        message->request_vote.last_log_term = msg->index_term;
        message->request_vote.disrupt_leader = msg->disrupt;
        message->request_vote.pre_vote = msg->pre_vote;
        return GFS_OK;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        message->request_vote_result.term = msg->term;
        message->request_vote_result.vote_granted = msg->granted;
        message->request_vote_result.pre_vote = msg->pre_vote ? RAFT_LIB_TRUE : RAFT_LIB_FALSE;
        return GFS_OK;
    case RAFT_IO_TIMEOUT_NOW:
        message->timeout_now.term = msg->term;
        message->timeout_now.last_log_index = msg->index;
        message->timeout_now.last_log_term = msg->index_term;
        return GFS_OK;
    default:
        return GFS_ERR_PROTO;
    }
}

enum gfs_err raft_wire_decode(const void *bytes, size_t len_bytes, struct raft_wire_head *ret_head,
                              struct raft_message *ret_message)
{
    Gfs__RaftMsg *msg = gfs__raft_msg__unpack(NULL, len_bytes, bytes);
    if (msg == NULL) {
        return GFS_ERR_PROTO;
    }
    enum gfs_err err = GFS_ERR_PROTO;
    struct raft_message message = {0};
    size_t address_bytes = strlen(msg->from_address) + 1;
    if (msg->term == 0 || msg->term > INT64_MAX || msg->index > INT64_MAX || msg->from == 0 ||
        address_bytes == 1 || address_bytes > RAFT_NODE_ADDRESS_MAX_BYTES ||
        (msg->kind != RAFT_IO_APPEND_ENTRIES_RESULT && msg->kind != RAFT_IO_REQUEST_VOTE_RESULT &&
         (msg->index == 0) != (msg->index_term == 0))) {
        goto out;
    }
    message.type = (unsigned short)msg->kind;
    message.server_id = msg->from;
    err = raft_wire_take(msg, &message);
    if (err != GFS_OK) {
        goto out;
    }
    ret_head->group = msg->group;
    ret_head->from = msg->from;
    ret_head->to = msg->to;
    ret_head->stamp_ms = msg->stamp_ms;
    ret_head->last_term = msg->index_term;
    ret_head->behind = msg->behind;
    /* An unknown fitness from a later release counts as UNFIT. */
    ret_head->fitness =
        msg->fitness > RAFT_NODE_UNFIT ? RAFT_NODE_UNFIT : (enum raft_node_fitness)msg->fitness;
    memcpy(ret_head->from_address, msg->from_address, address_bytes);
    *ret_message = message;
out:
    gfs__raft_msg__free_unpacked(msg, NULL);
    return err;
}

void raft_wire_release(struct raft_message *message)
{
    if (message->type == RAFT_IO_APPEND_ENTRIES && message->append_entries.n_entries > 0) {
        raft_free(message->append_entries.entries[0].batch);
        raft_free(message->append_entries.entries);
    }
}
