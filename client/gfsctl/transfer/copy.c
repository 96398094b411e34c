/* copy: cp within the cluster. The bytes pass through this process; the copy gets its name when it
 * is complete. It has the goal, the chunk size and the permissions of its source. */
#include <stdlib.h>

#include "put_file.h"
#include "transfer.h"

static enum ctl_exit copy_to(struct source *source, const char *path, const struct gfs_attr *old)
{
    const struct ctl *ctl = source->ctl;
    if (old->type && old->inode == source->attr.inode) {
        return ctl_fail(ctl, "%s and %s are the same file", ctl->args[0], path);
    }
    if (old->type == GFS_TYPE_DIR) {
        return ctl_fail(ctl, "%s: is a directory; choose another name", path);
    }
    struct put_target target = put_target_for(source, path, old);
    target.options.goal = source->attr.goal;
    target.options.chunk_size_bytes = source->attr.chunk_size_bytes;
    target.replaces = true;
    target.shows_progress = ctl->shows_progress;
    interrupt_install();
    return put_store(source, &target);
}

enum ctl_exit copy_run(struct ctl *ctl)
{
    struct source source;
    struct gfs_attr old;
    char *target = NULL;
    char *path = links_follow(ctl, ctl->args[0]);
    if (!path || source_open_cluster(ctl, path, &source) != CTL_OK) {
        free(path);
        return CTL_FAILED;
    }
    enum ctl_exit result = ctl_target(ctl, ctl->args[1], ctl_basename(ctl->args[0]), &target, &old);
    if (result == CTL_OK) {
        result = copy_to(&source, target, &old);
    }
    source_close(&source);
    free(target);
    free(path);
    return result;
}
