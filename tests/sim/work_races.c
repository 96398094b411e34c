/*
 * A scene of runs with coding: changes and faults in the middle of conversions.
 *
 * Each round starts a conversion, waits for one of its slices, perhaps injects a fault, and acts on
 * a file of which it knows every byte. Then the file and its snapshot must read back. After a
 * change whose outcome is unknown, the scene goes on with a new file.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "checksummed.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_coding.h"
#include "sim_disk.h"
#include "sim_int.h"
#include "work_sessions.h"

#define FILE_MAX_BYTES  (5U << 18) /* a chunk and a quarter */
#define WRITE_MAX_BYTES 150000U
#define ROUNDS          5U
#define LONG_ONE_IN     10U
#define STEP_US         (100 * SIM_MS)
#define FAULT_MAX_US    (2 * SIM_S)
#define CONVERT_US      (10 * SIM_S) /* for a lease to expire, and a conversion to end */
#define READ_MAX_US     (60 * SIM_S)

struct model {
    char path[WORK_PATH_BYTES]; /* "": there is no such file */
    uint8_t bytes[FILE_MAX_BYTES];
    uint32_t size;
};

struct write {
    struct gfs *fs;
    uint32_t offset, len_bytes;
    bool is_running;
};

static struct {
    bool begun, over;
    struct gfs *fs, *other;
    struct model file, copy, atomic;
    struct gfs_file *reader; /* of `other`; it remembers the locations of earlier layouts */
    bool is_uncertain;       /* a change of the file has failed */
    struct sim_node *mortal; /* the machine of writers that die */
    bool is_publishing;
    uint64_t faults_end_us;
} race;

/* ---- the model ---- */

static void scribble(struct model *model, uint32_t offset, uint32_t len_bytes)
{
    uint64_t state = work_value();

    for (uint32_t at = 0; at < len_bytes; at += sizeof(state)) {
        uint64_t word = sim_mix64(&state);

        memcpy(model->bytes + offset + at, &word,
               len_bytes - at < sizeof(word) ? len_bytes - at : sizeof(word));
    }
    checksummed_finish(model->bytes + offset, offset, len_bytes);
    model->size = offset + len_bytes > model->size ? offset + len_bytes : model->size;
}

static void invent(struct model *model, const char *name)
{
    (void)snprintf(model->path, sizeof(model->path), "/%s%llu", name,
                   (unsigned long long)work_value());
    memset(model->bytes, 0, sizeof(model->bytes));
    model->size = 0;
    scribble(model, 0, 1 + (uint32_t)work_draw(FILE_MAX_BYTES));
}

/* TOO_LATE: a write failed with an unknown outcome, and its chunk was coded before the retry. */
static bool changed(enum gfs_err err, const char *what)
{
    sim_trace("races: %s %s: %s", what, race.file.path, gfs_err_name(err));
    race.is_uncertain |= err == GFS_ERR_TOO_LATE || !work_sessions_ok(err, what);
    return err == GFS_OK;
}

/* Wrong bytes fail the seed. */
static enum gfs_err compare(const struct model *model, struct gfs_file **file)
{
    static uint8_t bytes[FILE_MAX_BYTES + 1];
    size_t len = 0;
    enum gfs_err err =
        *file != NULL ? GFS_OK : gfs_open(race.other, model->path, GFS_OPEN_READ, NULL, file);

    if (err == GFS_OK) {
        err = gfs_pread(*file, 0, bytes, sizeof(bytes), &len);
    }
    if (err == GFS_OK && (len != model->size || memcmp(bytes, model->bytes, len) != 0)) {
        size_t at = 0;

        while (at < len && bytes[at] == model->bytes[at]) {
            at++;
        }
        sim_fail("races: %s has %zu bytes of %u, and the first wrong one at %zu", model->path, len,
                 model->size, at);
    }
    return err;
}

static void expect_through(const struct model *model, struct gfs_file **file)
{
    uint64_t until_us = sim->now_us + READ_MAX_US;

    while (model->path[0] != '\0' && !work_sessions_ok(compare(model, file), "races: read")) {
        if (sim->now_us > until_us) {
            sim_fail("races: %s cannot be read: %s", model->path, gfs_last_error());
        }
        sim_sleep_us(STEP_US);
    }
}

static void expect(const struct model *model)
{
    struct gfs_file *file = NULL;

    expect_through(model, &file);
    gfs_abandon(file);
}

static void close_reader(void)
{
    gfs_abandon(race.reader);
    race.reader = NULL;
}

static void discard(struct model *model)
{
    while (model->path[0] != '\0' && work_is_transient(gfs_unlink_now(race.fs, model->path))) {
        sim_sleep_us(STEP_US);
    }
    model->path[0] = '\0';
}

