/* The clients and the faults of the scene with sessions. See work_sessions.h. */
#include "work_sessions.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "master/core/service/core.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "sim_fault.h"

#define CLIENTS      3U
#define LOCKERS      2U /* threads of a client */
#define PLAY_US      (30 * SIM_S)
#define FAULT_MAX_US (6 * SIM_S)
#define END_US       (60 * SIM_S)
#define STEP_US      (200 * SIM_MS)

struct player {
    struct session_client client;
    uint32_t threads;
    bool is_over;
};

static struct {
    struct player players[CLIENTS];
    uint64_t end_us;
    uint64_t timeout_us; /* of a session */
    uint64_t delayed_until_us;
    bool breaks_connections;
} play;

bool work_sessions_last(void)
{
    return sim->now_us < play.end_us;
}

bool work_sessions_ok(enum gfs_err err, const char *what)
{
    if (err == GFS_OK) {
        return true;
    }
    sim_trace("sessions: %s: %s (%s)", what, gfs_err_name(err), gfs_last_error());
    /* UNSUPPORTED: the leader has not heard yet that all masters read the new format. */
    if (!work_is_transient(err) && err != GFS_ERR_SESSION_EXPIRED && err != GFS_ERR_RECLAIM &&
        (err != GFS_ERR_UNSUPPORTED || sim->master_count == 1)) {
        sim_fail("%s says %s: %s", what, gfs_err_name(err), gfs_last_error());
    }
    sim_sleep_us(STEP_US);
    return false;
}

/* ---- clients ------------------------------------------------------------------------------- */

static void locker_main(void *arg)
{
    struct player *player = arg;
    work_locks_run(&player->client);
    player->threads--;
}

static void client_main(void *arg)
{
    struct player *player = arg;
    const struct worker worker = {.node = player->client.node};
    player->client.fs = work_connect(&worker);
    player->client.observer = work_connect(&worker);
    player->threads = LOCKERS;
    for (uint32_t i = 0; i < LOCKERS; i++) {
        sim_spawn(player->client.node, "locker", locker_main, player);
    }
    work_links_run(&player->client);
    while (player->threads > 0) {
        sim_sleep_us(STEP_US);
    }
    gfs_disconnect(player->client.observer);
    gfs_disconnect(player->client.fs);
    player->is_over = true;
}

static void start_client(void *arg)
{
    struct player *player = arg;
    sim_boot(player->client.node);
    sim_spawn(player->client.node, "client", client_main, player);
}

struct sim_node *work_sessions_add_node(void)
{
    const struct sim_node *like = sim_client(0);
    assert(sim->client_count < SIM_CLIENTS_MAX);
    struct sim_node *node = &sim->nodes[sim->node_count];
    *node = (struct sim_node){.role = SIM_CLIENT,
                              .index = sim->node_count++,
                              .number = sim->client_count++,
                              .random_state = sim_random(SIM_STREAM_PLAN)};
    snprintf(node->name, sizeof(node->name), "c%u", (uint8_t)node->number);
    snprintf(node->ip, sizeof(node->ip), "10.0.2.%u", (uint8_t)(node->number + 1));
    snprintf(node->rack, sizeof(node->rack), "%s", like->rack);
    for (uint32_t i = 0; i < sim->node_count; i++) {
        sim->links[i][node->index] = sim->links[node->index][i] = sim->links[0][like->index];
    }
    return node;
}

/* ---- faults -------------------------------------------------------------------------------- */

static void restart(void *arg)
{
    sim_boot(arg);
}

void work_sessions_cut_off(const struct sim_node *node, bool from_servers, uint64_t for_us)
{
    sim_trace("fault: %s is cut off from the masters%s for %llu ms", node->name,
              from_servers ? " and servers" : "", (unsigned long long)(for_us / SIM_MS));
    for (uint32_t i = 0; i < sim->master_count + (from_servers ? sim->server_count : 0); i++) {
        if (i != node->index) {
            sim_fault_cut(node->index, i, for_us);
        }
    }
}

static void pause_node(struct sim_node *node, uint64_t for_us)
{
    sim_trace("fault: %s stands still for %llu ms", node->name,
              (unsigned long long)(for_us / SIM_MS));
    node->paused_until_us = node->up ? sim->now_us + for_us : 0;
}

void work_sessions_fault_master(uint64_t for_us)
{
    struct sim_node *master = sim_master();
    uint64_t kind = work_draw(sim->master_count > 1 ? 7 : 4);
    if (!master->up) {
        return;
    }
    if (kind < 2) {
        sim_crash(master, kind == 0);
        sim_after(NULL, work_draw(500 * SIM_MS), "restart", restart, master);
    } else if (kind == 2) {
        sim_leave(master);
    } else if (kind == 3) {
        pause_node(master, for_us / 2);
    } else if (kind == 4) {
        work_sessions_cut_off(master, false, for_us);
    } else {
        sim_hand_over(master);
    }
}

