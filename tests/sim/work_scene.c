/*
 * Scenes: orders of events that chance hardly ever brings about, played on purpose. A seed has at
 * most one, after everything else was checked: so a new scene changes nothing of what seeds find
 * before it. Only what must never happen is judged; a scene that meets an error just ends. See
 * work.h.
 */
#include <string.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"
#include "master/fs/inodes/namespace.h"
#include "sim_coding.h"
#include "sim_disk.h"
#include "sim_overload.h"
#include "work.h"

#define SCENE_PATH            "/scene"
#define SCENE_COPY            "/scene-copy"
#define SCENE_DIR             "/scene-dir"
#define SCENE_BYTES           20000u /* several pages */
#define SCENE_CUT_BYTES       1000u
#define SCENE_STEP_US         (30 * SIM_MS) /* for a few messages and a sync */
#define SCENE_LOOK_US         100u          /* no write to a disk is faster */
#define SCENE_YEAR_MS         (365 * 86400000LL)
#define SCENE_ROLLBACK_ONE_IN 3u /* seeds that end with a rollback */
#define SCENE_SESSIONS_ONE_IN 9U
#define SCENE_MOUNTS_ONE_IN   3U
#define SCENE_RATES_ONE_IN    13U
#define SCENE_VERSIONS_ONE_IN 18U

static struct {
    bool begun, over;
    struct gfs *fs; /* has written SCENE_PATH, all 'a' */
    struct gfs *other;
    struct gfs_file *file; /* the same, as another client has it open */
    uint32_t beside;       /* coroutines that have not ended */
} scene;

static bool fill(struct gfs_file *file, char letter)
{
    char bytes[SCENE_BYTES];

    memset(bytes, letter, sizeof(bytes));
    return gfs_pwrite(file, 0, bytes, sizeof(bytes)) == GFS_OK && gfs_sync(file) == GFS_OK;
}

static bool fill_path(const char *path, char letter)
{
    struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;
    bool done =
        gfs_open(scene.fs, path, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file) == GFS_OK &&
        fill(file, letter);

    gfs_abandon(file);
    return done;
}

/* The file is only ever written with 'a' and 'b'. */
static void check_read(void)
{
    char bytes[SCENE_BYTES];
    size_t len;

    if (gfs_pread(scene.file, 0, bytes, sizeof(bytes), &len) != GFS_OK)
        return;
    for (size_t i = 0; i < len; i++)
        if (bytes[i] != 'a' && bytes[i] != 'b')
            sim_fail("%s: byte %zu is %d, which was never written to it", SCENE_PATH, i, bytes[i]);
}

static void write_main(void *arg)
{
    fill(scene.file, 'b');
    scene.beside--;
}

static void truncate_main(void *arg)
{
    enum gfs_err err = gfs_truncate(scene.fs, SCENE_PATH, SCENE_CUT_BYTES);

    sim_trace("truncate %s: %s", SCENE_PATH, gfs_err_name(err));
    scene.beside--;
}

static void begin_beside(void (*fn)(void *arg))
{
    scene.beside++;
    sim_spawn(sim_client(0), "beside", fn, NULL);
}

static void wait_beside(void)
{
    while (scene.beside > 0)
        sim_sleep_us(SCENE_STEP_US);
}

static void stall_masters(uint64_t until_us)
{
    for (uint32_t i = 0; i < sim->master_count; i++) {
        sim_master_at(i)->disk->stall_until_us = until_us;
    }
}

/* ---- the chunk that a reader knows becomes a snapshot's alone, and is written ---- */

static void play_moved_chunk(void)
{
    check_read();
    if (gfs_snapshot(scene.fs, SCENE_PATH, SCENE_COPY) == GFS_OK && fill_path(SCENE_PATH, 'b') &&
        fill_path(SCENE_COPY, 'c'))
        check_read();
}

/* ---- a writer asks for a lease while a truncation waits for the masters' disks ---- */

