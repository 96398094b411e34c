#include "acl_xattr.h"

#include "common/base/data/data.h"

#define VERSION     2U
#define HEAD_BYTES  4U
#define ENTRY_BYTES 8U
#define NO_ID       UINT32_MAX
#define NAMED       (ACL_USER | ACL_NAMED_GROUP)
#define REQUIRED    (ACL_OWNER | ACL_GROUP | ACL_OTHER)

static size_t put_entry(uint8_t *value, size_t at, unsigned tag, uint32_t id, unsigned rights)
{
    uint64_t id_bits = (tag & NAMED) != 0 ? id : NO_ID;
    le64_put(value + at, id_bits << 32 | (rights & ACL_RIGHTS) << 16 | tag);
    return at + ENTRY_BYTES;
}

size_t acl_xattr_encode(const struct acl *acl, uint32_t mode, unsigned part,
                        uint8_t ret_value[ACL_XATTR_MAX_BYTES])
{
    size_t first =
        part == 0 ? put_entry(ret_value, HEAD_BYTES, ACL_OWNER, 0, mode >> 6) : HEAD_BYTES;
    size_t at = first;
    for (uint32_t i = 0; acl != NULL && i < acl->count; i++) {
        uint64_t entry = acl->entries[i];
        if ((acl_kind(entry) & ACL_DEFAULT) == part) {
            at =
                put_entry(ret_value, at, acl_kind(entry) & ~part, acl_id(entry), acl_rights(entry));
        }
    }
    if (at == first) {
        return 0;
    }
    if (part == 0) {
        at = put_entry(ret_value, at, ACL_MASK, 0, mode >> 3);
        at = put_entry(ret_value, at, ACL_OTHER, 0, mode);
    }
    le32_put(ret_value, VERSION);
    return at;
}

/* Tags rise, and only those of named users and groups repeat. Their ids may be in any order. */
static enum gfs_err decode_entries(const uint8_t *entries, size_t count, unsigned part,
                                   uint64_t *ret_changes)
{
    unsigned seen = 0;
    unsigned last = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t entry = le64_get(entries + i * ENTRY_BYTES);
        unsigned tag = entry & 0xffff;
        unsigned rights = entry >> 16 & 0xffff;
        bool is_named = (tag & NAMED) != 0;
        uint32_t id = is_named ? (uint32_t)(entry >> 32) : 0;
        if (__builtin_popcount(tag) != 1 || tag > ACL_OTHER || tag < last ||
            (tag == last && !is_named) || rights > ACL_RIGHTS || id == NO_ID) {
            return GFS_ERR_INVAL;
        }
        ret_changes[i] = acl_entry(part | tag, id, rights);
        seen |= tag;
        last = tag;
    }
    bool lacks_mask = (seen & NAMED) != 0 && (seen & ACL_MASK) == 0;
    return (seen & REQUIRED) != REQUIRED || lacks_mask ? GFS_ERR_INVAL : GFS_OK;
}

enum gfs_err acl_xattr_decode(const uint8_t *value, size_t value_bytes, uint32_t mode,
                              unsigned part, uint64_t ret_changes[ACL_XATTR_CHANGES_MAX],
                              size_t *ret_count)
{
    if (value_bytes > 0 && value_bytes % ENTRY_BYTES != HEAD_BYTES) {
        return GFS_ERR_INVAL;
    }
    if (value_bytes > 0 && le32_get(value) != VERSION) {
        return GFS_ERR_UNSUPPORTED;
    }
    size_t count = value_bytes / ENTRY_BYTES;
    if (count > ACL_XATTR_ENTRIES_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    enum gfs_err err = GFS_OK;
    if (count > 0) {
        err = decode_entries(value + HEAD_BYTES, count, part, ret_changes + 1);
    } else if (part == 0) {
        ret_changes[++count] = acl_entry(ACL_GROUP, 0, mode >> 3 & ACL_RIGHTS);
    }
    if (err == GFS_OK) {
        ret_changes[0] = acl_entry(part | ACL_ALL, 0, ACL_REMOVE);
        *ret_count = count + 1;
    }
    return err;
}
