/* du: sizes of directories with all below them. */
#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <uthash.h>

#include "client/gfsctl/lookup/lookup.h"
#include "client/gfsctl/tree/tree.h"
#include "client/gfsctl/users/users.h"
#include "client/lib/admin/admin.h"
#include "files.h"
#include "gfs_coding.h"

struct du_sum {
    uint64_t size_bytes;
    uint64_t replicated_bytes; /* size times goal */
    int64_t saved_bytes;       /* of that, by erasure coding */
    uint64_t files;
    uint64_t directories;
};

struct du_user {
    uint32_t uid;
    struct du_sum sum;
    UT_hash_handle hh;
};

struct du_walk {
    void *seen; /* the files with several names */
    struct du_user *users;
};

static void du_add(struct du_sum *sum, const struct du_sum *more)
{
    sum->size_bytes += more->size_bytes;
    sum->replicated_bytes += more->replicated_bytes;
    sum->saved_bytes += more->saved_bytes;
    sum->files += more->files;
    sum->directories += more->directories;
}

static void du_add_to_user(struct du_walk *walk, uint32_t uid, const struct du_sum *more)
{
    struct du_user *user = NULL;
    HASH_FIND(hh, walk->users, &uid, sizeof uid, user);
    if (user == NULL) {
        user = ctl_alloc(sizeof *user);
        *user = (struct du_user){.uid = uid};
        HASH_ADD(hh, walk->users, uid, sizeof uid, user);
    }
    du_add(&user->sum, more);
}

static uint64_t du_stored_bytes(const struct du_sum *sum)
{
    return sum->replicated_bytes - (uint64_t)sum->saved_bytes;
}

static void du_add_json(cJSON *object, const struct du_sum *sum)
{
    out_add_u64(object, "size", sum->size_bytes);
    out_add_u64(object, "stored", du_stored_bytes(sum));
    out_add_i64(object, "saved", sum->saved_bytes);
    out_add_u64(object, "files", sum->files);
    out_add_u64(object, "directories", sum->directories);
}

static int du_compare_users(const struct du_user *one, const struct du_user *other)
{
    if (one->sum.size_bytes != other->sum.size_bytes) {
        return one->sum.size_bytes < other->sum.size_bytes ? 1 : -1;
    }
    return one->uid < other->uid ? -1 : 1;
}

static void du_print_users_json(const char *path, const struct du_sum *sum,
                                const struct du_user *users)
{
    cJSON *object = out_object(), *array = out_array();
    for (const struct du_user *user = users; user != NULL; user = user->hh.next) {
        cJSON *row = out_append_object(array);
        out_add_text(row, "user", owner_user(user->uid));
        out_add_u64(row, "uid", user->uid);
        du_add_json(row, &user->sum);
    }
    out_add_text(object, "path", path);
    du_add_json(object, sum);
    out_add(object, "users", array);
    out_json(object);
}

static void du_print_users(const struct ctl *ctl, const char *path, const struct du_sum *sum,
                           struct du_walk *walk)
{
    HASH_SORT(walk->users, du_compare_users);
    if (ctl->json) {
        du_print_users_json(path, sum, walk->users);
        return;
    }
    if (ctl->number <= 1) {
        printf("%-16s %11s %11s %11s %11s  %s\n", "USER", "SIZE", "STORED", "FILES", "DIRECTORIES",
               "PATH");
    }
    for (const struct du_user *user = walk->users; user != NULL; user = user->hh.next) {
        printf("%-16s %11s %11s %11" PRIu64 " %11" PRIu64 "  ", OUT_SAFE(owner_user(user->uid)),
               OUT_SIZE(user->sum.size_bytes), OUT_SIZE(du_stored_bytes(&user->sum)),
               user->sum.files, user->sum.directories);
        out_name_line(ctl, path);
    }
}

/* Only for the operand, and only administrators learn it. */
static struct snapshots_space du_snapshots(const struct ctl *ctl, const char *path)
{
    struct snapshots_space space = {0};
    bool is_known = path == ctl->args[0] && snapshots_call_space(ctl->fs, path, &space) == GFS_OK;
    return is_known ? space : (struct snapshots_space){0};
}

static void du_tell(const struct ctl *ctl, const char *path, const struct du_sum *sum)
{
    char size[OUT_SIZE_TEXT_BYTES];
    bool is_brief = ctl_has(ctl, CTL_OPTION_HUMAN) || ctl_has(ctl, CTL_OPTION_SUM) ||
                    ctl_has(ctl, CTL_OPTION_DEPTH);
    const struct snapshots_space held = sum->directories > 0 && (ctl->json || !is_brief)
                                            ? du_snapshots(ctl, path)
                                            : (struct snapshots_space){0};
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        du_add_json(object, sum);
        out_add_snapshots(object, held.count, held.held_bytes);
        out_json(object);
        return;
    }
    out_size(sum->size_bytes, size);
    if (ctl_has(ctl, CTL_OPTION_HUMAN))
        printf("%s\t", size);
    else if (ctl_has(ctl, CTL_OPTION_SUM) || ctl_has(ctl, CTL_OPTION_DEPTH))
        printf("%" PRIu64 "\t", sum->size_bytes);
    else if (sum->saved_bytes != 0)
        printf("%s in %s and %s, %s with all replicas and parts, %s %s by coding\t", size,
               OUT_COUNT(sum->files, "file"), OUT_COUNT(sum->directories, "directory"),
               OUT_SIZE(du_stored_bytes(sum)), OUT_SIZE((uint64_t)llabs(sum->saved_bytes)),
               sum->saved_bytes > 0 ? "saved" : "added");
    else
        printf("%s in %s and %s, %s with all replicas\t", size, OUT_COUNT(sum->files, "file"),
               OUT_COUNT(sum->directories, "directory"), OUT_SIZE(du_stored_bytes(sum)));
    out_name_line(ctl, path);
    if (held.count > 0) {
        printf("%s more held by %s\t", OUT_SIZE(held.held_bytes),
               OUT_COUNT(held.count, "snapshot"));
        out_name_line(ctl, path);
    }
}

