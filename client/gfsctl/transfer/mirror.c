/* mirror: makes one tree like another. At least one of them is in a cluster. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/gfsctl/archive/archive.h"
#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "get_file.h"
#include "losses.h"
#include "merge.h"
#include "transfer.h"

#define MIRROR_CLUSTER     "gfs:"
#define MIRROR_ONE_CLUSTER "both are in the cluster; use gfsctl snapshot"

/* The path in the cluster, or NULL: a local one. */
static const char *in_cluster(const char *operand)
{
    size_t len = strlen(MIRROR_CLUSTER);
    return strncmp(operand, MIRROR_CLUSTER, len) == 0 ? operand + len : NULL;
}

/* An unmounted disk looks like an empty directory: --delete must not mirror that. */
static enum ctl_exit check_source(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->to.ctl;
    struct side_entry source, target;
    if (!copies->deletes)
        return CTL_OK;
    if (copies->from.ops->look(&copies->from, from, &source) != CTL_OK ||
        copies->to.ops->look(&copies->to, to, &target) != CTL_OK)
        return CTL_FAILED;
    if (source.kind != SIDE_DIR || target.kind != SIDE_DIR ||
        merge_has_entries(&copies->from, from) || !merge_has_entries(&copies->to, to))
        return CTL_OK;
    return ctl_fail(ctl,
                    "%s: is empty, so --delete would remove everything in %s; if you mean that, "
                    "remove the target itself",
                    from, to);
}

/* A target that ends in a slash is created with its parents, if there is a source. */
static enum ctl_exit make_parents(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->to.ctl;
    struct side_entry source;
    if (copies->is_dry) {
        return CTL_OK;
    }
    enum ctl_exit result = copies->from.ops->look(&copies->from, from, &source);
    if (result != CTL_OK || source.kind != SIDE_DIR) {
        return result;
    }
    char *parent = ctl_escape(to, false);
    parent[ctl_basename(parent) - parent] = '\0';
    if (copies->to.ops == &side_local) {
        result = get_make_dirs(ctl, parent);
    } else {
        result = ctl_report(ctl, gfs_mkdir(ctl->fs, parent, ctl_new_mode(0777), true));
    }
    free(parent);
    return result;
}

static bool is_archive(const struct side *side, const char *dir)
{
    struct side_entry entry;
    struct stat st;
    char *path = ctl_join(dir, ARCHIVE_DIR);
    bool is_there =
        side->ops == &side_local
            ? stat(path, &st) == 0 && S_ISDIR(st.st_mode)
            : side->ops->look(SIDE_SILENT(side), path, &entry) == CTL_OK && entry.kind == SIDE_DIR;
    free(path);
    return is_there;
}

/* As is_archive, but true also for the directory of gfsctl backup --archive. */
static bool holds_archive(const struct side *side, const char *dir)
{
    char *current = ctl_join(dir, ARCHIVE_CURRENT);
    bool is_there = is_archive(side, dir) || is_archive(side, current);
    free(current);
    return is_there;
}

/* Two lists of addresses may lead to one cluster. */
static bool is_one_cluster(struct gfs *fs, struct gfs *other)
{
    struct gfs_server_info *ours = NULL, *theirs = NULL;
    size_t our_count = 0, their_count = 0;
    bool is_same = false;
    if (gfs_servers(fs, &ours, &our_count) == GFS_OK && our_count > 0 &&
        gfs_servers(other, &theirs, &their_count) == GFS_OK) {
        for (size_t i = 0; i < their_count; i++) {
            is_same |= strcmp(ours[0].id, theirs[i].id) == 0;
        }
    }
    gfs_free(ours);
    gfs_free(theirs);
    return is_same;
}

