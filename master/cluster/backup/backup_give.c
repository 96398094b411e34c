/* The database to others, part by part. A thread for each backup, so that the loop waits for no
 * disk. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "backup_file.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "common/rpc/rpc.h"
#include "rebuild.pb-c.h"

#define GIVE_MAX      4u
#define GIVE_RETRY_MS 1000u

struct backup_given {
    struct backup_giver *giver;
    uint64_t id;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    /* under lock */
    struct rpc_request *request; /* to be answered next */
    bool stopping;
    bool ended; /* takes no more requests */
    /* the thread's */
    struct backup_source *source;
    struct buf *part; /* the last that was asked for */
    uint32_t number;  /* of it */
    bool has_part;
    bool last;
    bool told; /* the last one was handed over */
    uint64_t asked_ms;
    enum gfs_err err; /* why it ended early */
    /* the loop's */
    bool joined;
    bool is_whole; /* all was sent; kept in case the last reply was lost */
    bool leaves;
    struct loop_task task;
    struct loop_task whole; /* all has been handed over */
    struct backup_given *prev, *next;
};

/* Reads only those fields of the thread that no longer change. */
static void tell(const struct backup_given *given, enum backup_step step, uint32_t parts,
                 enum gfs_err err)
{
    const struct backup_giver *giver = given->giver;
    struct backup_news news = {.step = step, .id = given->id, .parts = parts, .err = err};
    if (giver->on_news != NULL) {
        giver->on_news(giver->arg, &news);
    }
}

/* ---- the backup's thread ------------------------------------------------------------------- */

static void release_part(void *arg)
{
    buf_unref(arg);
}

static enum gfs_err take_part(struct backup_given *given, const Gfs__BackupRequest *msg)
{
    uint32_t number = msg->part;
    if (given->source == NULL) {
        enum gfs_err err =
            backup_source_new(given->giver->kv, given->giver->data_dir, &given->source);
        if (err == GFS_OK && given->giver->encrypts && !msg->unencrypted) {
            err = backup_source_encrypt(given->source, given->giver->data_dir);
        }
        if (err != GFS_OK) {
            return err;
        }
    }
    if (given->has_part && given->number == number) {
        return GFS_OK;
    }
    if (number != (given->has_part ? given->number + 1 : 0) || given->last) {
        return GFS_ERR_INVAL;
    }
    struct buf *part;
    enum gfs_err err = backup_source_next(given->source, &part, &given->last);
    if (err == GFS_OK) {
        buf_unref(given->part);
        given->part = part;
        given->number = number;
        given->has_part = true;
    }
    return err;
}

/* False: the backup is over. */
static bool answer(struct backup_given *given, struct rpc_request *take_request)
{
    const Gfs__BackupRequest *msg = (const void *)take_request->msg;
    enum gfs_err err = take_part(given, msg);
    if (err != GFS_OK) {
        given->err = err;
        rpc_reply_error(take_request, err, 0,
                        err == GFS_ERR_INVAL ? "the parts of a backup must be requested in order"
                                             : "the backup was aborted; start a new one");
        return err == GFS_ERR_INVAL;
    }
    Gfs__BackupReply reply = GFS__BACKUP_REPLY__INIT;
    struct rpc_piece piece = {given->part->data, given->part->len_bytes};
    struct rpc_payload payload = {&piece, 1, release_part, buf_ref(given->part)};
    reply.id = given->id;
    reply.crc = crc32c(0, piece.data, piece.len_bytes);
    reply.last = given->last;
    bool is_whole = given->last && !given->told;
    given->told = given->last;
    rpc_reply(take_request, &reply.base, &payload);
    if (is_whole) {
        loop_post(given->giver->loop, &given->whole);
    }
    return true;
}

/* Lock held. False: nobody will ask any more. */
static bool await_request(struct backup_given *given)
{
    while (given->request == NULL && !given->stopping) {
        clock_cond_wait_ms(&given->changed, &given->lock, 1000);
        if (kv_is_unwanted(given->giver->kv) || loop_now_ms() - given->asked_ms >= BACKUP_KEPT_MS) {
            break;
        }
    }
    return given->request != NULL && !given->stopping;
}

static void *run(void *arg)
{
    struct backup_given *given = arg;
    bool goes_on = true;
    pthread_mutex_lock(&given->lock);
    while (goes_on && await_request(given)) {
        struct rpc_request *request = given->request;
        given->request = NULL;
        pthread_mutex_unlock(&given->lock);
        goes_on = answer(given, request);
        given->asked_ms = loop_now_ms();
        pthread_mutex_lock(&given->lock);
    }
    given->ended = true;
    struct rpc_request *late = given->request;
    given->request = NULL;
    pthread_mutex_unlock(&given->lock);
    if (late != NULL) {
        rpc_reply_error(late, GFS_ERR_STOPPING, 0, "the backup was aborted; start a new one");
    }
    backup_source_free(given->source);
    buf_unref(given->part);
    loop_post(given->giver->loop, &given->task);
    return NULL;
}