/* 0: not known. */
static uint64_t first_handle(void)
{
    const struct namespace *ns = sim_namespace_of(sim_master());
    struct inode *inode;

    if (!ns || ns_lookup(ns, SCENE_PATH, strlen(SCENE_PATH), &inode) != GFS_OK)
        return 0;
    return ns_chunk_at(ns, inode, 0)->handle;
}

static void play_early_cut(void)
{
    uint64_t handle = first_handle();

    stall_masters(sim->now_us + 3 * SCENE_STEP_US);
    begin_beside(truncate_main);
    sim_sleep_us(SCENE_STEP_US);
    begin_beside(write_main);
    sim_sleep_us(SCENE_STEP_US);
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_chunkserver_of(sim_server(i));
        struct store_chunk stored;

        if (cs && store_chunk_get(cs->store, handle, &stored) == GFS_OK &&
            stored.length_bytes == SCENE_CUT_BYTES)
            sim_fail("%s has cut %016llx, and on every master's disk the file is still long",
                     sim_server(i)->name, (unsigned long long)handle);
    }
    wait_beside();
}

/* ---- a client reads while a change waits for the masters' disks ---- */

static void rename_main(void *arg)
{
    enum gfs_err err = gfs_rename(scene.fs, SCENE_DIR, SCENE_COPY);

    sim_trace("rename %s: %s", SCENE_DIR, gfs_err_name(err));
    scene.beside--;
}

/* Starts the change, and returns the time before which it cannot be durable. */
static uint64_t begin_stalled(void (*change)(void *arg))
{
    uint64_t until_us = sim->now_us + 10 * SCENE_STEP_US;

    stall_masters(until_us);
    begin_beside(change);
    sim_sleep_us(SCENE_STEP_US);
    return until_us;
}

static void play_early_read(void)
{
    struct gfs_attr stat;

    if (gfs_mkdir(scene.fs, SCENE_DIR, 0, false) != GFS_OK || !fill_path(SCENE_DIR "/f", 'a')) {
        return;
    }
    uint64_t until_us = begin_stalled(rename_main);
    if (gfs_stat(scene.other, SCENE_DIR "/f", &stat) == GFS_ERR_NOT_FOUND &&
        sim->now_us < until_us) {
        sim_fail("%s/f is gone, and on every master's disk it is still there", SCENE_DIR);
    }
    wait_beside();
    until_us = begin_stalled(truncate_main);
    if (gfs_stat(scene.other, SCENE_PATH, &stat) == GFS_OK && stat.size_bytes == SCENE_CUT_BYTES &&
        sim->now_us < until_us) {
        sim_fail("%s is shown as cut, and on every master's disk it is still long", SCENE_PATH);
    }
    wait_beside();
}

/* ---- the power goes in the middle of a commit; sim_segment.c judges what is kept ---- */

/* A server that is writing several pages of a segment; NULL: none is. */
static struct sim_node *find_committing(void)
{
    for (uint32_t i = 0; i < sim->server_count; i++)
        for (const struct sim_db *db = sim_server(i)->disk->dbs; db; db = db->next)
            if (sim_server(i)->up && db->unsynced && db->unsynced->older)
                return sim_server(i);
    return NULL;
}

static void on_power_cut(void *arg)
{
    sim_crash(arg, true);
    sim_boot(arg);
}

static void play_torn_commit(void)
{
    struct sim_node *node = NULL;

    begin_beside(write_main);
    while (scene.beside > 0 && !(node = find_committing()))
        sim_sleep_us(SCENE_LOOK_US);
    if (node)
        sim_after(NULL, 0, "power cut", on_power_cut, node);
    wait_beside();
    while (node && !sim_chunkserver_of(node))
        sim_sleep_us(SCENE_STEP_US);
    check_read();
}

/* ---- a server restarts with a write that another replica lacks ---- */

/* Its version is 0 if the server is down, or lacks it. */
static struct store_chunk replica_on(uint32_t server, uint64_t handle)
{
    const struct chunkserver *cs = sim_chunkserver_of(sim_server(server));
    struct store_chunk stored;
    if (cs == NULL || store_chunk_get(cs->store, handle, &stored) != GFS_OK) {
        return (struct store_chunk){0};
    }
    return stored;
}

