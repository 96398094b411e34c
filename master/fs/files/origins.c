#include "origins.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master/fs/inodes/internal.h"
#include "save.h"

#define ORIGINS_FIRST 256U

struct origin {
    uint64_t copy, inode;
    int64_t ctime_ms;
    struct ns_original *whole; /* NULL: the copy shows the rest */
};

/* The limit of inodes bounds it. */
struct origins {
    size_t count, cap;
    struct origin list[];
};

static void take_policy(const Gfs__PolicyRecord *record, struct ns_original *original)
{
    for (size_t i = 0; i < record->n_keys && i < record->n_values; i++) {
        enum policy_key key = POLICY_GOAL;
        if (policy_find_key(record->keys[i], &key)) {
            original->policy_set |= 1U << key;
            original->policy_values[key] = record->values[i];
        }
    }
    (void)snprintf(original->label, sizeof(original->label), "%s", record->label);
}

static void describe(const struct namespace *ns, const struct inode *inode,
                     struct ns_original *ret_original)
{
    const Gfs__RetentionRecord *retention = rare_of(ns, inode)->retention;
    const struct policy *policy = inode->is_dir ? policy_at(ns, inode) : NULL;
    const Gfs__SavedRecord *extra = rare_of(ns, inode)->saved;
    *ret_original = (struct ns_original){
        .inode = inode->id,
        .ctime_ms = inode->ctime_ms,
        .marks = {inode->mtime_sets, inode->implied, inode->retention_due},
        .has_links = inode->has_links || (extra != NULL && extra->names > 1),
        .has_retention = retention != NULL,
    };
    if (retention != NULL) {
        ret_original->retention = *retention;
    }
    if (policy != NULL) {
        ret_original->policy_set = policy->set;
        memcpy(ret_original->policy_values, policy->values, sizeof(policy->values));
        memcpy(ret_original->label, policy->label, sizeof(policy->label));
    }
    if (extra != NULL && extra->policy != NULL) {
        take_policy(extra->policy, ret_original);
    }
    if (inode->is_dir && inode->goal != 0) {
        ret_original->policy_set |= 1U << POLICY_GOAL;
        ret_original->policy_values[POLICY_GOAL] = inode->goal;
    }
}

enum gfs_err origins_add(const struct namespace *ns, struct ns_snapshot *snapshot,
                         const struct inode *from, const struct inode *copy)
{
    struct origins *origins = snapshot->origins;
    size_t count = origins != NULL ? origins->count : 0;
    if (origins == NULL || count == origins->cap) {
        size_t cap = count > 0 ? 2 * count : ORIGINS_FIRST;
        origins = realloc(origins, sizeof(*origins) + cap * sizeof(struct origin));
        if (origins == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        *origins = (struct origins){.count = count, .cap = cap};
        snapshot->origins = origins;
    }
    struct origin origin = {.copy = copy->id, .inode = from->id, .ctime_ms = from->ctime_ms};
    assert(count == 0 || origins->list[count - 1].copy < origin.copy);
    if (from->has_policy || from->retention_due || rare_of(ns, from)->retention != NULL) {
        origin.whole = malloc(sizeof(*origin.whole));
        if (origin.whole == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        describe(ns, from, origin.whole);
    }
    origins->list[origins->count++] = origin;
    return GFS_OK;
}

void origins_free(struct origins *origins)
{
    for (size_t i = 0; origins != NULL && i < origins->count; i++) {
        free(origins->list[i].whole);
    }
    free(origins);
}

static int compare(const void *key, const void *element)
{
    uint64_t id = *(const uint64_t *)key;
    const struct origin *origin = element;
    return (id > origin->copy) - (id < origin->copy);
}

static const struct origin *find(const struct origins *origins, uint64_t id)
{
    return bsearch(&id, origins->list, origins->count, sizeof(struct origin), compare);
}

struct inode *ns_snapshot_inode(const struct namespace *ns, const struct ns_snapshot *snapshot,
                                uint64_t id)
{
    return find(snapshot->origins, id) != NULL ? inode_find(ns, id) : NULL;
}

void ns_original(const struct namespace *ns, const struct ns_snapshot *snapshot,
                 const struct inode *inode, struct ns_original *ret_original)
{
    const struct inode *source = inode->is_view ? view_source(ns, inode) : inode;
    describe(ns, source, ret_original);
    if (snapshot == NULL) {
        ret_original->inode = inode->id;
        /* Another name of a file may have gone with its directory. */
        ret_original->is_unchanged = inode->is_view && !source->saved && !ns_has_links(ns, source);
        return;
    }
    const struct origin *origin = find(snapshot->origins, inode->id);
    assert(origin != NULL);
    if (origin->whole != NULL) {
        *ret_original = *origin->whole;
    }
    ret_original->inode = origin->inode;
    ret_original->ctime_ms = origin->ctime_ms;
}

enum gfs_err ns_set_marks(struct namespace *ns, struct inode *inode, struct ns_marks marks,
                          struct changes *changes)
{
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_INODE_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    inode->mtime_sets = inode->is_dir ? 0 : marks.mtime_sets;
    inode->implied = inode->is_dir && inode->id != NS_ROOT_INODE && marks.is_implied;
    if (marks.is_retention_due) {
        retention_set_due(ns, inode, true);
    }
    record_put_inode(ns, inode, changes);
    return GFS_OK;
}
