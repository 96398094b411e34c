/* Access control lists; the master's form of them is common/base/acl.h. */
#include <stdlib.h>

#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "master.pb-c.h"
#include "path.h"

_Static_assert((int)GFS_ACL_OTHER == (int)ACL_OTHER && (int)GFS_ACL_REMOVE == (int)ACL_REMOVE,
               "kinds are the same on the wire");

#define ACL_WITH_MODE (ACL_ENTRIES_MAX + 3) /* plus those for the mode bits */

struct acl_list {
    struct gfs_acl_entry *entries;
    size_t count;
};

static struct gfs_acl_entry entry_of(uint64_t entry)
{
    return (struct gfs_acl_entry){.kind = acl_kind(entry) & ~(unsigned)ACL_DEFAULT,
                                  .id = acl_id(entry),
                                  .rights = acl_rights(entry),
                                  .is_default = (acl_kind(entry) & ACL_DEFAULT) != 0};
}

static int compare(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return one < other ? -1 : one > other;
}

static enum gfs_err list_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__LookupReply *reply = (const Gfs__LookupReply *)msg;
    struct acl_list *list = arg;
    uint64_t entries[ACL_WITH_MODE];
    bool is_long = false;
    if (reply->attr == NULL || reply->n_acl > ACL_ENTRIES_MAX)
        return GFS_ERR_CORRUPT;
    uint32_t mode = reply->attr->mode;
    for (size_t i = 0; i < reply->n_acl; i++) {
        entries[i] = reply->acl[i];
        is_long = is_long || acl_kind(reply->acl[i]) == ACL_GROUP;
    }
    size_t count = reply->n_acl;
    entries[count++] = acl_entry(ACL_OWNER, 0, mode >> 6 & ACL_RIGHTS);
    entries[count++] = acl_entry(is_long ? ACL_MASK : ACL_GROUP, 0, mode >> 3 & ACL_RIGHTS);
    entries[count++] = acl_entry(ACL_OTHER, 0, mode & ACL_RIGHTS);
    qsort(entries, count, sizeof(entries[0]), compare);
    list->entries = calloc(count, sizeof(list->entries[0]));
    if (list->entries == NULL)
        return GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        list->entries[i] = entry_of(entries[i]);
    list->count = count;
    return GFS_OK;
}

enum gfs_err gfs_get_acl(struct gfs *fs, const char *path, struct gfs_acl_entry **ret_entries,
                         size_t *ret_count)
{
    struct acl_list list = {0};
    enum gfs_err err = inode_lookup(fs, "get access control list of", path, list_take, &list);
    if (err == GFS_OK) {
        *ret_entries = list.entries;
        *ret_count = list.count;
    }
    return err;
}

enum gfs_err gfs_change_acl(struct gfs *fs, const char *path, const struct gfs_acl_entry *changes,
                            size_t count, bool recursive, uint64_t *ret_changed)
{
    uint64_t entries[ACL_ENTRIES_MAX];
    if (count == 0 || count > ACL_ENTRIES_MAX)
        return failure_set(GFS_ERR_INVAL, "change access control list of %s: give 1 to %u entries",
                           path != NULL ? path : "", ACL_ENTRIES_MAX);
    for (size_t i = 0; i < count; i++) {
        if (changes[i].rights > GFS_ACL_REMOVE || changes[i].kind > GFS_ACL_OTHER)
            return failure_set(GFS_ERR_INVAL,
                               "change access control list of %s: entry %zu is invalid",
                               path != NULL ? path : "", i);
        entries[i] = acl_entry(changes[i].kind | (changes[i].is_default ? ACL_DEFAULT : 0),
                               changes[i].id, changes[i].rights);
    }
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.acl = entries;
    msg.n_acl = count;
    msg.recursive = recursive;
    return inode_setattr(fs, "change access control list of", path, &msg, ret_changed);
}
