/* master_end: how a master ends. Floor 7. See master.h. */
#include "master.h"

#include "common/kv/kv.h"
#include "common/token/token.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/shadow/shadow.h"

#define LEAVE_MAX_MS       3000u
#define LEAVE_HAND_OVER_MS 1000u
#define LEAVE_STEP_MS      10u

static void stop(struct master *master)
{
    master->stopping = true;
    shadow_stop(master->shadow);
    if (master->service != NULL) {
        service_stop(master->service);
    }
}

static void on_leave(struct loop_timer *timer)
{
    struct master *master = container_of(timer, struct master, leave.step);
    struct master_leave *leave = &master->leave;
    uint64_t now_ms = loop_now_ms();
    if (!leave->stopped &&
        (!group_hands_over(master->group) || now_ms >= leave->hand_over_until_ms)) {
        leave->stopped = true;
        stop(master); /* requests are answered STOPPING from now on */
    }
    bool is_idle = master->service == NULL || service_is_idle(master->service);
    if ((leave->stopped && is_idle) || now_ms >= leave->until_ms) {
        master->events.on_left(master->events.arg);
        return;
    }
    loop_timer_arm(timer, LEAVE_STEP_MS);
}

enum gfs_err master_leave(struct master *master)
{
    struct master_leave *leave = &master->leave;
    if (leave->begun) {
        return GFS_OK;
    }
    enum gfs_err err = loop_timer_init(&leave->step, master->loop, on_leave);
    if (err == GFS_OK) {
        leave->begun = true;
        leave->until_ms = loop_now_ms() + LEAVE_MAX_MS;
        leave->hand_over_until_ms = loop_now_ms() + LEAVE_HAND_OVER_MS;
        group_hand_over(master->group);
        loop_timer_arm(&leave->step, 0);
    }
    return err;
}

/* An answer may go from loop to loop several times. */
static void drain_loops(struct master *master)
{
    bool moved = true;
    while (moved) {
        moved = loop_drain(master->loop);
        for (size_t i = 0; i < master->net_count; i++) {
            moved |= loop_drain(master->net[i]);
        }
        moved |= group_drain(master->group);
    }
}

/* First stop all parts: the journal completes its waits, threads and connections end. Then drain
 * the loops. Only then free what tasks may use. The server is freed earlier, so its users check
 * `stopping`. */
void master_release(struct master *master)
{
    master->leave.begun = true; /* a signal may still be dispatched: there is nothing to begin */
    loop_timer_release(&master->leave.step);
    loop_timer_release(&master->resignation.step);
    stop(master);
    group_stop(master->group);
    journal_stop(master->journal);
    group_end(master->group);
    grow_end(&master->grow);
    service_join(master->service);
    rpc_server_free(master->server);
    master->server = NULL;
    drain_loops(master);

    loop_free(master->loop);
    service_free(master->service);
    journal_free(master->journal);
    shadow_free(master->shadow);
    for (size_t i = 0; i < master->net_count; i++) {
        loop_free(master->net[i]);
    }
    group_free(master->group);
    export_log_free(master->export_log);
    lineage_free(master->lineage);
    metadata_release(&master->metadata);
    token_mint_free(master->mint);
    kv_close(master->kv);
}
