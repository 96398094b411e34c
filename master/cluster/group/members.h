/*
 * members: the list of a group's masters as the command line gives it. Floor 5, pure.
 */
#ifndef MASTER_GROUP_MEMBERS_H
#define MASTER_GROUP_MEMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"
#include "gfs_err.h"

#define MEMBERS_MAX          9u
#define MEMBERS_DETAIL_BYTES 256u

struct members {
    uint32_t count;
    uint32_t self; /* which of them this master is; count: none */
    char addr[MEMBERS_MAX][ADDR_TEXT_MAX_BYTES];
};

/* Parses "A,B,C", which must include self. INVAL, with a detail: a bad or repeated address, fewer
 * than three or more than nine, an even number, or self is missing. */
enum gfs_err members_parse(const char *text, const char *self, struct members *ret_members,
                           char ret_detail[MEMBERS_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Parses --join: some masters of the group to join, not including self. INVAL. */
enum gfs_err members_parse_join(const char *text, const char *self, struct members *ret_members,
                                char ret_detail[MEMBERS_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Appends addr, unless it is present or the list is full. */
void members_put(struct members *members, const char *addr);
/* The same addresses in any order. */
bool members_same(const struct members *a, const struct members *b);
/* The same addresses in the same order. */
bool members_equal(const struct members *members, char *const *addr, size_t count);
/* members->count: nobody has that address. */
uint32_t members_find(const struct members *members, const char *addr);

#endif
