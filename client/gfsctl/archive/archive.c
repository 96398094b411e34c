#include "archive.h"

#include <stdlib.h>
#include <string.h>

#include "accounts.h"
#include "cipher.h"
#include "client/lib/admin/admin.h"
#include "keys.h"

/* Whether the directory or one above it has the attribute. */
static bool is_marked(const struct tree *tree, const char *name)
{
    char *path = ctl_join(tree->path, "");
    char *value = NULL;
    bool is_found = false;
    for (char *slash; !is_found && (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
        is_found = gfs_getxattr_at(tree->ctl->fs, 0, *path ? path : "/", name, &value, &(size_t){0},
                                   NULL) == GFS_OK;
    }
    gfs_free(value);
    free(path);
    return is_found;
}

static bool open_source(struct run *run, bool is_local)
{
    struct tree *source = &run->source;
    if (!(is_local ? tree_open_local(source, cipher_open) : tree_open_snapshot(source))) {
        return false;
    }
    run->origin = is_local ? ctl_format("archive:%s:%s", source->head->origin, source->inside)
                           : ctl_format("%s:%s", source->cluster, source->path);
    run->is_restore = is_local || is_marked(source, RUN_ORIGIN_XATTR);
    if (entry_xattr(source->top, RUN_INCOMPLETE_XATTR).len > 0 ||
        (!is_local && is_marked(source, RUN_INCOMPLETE_XATTR))) {
        (void)ctl_fail(run->ctl,
                       "warning: the last mirror into %s did not finish, so some files may be "
                       "older or missing",
                       source->path);
    }
    return true;
}

static void print_json(const struct run *run)
{
    const char *path = run->source.store ? run->target.path : run->source.path;
    cJSON *object = tally_json(&run->tally, path, true);
    out_add_u64(object, "s3_keys", run->keys);
    out_json(object);
}

static void print_text(const struct run *run)
{
    char time[OUT_TIME_TEXT_BYTES];
    tally_print(&run->tally, run->is_dry, !run->is_dry);
    if (run->keys > 0) {
        printf("; %s", OUT_COUNT(run->keys, "S3 key"));
    }
    if (run->source.head != NULL) {
        out_time(run->source.head->time_ms, time);
        printf("; backup of %s", time);
    }
    putchar('\n');
}

bool archive_contains(const char *path)
{
    struct tree tree = {.path = path};
    bool is_inside = tree_find_store(&tree) && *tree.inside != '\0';
    tree_close(&tree);
    return is_inside;
}

enum ctl_exit archive_run(struct archive_operand source, struct archive_operand target)
{
    const struct ctl *ctl = source.ctl;
    struct run run = {.ctl = ctl,
                      .source = {.ctl = source.ctl, .path = source.path},
                      .target = {.ctl = target.ctl, .path = target.path},
                      .deletes = ctl_has(ctl, CTL_OPTION_DELETE),
                      .is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN),
                      .compares_all = ctl_has(ctl, CTL_OPTION_BY_CRC)};
    gfs_set_session_name(source.ctl->fs, "gfsctl mirror --archive");
    gfs_set_session_name(target.ctl->fs, "gfsctl mirror --archive");
    bool is_done = keys_read_passphrase(&run) && open_source(&run, source.is_local) &&
                   accounts_load(&run) &&
                   (target.is_local ? to_local_run(&run) : to_cluster_run(&run));
    if (is_done) {
        (ctl->json ? print_json : print_text)(&run);
    }
    is_done = is_done && run.tally.counts[TALLY_FAILED] == 0;
    /* A copy within the cluster would be lost with it. */
    if (is_done && !run.is_dry && !source.is_local &&
        strcmp(run.source.cluster, run.target.cluster) != 0) {
        (void)status_record_backup(ctl->fs, GFS__BACKUP_KIND__BACKUP_ARCHIVE, source.path);
    }
    tree_close(&run.source);
    tree_close(&run.target);
    entry_free(run.accounts);
    free(run.origin);
    free(run.passphrase);
    return is_done ? CTL_OK : CTL_FAILED;
}

enum ctl_exit archive_roll_back(const struct ctl *ctl, const char *snapshot, const char *dir)
{
    struct run run = {.ctl = ctl,
                      .source = {.ctl = ctl, .path = snapshot},
                      .target = {.ctl = ctl, .path = dir},
                      .is_restore = true,
                      .is_rollback = true,
                      .deletes = true,
                      .is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN)};
    gfs_set_session_name(ctl->fs, "gfsctl snapshots rollback");
    bool is_done = tree_open_read_only(&run.source, dir) && to_cluster_run(&run);
    if (is_done) {
        (ctl->json ? print_json : print_text)(&run);
    }
    tree_close(&run.source);
    tree_close(&run.target);
    return is_done && run.tally.counts[TALLY_FAILED] == 0 ? CTL_OK : CTL_FAILED;
}
