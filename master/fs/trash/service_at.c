/* Resolves paths in the namespace as it was, for LOOKUP and READDIR. */
#include <stdio.h>
#include <time.h>

#include "trash.h"

#define AT_AHEAD_MS 1000 /* allowed skew of the caller's clock */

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
    int64_t keep_ms = (int64_t)service_options(service)->trash_s * 1000;
    int64_t now_ms = service_wall_ms();
    int64_t since_ms;
    char text[40];
    if (is_future(at_ms)) {
        return op_refuse(op, GFS_ERR_INVAL, "that time is in the future");
    }
    if (is_proven) {
        return GFS_OK;
    }
    if (!ns_history_begin(service_ns(service), &since_ms) || keep_ms == 0) {
        return op_refuse(op, GFS_ERR_INVAL, "no history is kept: option trash-s is 0");
    }
    if (since_ms < now_ms - keep_ms || is_future(since_ms)) {
        since_ms = now_ms - keep_ms;
    }
    if (at_ms < since_ms) {
        put_time(since_ms + 999, text, sizeof(text));
        return op_refuse(op, GFS_ERR_INVAL, "history begins at %s", text);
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
    return op_refuse(op, GFS_ERR_INVAL,
                     "history of that directory begins at %s, because of its trash_s policy", text);
}

static enum gfs_err check_listing(struct op *op, const struct ns_user *user,
                                  const struct inode *dir, int64_t at_ms)
{
    struct inode_attr attr;
    ns_attr(op->ns, dir, &attr);
    enum gfs_err err =
        attr.type != INODE_DIR ? GFS_ERR_NOT_DIR : ns_access_file(op->ns, user, attr.inode, false);
    return err == GFS_OK ? check_dir_time(op, at_ms, ns_dir_known_ms(op->ns, dir)) : err;
}

enum gfs_err service_lookup_at(struct op *op, const struct ns_address *address, int64_t at_ms,
                               bool lists, struct inode **ret_inode)
{
    const struct ns_user user = service_user(op->request);
    struct ns_trace trace = {0};
    enum gfs_err found =
        ns_lookup_at(service_ns(op->service), &user, address, at_ms, &trace, ret_inode);
    enum gfs_err err = check_time(op, at_ms, found == GFS_OK && trace.is_dated && !lists);
    if (err == GFS_OK && found == GFS_ERR_NOT_FOUND) {
        err = check_dir_time(op, at_ms, trace.known_ms);
    }
    if (err == GFS_OK && found == GFS_ERR_UNSUPPORTED) {
        op_set_detail(op, "symbolic links are not followed in the past");
    }
    err = err != GFS_OK ? err : found;
    return err == GFS_OK && lists ? check_listing(op, &user, *ret_inode, at_ms) : err;
}

enum gfs_err service_find(struct op *op, const struct request *request, struct ns_address address,
                          int64_t at_ms, struct inode **ret_inode)
{
    if (request->historic) {
        return service_lookup_at(op, &address, at_ms, false, ret_inode);
    }
    *ret_inode = request->paths[0].at.inode;
    return request->paths[0].at.err;
}
