#include "webhook_trees.h"

#include <assert.h>
#include <stdlib.h>

#include "common/pack/pack.h"
#include "master/fs/inodes/internal.h"

#define TREES_MAX_BYTES (64U << 10) /* of a webhook's record */
#define LATER_NAMES_MAX 1000U
#define SLICE_INODES    1000U
#define BACKLOG_LOW     2000U
#define BACKLOG_MAX     100000U /* strays do not wait for the receiver */

struct visit {
    const struct tree_step *step;
    const Gfs__WebhookTree *tree;
    struct ns_walk walk;
};

bool webhook_trees_are_valid(const Gfs__Webhook *record)
{
    bool is_valid = true;
    for (size_t i = 0; is_valid && i < record->n_trees; i++) {
        const Gfs__WebhookTree *tree = record->trees[i];
        const ProtobufCBinaryData path = tree->walk_path;
        size_t at = 0;
        while (at < path.len && at + path.data[at] + 1 < path.len &&
               path.data[at + path.data[at] + 1] == path.data[at]) {
            at += path.data[at] + 2U;
        }
        is_valid = at == path.len && (at > 0 || !tree->walk_is_over) && tree->event != NULL &&
                   tree->event->path[0] == '/' && strlen(tree->event->path) <= GFS_PATH_MAX_BYTES;
    }
    return is_valid;
}

/* It borrows the tree's walk_path. */
static struct ns_walk walk_of(const Gfs__WebhookTree *tree)
{
    return (struct ns_walk){.top = tree->event->inode,
                            .path = tree->walk_path.data,
                            .path_bytes = tree->walk_path.len,
                            .path_cap = tree->walk_path.len,
                            .in_trash = notification_is_departure(tree->event),
                            .begun = true,
                            .over = tree->walk_is_over};
}

static uint64_t hash_of(const struct namespace *ns, const struct dentry *dentry)
{
    return (uint64_t)crc32c(0, dentry_name(ns, dentry).data, dentry->name_bytes) << 32 ^
           ns_dentry_dir(ns, dentry)->id;
}

/* Whether the name came into a departed tree, and so never was in the bucket. */
static bool is_later(const struct namespace *ns, const Gfs__WebhookTree *tree,
                     const struct dentry *dentry)
{
    bool is_later = tree->has_too_many_names || dentry_inode(ns, dentry)->id >= tree->next_inode;
    uint64_t hash = tree->n_later_names > 0 ? hash_of(ns, dentry) : 0;
    for (size_t i = 0; !is_later && i < tree->n_later_names; i++) {
        is_later = tree->later_names[i] == hash;
    }
    return is_later && notification_is_departure(tree->event);
}

/* The path that an entry has, or had, in the bucket. False: it is not in the tree, or is newer than
 * a departed one, or the path is too long. */
static bool path_of(const struct namespace *ns, const Gfs__WebhookTree *tree,
                    const struct dentry *dentry, char ret_path[GFS_PATH_MAX_BYTES + 1])
{
    size_t top_bytes = strlen(tree->event->path), at = GFS_PATH_MAX_BYTES;
    ret_path[at] = '\0';
    while (dentry->parent != 0 && at > top_bytes + dentry->name_bytes &&
           !is_later(ns, tree, dentry)) {
        at -= dentry->name_bytes;
        memcpy(ret_path + at, dentry_name(ns, dentry).data, dentry->name_bytes);
        ret_path[--at] = '/';
        if (ns_dentry_dir(ns, dentry)->id == tree->event->inode) {
            memmove(ret_path + top_bytes, ret_path + at, GFS_PATH_MAX_BYTES + 1 - at);
            memcpy(ret_path, tree->event->path, top_bytes);
            return true;
        }
        dentry = dentry_above(ns, dentry);
    }
    return false;
}

/* NULL: the key has no object at present. */
static const struct inode *find_object(const struct namespace *ns, const Gfs__WebhookTree *tree,
                                       const char *key)
{
    struct inode *bucket = NULL;
    struct ns_resolved at;
    uint8_t path[NS_KEY_PATH_MAX_BYTES];
    if (ns_lookup(ns, tree->event->path, tree->bucket_bytes, &bucket) != GFS_OK) {
        return NULL;
    }
    const struct ns_address address = {.base = bucket->id,
                                       .path = key,
                                       .path_bytes = strlen(key),
                                       .follow = NS_FOLLOW_KEY};
    ns_resolve_any(ns, &address, NULL, NULL, path, &at);
    return at.err == GFS_OK && ns_file_format(at.inode) == NS_FORMAT_REGULAR ? at.inode : NULL;
}

