#include "pairs.h"

#define AWAITED_MS 2000U /* twice a client's longest pause between tries */

enum service_pairing service_pairing(const struct service *service, const struct inode *inode)
{
    const struct service_pairs *pairs = module_pairs(service);
    enum service_pairing found = SERVICE_UNPAIRED;
    for (size_t i = 0; inode != NULL && i < pairs->count; i++) {
        const Gfs__PairRecord *record = pairs->list[i].record;
        if (!ns_is_within(service_ns(service), inode, record->dir)) {
            continue;
        }
        if (!record->state->is_primary) {
            return SERVICE_STANDBY;
        }
        found = SERVICE_PRIMARY;
    }
    return found;
}

static bool has_pair_below(const struct service *service, const struct inode *top,
                           bool only_standbys)
{
    const struct service_pairs *pairs = module_pairs(service);
    for (size_t i = 0; top != NULL && i < pairs->count; i++) {
        const Gfs__PairRecord *record = pairs->list[i].record;
        struct inode *dir = NULL;
        if (!(only_standbys && record->state->is_primary) &&
            ns_inode(service_ns(service), record->dir, &dir) == GFS_OK &&
            ns_is_below(service_ns(service), dir, inode_id(top))) {
            return true;
        }
    }
    return false;
}

bool service_holds_pair(const struct service *service, const struct inode *dir)
{
    return has_pair_below(service, dir, false);
}

bool service_holds_standby(const struct service *service, const struct inode *dir)
{
    return has_pair_below(service, dir, true);
}

bool service_has_pair(const struct service *service, uint32_t short_id)
{
    const struct service_pairs *pairs = module_pairs(service);
    for (size_t i = 0; i < pairs->count; i++) {
        if ((uint32_t)pairs->list[i].record->state->id == short_id) {
            return true;
        }
    }
    return false;
}

size_t service_count_standbys(const struct service *service, uint64_t pair)
{
    const struct service_pairs *pairs = module_pairs(service);
    size_t count = 0;
    for (size_t i = 0; i < pairs->count; i++) {
        const Gfs__PairState *state = pairs->list[i].record->state;
        count += !state->is_primary && (pair == 0 || state->id == pair);
    }
    return count;
}

bool service_is_whole_standby(const struct service *service)
{
    struct inode *root = NULL;
    return ns_inode(service_ns(service), NS_ROOT_INODE, &root) == GFS_OK &&
           service_pairing(service, root) == SERVICE_STANDBY;
}

/* A first copy may take days, so it does not hold up the backups of the directories above. */
enum gfs_err service_check_moment(struct op *op, const struct inode *top)
{
    struct service_pairs *pairs = module_pairs(op->service);
    const struct namespace *ns = service_ns(op->service);
    bool is_writer = (op->exemptions & EXEMPT_STANDBY) != 0;
    if (is_writer || ns_is_view(top) || ns_file_format(top) != NS_FORMAT_DIR) {
        return GFS_OK;
    }
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < pairs->count; i++) {
        const Gfs__PairRecord *record = pairs->list[i].record;
        struct inode *dir = NULL;
        if (record->state->applying != 0 && ns_inode(ns, record->dir, &dir) == GFS_OK &&
            (ns_is_within(ns, top, record->dir) ||
             (record->state->is_complete && ns_is_below(ns, dir, inode_id(top))))) {
            pairs->list[i].awaited_ms = loop_now_ms() + AWAITED_MS;
            err =
                op_refuse(op, GFS_ERR_STARTING, "the standby is between two states of its primary");
        }
    }
    return err;
}
