/* Releases the tails of long truncated files in slices; resumes after a restart. */
#include "names.h"

static void stop(struct service_work *work)
{
    struct service *service = (struct service *)((char *)work - offsetof(struct service, cut));
    service_work_end(service, work);
    service->cuts = false;
}

static void slice(struct service_work *work)
{
    struct service *service = (struct service *)((char *)work - offsetof(struct service, cut));
    enum gfs_err err = ns_cut_run(service->parts.ns, service_wall_ms(), &service->changes);
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
    if (err != GFS_OK || !ns_is_cutting(service->parts.ns)) {
        stop(work); /* done, or out of memory: the next tick retries */
    }
}

void service_cut(struct service *service)
{
    if (!service->cuts && ns_is_cutting(service->parts.ns)) {
        service->cuts = true;
        service->cut.slice = slice;
        service->cut.stop = stop;
        service_work_begin(service, &service->cut);
    }
}
