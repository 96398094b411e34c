#include "heartbeat.h"

#include <limits.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/session/session.h"
#include "common/auth/auth.h"

#define CALL_MS         1000U
#define FAILOVER_MS     4000U
#define RETRY_MS        500U
#define REFUSED_MS      10000U /* as by an older master, which may be upgraded */
#define INTERVAL_MIN_MS 100U

struct heartbeat {
    struct gfs *fs;
    pthread_t thread;
    sem_t stop;
    /* The thread's. */
    Gfs__Frontend info;
    bool is_registered;
    char host[HOST_NAME_MAX + 1];
    char name[];
};

static enum gfs_err take_reply(void *arg, const ProtobufCMessage *msg)
{
    *(Gfs__FrontendHeartbeatReply *)arg = *(const Gfs__FrontendHeartbeatReply *)msg;
    return GFS_OK;
}

/* Returns the time until the next one. */
static uint32_t send_heartbeat(struct heartbeat *heartbeat)
{
    struct gfs *fs = heartbeat->fs;
    Gfs__FrontendHeartbeatReply reply = {.interval_ms = RETRY_MS};
    Gfs__FrontendHeartbeatRequest msg = GFS__FRONTEND_HEARTBEAT_REQUEST__INIT;
    heartbeat->info.credential_until_s = gfs_credential_end_ms(fs) / 1000;
    heartbeat->info.credential_renews = auth_renews_on_schedule(fs->auth);
    msg.frontend = &heartbeat->info;
    msg.is_first = !heartbeat->is_registered;
    const struct call call = {.type = GFS_MSG_FRONTEND_HEARTBEAT,
                              .msg = &msg.base,
                              .take = take_reply,
                              .arg = &reply,
                              .what = "heartbeat",
                              .budget_ms = CALL_MS};
    enum gfs_err err = call_master(fs, &call);
    heartbeat->is_registered |= err == GFS_OK;
    if (reply.wall_ms != 0) { /* a gateway may have no session that brings the time */
        fs_sample_clock(fs, reply.wall_ms);
    }
    bool is_refused = err == GFS_ERR_VERSION || err == GFS_ERR_ACCESS || err == GFS_ERR_BUSY;
    return is_refused ? REFUSED_MS : MAX(reply.interval_ms, INTERVAL_MIN_MS);
}

/* False: it is time to stop. */
static bool pause_for(struct heartbeat *heartbeat, uint32_t wait_ms)
{
    struct timespec until = clock_after_us(wait_ms * 1000ULL);
    return sem_clockwait(&heartbeat->stop, CLOCK_MONOTONIC, &until) != 0;
}

static void *run(void *arg)
{
    while (pause_for(arg, send_heartbeat(arg))) {
    }
    return NULL;
}

struct heartbeat *heartbeat_start(struct gfs *fs, Gfs__FrontendKind kind, const char *name)
{
    struct heartbeat *heartbeat = calloc(1, sizeof(*heartbeat) + strlen(name) + 1);
    if (heartbeat == NULL) {
        return NULL;
    }
    heartbeat->fs = fs;
    memcpy(heartbeat->name, name, strlen(name) + 1);
    (void)gethostname(heartbeat->host, sizeof(heartbeat->host) - 1);
    gfs__frontend__init(&heartbeat->info);
    memcpy(&heartbeat->info.id, fs->client_id, sizeof(heartbeat->info.id));
    heartbeat->info.kind = kind;
    heartbeat->info.host = heartbeat->host;
    heartbeat->info.name = heartbeat->name;
    heartbeat->info.version = (char *)gfs_version();
    sem_init(&heartbeat->stop, 0, 0);
    int code = thread_start_masked(run, heartbeat, &heartbeat->thread);
    if (code != 0) {
        sem_destroy(&heartbeat->stop);
        free(heartbeat);
        return NULL;
    }
    return heartbeat;
}

void heartbeat_stop(struct heartbeat *take_heartbeat)
{
    if (take_heartbeat == NULL) {
        return;
    }
    struct gfs *fs = take_heartbeat->fs;
    sem_post(&take_heartbeat->stop);
    pthread_join(take_heartbeat->thread, NULL);
    Gfs__FrontendLeaveRequest msg = GFS__FRONTEND_LEAVE_REQUEST__INIT;
    msg.id = take_heartbeat->info.id;
    const struct call call = {.type = GFS_MSG_FRONTEND_LEAVE,
                              .msg = &msg.base,
                              .what = "leave",
                              .budget_ms = leader_is_list(&fs->leader) ? FAILOVER_MS : CALL_MS};
    enum gfs_err err = call_master(fs, &call);
    (void)err; /* it then counts as down, until it starts again or is cleared */
    sem_destroy(&take_heartbeat->stop);
    free(take_heartbeat);
}
