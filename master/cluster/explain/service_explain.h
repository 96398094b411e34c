/*
 * service_explain: a chunk's health, for fsck, why and whatif. Floor 6. Private to this room.
 */
#ifndef MASTER_SERVICE_EXPLAIN_H
#define MASTER_SERVICE_EXPLAIN_H

#include "explain.h"
#include "explain.pb-c.h"
#include "master/chunks/repair/repair.h"

/* A coded chunk takes about as long to judge as so many others. */
#define EXPLAIN_CODED_COST 16U

/* With a code, the counts are those of the parts. Only `found` always covers an overlay too. */
struct explain_health {
    struct code code;
    uint32_t wanted;
    uint32_t good;     /* up to date, on servers that are up */
    uint32_t racks;    /* racks with a good replica */
    uint32_t machines; /* likewise */
    uint32_t found;    /* bits by enum CheckFound */
    enum repair_misplaced misplaced;
    bool lacks_encryption; /* its file requires encrypted disks, and it is on others */
    struct safety safety;  /* of the whole chunk; zeroed if it is lost or a part */
};

/* Turns repair_health into the findings that clients see. wanted: what its file must survive.
 * label: of that file. */
void explain_health(const struct repair_view *view, const struct chunk *chunk, struct safety wanted,
                    uint64_t label, struct explain_health *ret_health);
/* True if it is too early to judge chunks: chunkservers may still be about to report. */
bool explain_is_early(const struct service *service);
/* NULL: out of memory, and op->err is set. file may be NULL: the result then has no path. */
Gfs__CheckedChunk *explain_chunk(struct op *op, const struct inode *file, uint32_t index,
                                 const struct chunk *chunk, const struct explain_health *health);

/* ---- service_recount.c ---- */
/* Continues the recount with this id, joins the running one, or starts one. True: it has ended and
 * the reply lists the mismatches. False: reply->next says how to continue, or op->err is set. */
bool service_recount_run(struct op *op, uint64_t id, Gfs__FsckReply *reply);

/* ---- service_why_repair.c ---- */
struct why; /* service_why_lines.h */
/* Adds repair's plans for the chunk, and what blocks them, to the answer. */
void explain_repair(const struct service *service, const struct chunk *chunk, struct why *why);

/* ---- service_why_coding.c ---- */
/* Add the code, and what is being converted or why not. For a chunk, file may be NULL. */
void explain_chunk_coding(struct why *why, const struct inode *file, const struct chunk *chunk);
/* True: it has a coded chunk. */
bool explain_file_coding(struct why *why, const struct inode *file, uint32_t chunk_count);

#endif
