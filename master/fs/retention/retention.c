#include "retention.h"

#include <string.h>

#include "common/objects/objects.h"
#include "master/fs/inodes/internal.h"
#include "rpc.pb-c.h"

#define GRACE_MS 60000

#define VERSIONING_ENABLED "Enabled"
#define OBJECT_XATTRS      "user.s3."

/* The only field of S3ObjectRecord that a protected object may change. */
#define FIELD_TAGS 5U

/* ---- checking ------------------------------------------------------------------------------ */

static bool is_in_force(const struct namespace *ns, const Gfs__RetentionRecord *record,
                        int64_t now_ms)
{
    return record != NULL && record->mode != GFS_RETENTION_NONE &&
           (now_ms < record->until_ms || ns_uptime_ms(ns) < (int64_t)record->end_uptime_ms);
}

enum gfs_err ns_retention_check(const struct namespace *ns, const struct inode *inode,
                                int64_t now_ms, bool bypass)
{
    if (inode_use(ns, inode).retained == 0) {
        return GFS_OK;
    }
    if (inode->is_dir) {
        return GFS_ERR_RETAINED;
    }
    const Gfs__RetentionRecord *record = rare_of(ns, inode)->retention;
    bool is_bypassed = bypass && record->mode == GFS_RETENTION_GOVERNANCE;
    return record->legal_hold || (is_in_force(ns, record, now_ms) && !is_bypassed)
               ? GFS_ERR_RETAINED
               : GFS_OK;
}

uint64_t ns_retention_count(const struct namespace *ns, const struct inode *dir)
{
    return inode_use(ns, dir).retained;
}

void ns_retention_show(const struct namespace *ns, const struct inode *inode, int64_t now_ms,
                       Gfs__Attr *attr)
{
    const Gfs__RetentionRecord *record = rare_of(ns, inode)->retention;
    attr->retention_mode = record->mode;
    attr->retain_until_ms = record->until_ms;
    attr->legal_hold = record->legal_hold;
    attr->is_retained = !inode->is_dir && ns_retention_check(ns, inode, now_ms, false) != GFS_OK;
    attr->retention_in_grace = attr->is_retained && ns_retention_in_grace(ns, inode);
    attr->object_lock = inode->is_dir;
    attr->retention_days = record->days;
    attr->retention_years = record->years;
}

bool ns_retention_in_grace(const struct namespace *ns, const struct inode *file)
{
    const Gfs__RetentionRecord *record = rare_of(ns, file)->retention;
    return record != NULL && record->has_grace && !record->legal_hold &&
           ns_uptime_ms(ns) < (int64_t)record->since_uptime_ms + GRACE_MS;
}

bool ns_retention_binds_standby(const struct namespace *ns, const struct inode *file,
                                int64_t now_ms)
{
    const Gfs__RetentionRecord *record = rare_of(ns, file)->retention;
    return is_in_force(ns, record, now_ms) && record->mode == GFS_RETENTION_COMPLIANCE &&
           !(ns_retention_in_grace(ns, file) && inode_nlink(ns, file) > 1);
}

bool ns_retention_is_used(const struct namespace *ns)
{
    return retention_state(ns)->records > 0;
}

bool ns_retention_may_have_default_below(const struct namespace *ns, const struct inode *dir)
{
    const struct ns_retentions *state = retention_state(ns);
    if (!dir->is_dir || dir_use_at(ns, dir)->directories == 0) {
        return false;
    }
    for (uint32_t i = 0; i < state->listed; i++) {
        const struct inode *bucket = inode_find(ns, state->bucket_ids[i]);
        if (ns_is_below(ns, bucket, dir->id) && ns_retention_has_default(ns, bucket)) {
            return true;
        }
    }
    return state->listed < state->buckets || ns_policy_highest_below(ns, dir, POLICY_RETAIN_S) > 0;
}

bool ns_retention_may_release(const struct namespace *ns, const struct ns_user *user,
                              const struct inode *file)
{
    const Gfs__RetentionRecord *record = rare_of(ns, file)->retention;
    const struct inode *bucket = retention_rules_of(ns, inode_parent(ns, file)).bucket;
    return ns_is_privileged(user) ||
           (bucket != NULL && ns_owns(ns, user, bucket) && (record == NULL || !record->by_policy));
}

bool ns_retention_may_set(const struct namespace *ns, const struct ns_user *user,
                          const struct inode *file, const struct inode *dir)
{
    const struct retention_rules rules = retention_rules_of(ns, dir);
    if (ns_is_privileged(user) || (rules.bucket != NULL && ns_owns(ns, user, rules.bucket) &&
                                   !retention_has_outside_name(ns, file))) {
        return true;
    }
    return ns_owns(ns, user, file) && (rules.bucket != NULL || rules.policy.from != NULL);
}