static enum gfs_err put(struct gfs *fs, const struct model *model, int flags)
{
    const struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;
    enum gfs_err err =
        gfs_open(fs, model->path, GFS_OPEN_WRITE | GFS_OPEN_CREATE | flags, &create, &file);

    if (err == GFS_OK) {
        err = gfs_write(file, model->bytes, model->size);
    }
    if (err != GFS_OK) {
        gfs_abandon(file);
        return err;
    }
    return gfs_close(file);
}

/* ---- faults ---- */

static struct sim_node *draw_server(void)
{
    return sim_server((uint32_t)work_draw(sim->server_count));
}

static void on_kill(void *node)
{
    if (node != NULL && ((struct sim_node *)node)->up) {
        sim_crash(node, work_draw(2));
    }
}

static void on_start(void *node)
{
    sim_boot(node);
}

void work_races_fault(void *arg)
{
    uint64_t for_us = 1 + work_draw(FAULT_MAX_US);
    struct sim_node *server = draw_server();

    race.faults_end_us = sim->now_us + for_us;
    switch (work_draw(sim->options.no_faults ? 1 : 9)) {
    case 0: /* the conversion lingers */
    case 1:
        server->disk->stall_until_us = sim->now_us + for_us / 4;
        break;
    case 2: /* and so does its journal entry */
        for (uint32_t i = 0; i < sim->master_count; i++) {
            sim_master_at(i)->disk->stall_until_us = sim->now_us + for_us / 4;
        }
        break;
    case 3:
        work_sessions_fault_master(for_us);
        break;
    case 4:
        on_kill(server);
        sim_after(NULL, for_us, "restart", on_start, server);
        break;
    case 5:
        for (uint64_t n = 1 + work_draw(sim->server_count); n > 0; n--) {
            draw_server()->disk->full_until_us = sim->now_us + for_us;
        }
        break;
    case 6: /* its slice is carried out late */
        server->paused_until_us = sim->now_us + for_us;
        break;
    default:
        sim_net_break_one();
        break;
    }
}

static void strike(void)
{
    work_coding_await_builds(CONVERT_US / 2);
    if (work_draw(3) > 0) {
        sim_after(NULL, 0, "fault", work_races_fault, NULL);
    }
}

/* ---- layouts ---- */

/* The file's first chunk, if it has only parts, and all of them are good. NULL otherwise. */
static const struct stripe_set *whole_set(struct sim_node *ret_holders[CODE_PARTS_MAX])
{
    const struct service *service = sim_service_of(sim_master());
    struct inode *inode = NULL;

    if (service == NULL ||
        ns_lookup(service_ns(service), race.file.path, strlen(race.file.path), &inode) != GFS_OK) {
        return NULL;
    }
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, 0);
    if (chunk == NULL || chunk_has_replicas(map, chunk)) {
        return NULL;
    }
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(map, set, i);

        ret_holders[i] = NULL;
        for (uint32_t j = 0; j < sim->server_count; j++) {
            const struct registry_server *server =
                registry_find(service_registry(service), sim_server(j)->server_id);
            enum chunk_location_state state = CHUNK_LOCATION_STALE;

            if (server != NULL && sim_chunkserver_of(sim_server(j)) != NULL &&
                chunk_find_location(map, part, server->slot, &state) &&
                state == CHUNK_LOCATION_OK) {
                ret_holders[i] = sim_server(j);
            }
        }
        if (ret_holders[i] == NULL && part->length_bytes > 0) {
            return NULL;
        }
    }
    return set;
}

/* NULL: the policy, a fault or the file's size did not let it happen. */
static const struct stripe_set *await_coded(struct sim_node *ret_holders[CODE_PARTS_MAX])
{
    for (uint64_t until_us = sim->now_us + CONVERT_US; sim->now_us < until_us;) {
        const struct stripe_set *set = whole_set(ret_holders);

        if (set != NULL && sim->now_us > race.faults_end_us) {
            return set;
        }
        sim_sleep_us(STEP_US);
    }
    return NULL;
}

/* ---- acts ---- */

static void write_main(void *arg)
{
    struct write *write = arg;
    struct gfs_file *file = NULL;

    sim_trace("races: write %u at %u", write->len_bytes, write->offset);
    scribble(&race.file, write->offset, write->len_bytes);
    if (changed(gfs_open(write->fs, race.file.path, GFS_OPEN_WRITE, NULL, &file), "open") &&
        changed(gfs_pwrite(file, write->offset, race.file.bytes + write->offset, write->len_bytes),
                "write")) {
        changed(gfs_close(file), "close");
    } else {
        gfs_abandon(file);
    }
    write->is_running = false;
}

static struct write draw_write(struct gfs *fs, uint32_t from, uint32_t to)
{
    uint32_t offset = from + (uint32_t)work_draw(to - from);
    uint32_t most = work_draw(2) ? WRITE_MAX_BYTES : 5000;

