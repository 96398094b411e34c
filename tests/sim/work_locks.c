/*
 * Locks in the scene with sessions. Each byte range guards a register, and a flock guards a log.
 *
 * A client cannot know that it still holds a lock, only that it did: if a request in its session
 * succeeds, it held the lock from the grant until it began that request. These proven intervals
 * must not overlap. Within one, the guarded data must change only by the holder's own writes.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "master/fs/locks/service_locks.h"
#include "work_sessions.h"

#define DATA_PATH   SESSIONS_DIR "/data"
#define LOG_PATH    SESSIONS_DIR "/log"
#define REGISTERS   2U
#define LOG         REGISTERS /* as an object */
#define HOLDS_MAX   4096U
#define CHUNK_BYTES (1U << 20)

struct hold {
    const struct session_client *client;
    uint32_t object;
    bool is_exclusive;
    uint64_t granted_us;
    uint64_t proven_us; /* 0: not at all */
};

static struct {
    struct hold holds[HOLDS_MAX];
    uint32_t count;
    uint64_t written[LOG + 1]; /* the last acknowledged value; of the log, its length */
    /* A write failed in a session that went on, so nothing keeps it from being applied later. */
    bool has_stray_write[LOG + 1];
} locks;

static const char *path_of(uint32_t object)
{
    return object == LOG ? LOG_PATH : DATA_PATH;
}

/* Each register has a chunk of its own. */
static uint64_t offset_of(uint32_t object)
{
    return (uint64_t)object * CHUNK_BYTES;
}

static struct gfs_lock lock_of(uint32_t object, enum gfs_lock_type type)
{
    return (struct gfs_lock){.struct_size = sizeof(struct gfs_lock),
                             .type = type,
                             .flock = object == LOG,
                             .start = offset_of(object),
                             .len_bytes = sizeof(uint64_t),
                             .pid = 1};
}

static void prove(struct hold *hold, uint64_t began_us)
{
    hold->proven_us = began_us;
    for (const struct hold *other = locks.holds; other < locks.holds + locks.count; other++) {
        if (other != hold && other->object == hold->object &&
            (other->is_exclusive || hold->is_exclusive) && other->proven_us != 0 &&
            other->granted_us < hold->proven_us && hold->granted_us < other->proven_us) {
            sim_fail("%s and %s both held lock %u", hold->client->node->name,
                     other->client->node->name, hold->object);
        }
    }
}

static bool still_holds(struct hold *hold, struct gfs_file *file)
{
    struct gfs_lock lock = lock_of(hold->object, GFS_LOCK_SHARED);
    struct gfs_lock conflict = {.struct_size = sizeof(conflict)};
    uint64_t began_us = sim->now_us;
    if (!work_sessions_ok(gfs_getlk(file, &lock, &conflict, NULL), "getlk")) {
        return false;
    }
    prove(hold, began_us);
    if (conflict.type != GFS_LOCK_NONE) {
        sim_fail("%s holds lock %u, and the master has another holder", hold->client->node->name,
                 hold->object);
    }
    return true;
}

static bool read_register(struct gfs_file *file, uint32_t object, uint64_t *ret_value)
{
    size_t len_bytes = 0;
    *ret_value = 0;
    return work_sessions_ok(gfs_pread(file, offset_of(object), ret_value, sizeof(*ret_value),
                                      &len_bytes),
                            "read");
}

/* What the cluster has, whatever the holder has cached. */
static bool observe(const struct hold *hold, uint64_t *ret_value)
{
    struct gfs *fs = hold->client->observer;
    if (hold->object == LOG) {
        struct gfs_attr attr = {0};
        bool is_known = work_sessions_ok(gfs_stat(fs, LOG_PATH, &attr), "stat");
        *ret_value = attr.size_bytes;
        return is_known;
    }
    struct gfs_file *file = NULL;
    bool is_known = work_sessions_ok(gfs_open(fs, DATA_PATH, GFS_OPEN_READ, NULL, &file), "open") &&
                    read_register(file, hold->object, ret_value);
    gfs_abandon(file);
    return is_known;
}

static bool write_object(struct hold *hold, struct gfs_file *file, uint64_t *ret_value)
{
    uint64_t value = work_value();
    uint64_t began_us = sim->now_us;
    enum gfs_err err = GFS_OK;
    if (hold->object == LOG) {
        uint64_t offset = 0;
        err = gfs_append(file, &value, sizeof(value), &offset);
        /* As in work_append.c, the outcome is open. */
        err = err == GFS_ERR_TOO_LATE && sim->options.coding ? GFS_ERR_TIMEOUT : err;
        value = offset + GFS_RECORD_HEADER_BYTES + sizeof(value);
    } else {
        err = gfs_pwrite(file, offset_of(hold->object), &value, sizeof(value));
        err = err == GFS_OK ? gfs_sync(file) : err;
    }
    sim_trace("writes %" PRIu64 " under lock %u: %s", value, hold->object, gfs_err_name(err));
    locks.has_stray_write[hold->object] |= err != GFS_OK && err != GFS_ERR_SESSION_EXPIRED;
    if (!work_sessions_ok(err, "write")) {
        return false;
    }
    prove(hold, began_us);
    if (value > locks.written[hold->object]) {
        locks.written[hold->object] = value;
    }
    *ret_value = value;
    return true;
}

