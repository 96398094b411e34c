/* Promise: the namespace is what its journal says: loaded anew it is the same. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "check.h"
#include "master/core/service/core.h"
#include "master/fs/image/image.h"
#include "master/fs/inodes/inode.h"
#include "master/fs/inodes/namespace.h"
#include "master/fs/inodes/policy.h"
#include "master/fs/tree/opwindow.h"
#include "master/objects/buckets/buckets.h"

#define TREE_PATH_BYTES 256u

static bool is_same_layout(const struct chunkmap *one, const struct chunk *x,
                           const struct chunkmap *other, const struct chunk *y)
{
    const struct layout a = chunk_layout(one, x), b = chunk_layout(other, y);

    for (uint32_t i = 0; a.first_part == b.first_part && i < code_parts(a.striping.code); i++) {
        if (chunkmap_find(one, a.first_part + i)->version !=
            chunkmap_find(other, b.first_part + i)->version) {
            return false;
        }
    }
    return a.replicas == b.replicas && a.first_part == b.first_part &&
           code_equal(a.striping.code, b.striping.code) &&
           a.striping.length_bytes == b.striping.length_bytes &&
           a.striping.coded_bytes == b.striping.coded_bytes &&
           a.striping.filled == b.striping.filled &&
           chunk_codings(one, x) == chunk_codings(other, y);
}

static void check_same_chunks(struct namespace *one, const struct inode *a, struct namespace *other,
                              const struct inode *b, uint32_t count, const char *path)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct chunk *x = ns_chunk_at(one, a, i), *y = ns_chunk_at(other, b, i);

        if (!x != !y || (x && (x->handle != y->handle || x->version != y->version ||
                               x->length_bytes != y->length_bytes || x->copies != y->copies ||
                               x->references != y->references || x->cuts != y->cuts ||
                               ns_chunk_family(one, x) != ns_chunk_family(other, y) ||
                               !is_same_layout(ns_chunkmap(one), x, ns_chunkmap(other), y))))
            sim_fail("chunk %u of %s is not what the journal says", i, path);
    }
}

static void check_same_policy(struct namespace *one, const struct inode *a, struct namespace *other,
                              const struct inode *b, const char *path)
{
    for (uint32_t key = 0; key < POLICY_KEYS; key++) {
        struct policy_value x = {0}, y = {0};
        bool is_said = ns_policy(one, a, key, &x);

        if (is_said != ns_policy(other, b, key, &y) || x.value != y.value || !x.from != !y.from ||
            (x.from && inode_id(x.from) != inode_id(y.from)))
            sim_fail("the policy of %s is not what the journal says", path);
    }
}

static void check_same_inode(struct namespace *one, struct inode *a, struct namespace *other,
                             struct inode *b, const char *path)
{
    struct inode_attr x, y;

    ns_attr(one, a, &x);
    ns_attr(other, b, &y);
    if (x.inode != y.inode || x.type != y.type || x.length_bytes != y.length_bytes ||
        x.goal != y.goal || x.chunk_size_bytes != y.chunk_size_bytes || x.mtime_ms != y.mtime_ms ||
        x.ctime_ms != y.ctime_ms || x.mode != y.mode || x.chunk_count != y.chunk_count ||
        x.entry_count != y.entry_count || x.change != y.change || x.format != y.format ||
        x.atime_ms != y.atime_ms || x.mtime_extra_ns != y.mtime_extra_ns)
        sim_fail("%s is not what the journal says", path);
    if (x.type == INODE_FILE &&
        version_id_compare(ns_identify(one, a).id, ns_identify(other, b).id) != 0) {
        sim_fail("the version id of %s is not what the journal says", path);
    }
    check_same_policy(one, a, other, b, path);
    check_same_chunks(one, a, other, b, x.chunk_count, path);
}

static void check_same_directory(struct namespace *one, struct inode *a, struct namespace *other,
                                 struct inode *b, const char *path)
{
    struct ns_entry x, y;
    char name[TREE_PATH_BYTES] = "", below[TREE_PATH_BYTES];
    struct inode_attr attr, own;
    size_t count, other_count;
    bool more = true, other_more;

    check_same_inode(one, a, other, b, path);
    ns_attr(one, a, &own);
    while (own.type == INODE_DIR && more) {
        size_t after = strlen(name);

        if (ns_list(one, a, name, after, &x, 1, &count, &more) != GFS_OK ||
            ns_list(other, b, name, after, &y, 1, &other_count, &other_more) != GFS_OK ||
            count != other_count || more != other_more)
            sim_fail("the journal has other names than the namespace, in %s behind %s", path, name);
        if (count == 0)
            break;
        if (x.name.len_bytes != y.name.len_bytes ||
            memcmp(x.name.data, y.name.data, x.name.len_bytes) != 0)
            sim_fail("the journal has other names than the namespace, in %s behind %s", path, name);
        snprintf(name, sizeof(name), "%.*s", (int)x.name.len_bytes, (const char *)x.name.data);
        snprintf(below, sizeof(below), "%.120s/%.120s", path, name);
        ns_attr(one, x.inode, &attr);
        if (attr.type == INODE_DIR)
            check_same_directory(one, x.inode, other, y.inode, below);
        else
            check_same_inode(one, x.inode, other, y.inode, below);
    }
}

/* The trash: the same removals, in the same order, and what they hold. */
static void check_same_trash(struct namespace *one, struct namespace *other)
{
    struct ns_trash_place place = {0}, other_place = {0};
    struct ns_trash_entry x, y;
    size_t count, other_count;
    bool more = true, other_more;
    char path[TREE_PATH_BYTES];

    while (more) {
        if (ns_trash_list(one, "/", 1, &place, SIZE_MAX, &x, 1, &count, &more) != GFS_OK ||
            ns_trash_list(other, "/", 1, &other_place, SIZE_MAX, &y, 1, &other_count,
                          &other_more) != GFS_OK ||
            count != other_count)
            sim_fail("the journal has another number of removals than the trash");
        if (count == 0)
            break;
        snprintf(path, sizeof(path), "%.*s", (int)x.path_bytes, (const char *)x.path);
        if (x.path_bytes != y.path_bytes || memcmp(x.path, y.path, x.path_bytes) != 0 ||
            x.removed_ms != y.removed_ms || x.keep_s != y.keep_s)
            sim_fail("the removal of %s is not what the journal says", path);
        check_same_directory(one, x.inode, other, y.inode, path);
    }
}

