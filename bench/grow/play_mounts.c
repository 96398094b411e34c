/*
 * Played mounts: sessions that speak the protocol of client/lib/inode/keepalive.c at its pace, and
 * hold no data. They share one thread. Each has its own connections, and finds the leader with the
 * library's code, so it may need a descriptor for every master.
 *
 * Only PLAY_CONNECTING of them connect at once. With more, this thread would miss the deadlines of
 * its own handshakes.
 *
 * Mount i keeps the files 3i to 3i + 2 open, and every tenth locks one byte of its first. SIGUSR1
 * drops all connections. SIGUSR2 silences the first live mount that holds a lock.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "client/lib/inode/inode.h"
#include "client/lib/session/session.h"
#include "grow.h"
#include "session.pb-c.h"

#define MOUNT_FILES      3U
#define MOUNT_LOCK_EVERY 10U
#define MOUNT_PROBE_MS   1000U /* between lookups of a missing name, while it has no lease */
#define PLAY_TICK_MS     10U
#define PLAY_CONNECTING  64U

/* As in the library. */
#define MOUNT_SILENCE_MS 800U
#define MOUNT_REPLY_MS   6000U

/* A mount has at most one request in flight on each lane. */
enum lane_id { LANE_SESSION, LANE_FILES, LANE_LEASE, LANE_STAT, LANE_COUNT };

struct mount;
typedef void mount_reply_fn(struct mount *mount, const void *reply);

struct lane {
    struct mount *mount;
    mount_reply_fn *on_reply; /* NULL: idle */
    uint64_t session, due_ms;
    uint32_t failures;
    char addr[ADDR_TEXT_MAX_BYTES];
};

struct mount_session {
    uint64_t id, acknowledged, lock_sequence, dir;
    uint32_t timeout_ms, open_count;
    bool is_live, must_reclaim, has_lock;
    struct renewal_poll poll;
    struct renewal lease;
    uint8_t op_id[GFS_UUID_BYTES];
    Gfs__OpenFile files[MOUNT_FILES];
    uint8_t proofs[MOUNT_FILES][AUTH_HMAC_BYTES];
};

struct mount {
    uint64_t index;
    bool is_dead;
    enum { LINK_QUEUED, LINK_CONNECTING, LINK_UP } link;
    struct mount *prev, *next; /* in the queue */
    struct leader leader;
    struct loop_timer timer;
    struct lane lanes[LANE_COUNT];
    struct mount_session session;
};

static struct {
    const struct grow_options *options;
    struct loop *loop;
    struct loop_timer timer;
    struct mount *mounts, *queue;
    uint64_t connecting, random, ticked_ms;
    uint64_t stats, renewals, keepalives, probes, expired, errors;
} play;

static void pump(struct mount *mount);

/* ---- calls ---- */

static void note_failure(struct lane *lane, enum gfs_err err)
{
    struct mount *mount = lane->mount;
    if (err == GFS_ERR_SESSION_EXPIRED) {
        play.expired++;
        mount->session = (struct mount_session){0};
        return;
    }
    if (lane == &mount->lanes[LANE_SESSION]) {
        mount->session.is_live = false;
        mount->session.poll = (struct renewal_poll){0};
        renewal_drop(&mount->session.lease);
        if (err == GFS_ERR_RECLAIM) {
            mount->session.must_reclaim = true;
            return;
        }
    }
    if (lane == &mount->lanes[LANE_LEASE]) {
        renewal_answered(&mount->session.lease, NULL);
    }
    if (masters_is_fault(err) && mount->link == LINK_UP && !mount->is_dead) {
        mount->link = LINK_QUEUED;
        DL_APPEND(play.queue, mount);
    }
    play.errors++;
    lane->failures = min_u64(lane->failures + 1, RETRY_FREQUENT_TRIES);
    lane->due_ms =
        loop_now_ms() + retry_backoff_ms(lane->failures, 0, (uint32_t)bench_random(&play.random));
}

