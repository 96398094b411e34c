#include "retention_default.h"

#include <string.h>

#include "common/objects/objects.h"
#include "entries.h"
#include "exemptions.h"
#include "gfs_object.h"
#include "rare.h"
#include "xattr_list.h"

#define LEAP_YEARS 4

static bool has_any_rules(const struct namespace *ns)
{
    return ns->retention.policies > 0 || ns->retention.buckets > 0;
}

static bool is_named(const struct namespace *ns, const struct inode *dir, const char *text)
{
    struct path_name name = entries_name(ns, dir);
    return name.len_bytes == strlen(text) && memcmp(name.data, text, name.len_bytes) == 0;
}

/* The bucket whose versions or uploads a directory with this path would hold, or NULL. */
static const struct inode *bucket_of_area(const struct namespace *ns, const struct inode *dir)
{
    const struct inode *parent = inode_parent(ns, dir);
    bool is_area =
        parent != NULL && is_named(ns, parent, GFS_OBJECT_PRIVATE_DIR) &&
        (is_named(ns, dir, BUCKET_VERSIONS_DIR) || is_named(ns, dir, BUCKET_UPLOADS_DIR));
    if (!is_area) {
        return NULL;
    }
    /* An object's key can spell that path too. */
    const struct ns_bytes mark = {(const uint8_t *)BUCKET_AREA_XATTR, strlen(BUCKET_AREA_XATTR)};
    bool is_of_key =
        dir->implied && !xattr_list_find(rare_of(ns, dir)->xattrs, mark, &(struct ns_bytes){0});
    return is_of_key ? NULL : inode_parent(ns, parent);
}

bool retention_is_uploads_area(const struct namespace *ns, const struct inode *dir)
{
    const struct inode *bucket = bucket_of_area(ns, dir);
    const struct ns_bytes name = {(const uint8_t *)SHARING_XATTR, strlen(SHARING_XATTR)};
    return bucket != NULL && is_named(ns, dir, BUCKET_UPLOADS_DIR) &&
           xattr_list_find(rare_of(ns, bucket)->xattrs, name, &(struct ns_bytes){0});
}

static struct retention_default policy_default(const struct namespace *ns, const struct inode *dir)
{
    struct policy_value period;
    struct policy_value mode;
    if (ns->retention.policies == 0 || !ns_policy(ns, dir, POLICY_RETAIN_S, &period) ||
        period.value == 0) {
        return (struct retention_default){0};
    }
    bool has_mode = ns_policy(ns, dir, POLICY_RETAIN_MODE, &mode);
    return (struct retention_default){
        .from = period.from,
        .mode = has_mode ? (enum gfs_retention_mode)mode.value : GFS_RETENTION_GOVERNANCE,
        .period_ms = (int64_t)period.value * 1000,
    };
}

/* Years are never shorter than in the calendar. */
static struct retention_default bucket_default(const struct inode *bucket,
                                               const Gfs__RetentionRecord *lock)
{
    int64_t years = lock->years;
    int64_t days =
        lock->days + years * RETENTION_DAYS_OF_YEAR + (years + LEAP_YEARS - 1) / LEAP_YEARS;
    return (struct retention_default){
        .from = lock->mode != GFS_RETENTION_NONE ? bucket : NULL,
        .mode = (enum gfs_retention_mode)lock->mode,
        .period_ms = days * RETENTION_DAY_MS,
    };
}

struct retention_rules retention_rules_of(const struct namespace *ns, const struct inode *dir)
{
    struct retention_rules rules = {0};
    if (dir == NULL || !has_any_rules(ns)) {
        return rules;
    }
    rules.policy = policy_default(ns, dir);
    const struct inode *private_to = NULL; /* the outermost */
    for (; dir != NULL; dir = inode_parent(ns, dir)) {
        const Gfs__RetentionRecord *lock = rare_of(ns, dir)->retention;
        const struct inode *bucket = bucket_of_area(ns, dir);
        if (bucket != NULL) {
            private_to = bucket;
        }
        if (lock != NULL) {
            rules.bucket = dir;
            rules.of_bucket = bucket_default(dir, lock);
        }
    }
    /* Only object lock tells which directory is a bucket. */
    rules.is_private = rules.bucket != NULL ? private_to == rules.bucket : private_to != NULL;
    return rules;
}

