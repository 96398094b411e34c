/* The master names the entries of one directory that may differ. An inode that has lost one name
 * and gained another was renamed, so those two lines wait until the walk has ended. The walk also
 * enters added and removed directories, since either name may be in one. */
#include "diff.h"

#include <search.h>

#include "client/gfsctl/tree/tree.h"
#include "client/lib/admin/admin.h"
#include "gfs_limits.h"

enum side { OLD, NEW, SIDES };

struct name {
    char *path; /* NULL: it has been printed */
    Gfs__Attr attr;
    enum side side;
    bool is_modified; /* of the new side: the master has found more than a rename */
    bool is_same;     /* its change counter may have moved all the same, as by a rollback */
    bool is_implied;  /* by the line of its directory, so it is printed only if it was renamed */
    size_t earlier;   /* the name of this inode and side that waited before it, from 1 */
};

struct diff {
    const struct ctl *ctl;
    const struct gfs_inode_attr *tops;
    struct out_list list;
    struct name *names; /* that only one side has */
    size_t count;
    void *waiting; /* by inode: the last of them for each side, from 1 */
    enum ctl_exit result;
};

struct level {
    struct diff *diff;
    const char *paths[SIDES]; /* NULL: that side lacks the directory */
};

static void print_line(struct diff *diff, char mark, const char *change, bool is_dir,
                       const char *old_path, const char *path)
{
    if (diff->ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "change", change);
        out_add_text(object, "path", path);
        if (old_path != NULL) {
            out_add_text(object, "from", old_path);
        }
        out_add(object, "directory", cJSON_CreateBool(is_dir));
        out_list_add(&diff->list, object);
        return;
    }
    printf("%c\t", mark);
    if (old_path != NULL) {
        out_name(diff->ctl, old_path);
        printf("%s -> ", is_dir ? "/" : "");
    }
    out_name(diff->ctl, path);
    puts(is_dir && !ctl_ends_in_slash(path) ? "/" : "");
}

static bool is_dir(const Gfs__Attr *attr)
{
    return (enum gfs_type)attr->type == GFS_TYPE_DIR;
}

static uint64_t original(const Gfs__Attr *attr)
{
    return attr->inode % (1ULL << GFS_SNAPSHOTS_SHIFT);
}

static bool implies_names(const struct level *level)
{
    return (level->paths[OLD] == NULL || level->paths[NEW] == NULL) &&
           !ctl_has(level->diff->ctl, CTL_OPTION_RECURSIVE);
}

static snapshots_difference_fn visit;

static void compare_dirs(struct level level, uint64_t from, uint64_t to)
{
    const struct ctl *ctl = level.diff->ctl;
    Gfs__SnapshotsDiffRequest msg = GFS__SNAPSHOTS_DIFF_REQUEST__INIT;
    msg.from_inode = from;
    msg.to_inode = to;
    msg.only_from = level.paths[NEW] == NULL;
    msg.only_to = level.paths[OLD] == NULL;
    enum gfs_err err =
        snapshots_call_compare(ctl->fs, level.paths[msg.only_from ? OLD : NEW], msg, visit, &level);
    if (!(err == GFS_ERR_ACCESS && implies_names(&level)) && ctl_report(ctl, err) != CTL_OK) {
        level.diff->result = CTL_FAILED;
    }
}

/* A rename moves the change counter too. A master of release 0.5.0 does not set is_modified. */
static bool differs_beyond_name(const Gfs__Attr *from, const Gfs__Attr *to)
{
    return from->mtime_ms != to->mtime_ms || from->mtime_extra_ns != to->mtime_extra_ns ||
           from->mtime_sets != to->mtime_sets || from->length != to->length ||
           from->mode != to->mode || from->uid != to->uid || from->gid != to->gid;
}

/* Of one inode. Frees both paths. */
static void compare(struct diff *diff, struct name from, struct name to, bool is_renamed)
{
    if (is_renamed) {
        print_line(diff, 'R', "renamed", is_dir(&to.attr), from.path, to.path);
    }
    if (to.is_modified || (is_renamed ? differs_beyond_name(&from.attr, &to.attr)
                                      : from.attr.change != to.attr.change && !to.is_same)) {
        print_line(diff, 'M', "modified", is_dir(&to.attr), NULL, to.path);
    }
    if (is_dir(&to.attr)) {
        compare_dirs((struct level){diff, {from.path, to.path}}, from.attr.inode, to.attr.inode);
    }
    free(from.path);
    free(to.path);
}

