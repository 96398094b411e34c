/* records: the kinds of records in the master's database, from records.tbl. Layer 5. */
#ifndef MASTER_RECORDS_H
#define MASTER_RECORDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RECORD_ANY_BYTES UINT16_MAX
#define RECORD_FIRST_TAG 'a' /* a skippable kind without a tag has a lower second byte */

/* Kinds with the same first byte have the same flags. */
#define RECORD_ACCOUNT_HEAD_BYTES 5U /* the kind, and the uid if it is a user */

enum record_flag {
    RECORD_OF_TREE = 1 << 0,    /* loaded with the namespace, also by followers */
    RECORD_NOT_COPIED = 1 << 1, /* to chunkservers, so a rebuild loses it */
    RECORD_ROUTINE = 1 << 2,    /* written while no file changes, so it forks no history */
    RECORD_IGNORED = 1 << 3,    /* by a release that does not know it */
    RECORD_SKIPPABLE = RECORD_IGNORED | RECORD_NOT_COPIED | RECORD_ROUTINE,
};

enum record_type {
#define RECORD(name, ...) RECORD_TYPE_##name,
#include "records.tbl"
#undef RECORD
    RECORD_TYPES
};

/* The first byte of a key. */
enum record_kind {
#define RECORD(name, first, ...) RECORD_KIND_##name = (first),
#include "records.tbl"
#undef RECORD
};

/* The second byte, of the kinds that fix it. */
enum record_tag {
#define RECORD(name, first, second, ...) RECORD_TAG_##name = (second),
#include "records.tbl"
#undef RECORD
};

/* The bytes with which every key of that kind begins, for those that fix two. */
#define RECORD_PREFIX(name) RECORD_KIND_##name, RECORD_TAG_##name

struct record_row {
    uint8_t prefix[2];
    uint16_t key_min_bytes, key_max_bytes;
    uint8_t format;
    uint8_t flags;
};

static inline struct record_row record_row(enum record_type type)
{
    static const struct record_row ROWS[] = {
#define RECORD(name, first, second, least, most, message, owner, format, flags) \
    {{first, second}, least, most, format, flags},
#include "records.tbl"
#undef RECORD
    };
    return ROWS[type];
}

static inline bool record_is(enum record_type type, const uint8_t *key, size_t key_bytes)
{
    const struct record_row row = record_row(type);
    return key_bytes >= row.key_min_bytes && key_bytes <= row.key_max_bytes &&
           key[0] == row.prefix[0] && (row.prefix[1] == 0 || key[1] == row.prefix[1]);
}

/* Whether keys with this first byte are of a known kind, whose flags in `mask` are `wanted`. With
 * constant flags, it compiles to one test of a bit. */
static inline bool record_kind_matches(uint8_t kind, unsigned mask, unsigned wanted)
{
    uint32_t letters = 0;
#define RECORD(name, first, second, least, most, message, owner, format, flags) \
    letters |= (uint32_t)(((flags)&mask) == wanted) << ((first) - 'A');
#include "records.tbl"
#undef RECORD
    return kind >= 'A' && kind <= 'Z' && (letters >> (kind - 'A') & 1) != 0;
}

static inline bool record_kind_has(uint8_t kind, enum record_flag flag)
{
    return record_kind_matches(kind, flag, flag);
}

static inline bool record_kind_lacks(uint8_t kind, enum record_flag flag)
{
    return record_kind_matches(kind, flag, 0);
}

#endif
