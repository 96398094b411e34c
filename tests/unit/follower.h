/*
 * A second memory that follows the first by its changes, in batches cut at random, and a third that
 * is loaded from the database: the last two must be the same, all that is derived included. For
 * tests to include after namespace_fixture.h.
 */
#ifndef TESTS_UNIT_FOLLOWER_H
#define TESTS_UNIT_FOLLOWER_H

#include <inttypes.h>

#include "master/fs/image/follow.h"
#include "master/fs/image/images.h"
#include "master/fs/inodes/attrs.h"
#include "master/fs/inodes/entries.h"
#include "master/fs/inodes/inode.h"
#include "master/fs/inodes/link_table.h"
#include "master/fs/inodes/policy_inner.h"

struct follower {
    struct namespace *ns;
    struct opwindow *window;
    size_t at_bytes; /* in the fixture's changes: it has what is before */
    uint64_t batches;
};

static inline void follower_load(struct fixture *fx, struct namespace **ret_ns,
                                 struct opwindow **ret_window, uint64_t seed)
{
    struct ns_options options = {.seed = seed};
    char detail[IMAGE_DETAIL_BYTES] = "";
    assert_int_equal(ns_new(&options, ret_ns), GFS_OK);
    assert_int_equal(opwindow_new(seed, ret_window), GFS_OK);
    enum gfs_err err = image_load(fx->kv, *ret_ns, *ret_window, fx->now_ms, detail, NULL);
    if (err != GFS_OK) {
        fail_msg("load: %s: %s", gfs_err_name(err), detail);
    }
}

/* After fixture_open or a fixture_save. */
static inline void follower_open(struct follower *follower, struct fixture *fx)
{
    *follower = (struct follower){0};
    follower_load(fx, &follower->ns, &follower->window, 77);
}

static inline void follower_close(struct follower *follower)
{
    ns_free(follower->ns);
    opwindow_free(follower->window);
}

/* Takes what is new, `times` over. */
static inline void follower_feed(struct follower *follower, const struct fixture *fx, int times)
{
    char detail[IMAGE_DETAIL_BYTES] = "";
    const struct changes changes = {
        .data = fx->changes.data + follower->at_bytes,
        .len_bytes = fx->changes.len_bytes - follower->at_bytes,
    };
    for (int i = 0; i < times && changes.len_bytes > 0; i++) {
        enum gfs_err err =
            follow_changes(follower->ns, follower->window, &changes, fx->now_ms, detail);
        if (err != GFS_OK) {
            fail_msg("follow: %s: %s", gfs_err_name(err), detail);
        }
        follower->batches++;
    }
    follower->at_bytes = fx->changes.len_bytes;
}

/* What was not fed yet goes in one batch. */
static inline void follower_save(struct follower *follower, struct fixture *fx)
{
    follower_feed(follower, fx, 1);
    fixture_save(fx);
    follower->at_bytes = 0;
}

/* ---- all of it as lines of text, sorted by what they are about ---------------------------- */
#define FOLLOWER_TEXT_BYTES (32u << 20)

struct follower_text {
    char *data;
    size_t len;
};

static inline void follower_say(struct follower_text *text, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static inline void follower_say(struct follower_text *text, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    text->len +=
        (size_t)vsnprintf(text->data + text->len, FOLLOWER_TEXT_BYTES - text->len, format, args);
    va_end(args);
    assert_true(text->len < FOLLOWER_TEXT_BYTES);
}

static inline void follower_dump_layout(const struct chunkmap *map, const struct chunk *chunk,
                                        struct follower_text *text)
{
    const struct striping striping = chunk_layout(map, chunk).striping;
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    follower_say(text, "  codings=%u\n", chunk_codings(map, chunk));
    if (set == NULL) {
        return;
    }
    follower_say(text, "  code=%x length=%u coded=%u filled=%" PRIx64 " overlay=%d shared=%u\n",
                 code_number(striping.code), striping.length_bytes, striping.coded_bytes,
                 (uint64_t)striping.filled ^ segments_high(striping.filled) * 31,
                 striping.has_overlay, set->references);
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(map, set, i);
        assert_ptr_equal(chunk_stripe_set(map, part), set);
        follower_say(text, "  part %" PRIu64 " v%u length=%u encrypted=%u\n", part->handle,
                     part->version, part->length_bytes, part->encrypted);
    }
}

