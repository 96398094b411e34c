/*
 * compare: what a standby lacks of its primary. Each slice walks a snapshot of either side from the
 * path at which the last one stopped, so the snapshots can be replaced in between.
 */
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "archive.h"
#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "common/loop/loop.h"
#include "common/objects/objects.h"
#include "delta.h"
#include "keys.h"
#include "settings.h"

#define SLICE_US 5000000U

struct slice {
    struct run run;
    struct archive_comparison *result;
    uint64_t until_us; /* 0: it has not reached the first new name */
    bool has_stopped;
    void *items; /* the standby's keys, users and webhooks, each with a digest of its value */
};

/* Any thread. */
static void report(struct slice *slice, const char *kind, const char *name, const char *problem)
{
    flockfile(stdout);
    slice->result->differences++;
    if (slice->result->found != NULL) {
        cJSON *object = out_append_object(slice->result->found);
        out_add_text(object, "kind", kind);
        out_add_text(object, "name", name);
        out_add_text(object, "problem", problem);
    } else {
        printf("%s %s: %s\n", kind, OUT_SAFE(name), problem);
    }
    funlockfile(stdout);
}

/* ---- files ---- */

/* Without access times, and the end of a retention, which each cluster has by its own clock. */
static bool has_same_attrs(const struct run_pair *pair)
{
    Gfs__ArchiveEntry shown[2] = {GFS__ARCHIVE_ENTRY__INIT, GFS__ARCHIVE_ENTRY__INIT};
    /* The original of a copy may have no record of its ETag. */
    if (entry_is_file(pair->target) && entry_xattr(pair->source, OBJECT_RECORD_XATTR).len > 0 &&
        entry_compare_bytes(entry_xattr(pair->source, OBJECT_RECORD_XATTR),
                            entry_xattr(pair->target, OBJECT_RECORD_XATTR)) != 0) {
        (void)entry_fix_identity(pair->target);
    }
    for (size_t side = 0; side < 2; side++) {
        const Gfs__ArchiveEntry *entry = side == 0 ? pair->source : pair->target;
        shown[side].attrs = entry->attrs;
        shown[side].policy = entry->policy;
        shown[side].n_policy = entry->n_policy;
        shown[side].target = entry->target;
        shown[side].rdev = entry->rdev;
        entry->attrs->atime_ms = entry->attrs->atime_extra_ns = 0;
        if (entry->attrs->retention != NULL) {
            entry->attrs->retention->until_ms = 0;
        }
    }
    return entry_equal(&shown[0], &shown[1]);
}

static const char *find_problem(const struct run *run, const struct run_pair *pair)
{
    if (pair->source == NULL || pair->target == NULL) {
        return pair->source != NULL ? "missing" : "only on the standby";
    }
    if (pair->source->unreadable || pair->target->unreadable) {
        return pair->target->unreadable ? "unreadable on the standby" : "unreadable on the primary";
    }
    if (entry_is_file(pair->source) && entry_is_file(pair->target) &&
        !delta_has_same_bytes(run, pair)) {
        return "contents differ";
    }
    return has_same_attrs(pair) ? NULL : "attributes differ";
}

static void compare_name(void *arg, unsigned worker, void *job)
{
    struct slice *slice = arg;
    const struct run_pair *pair = job;
    const char *problem = find_problem(&slice->run, pair);
    if (problem != NULL && !ctl_is_over(slice->run.ctl)) {
        bool is_dir = entry_is_dir(pair->source != NULL ? pair->source : pair->target);
        report(slice, is_dir ? "directory" : "file", pair->to, problem);
    }
}

/* In the order of the walk, a slash comes before every other byte. */
static bool comes_after(const char *path, const char *other)
{
    while (*path != '\0' && *path == *other) {
        path++;
        other++;
    }
    return *path != '\0' &&
           (*other == '\0' || *other == '/' || (*path != '/' && (uint8_t)*path > (uint8_t)*other));
}

