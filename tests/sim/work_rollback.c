/*
 * A scene (work_scene.c): the disks of all masters go back in time.
 *
 *   files are written -> snapshot of the disks -> more is written -> the snapshot is put back
 *     -> perhaps only servers that were away come up at first, and clients write: a fork
 *     -> all servers come: the master must be read-only, and leave the servers' disks alone
 *     -> the right disks come back, or the operator accepts the rollback: all data is checked
 *
 * The checks of check.c are off meanwhile: they know only one history.
 */
#include <string.h>

#include "check.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_disk.h"
#include "work.h"

#define PATH_OLD     "/rollback-old" /* from before the snapshot */
#define PATH_LOG     "/rollback-log" /* appended to before and after */
#define PATH_NEW     "/rollback-new" /* from after the snapshot */
#define PATH_FORK    "/rollback-fork"
#define PATH_LAST    "/rollback-last"
#define FILE_BYTES   3000U
#define LOG_BYTES    1024U
#define CHUNKS_MAX   4096U
#define STEP_US      (200 * SIM_MS)
#define PATIENCE_US  (40 * SIM_S)
#define HARM_WAIT_US (15 * SIM_S) /* longer than any quarantine and a round of reports */
#define SAVED_US     (7 * SIM_S)  /* until the servers have the last mark on disk */

struct master_disk {
    struct sim_disk *disk;
    uint32_t epoch, term;
};

struct holdings {
    struct store_chunk chunks[CHUNKS_MAX];
    size_t count;
    uint64_t facts_written;
};

static struct {
    struct master_disk other[SIM_MASTERS_MAX]; /* the disks that are not in use */
    uint32_t unaware;                          /* the first so many servers miss the snapshot */
    bool has_new;                              /* PATH_NEW was acknowledged */
    uint64_t new_handle;
    char log[LOG_BYTES]; /* PATH_LOG in the right history */
    size_t log_bytes, old_log_bytes;
    struct holdings before[SIM_SERVERS_MAX], after;
} play;

/* ---- a client ------------------------------------------------------------------------------- */

/* A new one for each step, so that nothing is remembered. */
static struct gfs *connect_anew(void)
{
    const struct gfs_options options = {.timeout_ms = WORK_TIMEOUT_MS};
    struct gfs *fs = NULL;

    for (uint64_t until_us = sim->now_us + 2 * PATIENCE_US;
         gfs_connect(sim_masters(), &options, &fs) != GFS_OK; sim_sleep_us(STEP_US)) {
        if (sim->now_us > until_us) {
            sim_fail("rollback: no master serves");
        }
    }
    return fs;
}

static enum gfs_err write_file(const char *path, char letter, bool append)
{
    const struct gfs_create_options create = {.chunk_size_bytes = 1U << 20};
    uint32_t flags = GFS_OPEN_CREATE | GFS_OPEN_WRITE;
    struct gfs *fs = connect_anew();
    struct gfs_file *file = NULL;
    char bytes[FILE_BYTES];
    uint64_t offset = 0;
    enum gfs_err err = gfs_open(fs, path, flags, &create, &file);

    memset(bytes, letter, sizeof(bytes));
    if (err == GFS_OK) {
        err = append ? gfs_append(file, bytes, 10, &offset)
                     : gfs_pwrite(file, 0, bytes, sizeof(bytes));
    }
    if (err == GFS_OK && !append) {
        err = gfs_sync(file);
    }
    gfs_abandon(file);
    gfs_disconnect(fs);
    sim_trace("rollback: '%c' to %s: %s", letter, path, gfs_err_name(err));
    return err;
}

static enum gfs_err read_file(const char *path, char *ret_bytes, size_t max, size_t *ret_len)
{
    struct gfs *fs = connect_anew();
    struct gfs_file *file = NULL;
    enum gfs_err err = gfs_open(fs, path, GFS_OPEN_READ, NULL, &file);

    if (err == GFS_OK) {
        err = gfs_pread(file, 0, ret_bytes, max, ret_len);
    }
    gfs_abandon(file);
    gfs_disconnect(fs);
    return err;
}

static void expect_bytes(const char *path, const char *wanted, size_t wanted_bytes)
{
    char bytes[FILE_BYTES];
    size_t len = 0;
    enum gfs_err err = read_file(path, bytes, wanted_bytes, &len);

    if (err != GFS_OK || len != wanted_bytes || memcmp(bytes, wanted, len) != 0) {
        sim_fail("rollback: %s is not what was written: %s, %zu of %zu bytes", path,
                 gfs_err_name(err), len, wanted_bytes);
    }
}

static void expect_file(const char *path, char letter)
{
    char wanted[FILE_BYTES];

    memset(wanted, letter, sizeof(wanted));
    expect_bytes(path, wanted, sizeof(wanted));
}

