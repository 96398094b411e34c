/*
 * How a leader becomes a follower with the same memory. Layer 7. It frees the whole service, as at
 * an exit, and keeps what it had before the election: namespace, locations and chunkservers' slots.
 *
 *   stop the service --> wind down --> group_resigned --> free the service --> ns_demote --> follow
 *
 * The loops keep running, so tasks of the service may be in any mailbox. A *tour* is a task that
 * passes through all of them, and thus comes back after everything that was posted before it.
 *
 * If the service does not wind down in time, the group hands over anyway, and the master restarts.
 */
#include <assert.h>

#include "master.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/shadow/shadow.h"

#define TOUR_PAUSE_MS 1U
/* The first finds the service quiet. The others bring back the calls that were made on connections
 * as they closed, the last tasks of its threads, and what both post in turn. */
#define QUIET_TOURS 4U

static bool is_ending(const struct master *master)
{
    return master->stopping || atomic_load(&master->lost);
}

static void free_service(struct master *master)
{
    uint64_t appended = journal_appended(master->journal);
    journal_stop(master->journal);
    service_free(master->service);
    assert(journal_appended(master->journal) == appended);
    journal_free(master->journal);
    export_log_free(master->export_log);
    lineage_free(master->lineage);
    master->service = NULL;
    master->journal = NULL;
    master->export_log = NULL;
    master->lineage = NULL;
}

static void end_tour(struct master *master)
{
    struct master_resignation *resignation = &master->resignation;
    resignation->quiet_tours =
        service_wind_down(master->service) ? resignation->quiet_tours + 1 : 0;
    if (resignation->quiet_tours == 1) {
        service_join(master->service);
    } else if (resignation->quiet_tours == QUIET_TOURS) {
        log_event(LOG_INFO, "leads_no_more", "action=follows");
        group_resigned(master->group);
        free_service(master);
    }
    loop_timer_arm(&resignation->step, TOUR_PAUSE_MS);
}

static void tour(struct loop_task *task)
{
    struct master *master = container_of(task, struct master, resignation.tour);
    size_t at = master->resignation.toured++;
    if (at < master->net_count) {
        loop_post(master->net[at], task);
    } else if (at == master->net_count) {
        loop_post(group_loop(master->group), task);
    } else if (at == master->net_count + 1) {
        loop_post(master->loop, task);
    } else if (!is_ending(master)) {
        end_tour(master);
    }
}

static void follow(struct master *master)
{
    shadow_resume(master->shadow, master->metadata.ns);
    log_event(LOG_INFO, "standby_ready", "reported_servers=%u ms=%llu",
              atomic_load(&master->reported_servers),
              (unsigned long long)(loop_now_ms() - master->resignation.began_ms));
    loop_timer_release(&master->resignation.step);
    master->resignation = (struct master_resignation){0};
    group_follow_again(master->group);
}

static void on_step(struct loop_timer *timer)
{
    struct master *master = container_of(timer, struct master, resignation.step);
    if (is_ending(master)) {
        return;
    }
    if (master->service != NULL) {
        master->resignation.toured = 0;
        tour(&master->resignation.tour);
    } else if (ns_demote(master->metadata.ns, &master->resignation.demoted)) {
        follow(master);
    } else {
        loop_timer_arm(timer, 0);
    }
}

void master_resign(void *arg)
{
    struct master *master = arg;
    struct master_resignation *resignation = &master->resignation;
    assert(resignation->began_ms == 0);
    if (is_ending(master) || atomic_load(&master->serves) == NULL ||
        loop_timer_init(&resignation->step, master->loop, on_step) != GFS_OK) {
        return;
    }
    resignation->began_ms = loop_now_ms();
    resignation->tour.fn = tour;
    pthread_mutex_lock(&master->serves_lock);
    atomic_store(&master->serves, NULL);
    pthread_mutex_unlock(&master->serves_lock);
    service_stop(master->service);
    on_step(&resignation->step);
}