/* The caller waits for the job. */
static void visit(struct slice *slice, struct run_pair *pair)
{
    struct archive_comparison *result = slice->result;
    bool are_dirs = entry_is_dir(pair->source) && entry_is_dir(pair->target);
    if (result->after == NULL || comes_after(pair->to, result->after)) {
        slice->until_us = slice->until_us != 0 ? slice->until_us : clock_now_us() + SLICE_US;
        slice->has_stopped |= clock_now_us() > slice->until_us || ctl_is_over(slice->run.ctl);
        if (slice->has_stopped) {
            return;
        }
        free(result->after);
        result->after = ctl_escape(pair->to, false);
        result->names++;
        if (are_dirs) {
            policies_keep_safety(&slice->run, pair);
            compare_name(slice, 0, pair);
        } else {
            jobs_add(slice->run.tally.jobs, pair);
        }
    }
    if (are_dirs && paths_inside(result->after, pair->to) != NULL) {
        struct run_level level;
        run_level_init(&level, &slice->run, pair, NULL);
        for (size_t i = 0; i < level.count && !slice->has_stopped; i++) {
            visit(slice, &level.pairs[i]);
        }
        jobs_wait(slice->run.tally.jobs);
        run_level_release(&level);
    }
}

/* ---- what is not a file ---- */

/* The standby's items come first. value: may be NULL. */
static void add_item(struct slice *slice, const struct tree *side, const char *kind,
                     const char *name, const void *value)
{
    uint8_t digest[AUTH_SHA256_BYTES] = {0};
    if (value != NULL) {
        const ProtobufCBinaryData packed = entry_pack(value);
        memory_check(auth_sha256(packed.data, packed.len, digest));
        free(packed.data);
    }
    char *key = ctl_format("%s %s", kind, name);
    const uint8_t *had = seen_find(slice->items, key, strlen(key));
    if (side == &slice->run.target) {
        memcpy(seen_record(&slice->items, key, strlen(key), sizeof digest), digest, sizeof digest);
    } else if (had == NULL || memcmp(had, digest, sizeof digest) != 0) {
        report(slice, kind, name, had == NULL ? "missing" : "attributes differ");
    }
    free(key);
}

static int compare_gids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint32_t));
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void sort(void *items, size_t count, size_t item_bytes,
                 int (*compare)(const void *, const void *))
{
    if (count > 1) {
        qsort(items, count, item_bytes, compare);
    }
}

/* Compares what administrators have set, without times and sign-ins. */
static void add_account(struct slice *slice, const struct tree *side, Gfs__Account *account)
{
    Gfs__Account set = GFS__ACCOUNT__INIT;
    sort(account->joined, account->n_joined, sizeof(uint32_t), compare_gids);
    sort(account->left, account->n_left, sizeof(uint32_t), compare_gids);
    sort(account->policies, account->n_policies, sizeof(char *), compare_texts);
    set.is_disabled = account->is_disabled;
    set.joined = account->joined;
    set.n_joined = account->n_joined;
    set.left = account->left;
    set.n_left = account->n_left;
    set.policies = account->policies;
    set.n_policies = account->n_policies;
    set.document = account->provider ? account->provider->required_group : account->document;
    const char *kind = account->id[0] == ACCOUNT_USER    ? "user_account"
                       : account->id[0] == ACCOUNT_GROUP ? "group_account"
                       : account->provider != NULL       ? "provider"
                                                         : "policy";
    add_item(slice, side, kind, account->id + 1, &set);
}

/* A former primary keeps the keys that it has not sent, and they return with the next switch. */
static void report_own_keys(struct slice *slice, const Gfs__AccessKeysReply *own,
                            const Gfs__AccessKeysReply *primary)
{
    size_t at = 0; /* both are in order */
    for (size_t i = 0; i < own->n_keys; i++) {
        const char *id = own->keys[i]->access_key;
        while (at < primary->n_keys && strcmp(primary->keys[at]->access_key, id) < 0) {
            at++;
        }
        if (at == primary->n_keys || strcmp(primary->keys[at]->access_key, id) != 0) {
            report(slice, "key", id, "only on the standby");
        }
    }
}