static void announce(const struct tree_step *step, const Gfs__WebhookTree *tree,
                     Gfs__ChangeEvent event)
{
    struct notification notification;
    struct object_identity identity;
    struct change_metadata metadata;
    Gfs__ChangeTarget target = GFS__CHANGE_TARGET__INIT, *targets = &target;
    event.is_incomplete = event.format == NS_FORMAT_DIR;
    if (!notification_of(&event, tree->bucket_bytes, &notification) ||
        !notification_match(tree->rules, step->record->name, &notification, &target)) {
        return;
    }
    if (!event.is_incomplete) {
        const struct inode *file = find_object(step->ns, tree, notification.key);
        if ((file != NULL ? file->id : 0) != (notification.is_removal ? 0 : event.inode)) {
            return;
        }
        if (file != NULL) {
            identity = ns_identify(step->ns, file);
            event.etag = identity.etag;
            event.size = identity.size_bytes;
        }
    }
    change_metadata_add(&metadata, step->ns, &event);
    target.gets_metadata =
        target.is_minio && change_metadata_is_for_owner(step->ns, &event, tree->bucket_bytes);
    target.slot = step->record->slot;
    target.owner = tree->owner;
    event.targets = &targets;
    event.n_targets = 1;
    event.is_expanded = true;
    change_log_append(step->log, step->batch, event);
}

static Gfs__ChangeEvent event_at(const Gfs__WebhookTree *tree, const struct inode *inode,
                                 char *path)
{
    Gfs__ChangeEvent event = *tree->event;
    event.path = path;
    event.inode = inode->id;
    event.format = ns_file_format(inode);
    return event;
}

static Gfs__WebhookTree *copy_of(const Gfs__WebhookTree *tree)
{
    Gfs__WebhookTree *copy = (Gfs__WebhookTree *)pack_copy(&tree->base);
    need_success(copy != NULL);
    return copy;
}

void webhook_trees_add(const struct tree_step *step, const Gfs__WebhookTree *tree)
{
    Gfs__Webhook *record = step->record;
    size_t capacity = record->n_trees;
    const struct inode *top = inode_find(step->ns, tree->event->inode);
    if (top != NULL && top->is_dir && change_unwatched_by(step->ns, top, top->id) != NULL) {
        return;
    }
    if (gfs__webhook__get_packed_size(record) + gfs__webhook_tree__get_packed_size(tree) >
            TREES_MAX_BYTES ||
        !ARRAY_RESERVE(record->trees, capacity, record->n_trees + 1)) {
        announce(step, tree, *tree->event);
        return;
    }
    record->trees[record->n_trees++] = copy_of(tree);
}

/* The top of a departed tree had events while it was in the bucket, whatever its policy is now. */
static bool is_watched(const struct namespace *ns, const Gfs__WebhookTree *tree,
                       const struct dentry *dentry)
{
    const struct inode *off =
        change_unwatched_by(ns, ns_dentry_dir(ns, dentry), tree->event->inode);
    return off == NULL || (off->id == tree->event->inode && notification_is_departure(tree->event));
}

static enum ns_visit visit_inode(void *arg, struct inode *inode)
{
    const struct visit *visit = arg;
    char path[GFS_PATH_MAX_BYTES + 1];
    if (!path_of(visit->step->ns, visit->tree, visit->walk.at, path)) {
        return NS_VISIT_OVER;
    }
    if (!inode->is_dir && is_watched(visit->step->ns, visit->tree, visit->walk.at)) {
        announce(visit->step, visit->tree, event_at(visit->tree, inode, path));
    }
    return NS_VISIT_ON;
}

/* False: the tree is done. */
static bool walk_slice(const struct tree_step *step, Gfs__WebhookTree *tree)
{
    struct visit visit = {step, tree, walk_of(tree)};
    bool more = true;
    enum gfs_err err = ns_walk_run(step->ns, &visit.walk, SLICE_INODES, visit_inode, &visit, &more);
    tree->walk_path = (ProtobufCBinaryData){visit.walk.path_bytes, visit.walk.path};
    tree->walk_is_over = visit.walk.over;
    return more && err != GFS_ERR_STALE_HANDLE;
}

