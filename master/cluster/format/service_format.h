/*
 * service_format: raises the metadata's format with the first change that needs it. Floor 6. Part
 * of op.h.
 *
 * A handler with an `apply` stage calls request_need_format, or for format 2 sets
 * request->needs_format in `parse` or `check`; the pipeline does the rest. Other code brackets its
 * change with service_format_reserve and service_format_raise. `format` is a RECORD_FORMAT_*.
 *
 * The newest format needs no raising: a new cluster has it, and an upgraded one gets it when the
 * upgrade is finished. service_upgrade_check or ns_format_allows is enough for it.
 */
#ifndef MASTER_SERVICE_FORMAT_H
#define MASTER_SERVICE_FORMAT_H

#include "master/core/service/core.h"

/* Also for a rule or data that needs no new record, but that a release without `format` would
 * ignore or mishandle. UNSUPPORTED: it waits for the upgrade to be finished. */
enum gfs_err service_upgrade_check(const struct service *service, uint32_t format,
                                   const char *feature,
                                   char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* UNSUPPORTED: a master, or above format 2 a chunkserver that is up, is not known to support the
 * format, and ret_detail names it. STARTING: the masters have only just met. */
enum gfs_err service_format_check_daemons(const struct service *service, uint32_t format,
                                          char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* Both of the above. Once the format is raised it always succeeds. */
enum gfs_err service_format_check(const struct service *service, uint32_t format,
                                  char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;

/* Call before changing anything. It fails like service_format_check. */
enum gfs_err service_format_reserve(struct service *service, uint32_t format,
                                    char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* The same for a change that finishes an upgrade, so only the daemons are checked. */
enum gfs_err service_upgrade_reserve(struct service *service, uint32_t format,
                                     char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;
/* Call in `check`, or in `apply` before it changes anything. */
enum gfs_err request_need_format(struct op *op, struct request *request,
                                 uint8_t format) GFS_MUST_CHECK;

#endif
