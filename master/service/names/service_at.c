/* LOOKUP and READDIR of the namespace as it was. */
#include <stdio.h>
#include <time.h>

#include "names.h"

#define AT_PAGE_MAX 256u   /* entries in one reply */
#define AT_LOOK     10000u /* history records read per request */
#define AT_AHEAD_MS 1000   /* allowed skew of the caller's clock */

static void put_time(int64_t time_ms, char *ret_text, size_t text_bytes)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm;
    if (gmtime_r(&seconds, &tm) == NULL ||
        strftime(ret_text, text_bytes, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0) {
        snprintf(ret_text, text_bytes, "%lld ms after 1970", (long long)time_ms);
    }
}

/* A stored time is in the future if it was taken from a clock that was ahead. */
static bool is_future(int64_t time_ms)
{
    return time_ms > service_wall_ms() + AT_AHEAD_MS;
}

/* Checks that the history covers at_ms; if not, op->detail says why. is_proven: the answer does not
 * depend on expired history. */
static enum gfs_err check_time(struct op *op, int64_t at_ms, bool is_proven)
{
    const struct service *service = op->service;
    int64_t keep_ms = (int64_t)service->parts.options->trash_s * 1000;
    int64_t now_ms = service_wall_ms();
    int64_t since_ms;
    char text[40];
    if (is_future(at_ms)) {
        snprintf(op->detail, sizeof(op->detail), "that time is in the future");
        return GFS_ERR_INVAL;
    }
    if (is_proven) {
        return GFS_OK;
    }
    if (!ns_history_begin(service->parts.ns, &since_ms) || keep_ms == 0) {
        snprintf(op->detail, sizeof(op->detail), "no history is kept: option trash-s is 0");
        return GFS_ERR_INVAL;
    }
    if (since_ms < now_ms - keep_ms || is_future(since_ms)) {
        since_ms = now_ms - keep_ms;
    }
    if (at_ms < since_ms) {
        put_time(since_ms + 999, text, sizeof(text));
        snprintf(op->detail, sizeof(op->detail), "history begins at %s", text);
        return GFS_ERR_INVAL;
    }
    return GFS_OK;
}

/* The same for a directory with its own retention time. */
static enum gfs_err check_dir_time(struct op *op, int64_t at_ms, int64_t known_ms)
{
    char text[40];
    if (at_ms >= known_ms || is_future(known_ms)) {
        return GFS_OK;
    }
    put_time(known_ms + 999, text, sizeof(text));
    snprintf(op->detail, sizeof(op->detail),
             "history of that directory begins at %s, because of its trash_s policy", text);
    return GFS_ERR_INVAL;
}

/* lists: the caller also needs all entries of the directory. */
static enum gfs_err resolve(struct op *op, ProtobufCBinaryData path, int64_t at_ms, bool lists,
                            struct inode **ret_inode)
{
    const struct ns_user user = service_user(op->request);
    struct ns_trace trace = {0};
    enum gfs_err found =
        ns_lookup_at(op->service->parts.ns, &user, path.data, path.len, at_ms, &trace, ret_inode);
    enum gfs_err err = check_time(op, at_ms, found == GFS_OK && trace.is_dated && !lists);
    if (err == GFS_OK && found == GFS_ERR_NOT_FOUND) {
        err = check_dir_time(op, at_ms, trace.known_ms);
    }
    return err != GFS_OK ? err : found;
}

void service_lookup_at(struct service *service, struct rpc_request *take_request)
{
    const Gfs__LookupRequest *msg = (const void *)take_request->msg;
    struct op *op = op_new(service, take_request);
    struct inode *inode;
    if (op == NULL) {
        return;
    }
    enum gfs_err err = resolve(op, msg->path, msg->at_ms, false, &inode);
    if (err != GFS_OK) {
        op_fail(op, err, 0, op->detail);
        return;
    }
    op_make_lookup(op, inode);
    op_finish(op);
}

/* A page of the current entries, without those that did not exist at that time. */
static void answer_present(struct op *op, const struct inode *dir, const Gfs__ReaddirRequest *msg)
{
    const struct namespace *ns = op->service->parts.ns;
    struct ns_entry entries[AT_PAGE_MAX];
    size_t count;
    bool more;
    enum gfs_err err = msg->after.len > GFS_NAME_MAX_BYTES
                           ? GFS_ERR_NAME_TOO_LONG
                           : ns_list(ns, dir, msg->after.data, msg->after.len, entries, AT_PAGE_MAX,
                                     &count, &more);
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    struct path_name last = count > 0 ? entries[count - 1].name : (struct path_name){0};
    count = ns_keep_at(ns, msg->at_ms, entries, count);
    Gfs__ReaddirReply *reply = op_make_listing(op, entries, count, more);
    if (reply != NULL) {
        reply->after = op_copy(op, last.data, last.len_bytes);
    }
    op_finish(op);
}

static void answer_past(struct op *op, const struct inode *dir, const Gfs__ReaddirRequest *msg)
{
    struct ns_entry entries[AT_PAGE_MAX];
    struct ns_trash_place place = {msg->seq, msg->ref};
    size_t count;
    bool more;
    const struct ns_user user = service_user(op->request);
    ns_list_past(op->service->parts.ns, &user, dir, msg->at_ms, &place, AT_LOOK, entries,
                 AT_PAGE_MAX, &count, &more);
    Gfs__ReaddirReply *reply = op_make_listing(op, entries, count, more);
    if (reply != NULL) {
        reply->seq = place.seq;
        reply->ref = place.ref;
    }
    op_finish(op);
}

void service_readdir_at(struct service *service, struct rpc_request *take_request)
{
    const Gfs__ReaddirRequest *msg = (const void *)take_request->msg;
    struct op *op = op_new(service, take_request);
    struct inode *dir;
    if (op == NULL) {
        return;
    }
    enum gfs_err err = resolve(op, msg->path, msg->at_ms, true, &dir);
    if (err == GFS_OK) {
        struct inode_attr attr;
        ns_attr(service->parts.ns, dir, &attr);
        const struct ns_user user = service_user(take_request);
        err = attr.type != INODE_DIR
                  ? GFS_ERR_NOT_DIR
                  : ns_access_file(service->parts.ns, &user, inode_id(dir), false);
    }
    if (err == GFS_OK) {
        err = check_dir_time(op, msg->at_ms, ns_dir_known_ms(service->parts.ns, dir));
    }
    if (err != GFS_OK) {
        op_fail(op, err, 0, op->detail);
    } else if (msg->past) {
        answer_past(op, dir, msg);
    } else {
        answer_present(op, dir, msg);
    }
}
