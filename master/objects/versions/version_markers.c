/*
 * Adds delete markers for keys that have lost their files by other means than S3, and makes the
 * files of a directory that has arrived the newest versions. Layer 6.
 *
 * The keys of a tree get theirs in slices, of which the first runs in the request's turn. The queue
 * is in memory. A key that it misses counts as deleted, and its next upload adds the marker.
 */
#include <string.h>
#include <utlist.h>

#include "master/cluster/pairs/pairs.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions.h"
#include "versions_impl.h"

#define TREES_MAX  1024U
#define SLICE_KEYS 250U

/* Both strings are compound keys in the bucket's archive. */
struct unmarked_tree {
    uint64_t bucket;
    uint32_t uid, gid;
    char prefix[COMPOUND_KEY_BYTES];
    char after[COMPOUND_KEY_BYTES];
    struct unmarked_tree *prev, *next;
};

struct service_version_markers {
    struct unmarked_tree *trees; /* the newest first */
    uint32_t count;
};

enum gfs_err version_add_marker(struct service *service, const struct ns_object *object,
                                uint32_t uid, uint32_t gid)
{
    struct ns_version_change change = version_change_of(service, object);
    change.uid = uid;
    change.gid = gid;
    change.keeps_directory = true; /* the file was removed by its name, not by its key */
    struct ns_version_plan plan;
    enum gfs_err err = ns_plan_missing_marker(change.ns, object, change.now_ms, &plan);
    if (err != GFS_OK || plan.count == 0) {
        return err;
    }
    err = version_prepare_name(service, object, &plan.id);
    if (err == GFS_OK) {
        err = ns_plan_apply(&change, &plan);
    }
    service_save(service);
    return err;
}

static bool take_name(void *arg, struct ns_bytes name, const struct inode *file)
{
    char *ret_name = arg;
    assert(name.len_bytes < COMPOUND_KEY_BYTES);
    memcpy(ret_name, name.data, name.len_bytes);
    ret_name[name.len_bytes] = '\0';
    return false;
}

/* A file that has come with a directory may have an older id, or a second null one. If it is locked
 * or has other keys, its next change sees to that, which first keeps the id that it has. */
static enum gfs_err catch_up(struct service *service, const struct ns_object *object,
                             const struct unmarked_tree *tree)
{
    const struct namespace *ns = service_ns(service);
    const struct inode *file = ns_version_current(ns, object).file;
    if (file == NULL) {
        return version_add_marker(service, object, tree->uid, tree->gid);
    }
    return ns_has_links(ns, file) || service_is_retained(ns, file)
               ? GFS_OK
               : version_order(service, object, false);
}

/* Visits the tree's next key. BUSY: later. Any other error ends the tree, NOT_FOUND at its end. */
static enum gfs_err mark_next(struct service *service, struct unmarked_tree *tree)
{
    struct namespace *ns = service_ns(service);
    struct inode *bucket = NULL;
    struct ns_object object;
    if (journal_full(service_journal(service))) {
        return GFS_ERR_BUSY;
    }
    if (ns_inode(ns, tree->bucket, &bucket) != GFS_OK ||
        ns_versioned_bucket(ns, bucket) != bucket ||
        service_pairing(service, bucket) == SERVICE_STANDBY ||
        ns_rollback_covers(ns, tree->bucket)) {
        return GFS_ERR_NOT_FOUND;
    }
    char name[COMPOUND_KEY_BYTES] = "";
    const struct ns_key_query query = {
        .prefix = {(const uint8_t *)tree->prefix, strlen(tree->prefix)},
        .after = {(const uint8_t *)tree->after, strlen(tree->after)},
        .steps_max = UINT32_MAX,
        .each = take_name,
        .arg = name,
    };
    struct ns_version_name archive;
    struct ns_key_position end;
    ns_archive_resolve(ns, bucket, &archive);
    enum gfs_err err = ns_key_list(ns, &(struct ns_user){0}, archive.at.inode, &query, &end);
    if (err != GFS_OK || name[0] == '\0') {
        return err != GFS_OK ? err : GFS_ERR_NOT_FOUND;
    }
    char key[COMPOUND_KEY_BYTES];
    COPY_TEXT(key, name);
    const char *suffix = compound_key_split(key);
    const struct ns_bytes text = {(const uint8_t *)key, strlen(key)};
    if (suffix != NULL && version_id_parse_suffix(suffix, &(struct version_id){0}) &&
        ns_object_init(ns, bucket, text, &object) == GFS_OK) {
        if (catch_up(service, &object, tree) == GFS_ERR_BUSY) {
            return GFS_ERR_BUSY;
        }
        compound_key_join(key, "g", name); /* after every id */
    }
    COPY_TEXT(tree->after, name);
    return GFS_OK;
}

static void forget(struct service_version_markers *markers, struct unmarked_tree *take_tree)
{
    assert(markers->count > 0);
    DL_DELETE(markers->trees, take_tree);
    markers->count--;
    free(take_tree);
}

static void mark_slice(struct service *service)
{
    struct service_version_markers *markers = module_version_markers(service);
    struct unmarked_tree *tree = markers->trees;
    for (uint32_t i = 0; tree != NULL && i < SLICE_KEYS; i++) {
        struct unmarked_tree *next = tree->next;
        enum gfs_err err = mark_next(service, tree);
        if (err != GFS_OK && err != GFS_ERR_BUSY) {
            forget(markers, tree);
        }
        tree = err == GFS_OK ? tree : next;
    }
}

void version_mark_tree(struct service *service, const struct vacated *tree)
{
    struct service_version_markers *markers = module_version_markers(service);
    if (markers->count == TREES_MAX) {
        forget(markers, markers->trees->prev);
    }
    struct unmarked_tree *added = need_memory(sizeof(*added));
    *added = (struct unmarked_tree){.bucket = inode_id(tree->object.bucket),
                                    .uid = tree->uid,
                                    .gid = tree->gid};
    bool fits = compound_key_join(tree->object.key, NULL, added->prefix);
    assert(fits);
    DL_PREPEND(markers->trees, added);
    markers->count++;
    mark_slice(service);
}

static void release(struct service *service)
{
    struct service_version_markers *markers = module_version_markers(service);
    while (markers->trees != NULL) {
        forget(markers, markers->trees);
    }
}

const struct master_module version_markers_module = {
    .state_bytes = sizeof(struct service_version_markers),
    .maintain = mark_slice,
    .release = release,
};
