#include "client.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "delegations.h"
#include "keepalive.h"
#include "releases.h"
#include "save.h"
#include "session.pb-c.h"

#define CLIENT_WORKERS      64U
#define CLIENT_RELEASED_MAX 512U
#define CLIENT_CLOSE_MS     2000U /* if closing a session takes longer, it is left to expire */

static void close_session(struct gfs *fs, uint64_t id, uint64_t *released, size_t released_count)
{
    Gfs__SessionCloseRequest msg = GFS__SESSION_CLOSE_REQUEST__INIT;
    msg.session = id;
    msg.released = released;
    msg.n_released = released_count;
    const struct call call = {.type = GFS_MSG_SESSION_CLOSE,
                              .msg = &msg.base,
                              .is_quiet = true,
                              .budget_ms = CLIENT_CLOSE_MS};
    enum gfs_err ignored = call_master(fs, &call);
    (void)ignored;
}

static void client_stop(struct fs_extension *extension)
{
    struct inode_client *client = container_of(extension, struct inode_client, extension);
    pthread_mutex_lock(&client->lock);
    client->is_stopping = true;
    pthread_mutex_unlock(&client->lock);
    workers_release(&client->notifier);

    pthread_mutex_lock(&client->lock);
    while (client->async_count > 0 || client->completions > 0) {
        pthread_cond_wait(&client->drained, &client->lock);
    }
    pthread_mutex_unlock(&client->lock);
    workers_release(&client->workers);

    pthread_mutex_lock(&client->lock);
    struct client_session *session = client->session;
    bool is_open = session != NULL && session_lease_is_valid(&session->lease);
    uint64_t released[CLIENT_RELEASED_MAX];
    size_t released_count = 0;
    if (session != NULL) {
        delegations_return(session, 0);
        for (const struct handle *handle = session->released;
             handle != NULL && released_count < CLIENT_RELEASED_MAX; handle = handle->next) {
            released[released_count++] = handle->context.msg.handle;
        }
        session_lease_expire(&session->lease);
        client_session_wake(session);
    }
    pthread_mutex_unlock(&client->lock);
    if (is_open) {
        close_session(client->fs, session->id, released, released_count);
    }
}

static void client_free(struct fs_extension *extension)
{
    struct inode_client *client = container_of(extension, struct inode_client, extension);
    client_session_unref(client->session);
    pthread_cond_destroy(&client->drained);
    pthread_mutex_destroy(&client->lock);
    pthread_mutex_destroy(&client->open_lock);
    free(client);
}

static struct fs_extension *client_new(struct gfs *fs)
{
    struct inode_client *client = calloc(1, sizeof(*client));
    if (client == NULL) {
        return NULL;
    }
    client->extension = (struct fs_extension){.stop = client_stop, .free = client_free};
    client->fs = fs;
    workers_init(&client->workers, CLIENT_WORKERS);
    workers_init(&client->notifier, 1);
    pthread_mutex_init(&client->open_lock, NULL);
    pthread_mutex_init(&client->lock, NULL);
    pthread_cond_init(&client->drained, NULL);
    return &client->extension;
}

struct inode_client *inode_client_of(struct gfs *fs)
{
    struct fs_extension *extension = atomic_load(&fs->inodes);
    if (extension == NULL) {
        pthread_mutex_lock(&fs->lock);
        if (atomic_load(&fs->inodes) == NULL) {
            atomic_store(&fs->inodes, client_new(fs));
        }
        extension = atomic_load(&fs->inodes);
        pthread_mutex_unlock(&fs->lock);
    }
    return extension != NULL ? container_of(extension, struct inode_client, extension) : NULL;
}

struct client_session *inode_client_session(struct inode_client *client)
{
    struct client_session *session = client->session;
    if (session == NULL) {
        return NULL;
    }
    if (!session_lease_is_valid(&session->lease)) {
        client_session_wake(session);
        return NULL;
    }
    session->refs++;
    return session;
}

static enum gfs_err opened_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__SessionOpenReply *reply = (const Gfs__SessionOpenReply *)msg;
    Gfs__SessionOpenReply *opened = arg;
    opened->session = reply->session;
    opened->timeout_ms = reply->timeout_ms;
    opened->wall_ms = reply->wall_ms;
    return reply->session != 0 && reply->timeout_ms != 0 ? GFS_OK : GFS_ERR_PROTO;
}