void check_same_tree(struct namespace *one, struct namespace *other)
{
    struct inode *a, *b;

    if (ns_lookup(one, "/", 1, &a) != GFS_OK || ns_lookup(other, "/", 1, &b) != GFS_OK)
        sim_fail("there is no root");
    check_same_directory(one, a, other, b, "");
    check_same_trash(one, other);
}

/* Returns the uptime that the journal has. */
static int64_t check_memory(const struct sim_node *master, struct namespace *ns)
{
    struct namespace *loaded;
    struct ns_options options = {.seed = 1,
                                 .goal_default = ns->options.goal_default,
                                 .chunk_size_bytes = 1u << 20};
    struct opwindow *window;
    char detail[IMAGE_DETAIL_BYTES] = "";
    struct ns_counters a, b;
    enum gfs_err err = ns_new(&options, &loaded);

    assert(err == GFS_OK);
    err = opwindow_new(1, &window);
    assert(err == GFS_OK);
    err = image_load(sim_kv_of(master), loaded, window, sim->now_us / SIM_MS, detail, NULL);
    if (err != GFS_OK)
        sim_fail("the journal cannot be loaded: %s %s", gfs_err_name(err), detail);
    ns_counters(ns, &a);
    ns_counters(loaded, &b);
    if (a.files != b.files || a.directories != b.directories || a.chunks != b.chunks ||
        a.length_bytes != b.length_bytes || a.anonymous != b.anonymous)
        sim_fail("the journal counts other files, chunks or bytes than the namespace");
    check_same_tree(ns, loaded);
    check_use(ns);
    check_use(loaded);
    check_snapshots(ns);
    check_snapshots(loaded);
    int64_t uptime_ms = ns_uptime_ms(loaded);
    ns_free(loaded);
    opwindow_free(window);
    return uptime_ms;
}

void check_demoted(const struct sim_node *master, struct namespace *ns)
{
    const struct chunkmap *map = ns_chunkmap(ns);

    if (check_memory(master, ns) < ns_uptime_ms(ns)) {
        sim_fail("%s follows with a later uptime than the journal has", master->name);
    }
    if (map->chunks.used_count != map->live_count) {
        sim_fail("%s follows with released chunks", master->name);
    }
    for (uint32_t ref = 0; (ref = slab_next_used(&ns->inodes, ref + 1)) != 0;) {
        if (inode_at(ns, ref)->held) {
            sim_fail("%s follows with open files", master->name);
        }
    }
}

void check_namespace(void)
{
    for (uint32_t i = 0; i < sim->master_count; i++) {
        struct namespace *ns = sim_memory_of(sim_master_at(i));

        if (ns)
            check_memory(sim_master_at(i), ns);
        else if (sim_master_at(i) == sim_master())
            sim_fail("the master has nothing in memory");
    }
}