bool webhook_trees_expand(const struct tree_step *step)
{
    Gfs__Webhook *record = step->record;
    size_t count = record->n_trees;
    uint64_t backlog = step->log->backlog[record->slot];
    /* Without the policy anywhere, no strays are noted. */
    bool drops_departures = backlog > BACKLOG_MAX || !ns_says_events(step->ns);
    record->n_trees = 0;
    for (size_t i = 0; i < count; i++) {
        Gfs__WebhookTree *tree = record->trees[i];
        bool stays = tree->has_too_many_names || inode_find(step->ns, tree->event->inode) != NULL;
        if (stays && (drops_departures || tree->has_too_many_names) &&
            notification_is_departure(tree->event)) {
            announce(step, tree, *tree->event);
            stays = false;
        }
        if (stays && (i > 0 || backlog >= BACKLOG_LOW || walk_slice(step, tree))) {
            record->trees[record->n_trees++] = tree;
        } else {
            gfs__webhook_tree__free_unpacked(tree, NULL);
        }
    }
    return record->n_trees < count || backlog < BACKLOG_LOW;
}

/* ---- strays ---- */

static bool is_passed(const struct namespace *ns, const Gfs__WebhookTree *tree,
                      const struct dentry *dentry)
{
    const struct ns_walk walk = walk_of(tree);
    struct ns_place place = {0};
    bool has_passed = ns_place_init(&place, ns, walk.top, dentry) == GFS_OK &&
                      ns_walk_order(&walk, &place) == NS_ORDER_PASSED;
    ns_place_release(&place);
    return has_passed;
}

void webhook_trees_note(const Gfs__Webhook *record, const struct namespace *ns,
                        const struct dentry *leaving, struct tree_strays *strays)
{
    const struct inode *inode = dentry_inode(ns, leaving);
    char path[GFS_PATH_MAX_BYTES + 1];
    for (size_t i = 0; i < record->n_trees && (!inode->is_dir || ns_is_populated(inode)); i++) {
        Gfs__WebhookTree stray = *record->trees[i];
        if (!notification_is_departure(stray.event) || !path_of(ns, &stray, leaving, path) ||
            is_passed(ns, &stray, leaving) || !is_watched(ns, &stray, leaving)) {
            continue;
        }
        Gfs__ChangeEvent event = event_at(&stray, inode, path);
        stray.event = &event;
        stray.walk_path = (ProtobufCBinaryData){0};
        stray.walk_is_over = false;
        need_success(ARRAY_RESERVE(strays->list, strays->capacity, strays->count + 1));
        strays->list[strays->count++] = copy_of(&stray);
    }
}

bool webhook_trees_note_added(Gfs__Webhook *record, const struct namespace *ns,
                              const struct dentry *added)
{
    char path[GFS_PATH_MAX_BYTES + 1];
    bool has_changed = false;
    for (size_t i = 0; i < record->n_trees; i++) {
        Gfs__WebhookTree *tree = record->trees[i];
        size_t capacity = tree->n_later_names;
        if (!notification_is_departure(tree->event) || !path_of(ns, tree, added, path) ||
            is_passed(ns, tree, added)) {
            continue;
        }
        has_changed = true;
        tree->has_too_many_names =
            tree->n_later_names == LATER_NAMES_MAX ||
            gfs__webhook__get_packed_size(record) > TREES_MAX_BYTES ||
            !ARRAY_RESERVE(tree->later_names, capacity, tree->n_later_names + 1);
        if (!tree->has_too_many_names) {
            tree->later_names[tree->n_later_names++] = hash_of(ns, added);
        }
    }
    return has_changed;
}

void webhook_trees_flush(const struct tree_step *step, struct tree_strays *strays)
{
    for (size_t i = 0; i < strays->count; i++) {
        const Gfs__WebhookTree *stray = strays->list[i];
        assert(notification_is_departure(stray->event));
        if (stray->event->format == NS_FORMAT_DIR) {
            webhook_trees_add(step, stray);
        } else {
            announce(step, stray, *stray->event);
        }
    }
    tree_strays_release(strays);
}

void tree_strays_release(struct tree_strays *strays)
{
    for (size_t i = 0; i < strays->count; i++) {
        gfs__webhook_tree__free_unpacked(strays->list[i], NULL);
    }
    free((void *)strays->list);
    *strays = (struct tree_strays){0};
}