/* 0: it has no chunk. */
static uint64_t handle_of(const char *path)
{
    const struct namespace *ns = sim_namespace_of(sim_master());
    struct inode *inode = NULL;

    if (!ns || ns_lookup(ns, path, strlen(path), &inode) != GFS_OK || !ns_chunk_at(ns, inode, 0)) {
        return 0;
    }
    return ns_chunk_at(ns, inode, 0)->handle;
}

static void accept_rollback(void)
{
    struct gfs *fs = connect_anew();
    char text[GFS_ROLLBACK_TEXT_BYTES];
    uint32_t state = 0;
    enum gfs_err err = gfs_rollback(fs, true, &state, text, sizeof(text));

    if (err != GFS_OK || state == GFS_METADATA_OUTDATED) {
        sim_fail("rollback: it is not accepted: %s", gfs_err_name(err));
    }
    gfs_disconnect(fs);
}

/* ---- machines ------------------------------------------------------------------------------- */

static void stop_servers(uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++) {
        if (sim_server(i)->up) {
            sim_crash(sim_server(i), work_draw(2) == 0);
        }
    }
}

static void start_servers(uint32_t from, uint32_t to)
{
    for (uint32_t i = from; i < to; i++) {
        sim_boot(sim_server(i));
    }
}

static void restart_masters(bool swap_disks)
{
    for (uint32_t i = 0; i < sim->master_count; i++) {
        struct sim_node *node = sim_master_at(i);
        struct master_disk used = {node->disk, node->epoch, node->term};

        if (node->up) {
            sim_crash(node, false);
        }
        if (swap_disks) {
            node->disk = play.other[i].disk;
            node->epoch = play.other[i].epoch;
            node->term = play.other[i].term;
            play.other[i] = used;
            sim_forget_terms();
        }
        sim_boot(node);
    }
}

static bool is_outdated(void)
{
    const struct service *service = sim_service_of(sim_master());

    return service && service_is_outdated(service);
}

static bool have_all_reported(void)
{
    const struct service *service = sim_service_of(sim_master());
    uint32_t count = 0;

    for (size_t i = 0; service && i < service_registry(service)->count; i++) {
        count += service_registry(service)->servers[i]->up &&
                 service_registry(service)->servers[i]->reported;
    }
    return count == sim->server_count;
}

static void await_reports(void)
{
    for (uint64_t until_us = sim->now_us + PATIENCE_US; !have_all_reported();) {
        if (sim->now_us > until_us) {
            sim_fail("rollback: the chunkservers do not register");
        }
        sim_sleep_us(STEP_US);
    }
}

/* ---- what the servers hold ------------------------------------------------------------------ */

static void look_at(uint32_t server, struct holdings *ret_holdings)
{
    const struct chunkserver *cs = sim_chunkserver_of(sim_server(server));

    ret_holdings->count = cs ? store_list(cs->store, 0, ret_holdings->chunks, CHUNKS_MAX) : 0;
    ret_holdings->facts_written = 0;
    for (const struct sim_db *db = sim_server(server)->disk->dbs; db; db = db->next) {
        ret_holdings->facts_written += strstr(db->path, "/facts") ? db->last_number : 0;
    }
}

static void remember(uint32_t servers)
{
    for (uint32_t i = 0; i < servers; i++) {
        look_at(i, &play.before[i]);
    }
}

/* may_change: the master may not know better yet, and raise versions. */
static void expect_unharmed(uint32_t servers, bool may_change)
{
    for (uint32_t i = 0; i < servers; i++) {
        const struct holdings *before = &play.before[i];
        const struct store_chunk *now = play.after.chunks;

        look_at(i, &play.after);
        if (play.after.facts_written != before->facts_written) {
            sim_fail("rollback: the metadata copies of %s were written", sim_server(i)->name);
        }
        for (const struct store_chunk *was = before->chunks; was < before->chunks + before->count;
             was++) {
            while (now < play.after.chunks + play.after.count && now->handle < was->handle) {
                now++;
            }
            bool is_there =
                now < play.after.chunks + play.after.count && now->handle == was->handle;
            if (!is_there || (!may_change && now->version != was->version)) {
                sim_fail("rollback: %016llx on %s was %s", (unsigned long long)was->handle,
                         sim_server(i)->name, is_there ? "changed" : "deleted");
            }
        }
    }
}

/* ---- the acts ------------------------------------------------------------------------------- */

/* False: something failed, and the scene ends. */
static bool write_right_history(void)
{
    if (write_file(PATH_OLD, 'o', false) != GFS_OK || write_file(PATH_LOG, '1', true) != GFS_OK ||
        read_file(PATH_LOG, play.log, LOG_BYTES, &play.old_log_bytes) != GFS_OK) {
        return false;
    }
    stop_servers(0, play.unaware);
    for (uint32_t i = 0; i < sim->master_count; i++) {
        const struct sim_node *node = sim_master_at(i);

        play.other[i] = (struct master_disk){sim_disk_copy(node->disk), node->epoch, node->term};
    }
    for (uint64_t starts = work_draw(3); starts > 0; starts--) {
        restart_masters(false);
        gfs_disconnect(connect_anew());
    }
    /* Sometimes only the marks, sometimes only the handles can tell. */
    uint64_t kind = work_draw(3);
    if (kind != 0 && write_file(PATH_LOG, '2', true) != GFS_OK) {
        return false;
    }
    play.has_new = kind != 1;
    if (read_file(PATH_LOG, play.log, LOG_BYTES, &play.log_bytes) != GFS_OK ||
        (play.has_new && write_file(PATH_NEW, 'n', false) != GFS_OK)) {
        return false;
    }
    play.new_handle = handle_of(PATH_NEW);
    return true;
}

