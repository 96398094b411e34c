/* Adds sessions to the master of fake_cluster.h, and lets a test hold its answers back. For one
 * test program to include. */
#ifndef TESTS_UNIT_FAKE_SESSIONS_H
#define TESTS_UNIT_FAKE_SESSIONS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "client/lib/inode/inode.h"
#include "fake_cluster.h"
#include "session.pb-c.h"

#define HOUR_MS    3600000U
#define READ_WRITE (GFS_OPEN_READ | GFS_OPEN_WRITE)
#define OK(call)   assert_int_equal(call, GFS_OK)

/* Evaluates the condition under fake.lock. */
#define WAIT_FOR(condition)                                      \
    for (uint64_t began_ms = loop_now_ms();; call_sleep_ms(1)) { \
        pthread_mutex_lock(&fake.lock);                          \
        bool holds = (condition);                                \
        pthread_mutex_unlock(&fake.lock);                        \
        if (holds) {                                             \
            break;                                               \
        }                                                        \
        assert_true(loop_now_ms() - began_ms < 120000);          \
    }
#define LOCKED(statement)                 \
    do {                                  \
        pthread_mutex_lock(&fake.lock);   \
        statement;                        \
        pthread_mutex_unlock(&fake.lock); \
    } while (0)

/* Under fake.lock. */
static struct {
    uint32_t seen[512]; /* requests by type */
    uint32_t without_handle;
    uint64_t sessions;
    uint32_t timeout_ms;
    bool answers_keepalive;
    struct rpc_request *poll;
    enum gfs_msg holds; /* requests of this type get no answer for now */
    struct rpc_request *held[2 * GFS_ASYNC_CALLS_MAX];
    uint32_t held_count;
    uint32_t released;
    uint32_t reclaimed_files, reclaimed_locks, reclaims_ended;
    uint64_t last_sequence;
    uint64_t size_at_unlock;
    bool refuses_locks;
    uint32_t cancels;

    uint32_t completed, failed;
    enum gfs_err last_err;
    uint32_t notices, notices_of_all;
    char noticed_name[16];
} world;

static void hold(struct rpc_request *request)
{
    assert_true(world.held_count < 2 * GFS_ASYNC_CALLS_MAX);
    world.held[world.held_count++] = request;
}

static void on_session_open(struct rpc_request *request)
{
    Gfs__SessionOpenReply reply = GFS__SESSION_OPEN_REPLY__INIT;
    reply.session = ++world.sessions;
    reply.timeout_ms = world.timeout_ms;
    rpc_reply(request, &reply.base, NULL);
}

static void on_keepalive(struct rpc_request *request)
{
    const Gfs__KeepaliveReply reply = GFS__KEEPALIVE_REPLY__INIT;
    if (!world.answers_keepalive) {
        rpc_reply_error(request, GFS_ERR_STARTING, 0, NULL);
    } else if (((const Gfs__KeepaliveRequest *)request->msg)->wait_ms == 0) {
        rpc_reply(request, &reply.base, NULL);
    } else {
        if (world.poll != NULL) {
            rpc_reply_error(world.poll, GFS_ERR_SESSION_EXPIRED, 0, NULL);
        }
        world.poll = request;
    }
}

static void on_open(struct rpc_request *request)
{
    Gfs__OpenReply reply = GFS__OPEN_REPLY__INIT;
    Gfs__Attr attr;
    fill_attr(&attr);
    reply.attr = &attr;
    reply.proof = call_bytes("proof");
    rpc_reply(request, &reply.base, NULL);
}

static void on_reclaim(struct rpc_request *request)
{
    const Gfs__ReclaimRequest *msg = (const void *)request->msg;
    Gfs__ReclaimReply reply = GFS__RECLAIM_REPLY__INIT;
    if (msg->leader == 0) {
        world.reclaimed_files = world.reclaimed_locks = 0;
    }
    world.reclaimed_files += msg->n_files;
    world.reclaimed_locks += msg->n_locks;
    world.reclaims_ended += msg->last;
    reply.leader = 7;
    rpc_reply(request, &reply.base, NULL);
}

static void on_lock(struct rpc_request *request)
{
    const Gfs__LockRequest *msg = (const void *)request->msg;
    Gfs__LockReply reply = GFS__LOCK_REPLY__INIT;
    if (msg->action == GFS__LOCK_ACTION__LOCK_ACTION_WAIT) {
        hold(request);
        return;
    }
    if (msg->action == GFS__LOCK_ACTION__LOCK_ACTION_RELEASE) {
        world.size_at_unlock = fake.chunks[0].committed;
    }
    world.cancels += msg->action == GFS__LOCK_ACTION__LOCK_ACTION_CANCEL;
    world.last_sequence = msg->sequence;
    reply.granted = !world.refuses_locks;
    rpc_reply(request, &reply.base, NULL);
}

