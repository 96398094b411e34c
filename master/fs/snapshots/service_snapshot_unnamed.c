/*
 * Finished snapshots that get no name: each belongs to a session, and ends with it. In the database
 * such a copy is pending deletion, so a restart or a failover frees it too.
 */
#include <stdlib.h>
#include <utlist.h>

#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "service_snapshot.h"
#include "snapshots.h"

#define UNNAMED_MAX 16U

struct unnamed_snapshot {
    uint64_t session;
    struct ns_snapshot copy;
    struct unnamed_snapshot *next;
};

enum gfs_err snapshot_keep_unnamed(struct service *service, uint64_t session,
                                   struct ns_snapshot *take_copy)
{
    size_t count = 0;
    struct unnamed_snapshot *kept = NULL;
    LL_COUNT(module_snapshots(service)->unnamed, kept, count);
    if (count >= UNNAMED_MAX) {
        return GFS_ERR_BUSY;
    }
    kept = calloc(1, sizeof(*kept));
    if (kept == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    kept->session = session;
    kept->copy = *take_copy;
    *take_copy = (struct ns_snapshot){0};
    LL_APPEND(module_snapshots(service)->unnamed, kept);
    return GFS_OK;
}

const struct ns_snapshot *service_snapshot_of(const struct service *service, uint64_t session)
{
    const struct unnamed_snapshot *kept = NULL;
    LL_SEARCH_SCALAR(module_snapshots(service)->unnamed, kept, session, session);
    return kept != NULL ? &kept->copy : NULL;
}

void service_snapshot_drop_unnamed(struct service *service)
{
    for (struct unnamed_snapshot **at = &module_snapshots(service)->unnamed; *at != NULL;) {
        struct unnamed_snapshot *kept = *at;
        if (!service_is_stopping(service) &&
            sessions_find(service_sessions(service), kept->session) != NULL) {
            at = &kept->next;
            continue;
        }
        *at = kept->next;
        ns_snapshot_release(service_ns(service), &kept->copy);
        free(kept);
    }
}
