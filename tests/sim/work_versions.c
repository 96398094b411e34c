/* The clients and the faults of the scene with versions. See work_versions.h. */
#include "work_versions.h"

#include <stdlib.h>
#include <string.h>

#include "check.h"
#include "sim_fault.h"

#define MACHINES     3U
#define CLIENTS      2U /* of a machine */
#define PLAY_US      (10 * SIM_S)
#define FAULT_MAX_US (3 * SIM_S)
#define END_US       (90 * SIM_S)
#define QUIET_US     (20 * SIM_S)
#define STEP_US      (200 * SIM_MS)
#define HOUR_MS      3600000

struct machine {
    struct sim_node *node;
    uint32_t running; /* clients */
};

static struct machine machines[MACHINES];
struct versions_scene versions_scene;

/* ---- clients ---- */

static void client_main(void *arg)
{
    struct machine *machine = arg;
    const struct worker worker = {.node = machine->node};
    struct versions_client client = {.fs = work_connect(&worker)};
    client.observer = work_connect(&worker);
    work_versions_run(&client);
    gfs_disconnect(client.observer);
    gfs_disconnect(client.fs);
    machine->running--;
}

static void start_machine(void *arg)
{
    struct machine *machine = arg;
    sim_boot(machine->node);
    machine->running = CLIENTS;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        sim_spawn(machine->node, "client", client_main, machine);
    }
}

/* ---- faults ---- */

static void restart(void *arg)
{
    sim_boot(arg);
}

static void end_loss(void *arg)
{
    sim_net_set_loss(0, 0);
}

static void on_fault(void *arg)
{
    if (sim->now_us >= versions_scene.end_us) {
        return;
    }
    struct machine *machine = &machines[work_draw(MACHINES)];
    struct sim_node *server = sim_server((uint32_t)work_draw(sim->server_count));
    uint64_t for_us = work_draw(FAULT_MAX_US);
    uint64_t kind = work_draw(10);
    if (kind < 3) {
        work_sessions_fault_master(for_us);
    } else if (kind < 6) { /* a client repeats a request whose reply is lost */
        sim_net_set_loss((uint32_t)work_draw(20), (uint32_t)work_draw(100));
        sim_after(NULL, for_us, "no loss", end_loss, NULL);
    } else if (kind == 6 && server->up) {
        sim_crash(server, work_draw(2));
        sim_after(NULL, for_us, "restart", restart, server);
    } else if (kind == 7 && machine->node->up && machine->running > 0) {
        sim_crash(machine->node, work_draw(2));
        sim_after(NULL, for_us, "restart", start_machine, machine);
    } else if (kind == 8) {
        work_sessions_cut_off(machine->node, work_draw(2), for_us);
    } else if (kind == 9) {
        sim_master()->wall_offset_ms = (int64_t)work_draw(20000) - 10000;
    }
    sim_after(NULL, work_draw(3 * SIM_S), "fault", on_fault, NULL);
}

/* ---- the scene ---- */

static bool prepare(struct gfs *fs)
{
    struct gfs_option_change change;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    if (!work_sessions_ok(gfs_set_option(fs, "session_timeout_ms", "4000", &change), "set") ||
        !work_sessions_ok(gfs_mkdir(fs, VERSIONS_BUCKET "/" VERSIONS_ARCHIVE, 0, true), "mkdir") ||
        !work_sessions_ok(gfs_mkdir(fs, VERSIONS_OUTSIDE, 0, true), "mkdir") ||
        !work_sessions_ok(gfs_stat_at(fs, 0, VERSIONS_BUCKET, &attr, NULL), "stat")) {
        return false;
    }
    versions_scene.bucket = attr.inode;
    return work_sessions_ok(gfs_setxattr_at(fs, attr.inode, "", BUCKET_VERSIONING_XATTR, "Enabled",
                                            strlen("Enabled"), 0, NULL),
                            "enable versioning");
}

void work_versions_play(struct gfs *fs)
{
    if (sim->client_count + MACHINES > SIM_CLIENTS_MAX || !prepare(fs)) {
        return;
    }
    versions_scene.end_us = sim->now_us + PLAY_US;
    for (uint32_t i = 0; i < sim->master_count; i++) {
        versions_scene.has_wrong_clock |= llabs(sim_master_at(i)->wall_offset_ms) >= HOUR_MS;
    }
    work_versions_draw_changes();
    for (uint32_t i = 0; i < MACHINES; i++) {
        machines[i].node = work_sessions_add_node();
        sim_after(NULL, 0, "start", start_machine, &machines[i]);
    }
    if (!sim->options.no_faults) {
        sim_after(NULL, work_draw(2 * SIM_S), "fault", on_fault, NULL);
    }
    sim_sleep_us(PLAY_US + FAULT_MAX_US);
    for (uint32_t i = 0; i < MACHINES; i++) {
        while (machines[i].running > 0) {
            if (sim->now_us > versions_scene.end_us + END_US) {
                sim_fail("a client of the bucket hangs, long after the last fault");
            }
            sim_sleep_us(STEP_US);
        }
    }
    work_versions_check_end(fs);
    if (!versions_scene.suspends) {
        work_versions_old_play();
    }
    sim_sleep_us(QUIET_US);
    check_namespace();
    check_group_at_end();
}
