/* tree: a drawing of all below a directory, depth first. The depth is bounded by the longest path.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"
#include "gfs_limits.h"

#define TREE_DEPTH_MAX (GFS_PATH_MAX_BYTES / 2)

struct tree_walk {
    const struct ctl *ctl;
    unsigned depth;
    bool last[TREE_DEPTH_MAX]; /* by depth: the entry was its directory's last */
    uint64_t files, directories;
};

static cJSON *tree_json_node(const char *name, const struct gfs_attr *attr)
{
    cJSON *node = out_object();
    out_add_text(node, "name", name);
    out_add(node, "type", cJSON_CreateString(out_type(attr)));
    out_add_u64(node, "size", attr->size_bytes);
    if (attr->type == GFS_TYPE_DIR)
        out_add(node, "children", out_array());
    return node;
}

static void tree_draw(const struct tree_walk *walk, const char *name, const char *path,
                      const struct gfs_attr *attr)
{
    for (unsigned i = 0; i + 1 < walk->depth; i++)
        fputs(walk->last[i] ? "    " : "│   ", stdout);
    if (walk->depth)
        fputs(walk->last[walk->depth - 1] ? "└── " : "├── ", stdout);
    out_name(walk->ctl, name);
    links_print(walk->ctl, path, attr);
    putchar('\n');
}

static enum ctl_exit tree_visit(struct tree_walk *walk, const char *dir_path, cJSON *children);

/* An entry and all below it. children NULL: draw it. */
static enum ctl_exit tree_entry(struct tree_walk *walk, const char *path,
                                const struct gfs_attr *attr, cJSON *children)
{
    cJSON *node = NULL;
    const char *name = walk->depth > 0 ? ctl_basename(path) : path;
    if (attr->type == GFS_TYPE_DIR)
        walk->directories++;
    else
        walk->files++;
    if (children) {
        node = tree_json_node(name, attr);
        out_append(children, node);
    } else {
        tree_draw(walk, name, path, attr);
    }
    if (attr->type != GFS_TYPE_DIR) {
        return CTL_OK;
    }
    return tree_visit(walk, path, node ? cJSON_GetObjectItem(node, "children") : NULL);
}

/* One entry is held back, since the last of a directory is drawn differently. */
static enum ctl_exit tree_visit(struct tree_walk *walk, const char *dir_path, cJSON *children)
{
    struct entries entries = entries_open(walk->ctl->fs, dir_path);
    enum ctl_exit result = CTL_OK;
    if (entries.err == GFS_OK && walk->depth + 1 >= TREE_DEPTH_MAX) {
        result = ctl_fail(walk->ctl, "%s: too deep", dir_path);
    }
    walk->depth++;
    for (bool more = entries_next(&entries); more && result == CTL_OK && !ferror(stdout);) {
        char *held = ctl_escape(entries.path, false);
        const struct gfs_attr held_attr = entries.entry.attr;
        more = entries_next(&entries);
        walk->last[walk->depth - 1] = !more;
        if (entries.err == GFS_OK) {
            result = tree_entry(walk, held, &held_attr, children);
        }
        free(held);
    }
    walk->depth--;
    return ctl_report(walk->ctl, entries_close(&entries)) == CTL_OK ? result : CTL_FAILED;
}

static enum ctl_exit tree_tree(struct ctl *ctl)
{
    const char *path = ctl->args[0];
    struct tree_walk walk = {.ctl = ctl};
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    cJSON *top = ctl->json ? out_array() : NULL;
    enum ctl_exit result = tree_entry(&walk, path, &attr, top);
    if (result == CTL_OK && ctl->json) {
        out_json(cJSON_DetachItemFromArray(top, 0));
    } else if (result == CTL_OK && attr.type == GFS_TYPE_DIR) { /* the top does not count */
        printf("\n%s, %s\n", OUT_COUNT(walk.directories - 1, "directory"),
               OUT_COUNT(walk.files, "file"));
    }
    cJSON_Delete(top);
    return result;
}

COMMAND("tree", "PATH...", "print a directory tree", NULL, "gfsctl tree /films",
        (CTL_WITH(EACH), CTL_WITH(GLOB)), 1, -1, ctl_no_check, tree_tree, BROWSE, 3);
