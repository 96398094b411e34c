/*
 * service_format: raises the metadata's format with the first change that needs it. Floor 6. Part
 * of op.h.
 *
 * A handler with an `apply` stage sets request->needs_format in `parse` or `check`, or calls
 * request_need_format in `apply`; the pipeline does the rest. Other code brackets its change with
 * service_format_reserve and service_format_raise. These raise it to RECORD_FORMAT_LINKS, and their
 * counterparts for coding to RECORD_FORMAT_CODING.
 */
#ifndef MASTER_SERVICE_FORMAT_H
#define MASTER_SERVICE_FORMAT_H

#include "request.h"

/* Call before changing anything. UNSUPPORTED: a master of the group is not known to read the
 * format, and ret_detail names it. STARTING: the masters have only just met. */
enum gfs_err service_format_reserve(struct service *service,
                                    char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* Call after the change, before service->changes is journaled. If the change failed, call
 * changes_clear instead. REQUIRES: service_format_reserve in the same turn of the loop. */
void service_format_raise(struct service *service);
/* For an `apply` that finds out late that it needs the format. Call before it changes anything. */
enum gfs_err request_need_format(struct op *op, struct request *request) GFS_MUST_CHECK;

/* Whether chunks may be coded. It fails like service_format_reserve, and also while a chunkserver
 * of an older release is up, or an upgrade is not finished. Once the format is raised it always
 * succeeds. */
enum gfs_err service_coding_check(const struct service *service,
                                  char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
enum gfs_err service_coding_reserve(struct service *service,
                                    char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
void service_coding_raise(struct service *service);
/* Call in `check`, or in `apply` before it changes anything. */
enum gfs_err request_need_coding(struct op *op, struct request *request) GFS_MUST_CHECK;

/* For a feature that needs no new record, but whose data the previous release would mishandle.
 * UNSUPPORTED: the upgrade is not finished. */
enum gfs_err service_upgrade_check(const struct service *service, const char *feature,
                                   char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* As service_coding_check and service_coding_reserve, for a change that finishes the upgrade. */
enum gfs_err service_coding_check_daemons(const struct service *service,
                                          char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
enum gfs_err service_upgrade_reserve(struct service *service,
                                     char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;

/* For the pipeline, after a request has changed something. */
void request_raise_format(struct service *service, const struct request *request);
/* Journals which masters read a format, so that it can be raised while one of them is down. */
void service_format_tick(struct service *service);

#endif
