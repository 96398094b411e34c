/* A backup of another process's database: asked of the master that works with it. */
#include <pthread.h>
#include <stdio.h>

#include "backup_file.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "common/rpc/rpc.h"
#include "rebuild.pb-c.h"

#define FETCH_TIMEOUT_MS 10000u
#define FETCH_BEGIN_MS   2500u /* there is nothing to lose yet */
#define FETCH_PAUSE_US   500000u

struct fetch {
    struct loop *loop;
    struct rpc_client *rpc;
    char addr[ADDR_TEXT_MAX_BYTES];
    uint64_t applied_index;
    bool is_master;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    /* under lock: of the call under way */
    bool done;
    enum gfs_err err;
    char words[RPC_DETAIL_MAX_BYTES];
    uint64_t id;
    bool last;
    struct buf *part;
};

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    struct fetch *fetch = arg;
    pthread_mutex_lock(&fetch->lock);
    fetch->err = answer->err;
    snprintf(fetch->words, sizeof(fetch->words), "%s", answer->detail);
    if (answer->err == GFS_OK) {
        const Gfs__BackupReply *reply = (const void *)answer->msg;
        fetch->id = reply->id;
        fetch->last = reply->last;
        fetch->part = answer->payload != NULL ? buf_ref(answer->payload) : NULL;
        if (fetch->part == NULL ||
            crc32c(0, fetch->part->data, fetch->part->len_bytes) != reply->crc) {
            fetch->err = GFS_ERR_CORRUPT;
        }
    }
    fetch->done = true;
    pthread_cond_signal(&fetch->changed);
    pthread_mutex_unlock(&fetch->lock);
}

static enum gfs_err ask(struct fetch *fetch, uint32_t part)
{
    Gfs__BackupRequest msg = GFS__BACKUP_REQUEST__INIT;
    msg.id = fetch->id;
    msg.part = part;
    msg.applied_index = fetch->applied_index;
    msg.unencrypted = fetch->is_master; /* it stores the records under a key of its own */
    fetch->done = false;
    rpc_client_call(fetch->rpc, fetch->addr,
                    &(struct rpc_call_args){.type = GFS_MSG_BACKUP,
                                            .msg = &msg.base,
                                            .timeout_ms = FETCH_TIMEOUT_MS,
                                            .done = on_answer,
                                            .arg = fetch});
    pthread_mutex_lock(&fetch->lock);
    while (!fetch->done) {
        pthread_cond_wait(&fetch->changed, &fetch->lock);
    }
    enum gfs_err err = fetch->err;
    pthread_mutex_unlock(&fetch->lock);
    return err;
}

static bool may_ask_again(enum gfs_err err, const struct backup_taker *taker, uint64_t until_ms)
{
    return (err == GFS_ERR_TIMEOUT || err == GFS_ERR_BUSY || err == GFS_ERR_CONN) &&
           loop_now_ms() < until_ms && (taker->waits == NULL || taker->waits(taker->arg));
}

/* Retries a part as long as the master keeps the backup. Part 0 starts a new one, so it gets less
 * time. */
static enum gfs_err insist(struct fetch *fetch, uint32_t part, const struct backup_taker *taker)
{
    uint64_t until_ms = loop_now_ms() + (part == 0 ? FETCH_BEGIN_MS : BACKUP_KEPT_MS);
    enum gfs_err err = ask(fetch, part);
    while (may_ask_again(err, taker, until_ms)) {
        buf_unref(fetch->part);
        fetch->part = NULL;
        clock_sleep_us(FETCH_PAUSE_US);
        err = ask(fetch, part);
    }
    return err;
}

static enum gfs_err fetch_parts(struct fetch *fetch, const struct backup_taker *taker,
                                char *ret_detail)
{
    for (uint32_t part = 0; !fetch->last; part++) {
        enum gfs_err err = insist(fetch, part, taker);
        if (err == GFS_OK) {
            err = taker->take(taker->arg, fetch->part->data, fetch->part->len_bytes);
        } else {
            snprintf(ret_detail, BACKUP_DETAIL_BYTES, "the master at %s: %s%s%.160s", fetch->addr,
                     gfs_err_text(err), fetch->words[0] != '\0' ? ": " : "", fetch->words);
        }
        buf_unref(fetch->part);
        fetch->part = NULL;
        if (err != GFS_OK) {
            return err;
        }
    }
    return GFS_OK;
}

enum gfs_err backup_fetch(const char *addr, const struct rpc_identity *asker,
                          const struct backup_taker *taker, char *ret_detail)
{
    struct fetch fetch = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
    struct rpc_identity identity = {.role = asker->role, .auth = asker->auth};
    static const struct rpc_events events = {0};
    static const struct rpc_limits limits = {0};
    uuid_make(identity.peer_id);
    fetch.applied_index = taker->applied_index;
    fetch.is_master = asker->role == GFS_ROLE_MASTER;
    enum gfs_err err = addr_resolve(addr, GFS_PORT_MASTER_DEFAULT, fetch.addr);
    if (err == GFS_OK) {
        err = loop_new("backup", &fetch.loop);
    }
    if (err == GFS_OK) {
        err = rpc_client_new(fetch.loop, &identity, &limits, &events, &fetch.rpc);
    }
    if (err == GFS_OK) {
        err = loop_start(fetch.loop);
    }
    if (err == GFS_OK) {
        err = fetch_parts(&fetch, taker, ret_detail);
    }
    rpc_client_free(fetch.rpc);
    loop_free(fetch.loop);
    pthread_cond_destroy(&fetch.changed);
    pthread_mutex_destroy(&fetch.lock);
    return err;
}
