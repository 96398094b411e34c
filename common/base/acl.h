/*
 * acl: access control lists, as in the draft POSIX.1e and setfacl(1): permissions for more users
 * and groups than a mode can hold, and defaults for new files in a directory. Floor 2, pure.
 *
 * An entry is one number, kind << 40 | id << 8 | rights, so that a list is kept, sent and compared
 * as an array. Entries are sorted, one for each kind and id.
 *
 *   access ACL   The permissions of owner and others are in the mode. So is the mask: it is the
 *                mode's group bits, which chmod changes as for local files. The list holds USER and
 *                NAMED_GROUP entries, and GROUP if it has any of those.
 *   DEFAULT      Directories only: OWNER, GROUP and OTHER, all or none; MASK if there is a USER or
 *                NAMED_GROUP. New subdirectories inherit these entries.
 */
#ifndef COMMON_ACL_H
#define COMMON_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define ACL_NAMED_MAX   16u /* users and groups, in the access ACL and in DEFAULT each */
#define ACL_ENTRIES_MAX (2 * (ACL_NAMED_MAX + 4))

enum acl_kind { /* the tags of acl(5) */
                ACL_ALL = 0,
                ACL_OWNER = 0x01,
                ACL_USER = 0x02,
                ACL_GROUP = 0x04, /* the owning one */
                ACL_NAMED_GROUP = 0x08,
                ACL_MASK = 0x10, /* upper limit for USER, GROUP and NAMED_GROUP */
                ACL_OTHER = 0x20,
                ACL_DEFAULT = 0x80, /* added to one of these */
};
#define ACL_RIGHTS 7u /* read 4, write 2, execute or search 1 */
#define ACL_REMOVE \
    8u /* in a change, instead of rights: remove the entry, or with ACL_ALL all entries */

struct acl {
    uint32_t count;
    uint64_t entries[ACL_ENTRIES_MAX];
};

static inline uint64_t acl_entry(unsigned kind, uint32_t id, unsigned rights)
{
    return (uint64_t)kind << 40 | (uint64_t)id << 8 | rights;
}
static inline unsigned acl_kind(uint64_t entry)
{
    return (unsigned)(entry >> 40);
}
static inline uint32_t acl_id(uint64_t entry)
{
    return (uint32_t)(entry >> 8);
}
static inline unsigned acl_rights(uint64_t entry)
{
    return entry & ACL_RIGHTS;
}

/* Validates and copies a list. CORRUPT: it breaks the rules above. */
enum gfs_err acl_take(const uint64_t *entries, size_t count, bool is_dir,
                      struct acl *ret_acl) GFS_MUST_CHECK;
/* Applies the changes in order, like setfacl; the mask is recomputed unless a change sets it.
 * DEFAULT changes to a file are ignored. INVAL: a malformed change, or removal of a required entry.
 * TOO_LARGE: over ACL_NAMED_MAX. */
enum gfs_err acl_change(struct acl *acl, uint32_t *inout_mode, const uint64_t *changes,
                        size_t count, bool is_dir) GFS_MUST_CHECK;
/* The initial ACL and mode of a new entry in a directory with ACL dir. Pass the requested mode. */
void acl_inherit(const struct acl *dir, bool is_dir, uint32_t *inout_mode, struct acl *ret_acl);
/* Whether anything is inherited. */
bool acl_has_default(const struct acl *acl);

#endif
