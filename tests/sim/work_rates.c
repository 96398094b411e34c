/*
 * A scene in which several clients of one user share a rate limit. Together they must get it, and
 * no more; each gets a share; another user is not delayed; and a new leader keeps the limit.
 */
#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "common/rate/rate.h"
#include "sim_int.h"
#include "work_sessions.h"

#define CLIENTS_MAX 4U
#define PHASE_S     8U
#define OTHER_UID   4242U
#define STEP_US     (10 * SIM_MS)

static struct {
    uint64_t per_s;
    uint32_t client_count, running;
    uint64_t done[CLIENTS_MAX];
    bool is_over;
} play;

bool work_rates_set(struct gfs *fs, uint32_t uid, uint64_t requests_per_s, uint64_t bytes_per_s)
{
    struct tenant user;
    tenant_init_user(&user, sim_has_users() ? 1 : uid);
    return work_sessions_ok(gfs_rate_limit_set(fs, GFS_TENANT_USER, user.name, requests_per_s,
                                               bytes_per_s),
                            "limit");
}

static void on_done(void *result, enum gfs_err err)
{
    *(int *)result = (int)err;
}

static enum gfs_err stat_root(struct gfs *fs, const struct gfs_caller *caller)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    int result = -1;
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .caller = caller,
                                  .done = work_draw(2) ? on_done : NULL,
                                  .arg = &result};
    enum gfs_err err = gfs_stat_at(fs, 0, "/", &attr, &call);
    if (err != GFS_OK || call.done == NULL) {
        return err;
    }
    while (result < 0) {
        sim_sleep_us(STEP_US);
    }
    return (enum gfs_err)result;
}

static void client_main(void *done)
{
    const struct worker worker = {.node = sim_client(0)};
    const struct gfs_caller other = {.struct_size = sizeof(other), .uid = OTHER_UID};
    struct gfs *fs = work_connect(&worker);
    while (!play.is_over) {
        *(uint64_t *)done += work_sessions_ok(stat_root(fs, NULL), "a limited stat");
        if (!sim_has_users()) {
            work_sessions_ok(stat_root(fs, &other), "another user's stat");
        }
    }
    gfs_disconnect(fs);
    play.running--;
}

static void check_phase(void)
{
    assert(play.client_count > 0);
    uint64_t total = 0, share = play.per_s * PHASE_S / play.client_count;
    memset(play.done, 0, sizeof(play.done));
    /* The rate is by the master's clock. */
    uint64_t end_us = sim->now_us + sim_global_delay_us(sim_master(), PHASE_S * SIM_S);
    while (sim->now_us < end_us) {
        sim_sleep_us(STEP_US);
    }
    for (uint32_t i = 0; i < play.client_count; i++) {
        total += play.done[i];
        if (play.done[i] < share / 2) {
            sim_fail("a client got %" PRIu64 " requests, its share is %" PRIu64, play.done[i],
                     share);
        }
    }
    /* Each client may have had a request under way. */
    if (total > play.per_s * (PHASE_S + 1) + play.client_count * (rate_slice(play.per_s) + 1)) {
        sim_fail("%" PRIu64 " requests in %u s exceed the limit of %" PRIu64 " a second", total,
                 PHASE_S, play.per_s);
    }
}

static void check_delays(void *arg, const struct gfs_tenant_load *load)
{
    if (load->limit_requests_per_s == 0 && load->delays > 0) {
        sim_fail("user %s has no limit, and was delayed", load->name);
    }
}

void work_rates_play(struct gfs *fs)
{
    play.per_s = 3 + work_draw(12);
    if (!work_rates_set(fs, geteuid(), play.per_s, 0)) {
        return;
    }
    play.running = play.client_count = 2 + (uint32_t)work_draw(CLIENTS_MAX - 1);
    for (uint32_t i = 0; i < play.client_count; i++) {
        sim_spawn(sim_client(0), "limited", client_main, &play.done[i]);
    }
    check_phase();
    if (!sim->options.no_faults) {
        work_sessions_fault_master(work_draw(2 * SIM_S));
        sim_sleep_us(PHASE_S * SIM_S);
        check_phase();
    }
    work_sessions_ok(gfs_tenants(fs, false, check_delays, NULL), "tenants");
    play.is_over = true;
    while (!work_rates_set(fs, geteuid(), 0, 0) || play.running > 0) {
        sim_sleep_us(10 * STEP_US);
    }
}