/* ---- extended attributes ------------------------------------------------------------------- */

static bool begins_with(struct ns_bytes bytes, const char *text)
{
    return bytes.len_bytes >= strlen(text) && memcmp(bytes.data, text, strlen(text)) == 0;
}

static bool equals(struct ns_bytes bytes, const char *text)
{
    return bytes.len_bytes == strlen(text) && begins_with(bytes, text);
}

/* NULL: there is no further field that must stay as it is. */
static const ProtobufCMessageUnknownField *next_fixed(const ProtobufCMessage *record,
                                                      unsigned *inout_at)
{
    while (*inout_at < record->n_unknown_fields) {
        const ProtobufCMessageUnknownField *field = &record->unknown_fields[(*inout_at)++];
        if (field->tag != FIELD_TAGS) {
            return field;
        }
    }
    return NULL;
}

static bool have_same_fixed_fields(const ProtobufCMessage *old, const ProtobufCMessage *new)
{
    unsigned old_at = 0;
    unsigned new_at = 0;
    for (;;) {
        const ProtobufCMessageUnknownField *was = next_fixed(old, &old_at);
        const ProtobufCMessageUnknownField *is = next_fixed(new, &new_at);
        if (was == NULL || is == NULL) {
            return was == is;
        }
        if (was->tag != is->tag || was->len != is->len ||
            memcmp(was->data, is->data, was->len) != 0) {
            return false;
        }
    }
}

/* Read as empty messages, the records are lists of fields, whichever gateway wrote them. */
static bool is_same_object(struct ns_bytes old_value, struct ns_bytes new_value)
{
    Gfs__EmptyReply *old = gfs__empty_reply__unpack(NULL, old_value.len_bytes, old_value.data);
    Gfs__EmptyReply *new = gfs__empty_reply__unpack(NULL, new_value.len_bytes, new_value.data);
    bool is_same = old != NULL && new != NULL &&have_same_fixed_fields(&old->base, &new->base);
    gfs__empty_reply__free_unpacked(old, NULL);
    gfs__empty_reply__free_unpacked(new, NULL);
    return is_same;
}

enum gfs_err ns_retention_check_xattr(const struct namespace *ns, const struct inode *inode,
                                      const struct ns_xattr_edit *edit, int64_t now_ms)
{
    const Gfs__RareRecord *rare = rare_of(ns, inode);
    const struct ns_bytes none = {0};
    const struct ns_bytes value = edit->remove ? none : edit->value;
    if (inode->is_dir) {
        return rare->retention != NULL && equals(edit->name, BUCKET_VERSIONING_XATTR) &&
                       !equals(value, VERSIONING_ENABLED)
                   ? GFS_ERR_RETAINED
                   : GFS_OK;
    }
    if (!begins_with(edit->name, OBJECT_XATTRS) ||
        ns_retention_check(ns, inode, now_ms, false) == GFS_OK) {
        return GFS_OK;
    }
    struct ns_bytes former = {0};
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    (void)xattr_list_find(rare_whole(ns, inode, buffer).xattrs, edit->name, &former);
    return equals(edit->name, OBJECT_RECORD_XATTR) && is_same_object(former, value)
               ? GFS_OK
               : GFS_ERR_RETAINED;
}

/* ---- changing ------------------------------------------------------------------------------ */

static Gfs__RetentionRecord *edit_record(struct ns_draft *draft)
{
    Gfs__RareRecord *rare = ns_draft_rare(draft);
    if (rare->retention == NULL) {
        gfs__retention_record__init(&draft->retention);
    } else {
        draft->retention = *rare->retention;
    }
    rare->retention = &draft->retention;
    return rare->retention;
}

