/* Calls of gfs.h about the master's metadata as a whole: backups, and recovery after a loss. */
#include <stdio.h>
#include <stdlib.h>

#include "admin.h"
#include "client/lib/reply/reply_module.h"
#include "common/base/base.h"
#include "common/process/process.h"
#include "master.pb-c.h"
#include "rebuild.pb-c.h"

struct gfs_backup {
    struct gfs *fs;
    uint64_t id;
    uint32_t part; /* the next */
    bool last, unencrypted;
    struct buf *data; /* of the last part that was read */
    uint32_t crc;
};

static enum gfs_err take_part(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__BackupReply *reply = (const Gfs__BackupReply *)msg;
    struct gfs_backup *backup = arg;
    backup->id = reply->id;
    backup->crc = reply->crc;
    backup->last = reply->last;
    return GFS_OK;
}

enum gfs_err gfs_backup_open(struct gfs *fs, struct gfs_backup **ret_backup)
{
    struct gfs_backup *backup = calloc(1, sizeof(*backup));
    if (backup == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "backup: out of memory");
    backup->fs = fs;
    *ret_backup = backup;
    return GFS_OK;
}

void backup_decline_encryption(struct gfs_backup *backup)
{
    backup->unencrypted = true;
}

enum gfs_err gfs_backup_read(struct gfs_backup *backup, const void **ret_data,
                             size_t *ret_len_bytes)
{
    buf_unref(backup->data);
    backup->data = NULL;
    if (backup->last) {
        *ret_data = NULL;
        *ret_len_bytes = 0;
        return GFS_OK;
    }
    Gfs__BackupRequest msg = GFS__BACKUP_REQUEST__INIT;
    msg.id = backup->id;
    msg.part = backup->part;
    msg.unencrypted = backup->unencrypted;
    struct call call = {
        .type = GFS_MSG_BACKUP,
        .msg = &msg.base,
        .take = take_part,
        .arg = backup,
        .ret_payload = &backup->data,
        .what = "backup",
    };
    enum gfs_err err = call_master(backup->fs, &call);
    if (err != GFS_OK)
        return err;
    if (backup->data == NULL ||
        crc32c(0, backup->data->data, backup->data->len_bytes) != backup->crc)
        return failure_set(GFS_ERR_CORRUPT, "backup: part %u arrived corrupt", backup->part);
    backup->part++;
    *ret_data = backup->data->data;
    *ret_len_bytes = backup->data->len_bytes;
    return GFS_OK;
}

void gfs_backup_close(struct gfs_backup *backup)
{
    if (backup == NULL)
        return;
    buf_unref(backup->data);
    free(backup);
}

enum gfs_err gfs_orphans(struct gfs *fs, bool give_up, struct gfs_orphans *ret_orphans)
{
    Gfs__OrphansRequest msg = GFS__ORPHANS_REQUEST__INIT;
    msg.give_up = give_up;
    return reply_ask(fs, GFS_MSG_ORPHANS, &msg.base, "orphans", NULL, reply_orphans, ret_orphans);
}

/* The state comes with STATFS: a master of an older release drops a client that sends a request
 * which it does not know. */
static enum gfs_err ask_rollback(struct gfs *fs, struct reply_rollback *ret_answer)
{
    Gfs__StatfsRequest msg = GFS__STATFS_REQUEST__INIT;
    enum gfs_err err =
        reply_ask(fs, GFS_MSG_STATFS, &msg.base, "rollback", NULL, reply_rollback, ret_answer);
    if (err == GFS_OK && ret_answer->state == GFS__METADATA_STATE__METADATA_NOT_CHECKED) {
        return failure_set(GFS_ERR_VERSION, "the master's release does not check for rollbacks");
    }
    return err;
}

enum gfs_err gfs_rollback(struct gfs *fs, bool accept, uint32_t *ret_state, char *ret_text,
                          size_t text_bytes)
{
    Gfs__RollbackRequest msg = GFS__ROLLBACK_REQUEST__INIT;
    struct call call = {.type = GFS_MSG_ROLLBACK_ACCEPT, .msg = &msg.base, .what = "rollback"};
    struct reply_rollback answer = {0};
    enum gfs_err err = ask_rollback(fs, &answer);
    if (err == GFS_OK && accept && answer.state == GFS__METADATA_STATE__METADATA_OUTDATED) {
        err = call_master(fs, &call);
        err = err == GFS_OK ? ask_rollback(fs, &answer) : err;
    }
    if (err == GFS_OK) {
        *ret_state = answer.state - 1;
        snprintf(ret_text, text_bytes, "%s", answer.text);
    }
    return err;
}

enum gfs_err gfs_rebuild(struct gfs *fs, bool go, struct gfs_rebuild *ret_rebuild)
{
    Gfs__RebuildRequest msg = GFS__REBUILD_REQUEST__INIT;
    msg.go = go;
    return reply_ask(fs, GFS_MSG_REBUILD, &msg.base, "rebuild", NULL, reply_rebuild, ret_rebuild);
}