/* Replaces client->session. REQUIRES: open_lock. */
static enum gfs_err open_session(struct inode_client *client, struct client_session **ret_session)
{
    char name[sizeof(client->session_name)];
    pthread_mutex_lock(&client->lock);
    snprintf(name, sizeof(name), "%s", client->session_name);
    uint64_t expired_id = client->session != NULL ? client->session->id : 0;
    pthread_mutex_unlock(&client->lock);

    uint8_t op_id[FS_ID_BYTES];
    Gfs__SessionOpenRequest msg = GFS__SESSION_OPEN_REQUEST__INIT;
    msg.op_id = fs_make_id(client->fs, op_id);
    msg.name = name;
    msg.pid = client->session_pid != 0 ? client->session_pid : (uint32_t)getpid();
    Gfs__SessionOpenReply opened = GFS__SESSION_OPEN_REPLY__INIT;
    const struct context context = {.msg = GFS__CONTEXT__INIT};
    const struct call call = {.type = GFS_MSG_SESSION_OPEN,
                              .msg = &msg.base,
                              .take = opened_take,
                              .arg = &opened,
                              .what = "open a session",
                              .budget_ms = client->open_budget_ms,
                              .context = &context};
    uint64_t sent_ms = loop_now_ms();
    enum gfs_err err = call_master(client->fs, &call);
    if (err != GFS_OK) {
        return err;
    }
    fs_sample_clock(client->fs, opened.wall_ms);

    pthread_mutex_lock(&client->lock);
    struct client_session *session =
        keepalive_start(client, opened.session, opened.timeout_ms, sent_ms);
    if (session != NULL) {
        client_session_unref(client->session);
        client->session = session;
        save_session(session);
        session->refs++;
    }
    pthread_mutex_unlock(&client->lock);
    if (session == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "open a session: out of memory");
    }
    if (expired_id != 0) {
        /* If it expired during an outage, the master still waits for it to reclaim. */
        close_session(client->fs, expired_id, NULL, 0);
    }
    *ret_session = session;
    return GFS_OK;
}

enum gfs_err inode_client_open_session(struct inode_client *client,
                                       struct client_session **ret_session)
{
    enum gfs_err err = GFS_OK;
    pthread_mutex_lock(&client->open_lock);
    pthread_mutex_lock(&client->lock);
    struct client_session *session = inode_client_session(client);
    pthread_mutex_unlock(&client->lock);
    if (session == NULL) {
        err = open_session(client, &session);
    }
    pthread_mutex_unlock(&client->open_lock);
    if (err == GFS_OK) {
        *ret_session = session;
    }
    return err;
}

static _Thread_local struct {
    inode_guard_fn *fn;
    void *arg;
} guard;

void inode_set_guard(inode_guard_fn *fn, void *arg)
{
    guard.fn = fn;
    guard.arg = arg;
}

enum gfs_err inode_client_ask_guard(uint64_t session)
{
    inode_guard_fn *fn = guard.fn;
    guard.fn = NULL;
    enum gfs_err err = fn != NULL ? fn(guard.arg, session) : GFS_OK;
    guard.fn = fn;
    return err;
}

enum gfs_err gfs_watch(struct gfs *fs,
                       void (*invalidate)(void *arg, const struct gfs_invalidation *what),
                       void *arg)
{
    if (invalidate == NULL) {
        return failure_set(GFS_ERR_INVAL, "watch: no callback given");
    }
    if (fs->opts.shadow_reads || fs->opts.at_ms != 0) {
        return failure_set(GFS_ERR_INVAL, "watch: not possible with shadow_reads or at_ms");
    }
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL || workers_start(&client->notifier) != GFS_OK) {
        return failure_set(GFS_ERR_NO_MEMORY, "watch: cannot start a thread");
    }
    pthread_mutex_lock(&client->lock);
    bool is_first = client->invalidate == NULL;
    if (is_first) {
        client->invalidate = invalidate;
        client->invalidate_arg = arg;
    }
    pthread_mutex_unlock(&client->lock);
    return is_first ? GFS_OK : failure_set(GFS_ERR_EXISTS, "watch: there is a callback already");
}

