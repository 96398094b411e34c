#include "acl.h"

#include <assert.h>
#include <string.h>

#define ACL_CLASS (ACL_USER | ACL_GROUP | ACL_NAMED_GROUP) /* the kinds that the mask limits */
#define ACL_NAMED (ACL_USER | ACL_NAMED_GROUP)

static const unsigned base_kinds[] = {ACL_OWNER, ACL_GROUP, ACL_OTHER};

static uint64_t key_of(uint64_t entry)
{
    return entry >> 8;
}

/* Where the entry is, or would be. */
static uint32_t place_of(const struct acl *acl, unsigned kind, uint32_t id, bool *ret_is_there)
{
    uint64_t key = key_of(acl_entry(kind, id, 0));
    uint32_t at = 0;
    while (at < acl->count && key_of(acl->entries[at]) < key) {
        at++;
    }
    *ret_is_there = at < acl->count && key_of(acl->entries[at]) == key;
    return at;
}

static bool find(const struct acl *acl, unsigned kind, unsigned *ret_rights)
{
    bool is_there;
    uint32_t at = place_of(acl, kind, 0, &is_there);
    if (is_there) {
        *ret_rights = acl_rights(acl->entries[at]);
    }
    return is_there;
}

/* There is always room for unnamed kinds; change_one checks the limit for named ones. */
static void set(struct acl *acl, unsigned kind, uint32_t id, unsigned rights)
{
    bool is_there;
    uint32_t at = place_of(acl, kind, id, &is_there);
    if (!is_there) {
        assert(acl->count < ACL_ENTRIES_MAX);
        memmove(&acl->entries[at + 1], &acl->entries[at],
                (acl->count++ - at) * sizeof(acl->entries[0]));
    }
    acl->entries[at] = acl_entry(kind, id, rights);
}

static void drop(struct acl *acl, unsigned kind, uint32_t id)
{
    bool is_there;
    uint32_t at = place_of(acl, kind, id, &is_there);
    if (is_there) {
        memmove(&acl->entries[at], &acl->entries[at + 1],
                (--acl->count - at) * sizeof(acl->entries[0]));
    }
}

/* part: 0 for the access ACL, or ACL_DEFAULT. */
static void drop_part(struct acl *acl, unsigned part)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < acl->count; i++) {
        if ((acl_kind(acl->entries[i]) & ACL_DEFAULT) != part) {
            acl->entries[kept++] = acl->entries[i];
        }
    }
    acl->count = kept;
}

/* The union of the rights of all entries of these kinds. */
static unsigned united(const struct acl *acl, unsigned part, unsigned kinds, uint32_t *ret_count)
{
    unsigned rights = 0;
    *ret_count = 0;
    for (uint32_t i = 0; i < acl->count; i++) {
        unsigned kind = acl_kind(acl->entries[i]);
        if ((kind & ACL_DEFAULT) == part && (kind & kinds) != 0) {
            rights |= acl_rights(acl->entries[i]);
            ++*ret_count;
        }
    }
    return rights;
}

bool acl_has_default(const struct acl *acl)
{
    return acl->count > 0 && (acl_kind(acl->entries[acl->count - 1]) & ACL_DEFAULT) != 0;
}

/* ---- a list from elsewhere ----------------------------------------------------------------- */
static bool is_one_kind(unsigned kind)
{
    kind &= ~(unsigned)ACL_DEFAULT;
    return kind != 0 && kind <= ACL_OTHER && (kind & (kind - 1)) == 0;
}

/* Each part has what it must have, and nothing else. */
static bool is_whole(const struct acl *acl)
{
    uint32_t named, groups, base, masks, all;
    united(acl, 0, ACL_NAMED, &named);
    united(acl, 0, ACL_GROUP, &groups);
    united(acl, 0, ~0u, &all);
    if (all != named + groups || groups != (named > 0)) {
        return false;
    }
    united(acl, ACL_DEFAULT, ACL_NAMED, &named);
    united(acl, ACL_DEFAULT, ACL_OWNER | ACL_GROUP | ACL_OTHER, &base);
    united(acl, ACL_DEFAULT, ACL_MASK, &masks);
    return (base == 3 && masks == (named > 0)) || base + masks + named == 0;
}

