#include "trash_yield.h"

#include <assert.h>
#include <stdlib.h>

#include "master/fs/inodes/internal.h"

#define COUNT_VALID_MS 600000
#define ASK_LOOK       256U /* a small trash is counted at once */
#define LINK_LOOK      8U   /* names of a file that cost as much as one inode */

/* ---- what an inode holds ------------------------------------------------------------------- */

static bool is_owner_limit(enum limit limit)
{
    return limit == LIMIT_OWNERS || limit == LIMIT_ACLS;
}

/* An estimate: chunks may be shared. For the limits on owners, 1 if its owner counts at all. */
static uint64_t amount_of(const struct namespace *ns, enum limit limit, const struct inode *inode)
{
    uint64_t chunks = inode->is_dir ? 0 : inode->count;
    switch (limit) {
    case LIMIT_METADATA_MEMORY:
        return NS_INODE_BYTES + inode_dentry(ns, inode)->name_bytes + chunks * NS_CHUNK_BYTES +
               rare_cost(ns, inode).bytes;
    case LIMIT_XATTR_MEMORY:
        return rare_cost(ns, inode).xattr_bytes;
    case LIMIT_CHUNKS:
        return chunks;
    case LIMIT_OWNERS:
        return inode->owner != 0;
    case LIMIT_ACLS:
        return inode_owner(ns, inode)->acl != NULL;
    case LIMIT_POLICIES:
        return inode->has_policy;
    default:
        assert(limit == LIMIT_INODES);
        return 1;
    }
}

/* ---- a pass over the trash ----------------------------------------------------------------- */

struct pass {
    struct namespace *ns;
    struct ns_yield *yield;
    uint32_t look;
    bool found; /* second pass: the entry holds some of the limit */
};

static enum ns_visit visit(void *arg, struct inode *inode)
{
    struct pass *pass = arg;
    struct ns_yield *yield = pass->yield;
    if (pass->look == 0) {
        return NS_VISIT_STOP;
    }
    pass->look -=
        (uint32_t)min_u64(pass->look, 1 + inode_dentry_count(pass->ns, inode) / LINK_LOOK);
    bool stays =
        inode->held || (inode->has_links && inode_live_dentry(pass->ns, inode, NULL) != NULL);
    uint64_t amount = stays ? 0 : amount_of(pass->ns, yield->limit, inode);
    if (amount == 0) {
        return NS_VISIT_ON;
    }
    bool is_counting = yield->free_target == 0;
    if (is_owner_limit(yield->limit)) { /* an owner is freed with the last of its inodes */
        uint32_t all = inode_owner(pass->ns, inode)->inode_count;
        uint32_t *seen = &yield->owner_inodes[inode->owner];
        amount = is_counting ? ++*seen == all : *seen >= all;
    }
    if (is_counting) {
        yield->held += amount;
        return NS_VISIT_ON;
    }
    pass->found = amount > 0;
    return pass->found ? NS_VISIT_STOP : NS_VISIT_ON;
}

static struct past *next_entry(const struct namespace *ns, const struct ns_yield *yield)
{
    return past_behind(&trash_state(ns)->past,
                       &(struct past_place){yield->place.seq, yield->place.ref});
}

/* Visits what the entry holds, until pass->found. False: the next slice goes on with it. */
static bool visit_entry(struct pass *pass, const struct past *past)
{
    struct ns_yield *yield = pass->yield;
    bool more = false;
    assert(pass->look > 0);
    pass->found = false;
    if (past->holds) {
        if (yield->walk_seq != past->seq) {
            ns_walk_release(&yield->walk);
            ns_walk_init(&yield->walk, past->inode);
            yield->walk.in_trash = true;
            yield->walk_seq = past->seq;
        }
        if (ns_walk_run(pass->ns, &yield->walk, UINT32_MAX, visit, pass, &more) != GFS_OK) {
            return false;
        }
    } else {
        pass->look--;
    }
    if (more && !pass->found) {
        return false;
    }
    if (yield->limit == LIMIT_METADATA_MEMORY && yield->free_target == 0) {
        yield->held += sizeof(*past) + past->text_bytes + past->by_bytes;
    }
    struct past_place place = past_place_of(&trash_state(pass->ns)->past, past);
    yield->place = (struct ns_trash_place){place.seq, place.ref};
    return true;
}

/* ---- counting ------------------------------------------------------------------------------ */

/* What is free now, if `held` were freed as well. */
static uint64_t free_with(struct limit_use use, uint64_t held)
{
    uint64_t rest = use.used - min_u64(held, use.used);
    return use.max - min_u64(rest, use.max);
}

void ns_yield_release(struct ns_yield *yield)
{
    ns_walk_release(&yield->walk);
    free(yield->owner_inodes);
    *yield = (struct ns_yield){.limit = yield->limit};
}

