#include "upkeep.h"

#include <stdlib.h>

#include "worker.h"

enum ctl_exit upkeep_verify(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    if (pair->state->is_primary) {
        return ctl_fail(ctl, "%s is the primary; run this on the standby", dir);
    }
    struct worker *worker = worker_take_over(ctl, pair->state->id);
    if (worker == NULL) {
        return CTL_FAILED;
    }
    cJSON *object = out_object();
    struct archive_comparison result = {.found = ctl->json ? out_add_array(object, "differences")
                                                           : NULL};
    while (!result.is_complete && worker_compare(worker, &result)) {
    }
    worker_free(worker);
    free(result.after);
    out_add_u64(object, "names", result.names);
    if (result.is_complete && ctl->json) {
        out_json(object);
    } else {
        cJSON_Delete(object);
    }
    if (!result.is_complete) {
        return ctl_fail(ctl, "%s: the comparison is not complete", dir);
    }
    if (!ctl->json) {
        printf("%s compared, %s\n", OUT_COUNT(result.names, "name"),
               result.differences > 0 ? OUT_COUNT(result.differences, "difference")
                                      : "no differences");
    }
    return result.differences == 0 ? CTL_OK : CTL_FAILED;
}

enum ctl_exit upkeep_redirect(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    struct worker *worker = worker_take_over(ctl, pair->state->id);
    if (worker == NULL) {
        return CTL_FAILED;
    }
    bool is_done = peer_redirect(&worker->peer, ctl->args[2]) && worker_report(worker, true);
    worker_free(worker);
    return is_done ? CTL_OK : CTL_FAILED;
}
