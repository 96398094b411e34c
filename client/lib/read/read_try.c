#include "read_try.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk.pb-c.h"
#include "read_plan.h"
#include "rpc.pb-c.h"

void read_group_init(struct read_group *group)
{
    group->is_changed = false;
    pthread_mutex_init(&group->lock, NULL);
    clock_cond_init(&group->changed);
}

void read_group_release(struct read_group *group)
{
    pthread_cond_destroy(&group->changed);
    pthread_mutex_destroy(&group->lock);
}

void read_group_wait(struct read_group *group, uint64_t until_ms)
{
    if (until_ms == UINT64_MAX) {
        pthread_cond_wait(&group->changed, &group->lock);
        return;
    }
    uint64_t now_ms = loop_now_ms();
    clock_cond_wait_ms(&group->changed, &group->lock, until_ms > now_ms ? until_ms - now_ms : 0);
}

void read_rate_note(struct gfs *fs, uint64_t bytes, uint64_t began_ms)
{
    uint32_t rate = __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED);
    rate = read_plan_rate(rate, bytes, loop_now_ms() - began_ms);
    __atomic_store_n(&fs->read_bytes_per_ms, rate, __ATOMIC_RELAXED);
}

static void try_unref(struct read_try *try)
{
    if (__atomic_sub_fetch(&try->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    location_unref(try->location);
    buf_unref(try->own);
    free(try);
}

/* Group's lock held. */
static void try_take(struct read_try *try, const struct rpc_answer *answer)
{
    try->err = answer->err;
    if (answer->err != GFS_OK) {
        snprintf(try->detail, sizeof(try->detail), "%s", answer->detail);
        return;
    }
    const Gfs__ReadReply *reply = (const Gfs__ReadReply *)answer->msg;
    if (answer->payload_bytes != try->bytes || reply->n_crcs > BLOCK_CRC_MAX) {
        try->err = GFS_ERR_SHORT;
        snprintf(try->detail, sizeof(try->detail), "received %zu bytes, expected %u",
                 answer->payload_bytes, try->bytes);
        return;
    }
    try->version = reply->version;
    try->crc_count = reply->n_crcs;
    memcpy(try->crcs, reply->crcs, reply->n_crcs * sizeof(try->crcs[0]));
}

/* fs->lock is held. */
static void note_health(struct gfs *fs, const uint8_t server[GFS_UUID_BYTES], enum gfs_err err,
                        uint64_t now_ms)
{
    if (err == GFS_OK) {
        suspect_clear(&fs->suspects, server);
    } else if (read_plan_suspect_ms(err) > 0) {
        suspect_add(&fs->suspects, server, now_ms + read_plan_suspect_ms(err));
    }
    /* A server with a bad or hanging disk answers pings too, so those prove nothing about it. */
    if (err == GFS_ERR_CONN || err == GFS_ERR_STOPPING || err == GFS_ERR_STARTING) {
        suspect_probe_later(&fs->suspects, server, now_ms);
    }
}

static void try_done(void *arg, const struct rpc_answer *answer)
{
    struct read_try *try = arg;
    struct gfs *fs = try->fs;
    const uint8_t *server = try->location->replicas[try->replica].server;
    uint64_t now_ms = loop_now_ms();
    pthread_mutex_lock(&fs->lock);
    speed_end(&fs->speed, server, &try->speed, answer->err == GFS_OK, now_ms);
    if (answer->err == GFS_OK) {
        speed_keep_report(&fs->speed, server, try->bytes, clock_now_us() - try->began_us);
    }
    note_health(fs, server, answer->err, now_ms);
    struct read_group *group = try->group;
    if (group != NULL) {
        pthread_mutex_lock(&group->lock);
        try_take(try, answer);
        try->done = true;
        group->is_changed = true;
        pthread_mutex_unlock(&group->lock);
        /* Unlocked, or the woken thread would block at once. fs->lock keeps the group alive. */
        pthread_cond_signal(&group->changed);
    }
    pthread_mutex_unlock(&fs->lock);
    try_unref(try);
}

struct probe {
    struct gfs *fs;
    uint8_t server[GFS_UUID_BYTES];
};

static void probe_done(void *arg, const struct rpc_answer *answer)
{
    struct probe *probe = arg;
    struct gfs *fs = probe->fs;
    pthread_mutex_lock(&fs->lock);
    if (answer->err == GFS_OK) {
        suspect_clear(&fs->suspects, probe->server);
    } else {
        suspect_probe_later(&fs->suspects, probe->server, loop_now_ms());
    }
    pthread_mutex_unlock(&fs->lock);
    free(probe);
}

/* A suspected server gets no reads while others serve them, so only a ping shows that it is back.
 */
static void probe_if_due(struct gfs *fs, const struct location_replica *replica)
{
    static const Gfs__Ping ping = GFS__PING__INIT;
    pthread_mutex_lock(&fs->lock);
    bool is_due = suspect_take_probe(&fs->suspects, replica->server, loop_now_ms());
    pthread_mutex_unlock(&fs->lock);
    struct probe *probe = is_due ? malloc(sizeof(*probe)) : NULL;
    if (probe == NULL) {
        return;
    }
    probe->fs = fs;
    memcpy(probe->server, replica->server, GFS_UUID_BYTES);
    const struct rpc_call_args args = {
        .type = GFS_MSG_PING,
        .msg = &ping.base,
        .timeout_ms = fs->opts.server_timeout_ms,
        .host = replica->pass.host,
        .done = probe_done,
        .arg = probe,
    };
    rpc_client_call(fs->rpc, replica->addr, &args);
}

void read_probe_suspects(struct gfs *fs, const struct location *location)
{
    for (uint32_t i = 0; i < location->replica_count; i++) {
        probe_if_due(fs, &location->replicas[i]);
    }
}

struct read_try *read_try_begin(struct gfs *fs, struct read_group *group,
                                const struct read_ask *ask)
{
    struct read_try *try = calloc(1, sizeof(*try));
    if (try == NULL)
        return NULL;
    if (ask->dest == NULL && (try->own = buf_new(ask->bytes)) == NULL) {
        free(try);
        return NULL;
    }
    const struct location_replica *replica = &ask->location->replicas[ask->replica];
    try->refs = 2;
    try->fs = fs;
    try->location = location_ref(ask->location);
    try->replica = ask->replica;
    try->bytes = ask->bytes;
    try->dest = ask->dest != NULL ? ask->dest : try->own->data;
    try->chunk_offset = ask->chunk_offset;
    try->scatter = (struct scatter){ask->chunk_offset % GFS_BLOCK_SIZE_BYTES, ask->gap_bytes};
    try->group = group;
    try->began_us = clock_now_us();
    pthread_mutex_lock(&fs->lock);
    struct speed_report previous = speed_take_report(&fs->speed, replica->server, loop_now_ms());
    speed_begin(&fs->speed, replica->server, ask->bytes, loop_now_ms(), &try->speed);
    /* A trace belongs to the first receiver, which a rate of 0 selects. */
    uint32_t rate = fs->trace ? 0 : __atomic_load_n(&fs->read_bytes_per_ms, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&fs->lock);
    try->receiver = receivers_pick(&fs->receivers, ask->bytes, rate);
    Gfs__ReadRequest msg = GFS__READ_REQUEST__INIT;
    msg.handle = ask->location->handle;
    msg.version = ask->location->version;
    msg.offset = ask->chunk_offset;
    msg.length = ask->bytes;
    msg.unsettled = ask->unsettled;
    msg.previous_us = previous.took_us;
    msg.previous_length = previous.bytes;
    msg.token = attr_give_token(&replica->pass.token);
    struct rpc_call_args args = {
        .type = GFS_MSG_READ,
        .msg = &msg.base,
        .timeout_ms = fs->opts.server_timeout_ms,
        .dest = try->dest,
        .dest_bytes = ask->bytes,
        .scatter = try->scatter,
        .host = replica->pass.host,
        .done = try_done,
        .arg = try,
    };
    rpc_client_call(try->receiver->rpc, replica->addr, &args);
    read_probe_suspects(fs, ask->location);
    return try;
}

bool read_try_take_hedge(const struct read_try *try, uint32_t bytes, uint64_t now_ms)
{
    struct gfs *fs = try->fs;
    const uint8_t *server = try->location->replicas[try->replica].server;
    speed_is_late(&fs->speed, server, &try->speed, now_ms);
    return speed_is_silent(&fs->speed, server, now_ms) || hedge_take(&fs->hedge, bytes);
}

bool read_try_is_done(struct read_try *try)
{
    struct read_group *group = try->group; /* ours until we give it up */
    pthread_mutex_lock(&group->lock);
    bool done = try->done;
    pthread_mutex_unlock(&group->lock);
    return done;
}

static enum gfs_err check_crcs(const struct read_try *try)
{
    enum gfs_err err =
        try->crc_count == block_crc_count(try->chunk_offset, try->bytes) ? GFS_OK : GFS_ERR_PROTO;
    const uint32_t *crcs = try->crcs;
    for (uint32_t at = 0; at < try->bytes && err == GFS_OK;) {
        uint32_t bytes = (uint32_t)scatter_run_bytes(try->scatter, at, try->bytes - at);
        size_t count = block_crc_count(try->chunk_offset + at, bytes);
        err = block_crc_verify(try->dest + scatter_offset(try->scatter, at), try->chunk_offset + at,
                               bytes, crcs, count);
        crcs += count;
        at += bytes;
    }
    return err;
}

enum gfs_err read_try_verify(struct read_try *try, char ret_detail[READ_TRY_DETAIL_BYTES])
{
    const struct location *location = try->location;
    const struct location_replica *replica = &location->replicas[try->replica];
    const char *detail = try->detail;
    enum gfs_err err = try->err;
    if (err == GFS_OK) {
        err = check_crcs(try);
        detail = "checksum mismatch";
    }
    if (read_plan_is_bad_replica(err)) {
        fs_report_bad(try->fs, location->handle, location->version, replica->server, err);
    }
    if (err != GFS_OK && strstr(detail, replica->addr) != NULL) {
        snprintf(ret_detail, READ_TRY_DETAIL_BYTES, "%s: %.120s", gfs_err_text(err), detail);
    } else if (err != GFS_OK) {
        snprintf(ret_detail, READ_TRY_DETAIL_BYTES, "%.63s: %s%s%.80s", replica->addr,
                 gfs_err_text(err), detail[0] != '\0' ? ": " : "", detail);
    }
    return err;
}

/* The loop's thread. A call that cannot be found is about to begin or to end: look again. */
static void try_detach(struct loop_task *task)
{
    struct read_try *try = container_of(task, struct read_try, detach);
    if (!read_try_is_done(try) &&
        !rpc_client_detach(try->receiver->rpc, try->location->replicas[try->replica].addr, try)) {
        loop_post(try->receiver->loop, &try->detach);
        return;
    }
    struct read_group *group = try->group;
    pthread_mutex_lock(&group->lock);
    try->detached = true;
    pthread_cond_signal(&group->changed);
    pthread_mutex_unlock(&group->lock);
}

void read_try_give_up(struct read_try *take_try)
{
    struct read_try *try = take_try;
    struct read_group *group = try->group;
    if (try->own == NULL && !read_try_is_done(try)) {
        try->detach.fn = try_detach;
        loop_post(try->receiver->loop, &try->detach);
        pthread_mutex_lock(&group->lock);
        while (!try->detached)
            read_group_wait(group, UINT64_MAX);
        pthread_mutex_unlock(&group->lock);
    }
    pthread_mutex_lock(&try->fs->lock);
    try->group = NULL;
    pthread_mutex_unlock(&try->fs->lock);
    try_unref(try);
}
