/* Layer 6. include/proto/replay.proto. */
#include "replay.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"

#define REPLAY_PART_BYTES (GFS_MESSAGE_MAX_BYTES / 4)

static void drop_records(struct inode_client *client, struct replay_record *take_list)
{
    while (take_list != NULL) {
        struct replay_record *record = take_list;
        take_list = record->next;
        saved_remove(client->saved, record->saved);
        free(record);
    }
}

void replay_note_loss(struct inode_client *client, uint32_t count, const char *why)
{
    if (!client->has_lost_changes) {
        const uint64_t nothing = 0;
        client->has_lost_changes = true;
        client->saved_loss =
            saved_add(client->saved, SAVED_LOST_CHANGES, &nothing, sizeof(nothing), NULL, 0);
    }
    if (client->changes_lost != NULL) {
        client->changes_lost(client->changes_lost_arg, count, why);
    }
}

void replay_confirm(struct client_session *session, uint64_t durable)
{
    drop_records(session->client, replay_log_confirm(&session->log, durable));
}

void replay_give_up(struct client_session *session, const char *why)
{
    if (session->log.count > 0) {
        replay_note_loss(session->client, session->log.count, why);
        drop_records(session->client, replay_log_abandon(&session->log));
    }
}

/* ---- receipts ---- */

static struct replay_record *record_new(uint64_t number, const void *receipt, size_t len_bytes)
{
    struct replay_record *record = malloc(sizeof(*record) + len_bytes);
    if (record != NULL) {
        *record = (struct replay_record){.number = number, .len_bytes = len_bytes};
        memcpy(record->receipt, receipt, len_bytes);
    }
    return record;
}

void replay_describe(const struct client_session *session,
                     ProtobufCBinaryData receipts[GFS_REPLAY_RECEIPTS_MAX],
                     Gfs__ReplayRequest *ret_msg)
{
    size_t len_bytes = 0;
    gfs__replay_request__init(ret_msg);
    ret_msg->session = session->id;
    ret_msg->receipts = receipts;
    for (struct replay_record *at = session->log.first;
         at != NULL && ret_msg->n_receipts < GFS_REPLAY_RECEIPTS_MAX &&
         len_bytes < REPLAY_PART_BYTES;
         at = at->next) {
        receipts[ret_msg->n_receipts++] = (ProtobufCBinaryData){at->len_bytes, at->receipt};
        len_bytes += at->len_bytes;
    }
}

/* ---- a successor ---- */

static int compare_numbers(const struct replay_record *a, const struct replay_record *b)
{
    return (a->number > b->number) - (a->number < b->number);
}

void replay_restore(struct inode_client *client, struct client_session *session)
{
    struct replay_record *list = NULL;
    uint32_t lost_count = 0;
    client->saved_loss = saved_next(client->saved, SAVED_LOST_CHANGES, NULL);
    client->has_lost_changes = client->saved_loss != NULL;
    for (void *other;
         client->has_lost_changes &&
         (other = saved_next(client->saved, SAVED_LOST_CHANGES, client->saved_loss)) != NULL;) {
        saved_remove(client->saved, other);
    }
    for (struct saved_receipt *at = NULL;
         (at = saved_next(client->saved, SAVED_RECEIPT, at)) != NULL;) {
        struct replay_record *record = session != NULL && at->session == session->id
                                           ? record_new(at->number, at->receipt, at->len_bytes)
                                           : NULL;
        if (record == NULL) {
            lost_count++;
            saved_remove(client->saved, at);
            continue;
        }
        record->saved = at;
        LL_PREPEND(list, record);
    }
    LL_SORT(list, compare_numbers);
    if (list != NULL) { /* records are removed in order, once they are durable */
        replay_confirm(session, list->number - 1);
    }
    while (list != NULL && replay_log_admits(&session->log, list->number)) {
        struct replay_record *record = list;
        list = record->next;
        replay_log_append(&session->log, record);
    }
    for (const struct replay_record *at = list; at != NULL; at = at->next) {
        lost_count++;
    }
    drop_records(client, list);
    if (lost_count > 0) {
        replay_note_loss(client, lost_count, "the previous daemon's session has ended");
    }
}