    return (struct write){.fs = fs,
                          .offset = offset,
                          .len_bytes =
                              1 + (uint32_t)work_draw(to - offset < most ? to - offset : most),
                          .is_running = true};
}

static void await_write(const struct write *write)
{
    while (write->is_running) {
        sim_sleep_us(STEP_US / 10);
    }
}

static void overwrite(void)
{
    struct write write = draw_write(race.fs, 0, work_draw(4) ? race.file.size : FILE_MAX_BYTES);

    write_main(&write);
}

static void truncate_to(uint32_t size)
{
    sim_trace("races: truncate from %u to %u", race.file.size, size);
    memset(race.file.bytes + size, 0, FILE_MAX_BYTES - size);
    race.file.size = size;
    close_reader();
    changed(gfs_truncate(race.fs, race.file.path, size), "truncate");
}

static void snapshot(void)
{
    expect(&race.copy);
    discard(&race.copy);
    race.copy = race.file;
    (void)snprintf(race.copy.path, WORK_PATH_BYTES, "/racecopy%llu",
                   (unsigned long long)work_value());
    if (race.is_uncertain ||
        !work_sessions_ok(gfs_snapshot(race.fs, race.file.path, race.copy.path), "snapshot")) {
        race.copy.path[0] = '\0';
    }
}

static void act_overwrite(void)
{
    strike();
    overwrite();
}

/* What was cut must not come back from the parts when the file grows again. */
static void act_truncate(void)
{
    uint32_t was = race.file.size;

    strike();
    truncate_to(1 + (uint32_t)work_draw(was));
    if (race.is_uncertain || work_draw(4) == 0) {
        return;
    }
    if (work_draw(2)) {
        truncate_to(was);
    } else {
        struct write write = draw_write(race.fs, was - 1, was);

        write_main(&write);
    }
}

/* The second one comes while segments are being filled for the first. */
static void act_two_writers(void)
{
    struct sim_node *holders[CODE_PARTS_MAX] = {NULL};
    uint32_t border = 1 + (uint32_t)work_draw(race.file.size < FILE_MAX_BYTES ? race.file.size : 1);

    (void)await_coded(holders);
    for (uint32_t turn = 0; turn < 3 && !race.is_uncertain; turn++) {
        struct write first = draw_write(race.other, 0, border);
        struct write second = draw_write(race.fs, border, FILE_MAX_BYTES);

        sim_spawn(sim_client(0), "writer", write_main, &first);
        work_coding_await_builds(STEP_US / 10);
        if (turn == 1) {
            work_races_fault(NULL);
        }
        if (turn == 2 && work_draw(2)) {
            truncate_to(border);
        } else {
            write_main(&second);
        }
        await_write(&first);
    }
}

/* Of an overlay, after which both files are written. */
static void act_snapshot(void)
{
    strike();
    if (work_draw(2)) {
        overwrite();
    }
    snapshot();
    overwrite();
    if (race.copy.path[0] != '\0' && !race.is_uncertain && work_draw(2)) {
        static struct model swap;

        close_reader();
        swap = race.copy;
        race.copy = race.file;
        race.file = swap;
        overwrite();
    }
}

/* The replicas have bytes beyond the committed length while the chunk is encoded. */
static void act_commit_late(void)
{
    struct sim_node *holders[CODE_PARTS_MAX] = {NULL};
    struct gfs_file *file = NULL;

    truncate_to(1 + (uint32_t)work_draw(FILE_MAX_BYTES / 2));
    const struct write write = draw_write(race.fs, race.file.size, race.file.size + 100000);
    scribble(&race.file, write.offset, write.len_bytes);
    if (changed(gfs_open(race.fs, race.file.path, GFS_OPEN_WRITE, NULL, &file), "open") &&
        changed(gfs_pwrite(file, write.offset, race.file.bytes + write.offset, write.len_bytes),
                "write") &&
        changed(work_stripes_flush(file), "flush")) {
        if (work_draw(2)) {
            strike();
        } else {
            (void)await_coded(holders);
        }
        changed(gfs_sync(file), "sync");
    }
    gfs_abandon(file);
}

static void publish_main(void *arg)
{
    const struct worker worker = {.node = race.mortal};
    struct gfs *fs = work_connect(&worker);

    if (work_sessions_ok(put(fs, &race.atomic, GFS_OPEN_ATOMIC), "publish")) {
        race.is_publishing = false;
    }
    gfs_disconnect(fs);
}