static void add_name(struct diff *diff, struct name name)
{
    uint64_t inode = original(&name.attr);
    size_t *last = seen_record(&diff->waiting, &inode, sizeof inode, SIDES * sizeof(size_t));
    enum side other_side = name.side == OLD ? NEW : OLD;
    if (last[other_side] == 0) {
        name.earlier = last[name.side];
        MEMORY_APPEND(diff->names, diff->count, name);
        last[name.side] = diff->count;
        return;
    }
    const struct name other = diff->names[last[other_side] - 1];
    diff->names[last[other_side] - 1].path = NULL;
    last[other_side] = other.earlier;
    compare(diff, name.side == OLD ? name : other, name.side == OLD ? other : name, true);
}

static struct name make_name(const struct level *level, const Gfs__SnapshotsDifference *difference,
                             enum side side)
{
    char *text = ctl_format("%.*s", (int)difference->name.len, (const char *)difference->name.data);
    const struct name name = {.path = ctl_join(level->paths[side], text),
                              .attr = side == OLD ? *difference->from : *difference->to,
                              .side = side,
                              .is_modified = difference->is_modified,
                              .is_same = difference->is_same,
                              .is_implied = implies_names(level)};
    free(text);
    return name;
}

/* Of a directory that only one side has. Frees the path. */
static void list_dir(struct diff *diff, struct name dir)
{
    struct level level = {.diff = diff};
    uint64_t inodes[] = {diff->tops[OLD].inode, diff->tops[NEW].inode};
    level.paths[dir.side] = dir.path;
    inodes[dir.side] = dir.attr.inode;
    compare_dirs(level, inodes[OLD], inodes[NEW]);
    free(dir.path);
}

static bool visit(void *arg, const Gfs__SnapshotsDifference *difference)
{
    const struct level *level = arg;
    struct diff *diff = level->diff;
    const Gfs__Attr *from = difference->from, *to = difference->to;
    bool stays = from != NULL && to != NULL && original(from) == original(to);
    if (stays) {
        compare(diff, make_name(level, difference, OLD), make_name(level, difference, NEW), false);
    }
    if (!stays && from != NULL) {
        add_name(diff, make_name(level, difference, OLD));
    }
    if (!stays && to != NULL) {
        add_name(diff, make_name(level, difference, NEW));
    }
    if (!stays && from != NULL && difference->is_removed) {
        list_dir(diff, make_name(level, difference, OLD));
    }
    if (!stays && to != NULL && difference->is_added) {
        list_dir(diff, make_name(level, difference, NEW));
    }
    return !ctl_is_over(diff->ctl);
}

static bool take_self(void *ret_is_same, const Gfs__SnapshotsDifference *difference)
{
    *(bool *)ret_is_same = difference->name.len == 0 && difference->is_same;
    return false;
}

static bool is_top_modified(const struct diff *diff, const char *dir)
{
    Gfs__SnapshotsDiffRequest msg = GFS__SNAPSHOTS_DIFF_REQUEST__INIT;
    bool is_same = false;
    msg.from_inode = diff->tops[OLD].inode;
    msg.to_inode = diff->tops[NEW].inode;
    msg.only_self = true;
    return diff->tops[OLD].change != diff->tops[NEW].change &&
           (snapshots_call_compare(diff->ctl->fs, dir, msg, take_self, &is_same) != GFS_OK ||
            !is_same);
}

enum ctl_exit diff_print(const struct ctl *ctl, const char *dir,
                         const struct gfs_inode_attr tops[2])
{
    struct diff diff = {.ctl = ctl, .tops = tops};
    if (is_top_modified(&diff, dir)) {
        print_line(&diff, 'M', "modified", true, NULL, dir);
    }
    compare_dirs((struct level){&diff, {dir, dir}}, tops[OLD].inode, tops[NEW].inode);
    for (size_t i = 0; i < diff.count; i++) {
        const struct name *name = &diff.names[i];
        if (name->path != NULL && !name->is_implied) {
            print_line(&diff, name->side == OLD ? '-' : '+',
                       name->side == OLD ? "removed" : "added", is_dir(&name->attr), NULL,
                       name->path);
        }
        free(name->path);
    }
    if (ctl->json) {
        out_list_end(&diff.list);
    }
    free(diff.names);
    tdestroy(diff.waiting, free);
    return ctl_is_over(ctl) ? CTL_FAILED : diff.result;
}