static void probed(struct mount *mount, const void *reply)
{
    play.probes++;
    mount->lanes[LANE_FILES].due_ms = loop_now_ms() + MOUNT_PROBE_MS;
}

static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct lane *lane = arg;
    mount_reply_fn *on_reply = lane->on_reply;
    lane->on_reply = NULL;
    if (lane->session == lane->mount->session.id) {
        if (answer->err == (on_reply == probed ? GFS_ERR_NOT_FOUND : GFS_OK)) {
            lane->failures = 0;
            on_reply(lane->mount, answer->msg);
        } else {
            note_failure(lane, answer->err);
        }
    }
    pump(lane->mount);
}

/* Unlike leader_call, this does not connect to the other masters after a failure. */
static void direct_call_done(void *arg, const struct rpc_answer *answer)
{
    struct lane *lane = arg;
    struct rpc_answer noted = *answer;
    noted.err = leader_note(&lane->mount->leader, lane->addr, answer);
    call_done(lane, &noted);
}

static void call(struct lane *lane, enum gfs_msg type, const void *msg, mount_reply_fn *on_reply)
{
    const struct renewal_poll poll =
        type == GFS_MSG_KEEPALIVE ? lane->mount->session.poll : (struct renewal_poll){0};
    const struct rpc_call_args args = {
        .type = type,
        .msg = msg,
        .timeout_ms = poll.wait_ms + MOUNT_REPLY_MS,
        .quiet_ms = poll.quiet_ms,
        .done = lane->mount->link == LINK_UP ? direct_call_done : call_done,
        .arg = lane,
    };
    lane->on_reply = on_reply;
    lane->session = lane->mount->session.id;
    struct leader *leader = &lane->mount->leader;
    if (lane->mount->link == LINK_UP) {
        leader->quiet_ms = lane->mount->session.poll.quiet_ms;
        leader_addr(leader, lane->addr);
        rpc_client_call(leader->rpc, lane->addr, &args);
    } else {
        leader_call(leader, &args);
    }
}

static Gfs__Context context_of(const struct mount *mount, uint64_t handle)
{
    Gfs__Context context = GFS__CONTEXT__INIT;
    context.session = mount->session.id;
    context.handle = handle;
    return context;
}

static void found_dir(struct mount *mount, const void *reply)
{
    mount->session.dir = ((const Gfs__LookupReply *)reply)->attr->inode;
}

static void look_up(struct lane *lane, uint64_t file, mount_reply_fn *on_reply)
{
    char path[GROW_PATH_BYTES];
    grow_path(file % play.options->files, play.options->files, path);
    Gfs__Context context = context_of(lane->mount, 0);
    if (on_reply == probed) {
        path[strlen(path) - 1] = 'x';
        context.after_invalidations = true;
    } else if (on_reply == found_dir) {
        *strrchr(path, '/') = '\0';
    }
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    msg.path = (ProtobufCBinaryData){strlen(path), (uint8_t *)path};
    msg.context = &context;
    call(lane, GFS_MSG_LOOKUP, &msg, on_reply);
}

/* ---- files ---- */

/* Its byte is its own, also if several players share the files. */
static Gfs__Lock lock_of(const struct mount_session *session)
{
    Gfs__Lock lock = GFS__LOCK__INIT;
    lock.inode = session->files[0].inode;
    lock.type = GFS__LOCK_TYPE__LOCK_TYPE_EXCLUSIVE;
    lock.start = lock.end = session->id / 2;
    return lock;
}

static void found(struct mount *mount, const void *reply)
{
    Gfs__OpenFile *file = &mount->session.files[mount->session.open_count];
    gfs__open_file__init(file);
    file->inode = ((const Gfs__LookupReply *)reply)->attr->inode;
    file->handle = mount->session.open_count + 1;
    file->read = true;
    file->write = file->handle == 1;
}

