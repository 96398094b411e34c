/* QUOTAS: a page of the cluster's quotas, with their use. Layer 6. */
#include <assert.h>
#include <sys/param.h>

#include "master/chunks/placement/placement_module.h"
#include "master/core/service/core.h"
#include "tenant.pb-c.h"

#define PAGE_DIRECTORIES 100U /* they fit into a reply with the longest paths */

struct page {
    struct op *op;
    size_t count;
    Gfs__QuotaUse quotas[2 * PAGE_DIRECTORIES], *list[2 * PAGE_DIRECTORIES];
};

static void add_quota(void *arg, const struct inode *dir, enum limit limit, struct limit_use use,
                      bool *inout_near)
{
    struct page *page = arg;
    assert(page->count < sizeof(page->quotas) / sizeof(page->quotas[0]));
    Gfs__QuotaUse *quota = &page->quotas[page->count];
    gfs__quota_use__init(quota);
    quota->path = service_policy_path(page->op, dir);
    quota->path.len = MIN(quota->path.len, GFS_PATH_MAX_BYTES);
    quota->key = (char *)limit_name(limit);
    quota->used = use.used;
    quota->limit = use.max;
    page->list[page->count++] = quota;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__QuotasRequest *msg = request->msg;
    Gfs__QuotasReply *reply = op->reply;
    struct page *page = op_alloc(op, 1, sizeof(*page));
    if (page == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    page->op = op;
    reply->next = msg->from;
    ns_quotas_visit(request->ns, &reply->next, PAGE_DIRECTORIES, add_quota, page);
    reply->quotas = page->list;
    reply->n_quotas = page->count;
    return GFS_OK;
}

const struct request_type request_quotas = {.flags = REQUEST_STATUS, .apply = apply};