static inline void follower_dump_chunk(const struct namespace *ns, const struct inode *file,
                                       uint32_t index, struct follower_text *text)
{
    const struct chunk *chunk = chunkmap_at(&ns->chunkmap, inode_chunk_held(ns, file, index));
    if (chunk == NULL) {
        return;
    }
    follower_say(text,
                 "  %u: chunk %" PRIu64 " v%u length=%u truncating=%u references=%u "
                 "shift=%u goal=%u cuts=%u family=%" PRIu64 "\n",
                 index, chunk->handle, chunk->version, chunk->length_bytes, chunk->truncating,
                 chunk->references, chunk->size_shift, chunk->copies, chunk->cuts,
                 chunk_family(&ns->chunkmap, chunk));
    follower_dump_layout(&ns->chunkmap, chunk, text);
    assert_true(chunk->references > 1 || chunk->owner == 0 || chunk->owner == inode_ref(ns, file));
}

static inline void follower_dump_inode(const struct namespace *ns, const struct inode *inode,
                                       struct follower_text *text)
{
    struct path_name name = entries_name(ns, inode);
    const struct inode *parent = inode_parent(ns, inode);
    follower_say(text,
                 "%" PRIu64 ": dir=%u anonymous=%u trash=%u table=%u policy=%u kept=%u cutting=%u "
                 "goal=%u shift=%u mtime=%" PRId64 " ctime=%" PRId64 " mode=%o uid=%u gid=%u "
                 "since=%" PRId64 " parent=%" PRIu64 " name=%.*s count=%u",
                 (uint64_t)inode->id, inode->is_dir, inode->anonymous, inode->trash,
                 inode->has_table, inode->has_policy, inode_dentry(ns, inode)->kept, inode->cutting,
                 (unsigned)inode->goal, (unsigned)inode->chunk_shift, (int64_t)inode->mtime_ms,
                 (int64_t)inode->ctime_ms, (unsigned)inode->mode, ns->owners[inode->owner].uid,
                 ns->owners[inode->owner].gid,
                 inode_dentry(ns, inode)->kept && !inode->orphan ? 0 : ns_since(ns, inode),
                 parent != NULL ? inode_id(parent) : 0, (int)name.len_bytes,
                 (const char *)name.data, inode->count);
    follower_say(text, " stored=%" PRIu64, ns_stored_bytes(ns, inode));
    follower_say(text, " of_owner=%u", ns->owners[inode->owner].inode_count);
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    const Gfs__RareRecord rare = ns_rare_whole(ns, inode, buffer);
    follower_say(text, " change=%" PRIu64 " atime=%" PRId64 " ns=%u/%u rare=%" PRIu64 "/%x/%x",
                 ns_change(ns, inode), (int64_t)inode->atime_ms, (unsigned)inode->atime_extra_ns,
                 (unsigned)inode->mtime_extra_ns, rare.rdev,
                 rare.target.len > 0 ? crc32c(0, rare.target.data, rare.target.len) : 0,
                 rare.xattrs.len > 0 ? crc32c(0, rare.xattrs.data, rare.xattrs.len) : 0);
    follower_say(text, " due=%u retained=%" PRIu64 " retention=%" PRIu64 "/%u",
                 inode->retention_due, inode_use(ns, inode).retained,
                 rare.retention != NULL ? rare.retention->end_uptime_ms : 0,
                 rare.retention != NULL && rare.retention->legal_hold);
    follower_say(text, " goal_is_set=%u goal_due=%u", (unsigned)inode->goal_is_set,
                 (unsigned)inode->goal_due);
    follower_say(text, " forgotten=%" PRId64,
                 inode->is_dir ? dir_more_at(ns, inode)->forgotten_ms : 0);
    follower_say(text, " orphan=%u nlink=%u linked=%" PRIu64, inode->orphan, inode_nlink(ns, inode),
                 inode_use(ns, inode).linked);
    for (uint32_t i = 0; inode->has_links && i < inode_dentry_count(ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, i);
        name = dentry_name(ns, dentry);
        follower_say(text, " link=%" PRIu64, link_order(ns, dentry));
        if (!dentry->kept) {
            follower_say(text, ":%" PRIu64 "/%.*s@%" PRIu64, inode_id(inode_at(ns, dentry->parent)),
                         (int)name.len_bytes, (const char *)name.data, (uint64_t)dentry->since_ms);
        }
    }
    struct dir_use use = inode_use(ns, inode);
    follower_say(text, " use=%" PRIu64 "/%" PRIu64 "/%" PRIu64 "\n", use.bytes, use.inodes,
                 use.directories);
    for (uint32_t i = 0; !inode->is_dir && i < inode->count; i++) {
        follower_dump_chunk(ns, inode, i, text);
    }
    const struct policy *policy = inode->is_dir ? policy_at(ns, inode) : NULL;
    for (uint32_t key = 0; policy != NULL && key < POLICY_KEYS; key++) {
        if (policy->set & 1u << key) {
            follower_say(text, "  policy %u=%" PRIu64 " %s\n", key, policy->values[key],
                         key == POLICY_LABEL ? policy->label : "");
        }
    }
}