/* Only a pair of two roots has the same accounts. Webhooks matter only to buckets. */
static bool add_items(struct slice *slice, const struct tree *side, bool has_buckets,
                      const Gfs__AccessKeysReply *primary_keys)
{
    struct run run = {.ctl = side->ctl, .source = *side, .target = slice->run.target};
    const Gfs__StatusRequest msg = GFS__STATUS_REQUEST__INIT;
    struct gfs *fs = side->ctl->fs;
    Gfs__AccessKeysReply *keys = NULL;
    Gfs__CaStatus *roster = NULL;
    Gfs__StatusReply *status = NULL;
    Gfs__Accounts *accounts = NULL;
    bool is_whole =
        strcmp(slice->run.source.path, "/") == 0 && strcmp(slice->run.target.path, "/") == 0;
    bool is_done =
        keys_load(&run, &keys) && keys != NULL &&
        data_check(run.ctl, ca_list(fs, GFS_MSG_CA_NAMES, &roster)) &&
        data_check(run.ctl, newer_ask(fs, GFS_MSG_STATUS, &msg.base, "status", &status)) &&
        (!is_whole || data_check(run.ctl, account_list(fs, 0, &accounts)));
    if (is_done && side == &slice->run.target) {
        report_own_keys(slice, keys, primary_keys);
    }
    for (size_t i = 0; is_done && i < keys->n_keys; i++) {
        keys->keys[i]->created_ms = 0; /* it differs in a copy */
        add_item(slice, side, "key", keys->keys[i]->access_key, keys->keys[i]);
    }
    for (size_t i = 0; is_done && i < roster->n_names; i++) {
        const char *name = roster->names[i]->name;
        if (*name != '\0' && strstr(name, "admin@") != name + 1 &&
            strstr(name, AUTH_GROUP_PEER) != name + 1) {
            add_item(slice, side, *name == 'u' ? "user" : "group", name + 1, roster->names[i]);
        }
    }
    for (size_t i = 0; accounts != NULL && i < accounts->n_accounts; i++) {
        const char *id = accounts->accounts[i]->id;
        if (*id != '\0' && !accounts->accounts[i]->is_removed) {
            add_account(slice, side, accounts->accounts[i]);
        }
    }
    for (size_t i = 0; is_done && has_buckets && i < status->n_webhooks; i++) {
        add_item(slice, side, "webhook", status->webhooks[i]->name, NULL);
    }
    entry_free(keys);
    entry_free(roster);
    entry_free(status);
    entry_free(accounts);
    return is_done;
}

bool archive_compare(struct archive_operand source, struct archive_operand target,
                     const Gfs__AccessKeysReply *keys, struct archive_comparison *comparison)
{
    struct slice slice = {.result = comparison,
                          .run = {.ctl = target.ctl,
                                  .source = {.ctl = source.ctl, .path = source.path},
                                  .target = {.ctl = target.ctl, .path = target.path},
                                  .round = &(struct archive_round){.only_compares = true}}};
    struct run *run = &slice.run;
    run->target.top = tree_describe(&run->target, target.path, comparison->snapshots[1]);
    bool is_done = run->target.top != NULL &&
                   tree_open_view(&run->source, comparison->snapshots[0], keys) &&
                   tally_begin(&run->tally, run->ctl, source.path, compare_name, &slice);
    if (is_done) {
        struct run_pair top = run_top(run);
        visit(&slice, &top);
        run_end_jobs(run);
        is_done = !ctl_is_over(run->ctl);
    }
    if (is_done && !slice.has_stopped) {
        bool has_buckets = keys->n_keys > 0 ||
                           paths_inside(source.path, TREE_BUCKETS_DIR) != NULL ||
                           paths_inside(TREE_BUCKETS_DIR, source.path) != NULL;
        is_done = comparison->is_complete = add_items(&slice, &run->target, has_buckets, keys) &&
                                            add_items(&slice, &run->source, has_buckets, keys);
    }
    tdestroy(slice.items, free);
    tree_close(&run->source);
    tree_close(&run->target);
    return is_done;
}