static void drop_if_empty(struct ns_draft *draft)
{
    if (draft->retention.mode == GFS_RETENTION_NONE && !draft->retention.legal_hold) {
        draft->rare.retention = NULL;
    }
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Never makes the retention end earlier, by either clock. */
static void extend(const struct namespace *ns, Gfs__RetentionRecord *record, int64_t until_ms,
                   int64_t now_ms)
{
    int64_t end_uptime_ms = ns_uptime_ms(ns) + larger(until_ms - now_ms, 0);
    record->until_ms = larger(record->until_ms, until_ms);
    record->end_uptime_ms = (uint64_t)larger((int64_t)record->end_uptime_ms, end_uptime_ms);
    record->since_uptime_ms = (uint64_t)ns_uptime_ms(ns);
    record->has_grace = false;
}

static void start_afresh(Gfs__RetentionRecord *record)
{
    bool legal_hold = record->legal_hold;
    gfs__retention_record__init(record);
    record->legal_hold = legal_hold;
}

enum gfs_err ns_draft_retention(struct ns_draft *draft, enum gfs_retention_mode mode,
                                int64_t until_ms, int64_t now_ms, bool bypass)
{
    const Gfs__RetentionRecord *old = draft->rare.retention;
    bool is_bound =
        is_in_force(draft->ns, old, now_ms) && !(bypass && old->mode == GFS_RETENTION_GOVERNANCE);
    if (is_bound && (mode != old->mode || until_ms < old->until_ms)) {
        return GFS_ERR_RETAINED;
    }
    Gfs__RetentionRecord *record = edit_record(draft);
    if (!is_bound) {
        start_afresh(record);
    }
    record->mode = mode;
    if (mode != GFS_RETENTION_NONE) {
        extend(draft->ns, record, until_ms, now_ms);
    }
    drop_if_empty(draft);
    return GFS_OK;
}

void ns_draft_legal_hold(struct ns_draft *draft, bool is_on)
{
    edit_record(draft)->legal_hold = is_on;
    drop_if_empty(draft);
}

enum gfs_err ns_draft_object_lock(struct ns_draft *draft, enum gfs_retention_mode mode,
                                  uint32_t days, uint32_t years)
{
    const struct ns_bytes name = {(const uint8_t *)BUCKET_VERSIONING_XATTR,
                                  strlen(BUCKET_VERSIONING_XATTR)};
    struct ns_bytes versioning = {0};
    if (!xattr_list_find(draft->rare.xattrs, name, &versioning) ||
        !equals(versioning, VERSIONING_ENABLED)) {
        return GFS_ERR_PRECONDITION;
    }
    Gfs__RetentionRecord *record = edit_record(draft);
    record->mode = mode;
    record->days = days;
    record->years = years;
    return GFS_OK;
}

/* A retention that the file has already replaces the default of its bucket, but is extended to that
 * of a policy. */
static void add_default(struct ns_draft *draft, const struct retention_rules *rules, bool has_grace,
                        int64_t now_ms)
{
    bool has_own = is_in_force(draft->ns, draft->rare.retention, now_ms);
    bool uses_bucket = !has_own && rules->of_bucket.period_ms > rules->policy.period_ms;
    const struct retention_default *chosen = uses_bucket ? &rules->of_bucket : &rules->policy;
    draft->args.ends_retention_due = true;
    if (chosen->from == NULL) {
        return;
    }
    Gfs__RetentionRecord *record = edit_record(draft);
    if (!has_own) {
        start_afresh(record);
    }
    record->mode = (uint32_t)larger(record->mode, chosen->mode);
    extend(draft->ns, record, now_ms + chosen->period_ms, now_ms);
    record->by_policy |= rules->policy.from != NULL;
    record->has_grace = has_grace && !has_own;
}

void ns_draft_published(struct ns_draft *draft, const struct inode *dir, bool is_object,
                        int64_t now_ms)
{
    const struct retention_rules rules = retention_rules_of(draft->ns, dir);
    struct policy_value delay = {0};
    if (!retention_applies(&rules) || ns_file_format(draft->inode) != NS_FORMAT_REGULAR ||
        draft->rare.target.len > 0) {
        return;
    }
    bool waits = !is_object && draft->rare.retention == NULL &&
                 ns_policy(draft->ns, dir, POLICY_RETAIN_AFTER_S, &delay) && delay.value > 0;
    if (!waits) {
        add_default(draft, &rules, !is_object, now_ms);
    }
}

void ns_draft_due(struct ns_draft *draft, int64_t now_ms)
{
    const struct inode *file = draft->inode;
    if (!file->retention_due) {
        return;
    }
    /* An empty file may yet be opened by its writer, and becomes due again with its first data. */
    bool has_data = ns_file_format(file) == NS_FORMAT_REGULAR && file->length_bytes > 0;
    const struct retention_rules rules =
        has_data ? retention_rules_of_file(draft->ns, file) : (struct retention_rules){0};
    add_default(draft, &rules, true, now_ms);
}

enum gfs_err ns_retention_copy(struct namespace *ns, const struct inode *file, struct inode *copy,
                               int64_t now_ms, struct changes *changes)
{
    if (!file->retained) {
        return GFS_OK;
    }
    struct ns_draft draft;
    ns_draft_init(&draft, ns, copy, &(struct ns_setattr_args){0});
    ns_draft_rare(&draft)->retention = ns_rare(ns, file)->retention;
    enum gfs_err err = ns_setattr(ns, copy, &draft.args, now_ms, changes);
    ns_draft_release(&draft);
    return err;
}

bool ns_is_in_uploads(const struct namespace *ns, const struct inode *dir)
{
    while (dir != NULL && !retention_is_uploads_area(ns, dir)) {
        dir = inode_parent(ns, dir);
    }
    return dir != NULL;
}