/* False: the file has failed. */
static bool use_lock(struct hold *hold, struct gfs_file *file)
{
    uint32_t object = hold->object;
    uint64_t written = locks.written[object];
    uint64_t first = 0;
    uint64_t last = 0;
    if (!(object == LOG ? observe(hold, &first) : read_register(file, object, &first))) {
        return false;
    }
    uint64_t expected = first;
    uint64_t writes = hold->is_exclusive ? work_draw(4) : 0;
    for (uint64_t i = 0; i < writes; i++) {
        if (i > 0 && work_draw(10) == 0) { /* the first write got the lease */
            work_sessions_delay(hold->client);
        }
        if (!write_object(hold, file, &expected)) {
            return false;
        }
        sim_sleep_us(work_draw(100 * SIM_MS));
    }
    sim_sleep_us(work_draw(800 * SIM_MS));
    if (!observe(hold, &last) || !still_holds(hold, file)) {
        return false;
    }
    if (locks.has_stray_write[object]) {
        return true;
    }
    if (first < written) {
        sim_fail("%s took lock %u and read %" PRIu64 ", but an earlier holder wrote %" PRIu64,
                 hold->client->node->name, object, first, written);
    }
    if (last != expected && (writes > 0 || !hold->client->breaks_connections)) {
        sim_fail("a write was applied after its lock was lost: while %s held lock %u, %" PRIu64
                 " became %" PRIu64,
                 hold->client->node->name, object, expected, last);
    }
    return true;
}

/* False: the file has failed. */
static bool take_turn(const struct session_client *client, struct gfs_file *file, uint32_t object)
{
    struct gfs_lock lock = lock_of(object, work_draw(4) > 0 ? GFS_LOCK_EXCLUSIVE : GFS_LOCK_SHARED);
    enum gfs_err err = gfs_setlk(file, &lock, (uint32_t)work_draw(4) * 2000, NULL);
    if (err == GFS_ERR_WOULD_BLOCK) {
        sim_sleep_us(work_draw(200 * SIM_MS));
        return true;
    }
    if (!work_sessions_ok(err, "lock") || locks.count == HOLDS_MAX) {
        return false;
    }
    sim_trace("has lock %u, type %d", object, (int)lock.type);
    struct hold *hold = &locks.holds[locks.count++];
    *hold = (struct hold){client, object, lock.type == GFS_LOCK_EXCLUSIVE, sim->now_us, 0};
    if (!use_lock(hold, file)) {
        return false;
    }
    if (hold->is_exclusive && work_draw(4) == 0) { /* a downgrade must leave no gap */
        lock.type = GFS_LOCK_SHARED;
        uint64_t began_us = sim->now_us;
        if (!work_sessions_ok(gfs_setlk(file, &lock, 0, NULL), "downgrade") ||
            locks.count == HOLDS_MAX) {
            return false;
        }
        hold = &locks.holds[locks.count++];
        *hold = (struct hold){client, object, false, began_us, 0};
        if (!use_lock(hold, file)) {
            return false;
        }
    }
    lock.type = GFS_LOCK_NONE;
    return work_sessions_ok(gfs_setlk(file, &lock, 0, NULL), "unlock");
}

static struct gfs_file *open_object(struct gfs *fs, uint32_t object)
{
    struct gfs_file *file = NULL;
    enum gfs_err err = gfs_open_at(fs, 0, path_of(object), GFS_OPEN_READ | GFS_OPEN_WRITE, NULL,
                                   &file, NULL, NULL);
    return work_sessions_ok(err, "open") ? file : NULL;
}

void work_locks_run(const struct session_client *client)
{
    while (work_sessions_last()) {
        uint32_t object = (uint32_t)work_draw(LOG + 1);
        struct gfs_file *file = open_object(client->fs, object);
        uint64_t turns = file != NULL ? 1 + work_draw(3) : 0;
        while (turns > 0 && work_sessions_last() && take_turn(client, file, object)) {
            turns--;
        }
        (void)work_sessions_ok(gfs_close(file), "close");
    }
}

bool work_locks_prepare(struct gfs *fs)
{
    const struct gfs_create_options create = work_create_options();
    bool is_made = true;
    for (uint32_t object = 0; is_made && object <= LOG; object++) {
        const uint64_t zero = 0;
        struct gfs_file *file = NULL;
        is_made =
            gfs_open(fs, path_of(object), GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file) ==
                GFS_OK &&
            (object == LOG || gfs_pwrite(file, offset_of(object), &zero, sizeof(zero)) == GFS_OK);
        is_made &= gfs_close(file) == GFS_OK;
    }
    return is_made;
}

void work_locks_check_end(struct gfs *fs)
{
    struct lock_position position = {0};
    struct lock_entry entry;
    if (lock_table_next(service_lock_table(sim_service_of(sim_master())), &position, &entry)) {
        sim_fail("inode %" PRIu64 " is locked, and there is no session", entry.inode);
    }
    uint32_t proven = 0;
    for (uint32_t i = 0; i < locks.count; i++) {
        proven += locks.holds[i].proven_us != 0;
    }
    sim_trace("locks: %u granted, %u proven", locks.count, proven);
}