static void fault_client(uint64_t for_us)
{
    struct player *player = &play.players[work_draw(CLIENTS)];
    struct sim_node *node = player->client.node;
    uint64_t kind = work_draw(6);
    if (!node->up) {
        return;
    }
    if (kind == 0) {
        sim_crash(node, work_draw(2));
        sim_after(NULL, for_us, "restart", start_client, player);
    } else if (kind == 1) {
        pause_node(node, for_us);
    } else {
        work_sessions_cut_off(node, kind > 2, for_us);
    }
}

static void restart_master(void *arg)
{
    struct sim_node *master = sim_master();
    if (master->up) {
        sim_crash(master, false);
        sim_boot(master);
    }
}

void work_sessions_delay(const struct session_client *client)
{
    if (sim->options.no_faults || sim->now_us < play.delayed_until_us) {
        return;
    }
    uint64_t for_us = play.timeout_us + 200 * SIM_MS + work_draw(SIM_S);
    play.delayed_until_us = sim->now_us + for_us;
    work_sessions_cut_off(client->node, true, for_us);
    if (work_draw(2)) {
        sim_after(NULL, 0, "restart", restart_master, NULL);
    }
}

static void on_fault(void *arg)
{
    if (!work_sessions_last()) {
        return;
    }
    uint64_t for_us = work_draw(3) > 0 ? play.timeout_us + work_draw(FAULT_MAX_US - play.timeout_us)
                                       : work_draw(play.timeout_us);
    uint64_t kind = work_draw(10);
    if (kind < 6) {
        fault_client(for_us);
    }
    if (kind >= 5 && kind < 9) {
        work_sessions_fault_master(for_us);
    } else if (kind == 9) {
        work_sessions_cut_off(sim_server((uint32_t)work_draw(sim->server_count)), false, for_us);
    }
    for (uint64_t i = play.breaks_connections ? work_draw(8) : 0; i > 0; i--) {
        sim_net_break_one();
    }
    sim_after(NULL, work_draw(6 * SIM_S), "fault", on_fault, NULL);
}

/* ---- the scene ----------------------------------------------------------------------------- */

static bool clients_are_over(void)
{
    for (uint32_t i = 0; i < CLIENTS; i++) {
        if (!play.players[i].is_over) {
            return false;
        }
    }
    return true;
}

static bool sessions_are_gone(void)
{
    const struct service *service = sim_service_of(sim_master());
    return service != NULL && sessions_counters(service_sessions(service))->sessions == 0;
}

static void wait_until(bool (*condition)(void), const char *otherwise)
{
    while (!condition()) {
        if (sim->now_us > play.end_us + END_US) {
            sim_fail("%s, long after the last fault", otherwise);
        }
        sim_sleep_us(STEP_US);
    }
}

static bool prepare(struct gfs *fs)
{
    char timeout[24];
    struct gfs_option_change change;
    play.timeout_us = (1000 + work_draw(3000)) * SIM_MS;
    snprintf(timeout, sizeof(timeout), "%llu", (unsigned long long)(play.timeout_us / SIM_MS));
    if (sim->options.seed % 2 == 1) { /* narrow scopes, as among many sessions */
        (void)work_sessions_ok(gfs_set_option(fs, "session_renewals_per_s", "1", &change), "set");
    }
    return work_sessions_ok(gfs_set_option(fs, "session_timeout_ms", timeout, &change), "set") &&
           work_sessions_ok(gfs_mkdir(fs, SESSIONS_DIR, 0, true), "mkdir") &&
           work_locks_prepare(fs);
}

void work_sessions_play(struct gfs *fs)
{
    if (sim->client_count + CLIENTS > SIM_CLIENTS_MAX || !prepare(fs)) {
        return;
    }
    play.end_us = sim->now_us + PLAY_US;
    play.breaks_connections = work_draw(3) == 0;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        play.players[i].client.node = work_sessions_add_node();
        play.players[i].client.breaks_connections = play.breaks_connections;
        sim_after(NULL, 0, "start", start_client, &play.players[i]);
    }
    if (!sim->options.no_faults) {
        sim_after(NULL, work_draw(2 * SIM_S), "fault", on_fault, NULL);
    }
    sim_sleep_us(PLAY_US);
    wait_until(clients_are_over, "a client with a session hangs");
    wait_until(sessions_are_gone, "a session without a client is still there");
    work_locks_check_end(fs);
    work_links_check_end(fs);
}