static inline void follower_dump_rest(const struct namespace *ns, struct follower_text *text)
{
    for (const struct past *past = past_first(&ns->trash.past); past != NULL;
         past = past_next(&ns->trash.past, past)) {
        struct path_name name = past_name(past);
        follower_say(text,
                     "past %" PRIu64 " parent=%" PRIu64 " inode=%" PRIu64 " %" PRId64 "-%" PRId64
                     " %.*s %.*s keep=%u by=%u holds=%d\n",
                     past->seq, past->parent, past->inode, past->from_ms, past->to_ms,
                     (int)past->text_bytes, (const char *)past->text, (int)name.len_bytes,
                     (const char *)name.data, past->keep_s, past->by_bytes, past->holds);
        follower_say(text, "lifetime %u\n", (unsigned)past->lifetime);
    }
    const struct past_totals *kept = &ns->trash.past.totals;
    follower_say(text, "kept %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", kept->entries,
                 kept->files, kept->directories, kept->bytes);
    follower_say(text,
                 "files=%" PRIu64 " directories=%" PRIu64 " length=%" PRIu64 " chunks=%" PRIu64
                 "/%u anonymous=%" PRIu64 " trash=%" PRIu64 " policies=%u quotas=%u labels=%u "
                 "history=%" PRId64 " ids=%" PRIu64 ",%" PRIu64 " segments=%u tables=%u/%" PRIu64
                 " uses=%u extensions=%u sets=%u names=%u cutting=%zu\n",
                 ns->files, ns->directories, ns->length_bytes, ns->chunkmap.live_count,
                 ns->chunkmap.chunks.used_count, ns->anonymous.count, ns->trash.freeing.count,
                 HASH_COUNT(ns->policies), ns->quota_count, ns->label_count, ns->trash.history_ms,
                 ns->inode_ids.next, ns->handle_ids.next, ns->segments.used_count,
                 ns->tables.used_count, (uint64_t)0, ns->uses.used_count,
                 ns->chunkmap.extensions.items.used_count, ns->chunkmap.stripe_sets.used_count,
                 ns->by_name.count, ns->cutting_count);
}

static inline int follower_compare_ids(const void *a, const void *b)
{
    const struct inode *left = *(const struct inode *const *)a;
    const struct inode *right = *(const struct inode *const *)b;
    return (left->id > right->id) - (left->id < right->id);
}

static inline struct follower_text follower_dump(const struct namespace *ns)
{
    struct follower_text text = {.data = malloc(FOLLOWER_TEXT_BYTES)};
    const struct inode **all = calloc(ns->inodes.used_count + 1u, sizeof(struct inode *));
    size_t count = 0;
    for (uint32_t ref = slab_next_used(&ns->inodes, 1); ref != 0;
         ref = slab_next_used(&ns->inodes, ref + 1)) {
        all[count++] = inode_at(ns, ref);
    }
    qsort(all, count, sizeof(struct inode *), follower_compare_ids);
    for (size_t i = 0; i < count; i++) {
        follower_dump_inode(ns, all[i], &text);
    }
    free(all);
    follower_dump_rest(ns, &text);
    return text;
}

static inline void follower_show_difference(const char *follows, const char *loaded)
{
    size_t at = 0, line = 0;
    while (follows[at] == loaded[at]) {
        line = follows[at] == '\n' ? at + 1 : line;
        at++;
    }
    fail_msg("it follows: %.300s\n\nit loads:   %.300s", follows + line, loaded + line);
}

/* After a fixture_save of all that it was fed with. */
static inline void follower_check(const struct follower *follower, struct fixture *fx)
{
    struct namespace *ns;
    struct opwindow *window;
    follower_load(fx, &ns, &window, 78);
    struct follower_text follows = follower_dump(follower->ns), loaded = follower_dump(ns);
    if (strcmp(follows.data, loaded.data) != 0) {
        follower_show_difference(follows.data, loaded.data);
    }
    free(follows.data);
    free(loaded.data);
    ns_free(ns);
    opwindow_free(window);
}

/* Compares, and goes on with what is loaded, as after a restart. The former leader follows it. */
static inline void follower_restart(struct follower *follower, struct fixture *fx)
{
    follower_save(follower, fx);
    follower_check(follower, fx);
    follower_close(follower);
    follower->ns = fx->ns;
    follower->window = fx->window;
    for (struct ns_demotion at = {0}; !ns_demote(follower->ns, &at);) {
    }
    follower_check(follower, fx);
    follower_load(fx, &fx->ns, &fx->window, 12345);
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
    follower_save(follower, fx);
}

#endif
