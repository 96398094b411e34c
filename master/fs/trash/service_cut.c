/* The tree's upkeep, in slices that resume after a restart: the tails of long truncated files,
 * removed trees, changed goals and abandoned anonymous files. */
#include <stdlib.h>

#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"

#define REAP_SLICE      1000u
#define ANONYMOUS_SLICE 100u

struct cut_work {
    struct service_work work;
    struct service *service;
};

static void stop(struct service_work *work)
{
    service_work_end(((struct cut_work *)work)->service, work);
    free(work);
}

static void slice(struct service_work *work)
{
    struct service *service = ((struct cut_work *)work)->service;
    enum gfs_err err = ns_cut_run(service_ns(service), service_wall_ms(), service_changes(service));
    service_save_if_changed(service);
    if (err != GFS_OK || !ns_is_cutting(service_ns(service))) {
        stop(work); /* done, or out of memory: the next tick retries */
    }
}

/* Starts releasing the chunks that truncations cut off, if any are left. */
static void service_cut(struct service *service)
{
    bool is_due = ns_is_cutting(service_ns(service)) && service_work_count(service, slice) == 0;
    struct cut_work *cut = is_due ? malloc(sizeof(*cut)) : NULL;
    if (cut != NULL) {
        *cut = (struct cut_work){{.slice = slice, .stop = stop}, service};
        service_work_begin(service, &cut->work);
    }
}

/* ---- files nobody wants -------------------------------------------------------------------- */

static void drop_anonymous(struct service *service)
{
    int64_t now_ms = ns_uptime_ms(service_ns(service));
    int64_t ttl_ms = (int64_t)service_options(service)->anonymous_ttl_s * 1000;
    for (uint32_t i = 0; i < ANONYMOUS_SLICE; i++) {
        int64_t seen_ms;
        struct inode *inode = ns_anonymous_oldest(service_ns(service), &seen_ms);
        if (inode == NULL || now_ms - seen_ms < ttl_ms || journal_full(service_journal(service))) {
            return;
        }
        if (ns_is_held(inode) || sessions_in_grace(service_sessions(service))) {
            ns_anonymous_touch(service_ns(service), inode, now_ms);
            continue;
        }
        service_event(service, EVENT_ANONYMOUS_FILE_DROPPED, "inode=%llu",
                      (unsigned long long)inode_id(inode));
        enum gfs_err err =
            ns_abandon(service_ns(service), inode, service_wall_ms(), service_changes(service));
        if (err != GFS_OK) {
            service_end_change(service);
            return;
        }
        service_save(service);
    }
}

static void sweep_goals(struct service *service)
{
    if (service_is_outdated(service) || journal_full(service_journal(service))) {
        return;
    }
    ns_goal_sweep(service_ns(service), service_changes(service));
    service_save_if_changed(service);
}

static void reap(struct service *service)
{
    if (journal_full(service_journal(service))) {
        return;
    }
    (void)ns_reap(service_ns(service), REAP_SLICE, service_wall_ms(), service_changes(service));
    service_save_if_changed(service);
}

static void maintain(struct service *service)
{
    reap(service);
    service_cut(service);
    sweep_goals(service);
    drop_anonymous(service);
}

const struct master_module tree_module = {.maintain = maintain};
