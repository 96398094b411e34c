#include "watch.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/base.h"
#include "gfs_watch.h"

#define RETRY_MS 1000

static bool parse_cursor(const struct ctl *ctl, uint64_t *ret_cursor)
{
    const char *text = ctl->values[CTL_OPTION_FROM];
    if (text == NULL) {
        text = ctl_has(ctl, CTL_OPTION_NO_FOLLOW) ? "oldest" : "now";
    }
    *ret_cursor = strcmp(text, "now") == 0 ? GFS_WATCH_NOW : GFS_WATCH_OLDEST;
    return strcmp(text, "now") == 0 || strcmp(text, "oldest") == 0 ||
           (value_parse_count(text, ret_cursor) && *ret_cursor > GFS_WATCH_OLDEST);
}

static enum ctl_exit watch_check(struct ctl *ctl)
{
    if (ctl_has(ctl, CTL_OPTION_PRINT_CURSOR) &&
        (ctl_has(ctl, CTL_OPTION_FROM) || ctl_has(ctl, CTL_OPTION_NO_FOLLOW))) {
        return ctl_usage(ctl, "--print-cursor takes neither --from nor --no-follow");
    }
    return parse_cursor(ctl, &(uint64_t){0})
               ? CTL_OK
               : ctl_usage(ctl, "--from: give the cursor of an event, oldest or now");
}

static void print_change(const struct gfs_change *change)
{
    static const char *const KINDS[] = {"created",       "modified",        "attributes",
                                        "removed",       "moved_from",      "moved_to",
                                        "delete_marker", "version_removed", "disabled"};
    const struct gfs_attr attr = {.type = S_ISDIR(change->format) ? GFS_TYPE_DIR : GFS_TYPE_FILE,
                                  .mode = change->format};
    cJSON *object = out_object();
    out_add_u64(object, "cursor", change->cursor);
    out_add_seconds(object, "time", change->time_ms);
    out_add_text(object, "event",
                 change->kind <= GFS_CHANGE_DISABLED ? KINDS[change->kind] : "other");
    out_add_text(object, "path", change->path);
    out_add_text(object, "type", out_type(&attr));
    out_add_u64(object, "inode", change->inode);
    out_add_u64(object, "size", change->size_bytes);
    out_add_text(object, "user", change->user);
    if (change->etag[0] != '\0') {
        out_add_text(object, "etag", change->etag);
    }
    if (change->version[0] != '\0') {
        out_add_text(object, "version", change->version);
    }
    if (change->is_incomplete) {
        out_add(object, "incomplete", cJSON_CreateTrue());
    }
    out_json(object);
}

static enum ctl_exit watch_run(struct ctl *ctl)
{
    bool follows = !ctl_has(ctl, CTL_OPTION_NO_FOLLOW), has_warned = false;
    struct gfs_watch *watch = NULL;
    uint64_t cursor = 0;
    (void)parse_cursor(ctl, &cursor);
    enum gfs_err err = gfs_watch_open(ctl->fs, ctl->args[0], cursor, &watch);
    enum ctl_exit result = CTL_OK;
    bool prints_cursor = ctl_has(ctl, CTL_OPTION_PRINT_CURSOR);
    if (err == GFS_OK && prints_cursor) {
        printf("%" PRIu64 "\n", gfs_watch_cursor(watch));
    }
    while (err == GFS_OK && result == CTL_OK && !prints_cursor) {
        struct gfs_change change;
        err = gfs_watch_next(watch, follows, &change, sizeof(change));
        bool is_outage = err != GFS_OK && gfs_err_class(err) == GFS_ERR_CLASS_RETRY;
        if (err == GFS_OK) {
            print_change(&change);
            result = out_finish(ctl);
        } else if (follows && (is_outage || err == GFS_ERR_WOULD_BLOCK)) {
            if (is_outage && !has_warned) {
                (void)ctl_fail(ctl, "warning: %s; waiting for the cluster", gfs_last_error());
            }
            out_pause(is_outage ? RETRY_MS : 0);
            err = GFS_OK;
        }
        has_warned = is_outage;
    }
    gfs_watch_close(watch);
    if (err == GFS_OK || err == GFS_ERR_WOULD_BLOCK) {
        return result;
    }
    return ctl_fail_gfs(ctl, err,
                        err == GFS_ERR_EVENTS_OFF
                            ? "an administrator runs gfsctl policy set DIR events=on"
                        : err == GFS_ERR_EVENTS_LOST
                            ? "watch from now, and list the directory again"
                            : NULL);
}

COMMAND("watch", "[--from CURSOR] PATH", "print each change below a directory",
        "Prints one line of JSON for each change, through any interface, that you could see by "
        "listing. The directory needs the policy events=on. To resume without a gap, pass the "
        "cursor of the last line that you have processed. See docs/reference/watch.md.",
        "gfsctl watch /films\n"
        "gfsctl watch --no-follow /films | jq -r .path",
        (CTL_WITH(FROM), CTL_WITH(NO_FOLLOW), CTL_WITH(PRINT_CURSOR)), 1, 1, watch_check, watch_run,
        FOLLOW, 1);