enum gfs_err acl_take(const uint64_t *entries, size_t count, bool is_dir, struct acl *ret_acl)
{
    struct acl acl = {0};
    if (count > ACL_ENTRIES_MAX) {
        return GFS_ERR_CORRUPT;
    }
    for (size_t i = 0; i < count; i++) {
        unsigned kind = acl_kind(entries[i]);
        bool has_id = (kind & ACL_NAMED) != 0;
        if (!is_one_kind(kind) || kind > (ACL_DEFAULT | ACL_OTHER) ||
            (entries[i] & 0xff) > ACL_RIGHTS || (!has_id && acl_id(entries[i]) != 0) ||
            (i > 0 && key_of(entries[i]) <= key_of(entries[i - 1]))) {
            return GFS_ERR_CORRUPT;
        }
        acl.entries[acl.count++] = entries[i];
    }
    if (!is_whole(&acl) || (!is_dir && acl_has_default(&acl))) {
        return GFS_ERR_CORRUPT;
    }
    *ret_acl = acl;
    return GFS_OK;
}

/* ---- changes --------------------------------------------------------------------------------
 * During a change the list also holds the mode's entries: OWNER, GROUP, MASK and OTHER. */
static void unfold(struct acl *acl, uint32_t mode)
{
    unsigned group;
    set(acl, find(acl, ACL_GROUP, &group) ? ACL_MASK : ACL_GROUP, 0, mode >> 3 & ACL_RIGHTS);
    set(acl, ACL_OWNER, 0, mode >> 6 & ACL_RIGHTS);
    set(acl, ACL_OTHER, 0, mode & ACL_RIGHTS);
}

static void fold(struct acl *acl, uint32_t *inout_mode)
{
    unsigned owner = 0, group = 0, other = 0;
    find(acl, ACL_OWNER, &owner);
    find(acl, ACL_OTHER, &other);
    find(acl, ACL_GROUP, &group);
    if (find(acl, ACL_MASK, &group)) {
        drop(acl, ACL_MASK, 0);
    } else {
        drop(acl, ACL_GROUP, 0);
    }
    drop(acl, ACL_OWNER, 0);
    drop(acl, ACL_OTHER, 0);
    *inout_mode = (*inout_mode & ~0777u) | owner << 6 | group << 3 | other;
}

/* The owning group does not get back what the mask has taken. */
static void remove_all(struct acl *acl, unsigned part)
{
    struct acl was = *acl;
    unsigned rights, mask = ACL_RIGHTS;
    find(&was, ACL_MASK, &mask);
    drop_part(acl, part);
    for (unsigned i = 0; part == 0 && i < 3; i++) {
        if (find(&was, base_kinds[i], &rights)) {
            set(acl, base_kinds[i], 0, base_kinds[i] == ACL_GROUP ? rights & mask : rights);
        }
    }
}

static enum gfs_err change_one(struct acl *acl, uint64_t change, bool is_dir)
{
    unsigned kind = acl_kind(change), part = kind & ACL_DEFAULT;
    bool removes = (change & 0xff) == ACL_REMOVE, is_named = (kind & ACL_NAMED) != 0, is_there;
    uint32_t id = is_named ? acl_id(change) : 0, named;
    if ((change & 0xff) > ACL_REMOVE || kind > (ACL_DEFAULT | ACL_OTHER) ||
        (kind != part && !is_one_kind(kind)) || (kind == part && !removes) ||
        (removes && kind != part && !is_named && (kind & ACL_MASK) == 0)) {
        return GFS_ERR_INVAL;
    }
    if (part != 0 && !is_dir) {
        return GFS_OK;
    }
    if (kind == part) {
        remove_all(acl, part);
    } else if (removes) {
        drop(acl, kind, id);
    } else {
        united(acl, part, ACL_NAMED, &named);
        place_of(acl, kind, id, &is_there);
        if (is_named && !is_there && named == ACL_NAMED_MAX) {
            return GFS_ERR_TOO_LARGE;
        }
        set(acl, kind, id, change & ACL_RIGHTS);
    }
    return GFS_OK;
}