/* ---- the loop ------------------------------------------------------------------------------ */

static void on_whole(struct loop_task *task)
{
    struct backup_given *given = container_of(task, struct backup_given, whole);
    given->is_whole = true;
    tell(given, BACKUP_ENDED, given->number + 1, GFS_OK);
}

static void on_thread_ended(struct loop_task *task)
{
    struct backup_given *given = container_of(task, struct backup_given, task);
    if (!given->joined) {
        pthread_join(given->thread, NULL); /* it has nothing left to do */
        if (!given->last) {
            tell(given, BACKUP_FAILED, given->has_part ? given->number + 1 : 0, given->err);
        }
    }
    DL_DELETE(given->giver->list, given);
    pthread_cond_destroy(&given->changed);
    pthread_mutex_destroy(&given->lock);
    free(given);
}

void backup_giver_stop(struct backup_giver *giver)
{
    struct backup_given *given;
    DL_FOREACH (giver->list, given) {
        pthread_mutex_lock(&given->lock);
        given->stopping = true;
        pthread_cond_signal(&given->changed);
        pthread_mutex_unlock(&given->lock);
        pthread_join(given->thread, NULL);
        given->joined = true;
    }
}

static void hand_over(struct backup_given *given, struct rpc_request *take_request)
{
    pthread_mutex_lock(&given->lock);
    bool ended = given->ended;
    bool busy = given->request != NULL;
    if (!ended && !busy) {
        given->request = take_request;
        pthread_cond_signal(&given->changed);
    }
    pthread_mutex_unlock(&given->lock);
    if (ended) {
        rpc_reply_error(take_request, GFS_ERR_STALE_HANDLE, 0,
                        "this backup has ended; start a new one");
    } else if (busy) {
        rpc_reply_error(take_request, GFS_ERR_BUSY, GIVE_RETRY_MS,
                        "a request for this backup is already pending");
    }
}

/* A fully sent backup is evicted to make room for a new one. */
static bool has_room(struct backup_giver *giver)
{
    struct backup_given *given, *whole = NULL;
    unsigned count = 0;
    DL_FOREACH (giver->list, given) {
        count += !given->leaves;
        whole = whole == NULL && given->is_whole && !given->leaves ? given : whole;
    }
    if (count >= GIVE_MAX && whole != NULL) {
        pthread_mutex_lock(&whole->lock);
        whole->stopping = true;
        pthread_cond_signal(&whole->changed);
        pthread_mutex_unlock(&whole->lock);
        whole->leaves = true;
        count--;
    }
    return count < GIVE_MAX;
}

/* Random, so that a caller resuming after this master restarted cannot get another's backup. */
static uint64_t new_id(void)
{
    uint8_t uuid[GFS_UUID_BYTES];
    uint32_t id;
    uuid_make(uuid);
    memcpy(&id, uuid + GFS_UUID_BYTES - sizeof(id), sizeof(id));
    return (uint64_t)id + 1; /* 0 is none */
}

static void begin(struct backup_giver *giver, struct rpc_request *take_request)
{
    if (!has_room(giver)) {
        rpc_reply_error(take_request, GFS_ERR_BUSY, GIVE_RETRY_MS, "other backups are being made");
        return;
    }
    struct backup_given *given = calloc(1, sizeof(*given));
    if (given == NULL) {
        rpc_reply_error(take_request, GFS_ERR_NO_MEMORY, GIVE_RETRY_MS, NULL);
        return;
    }
    given->giver = giver;
    given->id = new_id();
    given->task.fn = on_thread_ended;
    given->whole.fn = on_whole;
    given->request = take_request;
    given->asked_ms = loop_now_ms();
    pthread_mutex_init(&given->lock, NULL);
    clock_cond_init(&given->changed);
    if (pthread_create(&given->thread, NULL, run, given) != 0) {
        pthread_cond_destroy(&given->changed);
        pthread_mutex_destroy(&given->lock);
        free(given);
        rpc_reply_error(take_request, GFS_ERR_NO_MEMORY, GIVE_RETRY_MS, "cannot create a thread");
        return;
    }
    DL_APPEND(giver->list, given);
    tell(given, BACKUP_BEGUN, 0, GFS_OK);
}

void backup_give(struct backup_giver *giver, struct rpc_request *take_request)
{
    const Gfs__BackupRequest *msg = (const void *)take_request->msg;
    struct backup_given *given;
    if (msg->id == 0 && msg->applied_index > giver->applied_index) {
        rpc_reply_error(take_request, GFS_ERR_BEHIND, 0,
                        "it has restarted since it gave its index");
        return;
    }
    if (msg->id == 0) {
        begin(giver, take_request);
        return;
    }
    DL_SEARCH_SCALAR(giver->list, given, id, msg->id);
    if (given == NULL) {
        rpc_reply_error(take_request, GFS_ERR_STALE_HANDLE, 0,
                        "this backup has ended; start a new one");
        return;
    }
    hand_over(given, take_request);
}