static void on_kill(void *arg)
{
    sim_crash(arg, false);
    sim_boot(arg);
}

static uint32_t find_holders(uint64_t handle, uint32_t ret_holders[SIM_SERVERS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->server_count; i++) {
        if (replica_on(i, handle).version != 0) {
            ret_holders[count++] = i;
        }
    }
    return count;
}

static void play_partial_write(void)
{
    uint64_t handle = first_handle();
    uint32_t holders[SIM_SERVERS_MAX];
    if (find_holders(handle, holders) < 2) {
        return;
    }
    struct sim_node *node = sim_server(holders[0]);
    uint64_t until_us = sim->now_us + 10 * SCENE_STEP_US;
    stall_masters(until_us);
    sim_server(holders[1])->disk->stall_until_us = until_us;
    begin_beside(write_main);
    sim_sleep_us(2 * SCENE_STEP_US);
    sim_after(NULL, 0, "kill", on_kill, node);
    sim_sleep_us(6 * SCENE_STEP_US);
    const struct store_chunk ahead = replica_on(holders[0], handle);
    const struct store_chunk behind = replica_on(holders[1], handle);
    if (ahead.version == behind.version && ahead.serial > behind.serial &&
        !mutation_is_unsettled(sim_chunkserver_of(node)->mutations, handle)) {
        sim_fail("%s would show a write to %016llx that %s lacks", node->name,
                 (unsigned long long)handle, sim_server(holders[1])->name);
    }
    wait_beside();
}

/* ---- a client reads during a write that one replica lacks ---- */

static void read_during_partial_write(struct gfs_file *reader)
{
    uint64_t handle = first_handle();
    uint32_t holders[SIM_SERVERS_MAX];
    char byte;
    size_t len;
    if (gfs_pread(reader, SCENE_BYTES - 1, &byte, 1, &len) != GFS_OK ||
        find_holders(handle, holders) < 2) {
        return;
    }
    sim_server(holders[1])->disk->stall_until_us = sim->now_us + 10 * SCENE_STEP_US;
    uint64_t until_us = begin_stalled(write_main);
    if (gfs_pread(reader, 0, &byte, 1, &len) == GFS_OK && byte == 'b' && sim->now_us < until_us) {
        const struct store_chunk ahead = replica_on(holders[0], handle);
        const struct store_chunk behind = replica_on(holders[1], handle);
        if (ahead.version == behind.version && ahead.serial > behind.serial) {
            sim_fail("a read of %s shows a write that %s lacks", SCENE_PATH,
                     sim_server(holders[1])->name);
        }
    }
    wait_beside();
}

static void play_unsettled_read(void)
{
    const struct gfs_options options = {.timeout_ms = WORK_TIMEOUT_MS};
    struct gfs *fs = NULL;
    struct gfs_file *reader = NULL;
    if (gfs_connect(sim_masters(), &options, &fs) == GFS_OK &&
        gfs_open(fs, SCENE_PATH, GFS_OPEN_READ, NULL, &reader) == GFS_OK) {
        read_during_partial_write(reader);
    }
    gfs_abandon(reader);
    gfs_disconnect(fs);
}

/* ---- a copy is made during a write, and grows over it after the masters have restarted ---- */