/* Keeps an explicit mask, else computes it. A list without named entries has no mask. */
static void set_mask(struct acl *acl, unsigned part, bool is_set)
{
    uint32_t named, all;
    unsigned rights = united(acl, part, ACL_CLASS, &all), mask, group;
    united(acl, part, ACL_NAMED, &named);
    if (named > 0 && !is_set) {
        set(acl, part | ACL_MASK, 0, rights);
    } else if (named == 0) {
        if (is_set && find(acl, part | ACL_MASK, &mask) && find(acl, part | ACL_GROUP, &group)) {
            set(acl, part | ACL_GROUP, 0, group & mask);
        }
        drop(acl, part | ACL_MASK, 0);
    }
}

/* Missing base entries of the default ACL are copied from the directory's own. */
static void complete_default(struct acl *acl)
{
    for (size_t i = 0; i < 3 && acl_has_default(acl); i++) {
        unsigned rights = 0;
        if (!find(acl, ACL_DEFAULT | base_kinds[i], &rights)) {
            find(acl, base_kinds[i], &rights);
            set(acl, ACL_DEFAULT | base_kinds[i], 0, rights);
        }
    }
}

enum gfs_err acl_change(struct acl *acl, uint32_t *inout_mode, const uint64_t *changes,
                        size_t count, bool is_dir)
{
    struct acl changed = *acl;
    bool touched[2] = {false, false}, masked[2] = {false, false};
    unfold(&changed, *inout_mode);
    for (size_t i = 0; i < count; i++) {
        enum gfs_err err = change_one(&changed, changes[i], is_dir);
        if (err != GFS_OK) {
            return err;
        }
        unsigned kind = acl_kind(changes[i]);
        bool is_default = (kind & ACL_DEFAULT) != 0;
        touched[is_default] = true;
        masked[is_default] |= (kind & ACL_MASK) != 0 && (changes[i] & ACL_REMOVE) == 0;
    }
    complete_default(&changed);
    if (touched[0]) {
        set_mask(&changed, 0, masked[0]);
    }
    if (touched[1]) {
        set_mask(&changed, ACL_DEFAULT, masked[1]);
    }
    fold(&changed, inout_mode);
    *acl = changed;
    return GFS_OK;
}

/* ---- new files ----------------------------------------------------------------------------- */
void acl_inherit(const struct acl *dir, bool is_dir, uint32_t *inout_mode, struct acl *ret_acl)
{
    unsigned owner = 0, group = 0, other = 0, mask;
    *ret_acl = (struct acl){0};
    if (!acl_has_default(dir)) {
        return;
    }
    find(dir, ACL_DEFAULT | ACL_OWNER, &owner);
    find(dir, ACL_DEFAULT | ACL_GROUP, &group);
    find(dir, ACL_DEFAULT | ACL_OTHER, &other);
    bool has_mask = find(dir, ACL_DEFAULT | ACL_MASK, &mask);
    for (uint32_t i = 0; i < dir->count; i++) {
        unsigned kind = acl_kind(dir->entries[i]);
        if (has_mask && (kind & ACL_DEFAULT) != 0 && (kind & ACL_CLASS) != 0) {
            ret_acl->entries[ret_acl->count++] =
                acl_entry(kind & ~(unsigned)ACL_DEFAULT, acl_id(dir->entries[i]),
                          acl_rights(dir->entries[i]));
        }
    }
    for (uint32_t i = 0; i < dir->count && is_dir; i++) {
        if ((acl_kind(dir->entries[i]) & ACL_DEFAULT) != 0) {
            ret_acl->entries[ret_acl->count++] = dir->entries[i];
        }
    }
    uint32_t most = owner << 6 | (has_mask ? mask : group) << 3 | other;
    *inout_mode &= ~0777u | most;
}