/* Its file is whole or absent. */
static void act_dying_writer(void)
{
    struct gfs_file *file = NULL;

    invent(&race.atomic, "raceatomic");
    race.mortal = race.mortal != NULL ? race.mortal : work_sessions_add_node();
    race.is_publishing = true;
    sim_boot(race.mortal);
    sim_spawn(race.mortal, "publisher", publish_main, NULL);
    work_coding_await_builds(work_draw(STEP_US / 2));
    if (work_draw(2)) {
        work_races_fault(NULL);
        sim_sleep_us(work_draw(STEP_US / 2));
    }
    on_kill(race.mortal);
    sim_boot(race.mortal);
    if (compare(&race.atomic, &file) != GFS_ERR_NOT_FOUND || !race.is_publishing) {
        expect(&race.atomic);
    }
    gfs_abandon(file);
}

/* Any m servers may be down. */
static void act_degraded_read(void)
{
    struct sim_node *holders[CODE_PARTS_MAX] = {NULL};
    struct gfs_file *file = NULL;

    if (race.file.size > 1U << 20) {
        truncate_to(1U << 20);
    }
    const struct stripe_set *set = race.is_uncertain ? NULL : await_coded(holders);
    if (set == NULL) {
        return;
    }
    const struct code code = set->code;
    for (uint32_t i = sim_disk_rots(sim_server(0)->disk); i < code.parity; i++) {
        on_kill(holders[work_draw(code_parts(code))]);
    }
    expect_through(&race.file, work_draw(2) ? &race.reader : &file);
    gfs_abandon(file);
    sim_sleep_us(work_draw(CONVERT_US)); /* repair may begin */
    for (uint32_t i = 0; i < sim->server_count; i++) {
        sim_boot(sim_server(i));
    }
}

/* A parity cell is wrong, with a right CRC of its own. Neither readers nor repair may believe it.
 */
static void act_wrong_parity(void)
{
    struct sim_node *holders[CODE_PARTS_MAX] = {NULL};
    const struct stripe_set *set = await_coded(holders);

    if (set == NULL || set->length_bytes < GFS_BLOCK_SIZE_BYTES || set->references > 1) {
        return;
    }
    const struct chunkmap *map = ns_chunkmap(sim_namespace_of(sim_master()));
    const struct chunk *part = stripe_set_part(map, set, set->code.data);
    if (work_forge(holders[set->code.data], part->handle, part->version, GFS_BLOCK_SIZE_BYTES)) {
        on_kill(holders[0]);
        sim_trace("races: read with wrong parity: %s",
                  gfs_err_name(compare(&race.file, &race.reader)));
        sim_sleep_us(work_draw(CONVERT_US));
        sim_boot(holders[0]);
        (void)compare(&race.file, &race.reader);
    }
    expect(&race.copy);
    discard(&race.copy);
    discard(&race.file);
    race.is_uncertain = true;
}

/* ---- the scene ---- */

static void play_round(void)
{
    static void (*const ACTS[])(void) = {
        act_overwrite,   act_overwrite,    act_truncate,      act_truncate,
        act_two_writers, act_two_writers,  act_snapshot,      act_snapshot,
        act_commit_late, act_dying_writer, act_degraded_read, act_wrong_parity,
    };

    if (race.is_uncertain) {
        close_reader();
        invent(&race.file, "race");
        race.is_uncertain = false;
        changed(put(race.fs, &race.file, work_draw(2) ? GFS_OPEN_ATOMIC : 0), "put");
    } else if (work_draw(3) == 0) {
        (void)work_coding_change(race.fs);
    }
    if (!race.is_uncertain) {
        ACTS[work_draw(sizeof(ACTS) / sizeof(ACTS[0]))]();
    }
    if (!race.is_uncertain) {
        expect_through(&race.file, &race.reader);
    }
}

static void races_main(void *arg)
{
    const struct worker worker = {.node = sim_client(0)};

    race.fs = work_connect(&worker);
    race.other = work_connect(&worker);
    race.is_uncertain = true;
    while (!work_coding_change(race.fs)) {
    }
    for (uint32_t i = 0; i < ROUNDS; i++) {
        play_round();
    }
    if (sim->options.seed % LONG_ONE_IN == 1) {
        work_stripes_play(race.fs);
    }
    sim_sleep_us(FAULT_MAX_US);
    for (uint32_t i = 0; i < sim->server_count; i++) {
        sim_disk_heal(sim_server(i)->disk);
    }
    if (sim_disk_damages(sim_server(0)->disk) > 0) { /* its store may have failed meanwhile */
        on_kill(sim_server(0));
        sim_boot(sim_server(0));
    }
    sim_sleep_us(work_draw(CONVERT_US));
    if (!race.is_uncertain) {
        expect_through(&race.file, &race.reader);
    }
    expect(&race.copy);
    close_reader();
    gfs_disconnect(race.other);
    gfs_disconnect(race.fs);
    race.over = true;
}

bool work_races_are_running(void)
{
    return race.begun && !race.over;
}

bool work_races_are_over(void)
{
    if (!race.begun) {
        sim_spawn(sim_client(0), "races", races_main, NULL);
    }
    race.begun = true;
    return race.over;
}