static void play_uncommitted_in_copy(void)
{
    const char *path = SCENE_COPY "-grown";
    /* The second write makes the library send the first. */
    if (gfs_pwrite(scene.file, SCENE_BYTES, "b", 1) != GFS_OK ||
        gfs_pwrite(scene.file, 0, "b", 1) != GFS_OK) {
        return;
    }
    sim_sleep_us(SCENE_STEP_US);
    struct gfs_attr attr;
    if (gfs_snapshot(scene.fs, SCENE_PATH, path) != GFS_OK || gfs_sync(scene.file) != GFS_OK ||
        gfs_stat(scene.fs, path, &attr) != GFS_OK || attr.size_bytes != SCENE_BYTES) {
        return;
    }
    for (uint32_t i = 0; i < sim->master_count; i++) {
        sim_after(NULL, 0, "kill", on_kill, sim_master_at(i));
    }
    sim_sleep_us(SCENE_STEP_US);
    struct gfs_file *copy = NULL;
    char byte = 0;
    size_t len;
    if (gfs_open(scene.fs, path, GFS_OPEN_READ | GFS_OPEN_WRITE, NULL, &copy) == GFS_OK &&
        gfs_pwrite(copy, SCENE_BYTES + 1, "c", 1) == GFS_OK && gfs_sync(copy) == GFS_OK &&
        gfs_pread(copy, SCENE_BYTES, &byte, 1, &len) == GFS_OK && byte != 0) {
        sim_fail("a hole in %s has a byte that was written to %s", path, SCENE_PATH);
    }
    gfs_abandon(copy);
}

/* ---- the masters' clocks jump while a file is in the trash ---- */

static void step_master_clocks(int64_t by_ms)
{
    for (uint32_t i = 0; i < sim->master_count; i++) {
        sim_master_at(i)->wall_offset_ms += by_ms;
    }
}

static void play_clock_step(void)
{
    if (!sim_keeps_trash() || gfs_unlink(scene.fs, SCENE_PATH) != GFS_OK) {
        return;
    }
    step_master_clocks(SCENE_YEAR_MS);
    sim_sleep_us(2 * SIM_S);
    if (gfs_undelete(scene.fs, SCENE_PATH, NULL, false) == GFS_ERR_NOT_FOUND) {
        sim_fail("%s has left the trash because the clock was set", SCENE_PATH);
    }
    step_master_clocks(-SCENE_YEAR_MS);
}

/* ---- the masters lose power during a copy on write; check.c sees if they suspect a rollback ----
 */

/* The highest handle on any server. */
static uint64_t last_handle(uint64_t at_least)
{
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_chunkserver_of(sim_server(i));
        struct store_chunk stored;
        while (cs != NULL && store_list(cs->store, at_least + 1, &stored, 1) == 1) {
            at_least = stored.handle;
        }
    }
    return at_least;
}

static void play_lost_copy(void)
{
    if (gfs_snapshot(scene.fs, SCENE_PATH, SCENE_COPY "-lost") != GFS_OK) {
        return;
    }
    uint64_t last = last_handle(0);
    begin_beside(write_main);
    while (scene.beside > 0 && last_handle(last) == last) {
        sim_sleep_us(SCENE_LOOK_US);
    }
    stall_masters(sim->now_us + 2 * SCENE_STEP_US);
    for (uint32_t i = 0; i < sim->master_count; i++) {
        sim_after(NULL, SCENE_STEP_US, "power cut", on_power_cut, sim_master_at(i));
    }
    wait_beside();
    check_read();
}

static void play_lost_replica(void)
{
    work_joins_play(scene.fs);
}

/* These leave the cluster unsettled, so no other scene follows. */
static void play_last(void)
{
    static void (*const plays[])(void) = {play_partial_write,       play_clock_step,
                                          play_lost_copy,           play_unsettled_read,
                                          play_uncommitted_in_copy, play_lost_replica};
    scene.file = NULL;
    if (gfs_open(scene.fs, SCENE_PATH, GFS_OPEN_READ | GFS_OPEN_WRITE, NULL, &scene.file) ==
            GFS_OK &&
        fill(scene.file, 'a')) {
        plays[work_draw(sizeof(plays) / sizeof(plays[0]))]();
    }
    gfs_abandon(scene.file);
}

static void play_late_grant(void)
{
    work_late_grant_play(scene.fs);
}

static void play_forged_replica(void)
{
    work_compare_play(scene.fs, scene.file, SCENE_PATH);
}

/* ---- which one ---- */

static bool is_asked_for(const char *name)
{
    return sim->options.faults && strstr(sim->options.faults, name);
}

