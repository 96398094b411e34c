/* Releases the tails of long truncated files in slices; resumes after a restart. */
#include <stdlib.h>

#include "names.h"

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
    bool is_due = ns_is_cutting(service->parts.ns) && service_work_count(service, slice) == 0;
    struct cut_work *cut = is_due ? malloc(sizeof(*cut)) : NULL;
    if (cut != NULL) {
        *cut = (struct cut_work){{.slice = slice, .stop = stop}, service};
        service_work_begin(service, &cut->work);
    }
}
