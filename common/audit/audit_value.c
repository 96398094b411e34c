#include "audit_value.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "common/coding/coding.h"
#include "inode.pb-c.h"
#include "master.pb-c.h"
#include "policy.pb-c.h"
#include "snapshots.pb-c.h"

#define POLICY_CHANGES_MAX 32u /* logged per request */
#define XATTRS_MAX         32u /* likewise */

__attribute__((format(printf, 2, 3))) static void add_word(char *text, const char *format, ...)
{
    size_t len = strlen(text);
    va_list args;

    if (len > 0 && len + 1 < AUDIT_VALUE_BYTES)
        text[len++] = ' ';
    va_start(args, format);
    vsnprintf(text + len, AUDIT_VALUE_BYTES - len, format, args);
    va_end(args);
}

static void add_acl_entry(char *text, uint64_t entry)
{
    static const char *const kinds[] = {
        [ACL_ALL] = "all",       [ACL_OWNER] = "owner", [ACL_USER] = "u",     [ACL_GROUP] = "group",
        [ACL_NAMED_GROUP] = "g", [ACL_MASK] = "mask",   [ACL_OTHER] = "other"};
    static const char *const rights[] = {"-", "x", "w", "wx", "r", "rx", "rw", "rwx"};
    unsigned kind = acl_kind(entry) & ~(unsigned)ACL_DEFAULT;

    add_word(text, "acl=%s%s:%u:%s", (acl_kind(entry) & ACL_DEFAULT) ? "d:" : "",
             kind <= ACL_OTHER && kinds[kind] ? kinds[kind] : "?", acl_id(entry),
             (entry & ACL_REMOVE) ? "removed" : rights[acl_rights(entry)]);
}

static void add_retention(char *text, const Gfs__RetentionChange *change)
{
    if (change->set_retention) {
        add_word(text, "retention=%s until_ms=%" PRId64, retention_mode_name(change->mode),
                 change->until_ms);
    }
    if (change->set_legal_hold) {
        add_word(text, "legal_hold=%s", change->legal_hold ? "on" : "off");
    }
    if (change->set_object_lock) {
        add_word(text, "object_lock=%s days=%u years=%u", retention_mode_name(change->mode),
                 change->days, change->years);
    }
}

static void add_attributes(char *text, const Gfs__SetattrRequest *msg)
{
    if (msg->set_mode)
        add_word(text, "mode=%04o", msg->mode);
    if (msg->set_mode && msg->mode_keep)
        add_word(text, "kept=%04o", msg->mode_keep);
    if (msg->set_mode && msg->mode_x)
        add_word(text, "X=%04o", msg->mode_x);
    if (msg->set_uid)
        add_word(text, "uid=%u", msg->uid);
    if (msg->set_gid)
        add_word(text, "gid=%u", msg->gid);
    if (msg->set_goal)
        add_word(text, "goal=%u", msg->goal);
    if (msg->set_mtime || msg->mtime != NULL || msg->mtime_now)
        add_word(text, "mtime");
    if (msg->atime != NULL || msg->atime_now) {
        add_word(text, "atime");
    }
    if (msg->retention != NULL) {
        add_retention(text, msg->retention);
    }
    for (size_t i = 0; i < msg->n_acl && i < ACL_ENTRIES_MAX; i++)
        add_acl_entry(text, msg->acl[i]);
}

/* Never the value, which may be as private as the file's data. */
static void add_xattr(char *text, const char *what, const Gfs__Xattr *xattr)
{
    if (xattr != NULL && xattr->name.len > 0 && xattr->name.len <= GFS_NAME_MAX_BYTES) {
        add_word(text, "%s=%.*s", what, (int)xattr->name.len, (const char *)xattr->name.data);
    }
}

static void add_mknod(char *text, const Gfs__MknodRequest *msg)
{
    add_word(text, "mode=%06o", msg->format | msg->mode);
    if (msg->rdev != 0) {
        add_word(text, "rdev=%" PRIu64, msg->rdev);
    }
}

static void add_published(char *text, const Gfs__PublishRequest *msg)
{
    if (msg->attributes != NULL) {
        add_attributes(text, msg->attributes);
    }
    for (size_t i = 0; i < msg->n_xattrs && i < XATTRS_MAX; i++) {
        add_xattr(text, "xattr", msg->xattrs[i]);
    }
}

static void add_policy(char *text, const Gfs__PolicySetRequest *msg)
{
    static const struct {
        const char *name, *type;
    } keys[] = {
#define POLICY(NAME, name, number, type, min, max, unit, help) [number] = {#name, #type},
#include "gfs_policy.tbl"
#undef POLICY
    };

    for (size_t i = 0; i < msg->n_changes && i < POLICY_CHANGES_MAX; i++) {
        const Gfs__PolicyChange *change = msg->changes[i];
        char code[CODE_TEXT_BYTES];

        if (change->key >= sizeof(keys) / sizeof(keys[0]) || !keys[change->key].name)
            continue;
        if (change->unset || strcmp(keys[change->key].type, "WORD") == 0)
            add_word(text, "%s=%s", keys[change->key].name, change->unset ? "" : change->word);
        else if (strcmp(keys[change->key].type, "CODE") == 0)
            add_word(text, "%s=%s", keys[change->key].name,
                     code_policy_format(change->value, code));
        else if (strcmp(keys[change->key].type, "SCHEDULE") == 0)
            add_word(text, "%s=%s", keys[change->key].name,
                     schedule_format(change->value, (char[SCHEDULE_TEXT_BYTES]){""}));
        else if (strcmp(keys[change->key].type, "MODE") == 0)
            add_word(text, "%s=%s", keys[change->key].name, retention_mode_name(change->value));
        else
            add_word(text, "%s=%" PRIu64, keys[change->key].name, change->value);
    }
}

void audit_value_of(const struct rpc_request *request, char ret_text[AUDIT_VALUE_BYTES])
{
    ret_text[0] = '\0';
    if (request->type == GFS_MSG_SETXATTR) {
        const Gfs__SetxattrRequest *msg = (const void *)request->msg;
        add_xattr(ret_text, msg->remove ? "removed" : "xattr", msg->xattr);
    } else if (request->type == GFS_MSG_MKNOD) {
        add_mknod(ret_text, (const void *)request->msg);
    } else if (request->type == GFS_MSG_PUBLISH) {
        add_published(ret_text, (const void *)request->msg);
    } else if (request->type == GFS_MSG_SNAPSHOTS_CREATE ||
               request->type == GFS_MSG_SNAPSHOTS_REMOVE) {
        const ProtobufCBinaryData name = ((const Gfs__SnapshotsChangeRequest *)request->msg)->name;
        add_word(ret_text, "name=%.*s", (int)name.len, name.len > 0 ? (const char *)name.data : "");
    }
    if (request->type == GFS_MSG_SETATTR)
        add_attributes(ret_text, (const Gfs__SetattrRequest *)request->msg);
    else if (request->type == GFS_MSG_POLICY_SET || request->type == GFS_MSG_QUOTA_SET)
        add_policy(ret_text, (const Gfs__PolicySetRequest *)request->msg);
}
