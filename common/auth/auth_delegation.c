/* auth_delegation: the limits within which a credential acts for other users. Floor 3. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth_int.h"

const char *auth_parse_id(const char *text, uint32_t *ret_id)
{
    char *rest;
    if (*text < '0' || *text > '9') {
        return NULL;
    }
    errno = 0;
    unsigned long long id = strtoull(text, &rest, 10);
    if (errno != 0 || id >= UINT32_MAX) {
        return NULL;
    }
    *ret_id = (uint32_t)id;
    return rest;
}

bool auth_ranges_add(const char *text, struct auth_ranges *inout_ranges)
{
    struct auth_ranges ranges = *inout_ranges;
    do {
        if (ranges.count == AUTH_RANGES_MAX) {
            return false;
        }
        struct auth_range *range = &ranges.list[ranges.count++];
        text = auth_parse_id(text, &range->first);
        range->last = range->first;
        if (text != NULL && *text == '-') {
            text = auth_parse_id(text + 1, &range->last);
        }
        if (text == NULL || (*text != ',' && *text != '\0') || range->last < range->first) {
            return false;
        }
    } while (*text++ == ',');
    *inout_ranges = ranges;
    return true;
}

void auth_ranges_text(const struct auth_ranges *ranges, char ret_text[AUTH_RANGES_TEXT_BYTES])
{
    size_t used = 0;
    ret_text[0] = '\0';
    for (uint32_t i = 0; i < ranges->count; i++) {
        used += (size_t)snprintf(ret_text + used, AUTH_RANGES_TEXT_BYTES - used,
                                 "%s%" PRIu32 "-%" PRIu32, i > 0 ? "," : "", ranges->list[i].first,
                                 ranges->list[i].last);
    }
}

static bool is_in(const struct auth_ranges *ranges, uint32_t id)
{
    for (uint32_t i = 0; i < ranges->count; i++) {
        if (ranges->list[i].first <= id && id <= ranges->list[i].last) {
            return true;
        }
    }
    return false;
}

static bool is_plain_name(const char *name, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if ((unsigned char)name[i] < ' ' || name[i] == '\x7f') {
            return false;
        }
    }
    return bytes > 2 || (bytes > 0 && strspn(name, ".") < bytes);
}

bool auth_directory_is_valid(const char *directory)
{
    size_t bytes = strlen(directory);
    if (directory[0] != '/' || bytes >= AUTH_DIRECTORY_BYTES ||
        ASN1_mbstring_copy(NULL, (const unsigned char *)directory, (int)bytes, MBSTRING_UTF8,
                           B_ASN1_UTF8STRING) < 0) {
        return false;
    }
    for (const char *at = directory; bytes > 1 && *at == '/';) {
        size_t name_bytes = strcspn(++at, "/");
        if (!is_plain_name(at, name_bytes)) {
            return false;
        }
        at += name_bytes;
    }
    return true;
}

bool auth_delegates(const struct auth_subject *subject)
{
    return subject != NULL && subject->delegation.uids.count > 0;
}

bool auth_delegation_is_valid(const struct auth_subject *subject)
{
    const struct auth_delegation *delegation = &subject->delegation;
    if (!auth_delegates(subject)) {
        return delegation->gids.count == 0 && !delegation->keeps_root;
    }
    return subject->role == AUTH_ROLE_GATEWAY && subject->groups[0] == '\0' &&
           !subject->ids.has_uid && subject->ids.gid_count == 0 && delegation->gids.count > 0 &&
           auth_directory_is_valid(delegation->directory);
}

bool auth_allows_uid(const struct auth_delegation *delegation, uint32_t uid)
{
    return uid == 0 ? delegation->keeps_root
                    : uid == AUTH_ID_NOBODY || is_in(&delegation->uids, uid);
}

bool auth_allows_gid(const struct auth_delegation *delegation, uint32_t gid)
{
    return gid == 0 ? delegation->keeps_root
                    : gid == AUTH_ID_NOBODY || is_in(&delegation->gids, gid);
}

bool auth_act_for(const struct auth_delegation *delegation, uint32_t uid, uint32_t gid,
                  const uint32_t *groups, size_t group_count, struct auth_ids *ret_ids)
{
    *ret_ids = (struct auth_ids){.delegation = delegation};
    if (uid == 0 && !delegation->keeps_root) {
        return true;
    }
    gid = gid == 0 && !delegation->keeps_root ? AUTH_ID_NOBODY : gid;
    if (!auth_allows_uid(delegation, uid) || !auth_allows_gid(delegation, gid)) {
        return false;
    }
    ret_ids->has_uid = true;
    ret_ids->uid = uid;
    ret_ids->gids[ret_ids->gid_count++] = gid;
    for (size_t i = 0; i < group_count && ret_ids->gid_count < AUTH_GIDS_MAX; i++) {
        if (auth_allows_gid(delegation, groups[i]) && groups[i] != gid) {
            ret_ids->gids[ret_ids->gid_count++] = groups[i];
        }
    }
    return true;
}

bool auth_is_root(const struct auth_ids *ids)
{
    return ids->delegation != NULL && ids->has_uid && ids->uid == 0;
}