/* Adds up what is at `path`. Directories that are at most `levels` further down get a line of their
 * own, after those in them. The recursion is as deep as the longest path. */
static enum ctl_exit du_visit(const struct ctl *ctl, const char *path, const struct gfs_attr *attr,
                              int64_t levels, struct du_walk *walk, struct du_sum *ret_sum)
{
    struct entries entries = {.dir_path = path};
    const struct gfs_inode_attr *inode = &entries.inode;
    struct du_sum sum = {0};
    enum ctl_exit result = CTL_OK;
    if (attr->type != GFS_TYPE_DIR) {
        *ret_sum = (struct du_sum){attr->size_bytes, attr->size_bytes * attr->goal, 0, 1, 0};
        return CTL_OK;
    }
    entries.err = gfs_opendir_replicas(ctl->fs, path, &entries.dir);
    sum.directories = 1;
    du_add_to_user(walk, attr->uid, &sum);
    while (result == CTL_OK && entries_next(&entries)) {
        if (!S_ISDIR(inode->mode) && inode->nlink > 1 &&
            seen_before(&walk->seen, &inode->inode, sizeof inode->inode)) {
            continue;
        }
        struct du_sum below = {0};
        result = du_visit(ctl, entries.path, &entries.entry.attr, levels - 1, walk, &below);
        below.saved_bytes += gfs_dir_saved_bytes(entries.dir);
        du_add(&sum, &below);
        if (entries.entry.attr.type != GFS_TYPE_DIR) {
            du_add_to_user(walk, entries.entry.attr.uid, &below);
        }
    }
    if (ctl_report(ctl, entries_close(&entries)) != CTL_OK) {
        result = CTL_FAILED;
    }
    if (result == CTL_OK && levels >= 0)
        du_tell(ctl, path, &sum);
    *ret_sum = sum;
    return result;
}

/* For a file that was named itself. Its layout is hidden from users who may not read it. */
static enum ctl_exit du_add_saved(const struct ctl *ctl, const char *path,
                                  const struct gfs_attr *attr, struct du_sum *sum)
{
    struct gfs_layout *layouts = NULL;
    size_t count = 0;
    enum gfs_err err = attr->chunk_count > 0
                           ? gfs_layouts(ctl->fs, path, &layouts, sizeof *layouts, &count)
                           : GFS_OK;
    for (size_t i = 0; i < count; i++) {
        if (layouts[i].part_count > 0) {
            sum->saved_bytes += (int64_t)layouts[i].chunk.length_bytes * attr->goal -
                                (int64_t)layouts[i].stored_bytes;
        }
    }
    gfs_free(layouts);
    return err == GFS_OK || err == GFS_ERR_ACCESS ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
}

static enum ctl_exit du_check(struct ctl *ctl)
{
    if (ctl->depth > INT32_MAX)
        return ctl_usage(ctl, "--max-depth is larger than the depth of any path");
    if (ctl_has(ctl, CTL_OPTION_BY_USER) && ctl->depth > 0) {
        return ctl_usage(ctl,
                         "--by-user has no --max-depth; name the directories, as in '/home/*'");
    }
    return ctl_has(ctl, CTL_OPTION_SUM) && ctl->depth > 0
               ? ctl_usage(ctl, "-s is the same as --max-depth 0; give one of them")
               : CTL_OK;
}

static enum ctl_exit du_run(struct ctl *ctl)
{
    const char *path = ctl->args[0];
    struct gfs_attr attr;
    struct du_sum sum;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    struct du_walk walk = {0};
    bool by_user = ctl_has(ctl, CTL_OPTION_BY_USER);
    enum ctl_exit result =
        du_visit(ctl, path, &attr, by_user ? -1 : (int64_t)ctl->depth, &walk, &sum);
    if (result == CTL_OK && attr.type != GFS_TYPE_DIR) {
        result = du_add_saved(ctl, path, &attr, &sum);
        du_add_to_user(&walk, attr.uid, &sum);
    }
    if (result == CTL_OK && by_user) {
        du_print_users(ctl, path, &sum, &walk);
    } else if (result == CTL_OK && attr.type != GFS_TYPE_DIR) {
        du_tell(ctl, path, &sum);
    }
    tdestroy(walk.seen, free);
    HASH_FREE_ALL(walk.users);
    return result;
}

COMMAND(
    "du", "[-sh] [--max-depth N] [--by-user] [PATH...]", "show the total size of directory trees",
    "PATH defaults to /, or to the working directory. Without options it prints a summary. With "
    "-s, -h or -d it prints lines as du(1) does: the size (in bytes unless -h is given), a tab and "
    "the path. These sizes exclude replicas; the member `stored` of --json includes them.",
    "gfsctl du /films\n"
    "gfsctl du -sh '/home/*'\n"
    "gfsctl du --by-user /home\n"
    "gfsctl du --max-depth 1 / | sort -n",
    (CTL_WITH(SUM), CTL_WITH(HUMAN), CTL_WITH(DEPTH), CTL_WITH(BY_USER), CTL_WITH(EACH),
     CTL_WITH(GLOB)),
    0, -1, du_check, du_run, BROWSE, 5);