static void opened(struct mount *mount, const void *reply)
{
    struct mount_session *session = &mount->session;
    ProtobufCBinaryData proof = ((const Gfs__OpenReply *)reply)->proof;
    proof.len = min_u64(proof.len, AUTH_HMAC_BYTES);
    proof.data = memcpy(session->proofs[session->open_count], proof.data, proof.len);
    session->files[session->open_count++].proof = proof;
}

static void locked(struct mount *mount, const void *reply)
{
    mount->session.has_lock = ((const Gfs__LockReply *)reply)->granted;
    mount->lanes[LANE_FILES].due_ms = loop_now_ms() + MOUNT_PROBE_MS;
}

static void open_next(struct lane *lane)
{
    const struct mount *mount = lane->mount;
    const Gfs__OpenFile *file = &mount->session.files[mount->session.open_count];
    if (file->inode == 0) {
        look_up(lane, mount->index * MOUNT_FILES + mount->session.open_count, found);
        return;
    }
    Gfs__Context context = context_of(mount, file->handle);
    Gfs__OpenRequest msg = GFS__OPEN_REQUEST__INIT;
    msg.inode = file->inode;
    msg.read = file->read;
    msg.write = file->write;
    msg.context = &context;
    call(lane, GFS_MSG_OPEN, &msg, opened);
}

static void step_files(struct lane *lane)
{
    struct mount *mount = lane->mount;
    struct mount_session *session = &mount->session;
    if (session->open_count < MOUNT_FILES) {
        open_next(lane);
    } else if (session->dir == 0) {
        look_up(lane, mount->index * MOUNT_FILES, found_dir);
    } else if (mount->index % MOUNT_LOCK_EVERY == 0 && !session->has_lock) {
        Gfs__Context context = context_of(mount, 1);
        Gfs__Lock lock = lock_of(session);
        Gfs__LockRequest msg = GFS__LOCK_REQUEST__INIT;
        msg.lock = &lock;
        msg.sequence = ++session->lock_sequence;
        msg.context = &context;
        call(lane, GFS_MSG_LOCK, &msg, locked);
    } else {
        renewal_want(&session->lease, session->dir, loop_now_ms());
        look_up(lane, mount->index * MOUNT_FILES, probed);
    }
}

/* ---- the session ---- */

static void began(struct mount *mount, const void *reply)
{
    const Gfs__SessionOpenReply *msg = reply;
    mount->session.id = msg->session;
    mount->session.timeout_ms = msg->timeout_ms;
}

static void reclaimed(struct mount *mount, const void *reply)
{
    mount->session.must_reclaim = false;
    mount->session.acknowledged = 0;
}

static void kept_alive(struct mount *mount, const void *reply)
{
    const Gfs__KeepaliveReply *msg = reply;
    bool ends_lease = msg->invalidate_all;
    for (size_t i = 0; i < msg->n_invalidations; i++) {
        ends_lease |= msg->invalidations[i]->data || msg->invalidations[i]->name.len > 0;
    }
    if (ends_lease) {
        renewal_drop(&mount->session.lease);
    }
    mount->session.acknowledged = msg->sequence;
    mount->session.is_live = true;
    mount->session.poll = renewal_plan_poll(mount->session.timeout_ms, msg->pace_ms);
    if (mount->link == LINK_CONNECTING) {
        mount->link = LINK_UP;
        play.connecting--;
    }
    play.keepalives++;
}

static void reclaim(struct lane *lane)
{
    struct mount_session *session = &lane->mount->session;
    Gfs__OpenFile *files[MOUNT_FILES];
    for (uint32_t i = 0; i < MOUNT_FILES; i++) {
        files[i] = &session->files[i];
    }
    Gfs__Lock lock = lock_of(session);
    Gfs__Lock *locks[] = {&lock};
    Gfs__ReclaimRequest msg = GFS__RECLAIM_REQUEST__INIT;
    msg.session = session->id;
    msg.files = files;
    msg.n_files = session->open_count;
    msg.locks = locks;
    msg.n_locks = session->has_lock;
    msg.last = true;
    call(lane, GFS_MSG_RECLAIM, &msg, reclaimed);
}

