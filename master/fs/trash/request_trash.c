/* TRASH: a page of the user's own entries in the trash. */
#include <stdlib.h>

#include "master/core/service/core.h"
#include "trash.pb-c.h"

#define TRASH_PAGE_MAX   256u    /* entries in one reply... */
#define TRASH_PAGE_BYTES 400000u /* ...and bytes of their paths */
#define TRASH_LOOK       10000u  /* records in one request */
#define UNTIL_SLACK_MS   60000   /* a listed expiry time may be off by this much */

static void parse(struct request *request)
{
    request->historic = true;
}

/* The wall time from which the entry's retention counts. It differs from the time of the removal
 * after downtime or a step of the clock. */
static int64_t aging_since_ms(const struct ns_trash_entry *entry)
{
    int64_t since_ms = service_wall_ms() - entry->age_ms;
    return llabs(since_ms - entry->removed_ms) < UNTIL_SLACK_MS ? entry->removed_ms : since_ms;
}

static void fill_entry(struct op *op, const struct ns_trash_entry *entry, Gfs__TrashEntry *ret)
{
    uint64_t keep = entry->keep_s != 0 ? entry->keep_s : service_options(op->service)->trash_s;
    ret->path = op_copy(op, entry->path, entry->path_bytes);
    ret->by = op_copy(op, entry->by, entry->by_bytes);
    ret->attr = op_make_attr(op, entry->inode);
    ret->removed_ms = entry->removed_ms;
    ret->until_ms = aging_since_ms(entry) + (int64_t)keep * 1000;
    ret->files = entry->files;
    ret->directories = entry->directories;
    ret->bytes = entry->bytes;
}

static void fill_page(struct op *op, const Gfs__TrashRequest *msg, Gfs__TrashReply *reply,
                      Gfs__TrashEntry **list, size_t max)
{
    struct ns_trash_place place = {msg->seq, msg->ref};
    const struct ns_user user = service_user(op->request);
    size_t bytes = 0;
    size_t look = TRASH_LOOK;
    bool more = true;
    while (op->err == GFS_OK && more && reply->n_entries < max && bytes < TRASH_PAGE_BYTES &&
           look > 0) {
        struct ns_trash_entry entry;
        size_t count;
        struct ns_trash_place before = place;
        op->err = ns_trash_list(service_ns(op->service), msg->path.data, msg->path.len, &place,
                                look, &entry, 1, &count, &more);
        if (op->err != GFS_OK || count == 0) {
            break;
        }
        look -= place.seq - before.seq < look ? (size_t)(place.seq - before.seq) : look;
        if (entry.inner != NULL) {
            look -= msg->path.len / 2 < look ? msg->path.len / 2 : look; /* cost of the path walk */
        }
        if (!ns_owns(service_ns(op->service), &user, entry.inode) ||
            !ns_confine_has_path(user.ids, entry.path, entry.path_bytes) ||
            (entry.inner != NULL && !ns_may_see(service_ns(op->service), &user, entry.inner))) {
            continue;
        }
        bytes += entry.path_bytes;
        fill_entry(op, &entry, list[reply->n_entries++]);
    }
    reply->entries = list;
    reply->more = more;
    reply->seq = place.seq;
    reply->ref = place.ref;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__TrashRequest *msg = request->msg;
    size_t max = msg->limit == 0 || msg->limit > TRASH_PAGE_MAX ? TRASH_PAGE_MAX : msg->limit;
    Gfs__TrashReply *reply = op->reply;
    Gfs__TrashEntry **list = op_make_list(op, &gfs__trash_entry__descriptor, max);
    if (list != NULL) {
        fill_page(op, msg, reply, list, max);
    }
    return GFS_OK;
}

const struct request_type request_trash = {
    .flags = REQUEST_READ_ONLY,
    .parse = parse,
    .apply = apply,
};