static bool has_sessions(void)
{
    return sim->options.seed % SCENE_ROLLBACK_ONE_IN != 0 &&
           (is_asked_for("sessions") || sim->options.seed % SCENE_SESSIONS_ONE_IN == 1);
}

static bool has_mounts(void)
{
    return is_asked_for("mounts") ||
           (sim->options.seed % SCENE_MOUNTS_ONE_IN == 2 && !has_sessions());
}

static bool has_versions(void)
{
    return is_asked_for("versions") ||
           (sim->options.seed % SCENE_VERSIONS_ONE_IN == 4 && !has_sessions() && !has_mounts());
}

static bool has_rates(void)
{
    return sim->options.seed % SCENE_ROLLBACK_ONE_IN != 0 &&
           (is_asked_for("rates") || sim->options.seed % SCENE_RATES_ONE_IN == 3);
}

uint32_t work_scene_retry_leases(void)
{
    return sim_overload_is_only_fault() || has_sessions() || has_mounts() || has_versions() ? 4 : 0;
}

static void scene_main(void *arg)
{
    static void (*const plays[])(void) = {play_late_grant,    play_moved_chunk, play_early_cut,
                                          play_torn_commit,   work_rogue_play,  play_early_read,
                                          play_forged_replica};
    /* Without fresh_reads, unlike the workers: locations are remembered. */
    struct gfs_options options = {.timeout_ms = WORK_TIMEOUT_MS};

    if (gfs_connect(sim_masters(), &options, &scene.fs) == GFS_OK &&
        gfs_connect(sim_masters(), &options, &scene.other) == GFS_OK &&
        fill_path(SCENE_PATH, 'a') &&
        gfs_open(scene.other, SCENE_PATH, GFS_OPEN_READ | GFS_OPEN_WRITE, NULL, &scene.file) ==
            GFS_OK)
        plays[work_draw(sizeof(plays) / sizeof(plays[0]))]();
    gfs_abandon(scene.file);
    if (scene.fs && sim->options.seed % SCENE_ROLLBACK_ONE_IN != 0 && !has_versions() &&
        work_draw(2)) {
        (work_draw(2) ? work_crash_play_spares : work_crash_play_appends)(scene.fs);
    }
    gfs_disconnect(scene.other);
    if (scene.fs && has_versions()) {
        work_snapshots_during(work_versions_play, scene.fs);
    } else if (scene.fs && has_mounts()) {
        work_snapshots_during(work_mounts_play, scene.fs);
    } else if (scene.fs && has_sessions()) {
        work_snapshots_during(work_sessions_play, scene.fs);
    } else if (scene.fs && has_rates()) {
        work_rates_play(scene.fs);
    } else if (scene.fs && sim->options.seed % SCENE_ROLLBACK_ONE_IN != 0 &&
               !sim_overload_is_only_fault()) {
        play_last();
    }
    gfs_disconnect(scene.fs);
    if (sim->options.seed % SCENE_ROLLBACK_ONE_IN == 0 && !has_mounts() && !has_versions()) {
        work_rollback_play();
    }
    scene.over = true;
}

static void coded_scene_main(void *arg)
{
    const struct worker worker = {.node = sim_client(0)};
    struct gfs *fs = work_connect(&worker);

    if (is_asked_for("versions")) {
        work_versions_play(fs);
    } else {
        (is_asked_for("mounts") ? work_mounts_play : work_sessions_play)(fs);
    }
    gfs_disconnect(fs);
    scene.over = true;
}

bool work_scene_is_over(void)
{
    /* The scenes count replicas. Of their work, only that of mounts, sessions and versions suits
     * any layout. */
    if (sim->options.coding && !is_asked_for("mounts") && !is_asked_for("sessions") &&
        !is_asked_for("versions")) {
        return true;
    }
    if (!scene.begun)
        sim_spawn(sim_client(0), "scene", sim->options.coding ? coded_scene_main : scene_main,
                  NULL);
    scene.begun = true;
    return scene.over;
}
