#include "fs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk.pb-c.h"
#include "common/process/process.h"
#include "failure.h"
#include "master.pb-c.h"
#include "rpc.pb-c.h"

#define FS_REPORTS_PER_SECOND 8

static uint32_t fork_count; /* changes only in a child, while that has one thread */

static void note_fork(void)
{
    fork_count++;
}

static void watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, note_fork);
}

uint32_t fs_count_forks(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    return fork_count;
}

enum gfs_err fs_check_process(const struct gfs *fs)
{
    return fs->forks == fork_count
               ? GFS_OK
               : failure_set(GFS_ERR_INVAL,
                             "a connection cannot be used after fork: connect again");
}

const struct gfs_options *fs_options(const struct gfs *fs)
{
    return &fs->opts;
}

struct meter *fs_meter(const struct gfs *fs)
{
    return fs->meter;
}

void fs_limit_read_waits(struct gfs *fs)
{
    fs->limits_read_waits = true;
}

void fs_share_loop(struct gfs *fs)
{
    loop_share(fs->loop);
}

void fs_set_read_cache(struct gfs *fs, struct read_cache *take_cache)
{
    fs->read_cache = take_cache;
}

uint64_t fs_reserve_ids(struct gfs *fs, uint64_t count)
{
    return __atomic_fetch_add(&fs->counter, count, __ATOMIC_RELAXED);
}

void fs_id(const struct gfs *fs, uint64_t number, uint8_t ret_id[FS_ID_BYTES])
{
    memcpy(ret_id, fs->secret_id, 8);
    memcpy(ret_id + 8, &number, 8);
}

ProtobufCBinaryData fs_make_id(struct gfs *fs, uint8_t ret_id[FS_ID_BYTES])
{
    fs_id(fs, fs_reserve_ids(fs, 1), ret_id);
    return (ProtobufCBinaryData){.len = FS_ID_BYTES, .data = ret_id};
}

void fs_make_data_id(struct gfs *fs, uint8_t ret_id[FS_ID_BYTES])
{
    if (fs->auth != NULL)
        uuid_make(ret_id);
    else
        fs_make_id(fs, ret_id);
}

uint64_t fs_producer(struct gfs *fs)
{
    uint64_t mix = fs_reserve_ids(fs, 1) * 0x9e3779b97f4a7c15u;
    uint64_t producer = fs->producers ^ mix ^ mix >> 29;
    return producer != 0 ? producer : 1;
}

uint32_t fs_shadow_ms(const struct gfs *fs)
{
    return fs->opts.shadow_reads ? fs->opts.shadow_age_ms : 0;
}

void fs_count(uint64_t *counter)
{
    __atomic_fetch_add(counter, 1, __ATOMIC_RELAXED);
}

bool fs_retry(struct gfs *fs, struct retry *retry, enum gfs_err err, uint32_t hint_ms,
              uint32_t *ret_wait_ms)
{
    if (!retry_next(retry, err, hint_ms, fs_random(fs), loop_now_ms(), ret_wait_ms))
        return false;
    fs_count(&fs->retries);
    return true;
}

uint32_t fs_random(struct gfs *fs)
{
    uint64_t x = __atomic_add_fetch(&fs->chance, 0x9e3779b97f4a7c15u, __ATOMIC_RELAXED);
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9u;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebu;
    return (uint32_t)(x >> 32);
}

bool fs_is_near(const struct gfs *fs, const char *addr)
{
    const char *colon = strrchr(addr, ':');
    if (colon == NULL)
        return false;
    size_t host_bytes = (size_t)(colon - addr);
    for (size_t i = 0; i < fs->host_count; i++)
        if (strcmp(fs->hosts[i], addr) == 0 ||
            (strlen(fs->hosts[i]) == host_bytes && memcmp(fs->hosts[i], addr, host_bytes) == 0))
            return true;
    return false;
}

bool fs_is_in_rack(const struct gfs *fs, const char *rack)
{
    return fs->rack[0] != '\0' && strcmp(fs->rack, rack) == 0;
}

static void report_done(void *arg, const struct rpc_answer *answer)
{
}

void fs_report_bad(struct gfs *fs, uint64_t handle, uint32_t version,
                   const uint8_t server[GFS_UUID_BYTES], enum gfs_err err)
{
    uint64_t now_ms = loop_now_ms();
    pthread_mutex_lock(&fs->lock);
    if (now_ms - fs->report_ms >= 1000) {
        fs->report_ms = now_ms;
        fs->report_count = 0;
    }
    bool send = fs->report_count++ < FS_REPORTS_PER_SECOND;
    pthread_mutex_unlock(&fs->lock);
    if (!send)
        return;
    Gfs__ReportBadRequest msg = GFS__REPORT_BAD_REQUEST__INIT;
    msg.handle = handle;
    msg.version = version;
    msg.server = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = (uint8_t *)server};
    msg.error = err;
    struct rpc_call_args args = {
        .type = GFS_MSG_REPORT_BAD,
        .msg = &msg.base,
        .timeout_ms = 5000,
        .done = report_done,
    };
    leader_call(&fs->leader, &args);
}

void fs_sample_clock(struct gfs *fs, int64_t wall_ms)
{
    pthread_mutex_lock(&fs->lock);
    master_clock_sample(&fs->master_clock, wall_ms, clock_now_us());
    pthread_mutex_unlock(&fs->lock);
}

void fs_observe_change(struct gfs *fs, uint64_t change)
{
    pthread_mutex_lock(&fs->lock);
    master_clock_observe(&fs->master_clock, (int64_t)change, clock_now_us());
    pthread_mutex_unlock(&fs->lock);
}

int64_t fs_stamp(struct gfs *fs)
{
    pthread_mutex_lock(&fs->lock);
    int64_t time_ns = master_clock_stamp(&fs->master_clock, clock_now_us());
    pthread_mutex_unlock(&fs->lock);
    return time_ns;
}