static void step_session(struct lane *lane)
{
    struct mount_session *session = &lane->mount->session;
    if (session->id == 0) {
        if (uuid_is_zero(session->op_id)) {
            uuid_make(session->op_id);
        }
        Gfs__SessionOpenRequest msg = GFS__SESSION_OPEN_REQUEST__INIT;
        msg.op_id = (ProtobufCBinaryData){GFS_UUID_BYTES, session->op_id};
        call(lane, GFS_MSG_SESSION_OPEN, &msg, began);
    } else if (session->must_reclaim) {
        reclaim(lane);
    } else {
        Gfs__KeepaliveRequest msg = GFS__KEEPALIVE_REQUEST__INIT;
        msg.session = session->id;
        msg.acknowledged = session->acknowledged;
        msg.delays_own = true;
        msg.wait_ms = session->poll.wait_ms;
        renewal_polled(&session->lease, loop_now_ms());
        call(lane, GFS_MSG_KEEPALIVE, &msg, kept_alive);
    }
}

static void leased(struct mount *mount, const void *reply)
{
    renewal_answered(&mount->session.lease, reply);
    play.renewals++;
}

static void step_lease(struct lane *lane)
{
    Gfs__NameLeaseRequest msg = GFS__NAME_LEASE_REQUEST__INIT;
    msg.session = lane->mount->session.id;
    uint8_t dirs[INODE_FILTER_BYTES];
    msg.dirs =
        (ProtobufCBinaryData){renewal_ask(&lane->mount->session.lease, loop_now_ms(), dirs), dirs};
    call(lane, GFS_MSG_NAME_LEASE, &msg, leased);
}

/* Takes the lane's next step if it is due. Returns when to call it again. */
static uint64_t run_lane(struct lane *lane, uint64_t from_ms, void (*step)(struct lane *lane))
{
    uint64_t due_ms = max_u64(lane->due_ms, from_ms);
    if (lane->on_reply == NULL && loop_now_ms() >= due_ms) {
        step(lane);
    }
    return lane->on_reply == NULL ? due_ms : UINT64_MAX;
}

static void pump(struct mount *mount)
{
    const struct mount_session *session = &mount->session;
    struct lane *lanes = mount->lanes;
    if (mount->is_dead || mount->link == LINK_QUEUED) {
        return;
    }
    uint64_t now_ms = loop_now_ms();
    uint64_t wake_ms = run_lane(&lanes[LANE_SESSION], 0, step_session);
    if (session->is_live) {
        wake_ms =
            min_u64(wake_ms, run_lane(&lanes[LANE_FILES], session->lease.until_ms, step_files));
        uint64_t renew_ms = renewal_due_ms(&session->lease, now_ms);
        wake_ms = min_u64(wake_ms, run_lane(&lanes[LANE_LEASE], renew_ms, step_lease));
    }
    if (wake_ms != UINT64_MAX) {
        loop_timer_arm(&mount->timer, wake_ms - now_ms);
    }
}

static void on_mount_timer(struct loop_timer *timer)
{
    pump(container_of(timer, struct mount, timer));
}

/* ---- all mounts ---- */

static bool is_live(const struct mount *mount)
{
    return mount->session.is_live && mount->link == LINK_UP && !mount->is_dead;
}

static void print_counters(void)
{
    uint64_t sessions = 0;
    for (uint64_t i = 0; i < play.options->clients; i++) {
        sessions += is_live(&play.mounts[i]);
    }
    printf("{\"sessions\": %" PRIu64 ", \"stats\": %" PRIu64 ", \"renewals\": %" PRIu64
           ", \"keepalives\": %" PRIu64 ", \"probes\": %" PRIu64 ", \"expired\": %" PRIu64
           ", \"errors\": %" PRIu64 "}\n",
           sessions, play.stats, play.renewals, play.keepalives, play.probes, play.expired,
           play.errors);
    fflush(stdout);
}

static void count_stat(struct mount *mount, const void *reply)
{
    play.stats++;
}