/* Only servers that cannot know better are up. The client's requests may fail. */
static void write_fork(void)
{
    start_servers(0, play.unaware);
    struct gfs *fs = connect_anew();

    sim_sleep_us(SIM_S);
    remember(play.unaware);
    if (work_draw(2) == 0 && write_file(PATH_FORK, 'f', false) == GFS_OK &&
        handle_of(PATH_FORK) == play.new_handle) {
        sim_fail("rollback: handle %016llx is issued twice", (unsigned long long)play.new_handle);
    }
    if (work_draw(2) == 0) {
        (void)write_file(PATH_LOG, 'f', true);
    }
    if (work_draw(2) == 0) {
        enum gfs_err err = gfs_unlink_now(fs, PATH_OLD);

        sim_trace("rollback: remove %s: %s", PATH_OLD, gfs_err_name(err));
    }
    gfs_disconnect(fs);
    sim_sleep_us(HARM_WAIT_US);
    expect_unharmed(play.unaware, true);
}

static void expect_read_only(void)
{
    await_reports();
    if (!is_outdated()) {
        sim_fail("rollback: the master does not notice that its disk went back in time");
    }
    sim_sleep_us(SIM_S); /* for orders that were on their way */
    remember(sim->server_count);
    if (write_file(PATH_LOG, 'x', true) != GFS_ERR_OUTDATED) {
        sim_fail("rollback: a write is not refused");
    }
    if (handle_of(PATH_OLD) != 0 && play.unaware == 0) {
        char byte = 0;
        size_t len = 0;

        /* A replica of a later epoch is not read, and a start may have raised its version. */
        if (read_file(PATH_OLD, &byte, 1, &len) == GFS_OK && byte != 'o') {
            sim_fail("rollback: %s has other bytes", PATH_OLD);
        }
    }
    sim_sleep_us(HARM_WAIT_US);
    expect_unharmed(sim->server_count, false);
}

static void bring_right_disks_back(bool forked)
{
    restart_masters(true);
    await_reports();
    /* A group leaves a mark on any server that registers before the proof has come. */
    if (is_outdated() && !forked && play.unaware == 0 && sim->master_count == 1) {
        sim_fail("rollback: the right disk is taken for outdated");
    }
    if (is_outdated()) {
        accept_rollback();
        await_reports();
    }
    expect_file(PATH_OLD, 'o');
    expect_bytes(PATH_LOG, play.log, play.log_bytes);
    if (play.has_new) {
        expect_file(PATH_NEW, 'n');
    }
}

static void go_on_with_old_disks(bool forked)
{
    uint32_t kept = 0;

    accept_rollback();
    await_reports();
    if (!forked) {
        expect_file(PATH_OLD, 'o');
    }
    expect_bytes(PATH_LOG, play.log, play.unaware == 0 ? play.log_bytes : play.old_log_bytes);
    sim_sleep_us(HARM_WAIT_US);
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_chunkserver_of(sim_server(i));
        struct store_chunk stored;

        kept += cs && store_chunk_get(cs->store, play.new_handle, &stored) == GFS_OK;
    }
    if (play.has_new && kept == 0) {
        sim_fail("rollback: the orphans are not kept");
    }
}

void work_rollback_play(void)
{
    bool come_late = work_draw(2) == 0;

    /* Half of the servers may be enough to write, and never enough to delete. */
    play.unaware = come_late && sim->server_count > 3 ? (uint32_t)work_draw(3) : 0;
    if (sim->server_count < 3 || sim_master_out() || !have_all_reported()) {
        return;
    }
    sim->rolled_back = true;
    if (!write_right_history()) {
        return;
    }
    if (come_late) {
        sim_sleep_us(play.has_new && work_draw(2) == 0 ? 0 : SAVED_US);
        stop_servers(play.unaware, sim->server_count);
    }
    sim_trace("rollback: the masters' disks go back in time; %u servers do not know", play.unaware);
    restart_masters(true);
    if (come_late) {
        write_fork();
        start_servers(play.unaware, sim->server_count);
    }
    expect_read_only();
    if (work_draw(2) == 0) {
        bring_right_disks_back(come_late);
    } else {
        go_on_with_old_disks(come_late);
    }
    if (write_file(PATH_LAST, 'l', false) != GFS_OK || handle_of(PATH_LAST) == play.new_handle) {
        sim_fail("rollback: the cluster does not work again");
    }
    expect_file(PATH_LAST, 'l');
    sim_trace("rollback: over");
}