static bool has_default(const struct retention_rules *rules)
{
    return rules->policy.from != NULL || rules->of_bucket.from != NULL;
}

bool retention_applies(const struct retention_rules *rules)
{
    return has_default(rules) && !rules->is_private;
}

static bool is_outside(const struct retention_rules *rules)
{
    return rules->bucket == NULL && rules->policy.from == NULL;
}

/* Whether a file with several names has more than `allowed` of them outside. */
static bool has_outside_names(const struct namespace *ns, const struct inode *file,
                              uint32_t allowed)
{
    uint32_t count = 0;
    for (uint32_t i = 0; file->has_links && i < inode_dentry_count(ns, file) && count <= allowed;
         i++) {
        const struct dentry *dentry = inode_dentry_at(ns, file, i);
        const struct retention_rules rules = retention_rules_of(ns, inode_at(ns, dentry->parent));
        count += is_outside(&rules) && dentry_is_live(ns, dentry, &(uint32_t){0});
    }
    return count > allowed;
}

bool retention_has_outside_name(const struct namespace *ns, const struct inode *file)
{
    return has_outside_names(ns, file, 0);
}

struct retention_rules retention_rules_of_file(const struct namespace *ns, const struct inode *file)
{
    struct retention_rules rules = {0};
    uint32_t last_parent = 0;
    for (uint32_t i = 0; i < inode_dentry_count(ns, file) && !has_default(&rules); i++) {
        uint32_t parent = inode_dentry_at(ns, file, i)->parent;
        if (parent != last_parent) {
            rules = retention_rules_of(ns, inode_at(ns, parent));
        }
        last_parent = parent;
    }
    return rules;
}

void retention_set_due(struct namespace *ns, struct inode *inode, bool is_due)
{
    ns->retention.due += is_due;
    ns->retention.due -= inode->retention_due;
    inode->retention_due = is_due;
}

void retention_note_write(struct namespace *ns, struct inode *file)
{
    file->unclosed = !file->anonymous;
    if (has_any_rules(ns) && !file->retention_due) {
        const struct retention_rules rules = retention_rules_of_file(ns, file);
        retention_set_due(ns, file,
                          retention_applies(&rules) && !retention_has_outside_name(ns, file));
    }
}

void retention_note_name(struct namespace *ns, struct inode *inode, const struct inode *from,
                         const struct inode *dir)
{
    const struct retention_rules rules = retention_rules_of(ns, dir);
    if (!retention_applies(&rules) || ns_is_exempt(ns, EXEMPT_INHERITING)) {
        return;
    }
    const struct retention_rules former = retention_rules_of(ns, from);
    bool is_new =
        former.policy.from != rules.policy.from || former.of_bucket.from != rules.of_bucket.from;
    uint32_t leaving = from != NULL && is_outside(&former) ? 1 : 0;
    if (is_new && (inode->is_dir || !has_outside_names(ns, inode, leaving))) {
        retention_set_due(ns, inode, true);
    }
}

void retention_note_link(struct namespace *ns, struct inode *file, const struct inode *dir)
{
    const struct inode *from = inode_parent(ns, file);
    const struct retention_rules former = retention_rules_of(ns, from);
    if (is_outside(&former)) {
        return;
    }
    retention_note_name(ns, file, from, dir);
    /* Its writer's first data may arrive after this name, which would then exempt it. */
    if (file->length_bytes == 0) {
        retention_note_name(ns, file, NULL, from);
    }
}

bool ns_retention_has_default(const struct namespace *ns, const struct inode *dir)
{
    const struct retention_rules rules = retention_rules_of(ns, dir);
    return retention_applies(&rules);
}

uint64_t ns_retention_changes(const struct namespace *ns)
{
    return ns->retention.changes;
}
