#include "members.h"

#include <stdio.h>
#include <string.h>

static enum gfs_err members_add(struct members *members, const char *text, size_t len_bytes,
                                char ret_detail[MEMBERS_DETAIL_BYTES])
{
    char addr[ADDR_TEXT_MAX_BYTES];
    int shown = len_bytes > 80 ? 80 : (int)len_bytes;
    if (len_bytes == 0 || len_bytes >= sizeof(addr)) {
        snprintf(ret_detail, MEMBERS_DETAIL_BYTES, "\"%.*s\" is not an address", shown, text);
        return GFS_ERR_INVAL;
    }
    memcpy(addr, text, len_bytes);
    addr[len_bytes] = '\0';
    if (!addr_is_valid(addr) || strchr(addr, ':') == NULL) {
        snprintf(ret_detail, MEMBERS_DETAIL_BYTES, "\"%s\" is not HOST:PORT", addr);
        return GFS_ERR_INVAL;
    }
    if (members_find(members, addr) < members->count) {
        snprintf(ret_detail, MEMBERS_DETAIL_BYTES, "%s is listed twice", addr);
        return GFS_ERR_INVAL;
    }
    if (members->count == MEMBERS_MAX) {
        snprintf(ret_detail, MEMBERS_DETAIL_BYTES, "more than %u masters", MEMBERS_MAX);
        return GFS_ERR_INVAL;
    }
    members_put(members, addr);
    return GFS_OK;
}

static enum gfs_err members_list(const char *text, struct members *members,
                                 char ret_detail[MEMBERS_DETAIL_BYTES])
{
    for (const char *at = text;; at++) {
        size_t len_bytes = strcspn(at, ",");
        enum gfs_err err = members_add(members, at, len_bytes, ret_detail);
        if (err != GFS_OK) {
            return err;
        }
        at += len_bytes;
        if (*at == '\0') {
            return GFS_OK;
        }
    }
}

enum gfs_err members_parse(const char *text, const char *self, struct members *ret_members,
                           char ret_detail[MEMBERS_DETAIL_BYTES])
{
    struct members members = {0};
    enum gfs_err err = members_list(text, &members, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    if (members.count < 3 || members.count % 2 == 0) {
        snprintf(
            ret_detail, MEMBERS_DETAIL_BYTES,
            "%u masters: a group has 3, 5, 7 or 9, since an even number tolerates no more failures",
            members.count);
        return GFS_ERR_INVAL;
    }
    members.self = members_find(&members, self);
    if (members.self == members.count) {
        snprintf(ret_detail, MEMBERS_DETAIL_BYTES, "this master's --listen %.64s is not among them",
                 self);
        return GFS_ERR_INVAL;
    }
    *ret_members = members;
    return GFS_OK;
}

enum gfs_err members_parse_join(const char *text, const char *self, struct members *ret_members,
                                char ret_detail[MEMBERS_DETAIL_BYTES])
{
    struct members members = {0};
    enum gfs_err err = members_list(text, &members, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    if (members_find(&members, self) < members.count) {
        snprintf(ret_detail, MEMBERS_DETAIL_BYTES,
                 "--join names the others, and %.64s is this master's --listen", self);
        return GFS_ERR_INVAL;
    }
    members.self = members.count;
    *ret_members = members;
    return GFS_OK;
}

void members_put(struct members *members, const char *addr)
{
    if (members->count < MEMBERS_MAX && strlen(addr) < ADDR_TEXT_MAX_BYTES &&
        members_find(members, addr) == members->count) {
        strcpy(members->addr[members->count++], addr);
    }
}

bool members_same(const struct members *a, const struct members *b)
{
    bool same = a->count == b->count;
    for (uint32_t i = 0; same && i < a->count; i++) {
        same = members_find(b, a->addr[i]) < b->count;
    }
    return same;
}

bool members_equal(const struct members *members, char *const *addr, size_t count)
{
    bool equal = count == members->count;
    for (size_t i = 0; equal && i < count; i++) {
        equal = strcmp(members->addr[i], addr[i]) == 0;
    }
    return equal;
}

uint32_t members_find(const struct members *members, const char *addr)
{
    uint32_t at = 0;
    while (at < members->count && strcmp(members->addr[at], addr) != 0) {
        at++;
    }
    return at;
}
