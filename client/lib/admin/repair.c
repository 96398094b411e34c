/* The call of gfs.h for the status of re-replication. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "blocked.h"
#include "client/lib/session/session.h"
#include "repair.pb-c.h"

static const char *put_text(char **inout_at, const void *text, size_t len)
{
    char *at = *inout_at;
    if (len > 0)
        memcpy(at, text, len);
    at[len] = '\0';
    *inout_at += len + 1;
    return at;
}

static const char *put_string(char **inout_at, const char *text)
{
    return put_text(inout_at, text, strlen(text));
}

static size_t reply_bytes(const Gfs__RepairReply *reply)
{
    size_t bytes = sizeof(struct gfs_repair) + reply->n_classes * sizeof(struct gfs_repair_class) +
                   reply->n_copies * sizeof(struct gfs_repair_copy);
    for (size_t i = 0; i < reply->n_classes; i++)
        bytes += strlen(reply->classes[i]->name) + 1;
    for (size_t i = 0; i < reply->n_copies; i++) {
        const Gfs__RepairCopy *copy = reply->copies[i];
        bytes += copy->path.len + strlen(copy->from) + strlen(copy->to) + strlen(copy->why) +
                 strlen(copy->state) + 5;
    }
    return bytes;
}

static void take_copy(const Gfs__RepairCopy *from, char **inout_text,
                      struct gfs_repair_copy *ret_copy)
{
    *ret_copy = (struct gfs_repair_copy){
        .handle = from->handle,
        .path = put_text(inout_text, from->path.data, from->path.len),
        .from = put_string(inout_text, from->from),
        .to = put_string(inout_text, from->to),
        .why = put_string(inout_text, from->why),
        .state = put_string(inout_text, from->state),
        .bytes = from->bytes,
        .chunk_bytes = from->chunk_bytes,
        .blocks_done = from->blocks_done,
        .blocks_total = from->blocks_total,
        .age_ms = from->age_ms,
    };
}

struct repair_answer {
    struct gfs_repair *repair;
    struct gfs_blocked blocked;
    struct gfs_repair_limit limit;
};

/* One block: the status, its classes, its copies, the texts. */
static enum gfs_err repair_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__RepairReply *reply = (const Gfs__RepairReply *)msg;
    struct gfs_repair *repair = malloc(reply_bytes(reply));
    if (repair == NULL)
        return GFS_ERR_NO_MEMORY;
    struct gfs_repair_class *classes = (struct gfs_repair_class *)(repair + 1);
    struct gfs_repair_copy *copies = (struct gfs_repair_copy *)(classes + reply->n_classes);
    char *text = (char *)(copies + reply->n_copies);
    for (size_t i = 0; i < reply->n_classes; i++) {
        const Gfs__RepairClass *from = reply->classes[i];
        classes[i] = (struct gfs_repair_class){.name = put_string(&text, from->name),
                                               .chunks = from->chunks,
                                               .bytes = from->bytes,
                                               .queued = from->queued,
                                               .blocked = from->parked};
    }
    for (size_t i = 0; i < reply->n_copies; i++)
        take_copy(reply->copies[i], &text, &copies[i]);
    *repair = (struct gfs_repair){
        .classes = classes,
        .class_count = reply->n_classes,
        .copies = copies,
        .copy_count = reply->n_copies,
        .awaited = reply->awaited,
        .lost = reply->lost,
        .rate = reply->rate,
        .left_bytes = reply->left_bytes,
        .left_chunks = reply->left_chunks,
        .eta_known = reply->eta_known,
        .eta_s = reply->eta_s,
        .copies_done = reply->copies_done,
        .copies_failed = reply->copies_failed,
        .copies_dropped = reply->copies_dropped,
        .superfluous_removed = reply->trims_done,
        .bytes_copied = reply->bytes_copied,
        .source_rate = reply->source_rate,
        .target_rate = reply->target_rate,
        .cluster_rate = reply->cluster_rate,
    };
    struct repair_answer *answer = arg;
    answer->repair = repair;
    snprintf(answer->limit.name, sizeof(answer->limit.name), "%s", reply->limited_by);
    blocked_add(&answer->blocked, reply->blocked);
    return GFS_OK;
}

enum gfs_err gfs_repair_status(struct gfs *fs, struct gfs_repair **ret_repair)
{
    return gfs_repair_status_blocked(fs, ret_repair, NULL, 0);
}

enum gfs_err gfs_repair_status_blocked(struct gfs *fs, struct gfs_repair **ret_repair,
                                       struct gfs_blocked *ret_blocked, size_t blocked_size)
{
    return gfs_repair_status_limit(fs, ret_repair, ret_blocked, blocked_size, NULL, 0);
}

enum gfs_err gfs_repair_status_limit(struct gfs *fs, struct gfs_repair **ret_repair,
                                     struct gfs_blocked *ret_blocked, size_t blocked_size,
                                     struct gfs_repair_limit *ret_limit, size_t limit_size)
{
    Gfs__RepairRequest msg = GFS__REPAIR_REQUEST__INIT;
    struct repair_answer answer = {0};
    struct call call = {.type = GFS_MSG_REPAIR,
                        .msg = &msg.base,
                        .take = repair_take,
                        .arg = &answer,
                        .what = "repair"};
    enum gfs_err err = call_master(fs, &call);
    if (err != GFS_OK) {
        free(answer.repair);
        return err;
    }
    *ret_repair = answer.repair;
    copy_sized(ret_blocked, blocked_size, &answer.blocked, sizeof(answer.blocked));
    copy_sized(ret_limit, limit_size, &answer.limit, sizeof(answer.limit));
    return GFS_OK;
}
