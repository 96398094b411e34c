/*
 * versions: keeps the versions of objects, whichever interface changes them.
 * Public header of master/objects/versions. Layer 6. The rules are in
 * master/objects/buckets/versions.h, and docs/internals/versions.md has the drawing.
 */
#ifndef MASTER_SERVICE_VERSIONS_H
#define MASTER_SERVICE_VERSIONS_H

#include "master/core/service/core.h"
#include "version_plan.h"

/* ---- version_change.c ---- */

/* The object at the request's last path, which is a key. INVAL: its bucket keeps no versions. */
enum gfs_err service_version_object(struct op *op, const struct request *request,
                                    struct ns_object *ret_object) GFS_MUST_CHECK;
/* RETAINED: the plan would destroy a protected version. */
enum gfs_err service_version_check(struct op *op, const struct request *request,
                                   const struct ns_object *object,
                                   const struct ns_version_plan *plan) GFS_MUST_CHECK;
/* Call before anything is added to service_changes. BUSY: a snapshot or a mount is in the way. */
enum gfs_err service_version_prepare(struct service *service, const struct ns_object *object,
                                     const struct ns_version_plan *plan) GFS_MUST_CHECK;
/* Into service_changes. It sets request->result. `publish` is NULL unless the plan has that step.
 */
enum gfs_err service_version_apply(struct op *op, struct request *request,
                                   const struct ns_object *object,
                                   const struct ns_version_plan *plan,
                                   request_stage_fn *publish) GFS_MUST_CHECK;
/* For ns_plan_add. A retry has the same one. */
uint64_t service_version_seed(const struct request *request);
/* The version that request->result names, of which `serial` is the number unless it is null. */
Gfs__Version *service_version_reply(struct op *op, const struct request *request, uint64_t serial);

#endif