static enum ctl_exit check_plain(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->to.ctl;
    if (copies->from.ops == copies->to.ops && is_one_cluster(ctl->fs, copies->from.ctl->fs)) {
        return ctl_usage(ctl, MIRROR_ONE_CLUSTER);
    }
    if (copies->to.ops == &side_local && is_archive(&copies->to, to) &&
        !is_archive(&copies->from, from)) {
        return ctl_fail(ctl, "%s: is an archive; update it with --archive", to);
    }
    if (copies->to.ops == &side_local && copies->deletes && holds_archive(&copies->to, to) &&
        !holds_archive(&copies->from, from)) {
        return ctl_fail(ctl, "%s: has an archive; update it with gfsctl backup --archive", to);
    }
    if (copies->to.ops == &side_local && archive_contains(to)) {
        return ctl_fail(ctl, "%s: is inside an archive, which only --archive may change", to);
    }
    bool is_inside = copies->from.ops == &side_local && archive_contains(from);
    if (is_inside || (copies->from.ops == &side_local && holds_archive(&copies->from, from))) {
        struct side_entry target;
        if (copies->to.ops->look(&copies->to, to, &target) != CTL_OK) {
            return CTL_FAILED;
        }
        /* An archive shows its directories with this mode, so an earlier plain copy has it too. */
        bool is_plain_copy =
            is_inside ? (target.mode & ACCESSPERMS) == S_IRWXU : holds_archive(&copies->to, to);
        if (copies->deletes && target.kind == SIDE_DIR && merge_has_entries(&copies->to, to) &&
            !is_plain_copy) {
            return ctl_fail(ctl, "%s: is an archive; restore it with --archive", from);
        }
        (void)ctl_fail(ctl, "warning: %s is an archive, and only --archive restores it", from);
    }
    return check_source(copies, from, to);
}

static enum ctl_exit check_recovery(struct copies *copies, const char *to)
{
    const struct ctl *ctl = copies->from.ctl;
    uint64_t id = 0;
    enum ctl_exit result = ctl_report(ctl, status_recovery(ctl->fs, &id));
    struct side_entry target;
    if (id != 0 && (result = copies->to.ops->look(&copies->to, to, &target)) == CTL_OK &&
        target.kind != SIDE_NOTHING) {
        recovery_warn(ctl, to);
        copies->only_adds = true;
    }
    return result;
}

static enum ctl_exit mirror_check(struct ctl *ctl)
{
    bool is_from = in_cluster(ctl->args[0]) != NULL, is_to = in_cluster(ctl->args[1]) != NULL;
    bool archives = ctl_has(ctl, CTL_OPTION_ARCHIVE);
    if (is_from && is_to && !ctl->url_master && !ctl->target_master && !archives)
        return ctl_usage(ctl, MIRROR_ONE_CLUSTER);
    if (!is_from && !is_to)
        return ctl_usage(ctl, "write " MIRROR_CLUSTER "/PATH for the one that is in the cluster");
    if (archives && (!*ctl->args[0] || !*ctl->args[1])) {
        return ctl_usage(ctl, "an operand is empty");
    }
    if (!archives &&
        (ctl_has(ctl, CTL_OPTION_OVERWRITE) || ctl_has(ctl, CTL_OPTION_PASSPHRASE_FILE))) {
        return ctl_usage(ctl, "--force and --passphrase-file need --archive");
    }
    if (ctl_has(ctl, CTL_OPTION_TARGET_CREDENTIAL) && !(is_from && is_to)) {
        return ctl_usage(ctl, "--target-credential needs two clusters; use --credential");
    }
    if (ctl_has(ctl, CTL_OPTION_INCREMENTAL) &&
        (!archives || is_to || !ctl_has(ctl, CTL_OPTION_DELETE))) {
        return ctl_usage(ctl, "--incremental needs --archive, --delete and a local TARGET; for a "
                              "second cluster, see gfsctl replication");
    }
    if (ctl_has(ctl, CTL_OPTION_UPDATE) &&
        (!archives || !is_to || ctl_has(ctl, CTL_OPTION_DELETE))) {
        return ctl_usage(ctl, "--update needs --archive and a TARGET in a cluster, and removes "
                              "nothing; omit --delete");
    }
    if (ctl_has(ctl, CTL_OPTION_KEYS_ONLY) && !(ctl_has(ctl, CTL_OPTION_UPDATE) && is_from)) {
        return ctl_usage(ctl, "--keys-only needs --update and a SOURCE in a cluster");
    }
    ctl->options[CTL_OPTION_OVERWRITE] |= ctl_has(ctl, CTL_OPTION_UPDATE);
    const char *limit = ctl->values[CTL_OPTION_BWLIMIT];
    uint64_t rate = 0;
    enum ctl_exit result = limit ? number_size(ctl, "--bwlimit", limit, INT64_MAX, &rate) : CTL_OK;
    bwlimit_set(rate);
    return result;
}