static void on_tick(struct loop_timer *timer)
{
    const struct grow_options *options = play.options;
    uint64_t now_ms = loop_now_ms();
    while (play.queue != NULL && play.connecting < PLAY_CONNECTING) {
        struct mount *mount = play.queue;
        DL_DELETE(play.queue, mount);
        mount->link = LINK_CONNECTING;
        play.connecting++;
        pump(mount);
    }
    for (uint64_t i = play.ticked_ms * options->stats_per_s / 1000;
         i < now_ms * options->stats_per_s / 1000; i++) {
        struct mount *mount = &play.mounts[i % options->clients];
        if (is_live(mount) && mount->lanes[LANE_STAT].on_reply == NULL) {
            look_up(&mount->lanes[LANE_STAT], bench_random(&play.random), count_stat);
        }
    }
    if (now_ms / 1000 != play.ticked_ms / 1000) {
        print_counters();
    }
    play.ticked_ms = now_ms;
    loop_timer_arm(timer, PLAY_TICK_MS);
}

static void on_signal(int signo, void *arg)
{
    if (signo == SIGTERM) {
        print_counters();
        _exit(0);
    }
    for (struct mount *mount = play.mounts; mount < play.mounts + play.options->clients; mount++) {
        if (signo == SIGUSR1) {
            for (uint32_t i = 0; i < mount->leader.masters.count; i++) {
                rpc_client_drop(mount->leader.rpc, mount->leader.masters.list[i].addr);
            }
        } else if (mount->session.has_lock && is_live(mount)) {
            mount->is_dead = true;
            return;
        }
    }
}

static bool mount_init(struct mount *mount, const struct masters *masters, struct auth *auth)
{
    struct rpc_identity identity = {.role = GFS_ROLE_CLIENT, .auth = auth};
    const struct rpc_events events = {.on_silent = leader_on_silent, .arg = &mount->leader};
    const struct rpc_limits limits = {.silence_ms = MOUNT_SILENCE_MS,
                                      .judges_masters = masters->count > 1};
    *mount = (struct mount){.index = (uint64_t)(mount - play.mounts), .leader.masters = *masters};
    uuid_make(identity.peer_id);
    DL_APPEND(play.queue, mount);
    leader_init(&mount->leader);
    for (size_t i = 0; i < LANE_COUNT; i++) {
        mount->lanes[i].mount = mount;
    }
    return loop_timer_init(&mount->timer, play.loop, on_mount_timer) == GFS_OK &&
           rpc_client_new(play.loop, &identity, &limits, &events, &mount->leader.rpc) == GFS_OK;
}

bool play_mounts(const struct grow_options *options)
{
    struct masters masters;
    struct auth *auth = NULL;
    char detail[MASTERS_TEXT_BYTES + AUTH_DETAIL_BYTES];
    if (masters_parse(options->master, &masters, detail) != GFS_OK ||
        (options->credential[0] != '\0' &&
         auth_new(options->credential, &auth, detail) != GFS_OK)) {
        return bench_fail("%s", detail);
    }
    play.options = options;
    play.mounts = need_memory(options->clients * sizeof(*play.mounts));
    bench_fill(&play.random, sizeof(play.random), (uint64_t)getpid());
    bool ok = loop_new("mounts", &play.loop) == GFS_OK &&
              loop_timer_init(&play.timer, play.loop, on_tick) == GFS_OK &&
              loop_on_signal(play.loop, SIGTERM, on_signal, NULL) == GFS_OK &&
              loop_on_signal(play.loop, SIGUSR1, on_signal, NULL) == GFS_OK &&
              loop_on_signal(play.loop, SIGUSR2, on_signal, NULL) == GFS_OK;
    for (uint64_t i = 0; ok && i < options->clients; i++) {
        ok = mount_init(&play.mounts[i], &masters, auth);
    }
    if (!ok) {
        return bench_fail("out of memory");
    }
    play.ticked_ms = loop_now_ms();
    loop_timer_arm(&play.timer, 0);
    loop_run(play.loop);
    return true;
}