/* True: the count is complete, or large enough that more would change no decision. */
static bool count(struct pass *pass)
{
    struct ns_yield *yield = pass->yield;
    struct limit_use use = ns_limit_use(pass->ns, yield->limit);
    if (yield->is_counted && llabs(ns_uptime_ms(pass->ns) - yield->counted_ms) >= COUNT_VALID_MS) {
        uint64_t wanted = yield->wanted;
        ns_yield_release(yield);
        yield->wanted = wanted;
    }
    if (is_owner_limit(yield->limit) && yield->owner_inodes == NULL) {
        yield->owner_inodes = calloc(NS_OWNERS_MAX, sizeof(*yield->owner_inodes));
        if (yield->owner_inodes == NULL) {
            return false;
        }
    }
    while (free_with(use, yield->held) <= max_u64(use.max / 10 * 3, yield->wanted)) {
        const struct past *past = next_entry(pass->ns, yield);
        if (past == NULL) {
            break;
        }
        if (pass->look == 0 || !visit_entry(pass, past)) {
            return false;
        }
    }
    if (!yield->is_counted) {
        yield->is_counted = true;
        yield->counted_ms = ns_uptime_ms(pass->ns);
    }
    return true;
}

/* After the count: begins the second pass if it is needed and would help. */
static void decide(const struct namespace *ns, struct ns_yield *yield)
{
    struct limit_use use = ns_limit_use(ns, yield->limit);
    uint64_t attainable = free_with(use, yield->held);
    if (yield->wanted > attainable) {
        yield->wanted = 0;
    }
    if (free_with(use, 0) < max_u64(min_u64(use.max / 10, attainable / 3), yield->wanted)) {
        yield->free_target = max_u64(min_u64(use.max / 20 * 3, attainable / 2), yield->wanted);
        yield->place = (struct ns_trash_place){0};
        yield->walk_seq = 0;
    }
}

/* ---- evicting ------------------------------------------------------------------------------ */

/* True: the pass has ended. It pauses after a tree, whose deletion takes further slices. */
static bool evict(struct pass *pass, int64_t now_ms, struct changes *changes)
{
    struct namespace *ns = pass->ns;
    struct ns_yield *yield = pass->yield;
    while (free_with(ns_limit_use(ns, yield->limit), 0) < yield->free_target) {
        if (trash_state(ns)->freeing.first != 0 || pass->look == 0) {
            return false;
        }
        struct past *past = next_entry(ns, yield);
        if (past == NULL) {
            break;
        }
        if (!visit_entry(pass, past)) {
            return false;
        }
        bool helps = pass->found || yield->limit == LIMIT_METADATA_MEMORY;
        if (helps && ns_evict_past(ns, past, now_ms, changes) != GFS_OK) {
            break;
        }
    }
    return true;
}

bool ns_yield_is_due(const struct namespace *ns, const struct ns_yield *yield)
{
    if (yield->free_target > 0 || yield->wanted > 0) {
        return true;
    }
    if (trash_state(ns)->past.slab.used_count == 0 && trash_state(ns)->freeing.first == 0) {
        return false;
    }
    struct limit_use use = ns_limit_use(ns, yield->limit);
    return free_with(use, 0) < use.max / 10;
}

bool ns_yield_run(struct namespace *ns, struct ns_yield *yield, bool may_evict, uint32_t look,
                  int64_t now_ms, struct changes *changes)
{
    struct pass pass = {.ns = ns, .yield = yield, .look = look};
    if (trash_state(ns)->freeing.first != 0) {
        (void)ns_reap(ns, look, now_ms, changes);
    }
    if (trash_state(ns)->freeing.first != 0) {
        return !changes_empty(changes);
    }
    if (yield->free_target == 0) {
        if (!count(&pass)) {
            return pass.look < look;
        }
        /* In the grace period an evicted file stays, because some session may have it open. */
        if (may_evict && !ns_holds_all(ns)) {
            decide(ns, yield);
        }
    }
    if (yield->free_target == 0) {
        yield->wanted = 0;
        return false;
    }
    if (may_evict && !evict(&pass, now_ms, changes)) {
        return true;
    }
    ns_yield_release(yield);
    return false;
}

bool ns_yield_ask(struct namespace *ns, struct ns_yield *yield, uint64_t more)
{
    struct pass pass = {.ns = ns, .yield = yield, .look = ASK_LOOK};
    uint64_t before = yield->wanted;
    yield->wanted = max_u64(before, more);
    if (trash_state(ns)->freeing.first != 0 || yield->free_target > 0 || !count(&pass) ||
        free_with(ns_limit_use(ns, yield->limit), yield->held) >= more) {
        return true;
    }
    yield->wanted = before;
    return false;
}

/* ---- the names of one file ----------------------------------------------------------------- */

enum gfs_err ns_yield_link(struct namespace *ns, const struct inode *file, int64_t now_ms,
                           struct changes *changes)
{
    struct past *oldest = NULL;
    for (uint32_t i = 0; i < inode_dentry_count(ns, file); i++) {
        const struct dentry *top = inode_dentry_at(ns, file, i);
        while (top->parent != 0) {
            top = dentry_above(ns, top);
        }
        if (dentry_inode(ns, top)->trash) {
            return GFS_ERR_BUSY;
        }
        struct past *past = top->kept ? dentry_past(ns, top) : NULL;
        if (past != NULL && (oldest == NULL || past->seq < oldest->seq)) {
            oldest = past;
        }
    }
    if (oldest == NULL) {
        return GFS_ERR_TOO_MANY_LINKS;
    }
    enum gfs_err err = ns_evict_past(ns, oldest, now_ms, changes);
    return err == GFS_OK ? GFS_ERR_BUSY : err;
}
