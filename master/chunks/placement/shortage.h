/*
 * shortage: why no chunkserver can take a replica, and what the operator can do about it. Floor 5,
 * pure.
 */
#ifndef MASTER_SHORTAGE_H
#define MASTER_SHORTAGE_H

#include "master/cluster/servers/servers.h"
#include "placement.h"

#define SHORTAGE_TEXT_BYTES 184u

uint64_t shortage_blocked_chunks(const struct shortage_count *count);
/* The shortage that blocks the most chunks; NONE if no chunk is blocked. */
enum shortage shortage_worst(const struct shortage_count *count);
/* A stable word for programs; "" for NONE. */
const char *shortage_name(enum shortage shortage);
/* The cause and the remedy for a blocked copy. assumed_down: by slot, or NULL. */
void shortage_describe(enum shortage shortage, const struct registry *registry,
                       const bool *assumed_down, char ret_text[SHORTAGE_TEXT_BYTES]);
/* The same for a new chunk that was not placed. */
void shortage_describe_placement(const struct registry *registry, const struct placement_want *want,
                                 char ret_text[SHORTAGE_TEXT_BYTES]);

#endif