static enum ctl_exit mirror_between(const struct ctl *ctl, const struct ctl *target_ctl)
{
    const char *from = in_cluster(ctl->args[0]), *to = in_cluster(ctl->args[1]);
    const char *target = to ? to : ctl->args[1];
    char *source_dir = ctl_strip(from ? from : ctl->args[0]), *target_dir = ctl_strip(target);
    struct local_root local = {from ? target_dir : source_dir, -1};
    struct copies copies = {.from = {from ? &side_cluster : &side_local, ctl, from ? NULL : &local},
                            .to = {to ? &side_cluster : &side_local, target_ctl,
                                   to ? NULL : &local},
                            .replaces = true,
                            .deletes = ctl_has(ctl, CTL_OPTION_DELETE),
                            .ignores_time = ctl_has(ctl, CTL_OPTION_BY_CRC),
                            .is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN)};
    const struct merge merge = {.from = source_dir,
                                .to = target_dir,
                                .told = from ? from : to,
                                .copies = &copies};
    bool archives = ctl_has(ctl, CTL_OPTION_ARCHIVE);
    interrupt_install();
    enum ctl_exit result = archives ? CTL_OK : check_plain(&copies, merge.from, merge.to);
    if (result == CTL_OK && from && !archives) {
        result = check_recovery(&copies, merge.to);
    }
    if (result == CTL_OK && ctl_ends_in_slash(target)) {
        result = make_parents(&copies, merge.from, merge.to);
    }
    if (result == CTL_OK && archives) {
        paths_squeeze(source_dir);
        paths_squeeze(target_dir);
        result = archive_run((struct archive_operand){ctl, source_dir, !from},
                             (struct archive_operand){target_ctl, target_dir, !to});
    } else if (result == CTL_OK) {
        if (from) {
            losses_watch(&copies, source_dir);
        }
        result = merge_run(&merge);
    }
    free(source_dir);
    free(target_dir);
    return result;
}

static enum ctl_exit mirror_run(struct ctl *ctl)
{
    ctl->go_on = CTL_GO_ON_TREE;
    if (!in_cluster(ctl->args[0]) || !in_cluster(ctl->args[1])) {
        return mirror_between(ctl, ctl);
    }
    struct ctl target = *ctl;
    target.url_master = ctl->target_master;
    target.names_default_cluster = false;
    if (ctl_has(ctl, CTL_OPTION_TARGET_CREDENTIAL)) {
        target.credential = ctl->values[CTL_OPTION_TARGET_CREDENTIAL];
    }
    enum ctl_exit result = connect_open(&target);
    if (result == CTL_OK) {
        result = mirror_between(ctl, &target);
        gfs_disconnect(target.fs);
    } else if (result == CTL_FAILED && !ctl_has(ctl, CTL_OPTION_TARGET_CREDENTIAL)) {
        (void)ctl_fail(ctl, "if the target's cluster has another CA, give --target-credential");
    }
    return result;
}

COMMAND("mirror", "[--archive] [--delete] [--dry-run] [--checksum] [OPTIONS] SOURCE TARGET",
        "synchronize, back up or restore a directory tree",
        "An operand in a cluster is written gfs:/PATH or gfs://MASTERS/PATH; one may be local. The "
        "contents of SOURCE are copied into TARGET; a TARGET that ends in / is created with its "
        "parents. Files with the same size and time are skipped, unless a chunk has no good "
        "replica. If only the time differs, or the source has a later ctime, SHA-256 digests are "
        "compared before any data is sent. --delete removes files from TARGET that are not in "
        "SOURCE; in the cluster they go to the trash. --delete refuses an empty SOURCE. Repeating "
        "an interrupted command resumes it. It keeps everything that put -r keeps.\n\n"
        "--archive, for administrators, copies one moment, sends only changed blocks, and also "
        "keeps owners, policies, quotas, retentions, bucket settings, object versions and S3 keys.",
        "gfsctl mirror photos gfs:/backup/photos/\n"
        "gfsctl mirror --delete --dry-run photos gfs:/backup/photos\n"
        "gfsctl mirror --checksum gfs:/backup/photos photos\n"
        "gfsctl mirror --archive --delete gfs:/ /var/backups/site\n"
        "gfsctl mirror --archive /var/backups/site/backup gfs://10.0.0.1:7400/restored",
        (CTL_WITH(ARCHIVE), CTL_WITH(PASSPHRASE_FILE), CTL_WITH(TARGET_CREDENTIAL),
         CTL_WITH(INCREMENTAL), CTL_WITH(UPDATE), CTL_WITH(KEYS_ONLY), CTL_WITH(BWLIMIT),
         CTL_WITH(OVERWRITE), CTL_WITH(UNENCRYPTED), CTL_WITH(DELETE), CTL_WITH(DRY_RUN),
         CTL_WITH(BY_CRC)),
        2, 2, mirror_check, mirror_run, COPY, 3, .paths = CTL_PATHS_WITH_SCHEME);
