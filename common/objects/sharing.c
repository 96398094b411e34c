#include "sharing.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEARCH 1U

static void add(struct sharing *sharing, unsigned kind, uint32_t id, unsigned rights)
{
    assert(sharing->count < SHARING_ENTRIES_MAX);
    sharing->entries[sharing->count++] = acl_entry(kind, id, rights);
}

struct sharing sharing_of(uint32_t uid, uint32_t gid, uint32_t mode, const struct acl *acl)
{
    struct sharing sharing = {.uid = uid, .gid = gid, .other = mode & ACL_RIGHTS};
    unsigned mask = mode >> 3 & ACL_RIGHTS;
    unsigned group = mask;
    for (size_t i = 0; acl != NULL && i < acl->count; i++) {
        uint64_t entry = acl->entries[i];
        if (acl_kind(entry) == ACL_GROUP) {
            group &= acl_rights(entry);
        } else if (acl_kind(entry) == ACL_USER || acl_kind(entry) == ACL_NAMED_GROUP) {
            add(&sharing, acl_kind(entry), acl_id(entry), acl_rights(entry) & mask);
        }
    }
    add(&sharing, ACL_NAMED_GROUP, gid, group);
    return sharing;
}

bool sharing_read(uint32_t uid, uint32_t gid, uint32_t mode, const void *acl, size_t acl_bytes,
                  struct sharing *ret_sharing)
{
    uint64_t changes[ACL_XATTR_CHANGES_MAX];
    uint32_t changed_mode = mode & 07777U;
    struct acl list = {0};
    size_t count = 0;
    if (acl_bytes > 0 &&
        (acl_xattr_decode(acl, acl_bytes, changed_mode, 0, changes, &count) != GFS_OK ||
         acl_change(&list, &changed_mode, changes, count, false) != GFS_OK)) {
        return false;
    }
    *ret_sharing = sharing_of(uid, gid, mode, &list);
    return true;
}

/* What the user or group of an entry has. */
static unsigned rights_of(const struct sharing *sharing, uint64_t entry)
{
    unsigned rights = 0;
    bool is_named = false;
    for (size_t i = 0; i < sharing->count; i++) {
        if (acl_kind(sharing->entries[i]) == acl_kind(entry) &&
            acl_id(sharing->entries[i]) == acl_id(entry)) {
            rights |= acl_rights(sharing->entries[i]);
            is_named = true;
        }
    }
    return is_named ? rights : sharing->other;
}

/* The last entry of each is its owning group. A user whom only the directory names may be a member
 * of any group of the bucket. */
bool sharing_keeps_out(const struct sharing *dir, const struct sharing *bucket)
{
    bool keeps_out = false;
    bool compares_groups = dir->count > 1 && dir->gid == bucket->gid;
    for (size_t i = 0; i < bucket->count - !compares_groups; i++) {
        uint64_t entry = bucket->entries[i];
        bool is_owner = acl_kind(entry) == ACL_USER && acl_id(entry) == dir->uid;
        keeps_out |= !is_owner && (acl_rights(entry) & ~rights_of(dir, entry) & SEARCH) != 0;
    }
    struct sharing open = *bucket;
    open.other = SEARCH;
    for (size_t i = 0; i < dir->count - 1; i++) {
        uint64_t entry = dir->entries[i];
        keeps_out |= (rights_of(&open, entry) & ~acl_rights(entry) & SEARCH) != 0;
    }
    return keeps_out;
}

void sharing_narrow(struct sharing *sharing, const struct sharing *now)
{
    bool is_wider = now->uid != sharing->uid || (now->other & ~sharing->other) != 0;
    for (size_t i = 0; i < now->count; i++) {
        is_wider |= (acl_rights(now->entries[i]) & ~rights_of(sharing, now->entries[i])) != 0;
    }
    for (size_t i = 0; i < sharing->count; i++) {
        uint64_t entry = sharing->entries[i];
        unsigned rights = rights_of(now, entry);
        is_wider |= (rights & ~acl_rights(entry)) != 0;
        sharing->entries[i] = acl_entry(acl_kind(entry), acl_id(entry), acl_rights(entry) & rights);
    }
    sharing->other &= now->other;
    sharing->is_found &= !is_wider;
}

size_t sharing_format(const struct sharing *sharing, char ret_text[SHARING_TEXT_BYTES])
{
    char *at = ret_text;
    at += sprintf(at, "%s %" PRIu32 ":%" PRIu32 " o=%u", sharing->is_found ? "found" : "shared",
                  sharing->uid, sharing->gid, sharing->other);
    for (size_t i = 0; i < sharing->count; i++) {
        uint64_t entry = sharing->entries[i];
        at += sprintf(at, " %c%" PRIu32 "=%u", acl_kind(entry) == ACL_USER ? 'u' : 'g',
                      acl_id(entry), acl_rights(entry));
    }
    assert(at < ret_text + SHARING_TEXT_BYTES);
    return (size_t)(at - ret_text);
}

/* Skips the text in front of a number, and the number. */
static uint32_t next_number(char **inout_at)
{
    return (uint32_t)strtoul(*inout_at + strcspn(*inout_at, "0123456789"), inout_at, 10);
}

/* A value is valid if what was read from it is written the same again. */
bool sharing_parse(const void *value, size_t len_bytes, struct sharing *ret_sharing)
{
    char text[SHARING_TEXT_BYTES] = "";
    if (len_bytes == 0 || len_bytes >= sizeof(text)) {
        return false;
    }
    char *at = memcpy(text, value, len_bytes);
    struct sharing sharing = {.is_found = text[0] == 'f'};
    sharing.uid = next_number(&at);
    sharing.gid = next_number(&at);
    sharing.other = next_number(&at) & ACL_RIGHTS;
    while (*at != '\0' && sharing.count < SHARING_ENTRIES_MAX) {
        unsigned kind = at[1] == 'u' ? ACL_USER : ACL_NAMED_GROUP;
        uint32_t id = next_number(&at);
        add(&sharing, kind, id, next_number(&at) & ACL_RIGHTS);
    }
    sharing_format(&sharing, text);
    if (!objects_text_is(value, len_bytes, text)) {
        return false;
    }
    *ret_sharing = sharing;
    return true;
}

bool objects_text_is(const void *value, size_t len_bytes, const char *word)
{
    return len_bytes == strlen(word) && memcmp(value, word, len_bytes) == 0;
}
