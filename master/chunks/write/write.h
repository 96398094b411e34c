/*
 * write: the requests of writers: LEASE, COMMIT, TRUNCATE, PUNCH and RESERVE. Public header of
 * master/chunks/write. Layer 6.
 */
#ifndef MASTER_CHUNKS_WRITE_H
#define MASTER_CHUNKS_WRITE_H

#include "master/core/service/core.h"

/* ---- service_spares.c ---- */
/* Call for each CREATE of an anonymous file with a first chunk, while service_changes is empty.
 * Makes spares if many such requests come in a row. */
void service_spares_restock(struct service *service, const struct ns_resolved *at,
                            const struct ns_create_args *args);
/* A spare for such a request, durable and with this lease; NULL: none is ready. */
struct inode *service_spare_find(struct service *service, const struct ns_create_args *args,
                                 struct lease_grant *ret_grant);
/* Call after ns_create has succeeded with args->spare. */
void service_spare_offered(struct service *service, const struct ns_create_args *args, bool taken);
/* Each is one file and one chunk, which totals leave out. */
uint64_t service_spare_count(const struct service *service);

/* ---- request_commit.c ---- */
enum gfs_err service_commit(struct op *op, struct inode *inode, const Gfs__CommitRequest *msg,
                            int64_t now_ms) GFS_MUST_CHECK;
/* Completes the reply to a successful commit of request->file. */
void service_committed(const struct request *request, const Gfs__CommitRequest *msg,
                       Gfs__CommitReply *reply);

#endif