static bool answer(struct rpc_request *request)
{
    switch (request->type) {
    case GFS_MSG_SESSION_OPEN:
        on_session_open(request);
        return true;
    case GFS_MSG_KEEPALIVE:
        on_keepalive(request);
        return true;
    case GFS_MSG_OPEN:
        on_open(request);
        return true;
    case GFS_MSG_RECLAIM:
        on_reclaim(request);
        return true;
    case GFS_MSG_LOCK:
        on_lock(request);
        return true;
    case GFS_MSG_RESERVE: /* a failed writer asks for the length, to cut off what lies beyond */
        rpc_reply_error(request, GFS_ERR_UNSUPPORTED, 0, NULL);
        return true;
    case GFS_MSG_RELEASE:
        world.released += ((const Gfs__ReleaseRequest *)request->msg)->n_handles;
        return false;
    default:
        return false;
    }
}

static bool intercept(int server, struct rpc_request *request)
{
    if (server != MASTER) {
        return false;
    }
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(request->msg->descriptor, "context");
    if (field != NULL) {
        const Gfs__Context *context =
            *(Gfs__Context *const *)((const char *)request->msg + field->offset);
        world.without_handle += context == NULL || context->session == 0 || context->handle == 0;
    }
    world.seen[request->type]++;
    if (request->type == world.holds) {
        hold(request);
        return true;
    }
    return answer(request);
}

/* Lock held. Answers as usual, or with err. */
static void answer_held(enum gfs_err err)
{
    uint32_t count = world.held_count;
    world.holds = 0;
    world.held_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (err != GFS_OK) {
            rpc_reply_error(world.held[i], err, 0, NULL);
        } else if (!answer(world.held[i])) {
            serve(MASTER, world.held[i]);
        }
    }
}

static struct rpc_request *take_poll(void)
{
    struct rpc_request *poll;
    WAIT_FOR(world.poll != NULL);
    LOCKED(poll = world.poll; world.poll = NULL);
    return poll;
}

static void change_leader(void)
{
    uint32_t before;
    LOCKED(before = world.reclaims_ended);
    rpc_reply_error(take_poll(), GFS_ERR_RECLAIM, 0, NULL);
    WAIT_FOR(world.reclaims_ended > before && world.poll != NULL);
}

static void on_done(void *arg, enum gfs_err err)
{
    LOCKED(world.completed++; world.failed += err != GFS_OK; world.last_err = err);
}

static const struct gfs_call async = {.struct_size = sizeof(async), .done = on_done};

static void on_invalidation(void *arg, const struct gfs_invalidation *what)
{
    pthread_mutex_lock(&fake.lock);
    world.notices++;
    world.notices_of_all += what->inode == 0;
    snprintf(world.noticed_name, sizeof(world.noticed_name), "%s",
             what->name != NULL ? what->name : "");
    pthread_mutex_unlock(&fake.lock);
}

static int begin_with(uint64_t features)
{
    memset(&world, 0, sizeof(world));
    world.timeout_ms = HOUR_MS;
    world.answers_keepalive = true;
    fake_features = features;
    set_up(NULL);
    LOCKED(fake.intercept = intercept; fake.exists = fake.published = true);
    return 0;
}

static int begin(void **state)
{
    return begin_with(GFS_FEATURE_INODES);
}

static int begin_old(void **state)
{
    return begin_with(0);
}

static int end(void **state)
{
    gfs_disconnect(fake.fs);
    fake.fs = NULL;
    pthread_mutex_lock(&fake.lock);
    world.answers_keepalive = false;
    answer_held(GFS_ERR_STOPPING);
    if (world.poll != NULL) {
        rpc_reply_error(world.poll, GFS_ERR_STOPPING, 0, NULL);
    }
    pthread_mutex_unlock(&fake.lock);
    return tear_down(state);
}

static struct gfs_file *open_file(int flags)
{
    struct gfs_file *file = NULL;
    OK(gfs_open_at(fake.fs, INODE, "", flags, NULL, &file, NULL, NULL));
    return file;
}

static uint32_t seen(enum gfs_msg type)
{
    uint32_t count;
    LOCKED(count = world.seen[type]);
    return count;
}

#endif
