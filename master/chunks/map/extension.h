/*
 * extension: what only some chunks have, such as copied and coded ones, by handle. Fields in struct
 * chunk would cost every file. Layer 5, pure.
 */
#ifndef MASTER_EXTENSION_H
#define MASTER_EXTENSION_H

#include <stdbool.h>
#include <stdint.h>

#include "common/coding/coding.h"
#include "gfs_err.h"
#include "master/core/tables/tables.h"

struct extension {
    uint64_t handle;
    uint64_t family;     /* its own handle if it is no copy */
    segment_set filled;  /* as in struct striping, like coded_bytes and has_overlay */
    uint32_t next;       /* the index's */
    uint32_t stripe_set; /* slab reference; 0: none */
    uint32_t coded_bytes;
    uint32_t uncommitted_end;
    uint16_t codings; /* Lease.codings */
    bool has_overlay;
};

struct extensions {
    struct slab items;
    struct index by_handle;
    uint64_t seed;
};

void extensions_init(struct extensions *extensions, uint64_t seed);
void extensions_release(struct extensions *extensions);
/* Makes sure that the next extensions_add succeeds. */
enum gfs_err extensions_reserve(struct extensions *extensions) GFS_MUST_CHECK;
struct extension *extensions_add(struct extensions *extensions, uint64_t handle);
/* These two require that the handle has one. */
struct extension *extensions_get(const struct extensions *extensions, uint64_t handle);
void extensions_remove(struct extensions *extensions, uint64_t handle);
uint64_t extensions_memory_bytes(const struct extensions *extensions);

#endif