enum gfs_err inode_watch_at_once(struct gfs *fs, const struct inode_watcher *watcher)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "watch: out of memory");
    }
    pthread_mutex_lock(&client->lock);
    client->watcher = watcher != NULL ? *watcher : (struct inode_watcher){0};
    pthread_mutex_unlock(&client->lock);
    return GFS_OK;
}

uint64_t inode_listing_grant(struct gfs *fs)
{
    struct inode_client *client = inode_client_of(fs);
    pthread_mutex_lock(&client->lock);
    bool is_leased = client->session != NULL && delegations_is_leased(client->session);
    uint64_t grant = is_leased ? client->total_returns + 1 : 0;
    pthread_mutex_unlock(&client->lock);
    return grant;
}

bool inode_may_have_expired(struct gfs *fs)
{
    struct inode_client *client = inode_client_of(fs);
    pthread_mutex_lock(&client->lock);
    bool is_late = client->session != NULL && loop_now_ms() >= client->session->lease.until_ms;
    pthread_mutex_unlock(&client->lock);
    return is_late;
}

void inode_return_delegations(struct gfs *fs, uint64_t inode)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return;
    }
    pthread_mutex_lock(&client->lock);
    if (client->session != NULL) {
        delegations_return(client->session, inode);
    }
    pthread_mutex_unlock(&client->lock);
}

void inode_want_name_lease(struct gfs *fs, uint64_t dir)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return;
    }
    pthread_mutex_lock(&client->lock);
    if (client->session != NULL) {
        client_session_want_name_lease(client->session, dir);
    }
    pthread_mutex_unlock(&client->lock);
}

void gfs_set_session_name(struct gfs *fs, const char *name)
{
    struct inode_client *client = inode_client_of(fs);
    if (client != NULL) {
        pthread_mutex_lock(&client->lock);
        snprintf(client->session_name, sizeof(client->session_name), "%s",
                 name != NULL ? name : "");
        pthread_mutex_unlock(&client->lock);
    }
}

enum gfs_err inode_begin_session(struct gfs *fs, uint64_t *ret_id)
{
    struct client_session *session = NULL;
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "session: out of memory");
    }
    enum gfs_err err = inode_client_open_session(client, &session);
    if (err == GFS_OK) {
        pthread_mutex_lock(&client->lock);
        *ret_id = session->id;
        client_session_unref(session);
        pthread_mutex_unlock(&client->lock);
    }
    return err;
}

void inode_outlast_wrong_clocks(struct gfs *fs)
{
    if (fs->auth != NULL) {
        auth_hints(fs->auth)->is_patient = true;
    }
}

enum gfs_err inode_try_session(struct gfs *fs, uint32_t budget_ms)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "session: out of memory");
    }
    pthread_mutex_lock(&fs->leader.lock);
    fs->leader.learn_ms = 0; /* this client will last, so it asks for the other masters at once */
    pthread_mutex_unlock(&fs->leader.lock);
    client->open_budget_ms = budget_ms;
    enum gfs_err err = inode_begin_session(fs, &(uint64_t){0});
    client->open_budget_ms = 0;
    return err;
}

void inode_list_masters(struct gfs *fs, char ret_masters[SAVED_MASTERS_BYTES])
{
    static_assert(MASTERS_MAX * ADDR_TEXT_MAX_BYTES <= SAVED_MASTERS_BYTES, "all fit");
    const struct masters *masters = &fs->leader.masters;
    char *end = memset(ret_masters, 0, SAVED_MASTERS_BYTES);
    pthread_mutex_lock(&fs->leader.lock);
    for (uint32_t i = 0; masters->count > 1 && i < masters->count; i++) {
        if (!masters->list[i].foreign) {
            end = stpcpy(stpcpy(end, end != ret_masters ? "," : ""), masters->list[i].addr);
        }
    }
    pthread_mutex_unlock(&fs->leader.lock);
}

uint64_t gfs_session_id(struct gfs *fs)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return 0;
    }
    pthread_mutex_lock(&client->lock);
    struct client_session *session = inode_client_session(client);
    uint64_t id = session != NULL ? session->id : 0;
    client_session_unref(session);
    pthread_mutex_unlock(&client->lock);
    return id;
}
