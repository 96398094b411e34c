/*
 * service_explain: how a chunk does, for fsck, why and whatif. Floor 6. Private to this room.
 */
#ifndef MASTER_SERVICE_EXPLAIN_H
#define MASTER_SERVICE_EXPLAIN_H

#include "explain.h"
#include "explain.pb-c.h"
#include "master/repair/repair.h"

struct explain_health {
    uint32_t good;    /* up to date, on servers that are up */
    uint32_t corrupt; /* known to be */
    uint32_t racks;   /* that the good ones are on */
    uint32_t found;   /* bits by enum CheckFound */
    bool off_label;   /* some of them are on servers without its label, and need not be */
};

/* view: service_repair_view's; NULL: where it is does not matter. */
void explain_health(const struct service *service, const struct chunk *chunk,
                    const struct repair_view *view, struct explain_health *ret_health);
/* Chunkservers that are up may be about to report what they hold: nothing can be said of it. */
bool explain_is_early(const struct service *service);
/* NULL: no memory, and the op's err says so. Index -1: not of a file. */
Gfs__CheckedChunk *explain_chunk(struct op *op, const struct inode *file, uint32_t index,
                                 const struct chunk *chunk, const struct explain_health *health);
/* The path of a file that has one, or what there is in its place. */
ProtobufCBinaryData explain_path(struct op *op, const struct inode *inode);

/* ---- service_recount.c ---- */
/* Goes on with the count of this id, or another that is under way, or begins one. True: it has
 * ended, and the reply tells what differs. Else reply->next says how to go on, or op->err. */
bool service_recount_run(struct op *op, uint64_t id, Gfs__FsckReply *reply);

/* ---- service_why_repair.c ---- */
struct why; /* service_why_lines.h */
/* What repair thinks of the chunk. */
void explain_repair(const struct service *service, const struct chunk *chunk, struct why *why);
/* Bytes a second of all copies together with so many servers; 0: no limit. What is waited before.
 */
void explain_rate(const struct service *service, uint32_t servers, uint64_t *ret_bytes,
                  uint32_t *ret_grace_s);

#endif
