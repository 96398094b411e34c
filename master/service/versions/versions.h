/*
 * versions: keeps the versions of objects, whichever interface changes them.
 * Public header of master/service/versions. Layer 6. The rules are in master/namespace/versions.h,
 * and docs/internals/versions.md has the drawing.
 */
#ifndef MASTER_SERVICE_VERSIONS_H
#define MASTER_SERVICE_VERSIONS_H

#include "master/service/op/op.h"

/* ---- version_guard.c: a stage of every request ---- */

/* What was done for a request just now. 0: none. */
struct versions_kept {
    uint64_t tops[REQUEST_PATHS_MAX]; /* directories whose files were kept */
    uint64_t file;                    /* whose leases have ended */
};
typedef void versions_resume_fn(struct service *service, struct rpc_request *take_request,
                                const struct versions_kept *kept);

/* What remains to be done after a request. */
struct versions_after {
    bool applies;
    bool creates;
    bool renames;  /* the files in `moved` get a name, and stay as they are */
    bool restores; /* it creates the file in an archive */
    uint8_t client[GFS_UUID_BYTES];
    struct {
        uint64_t inode; /* 0: none */
        uint64_t change;
    } moved[REQUEST_PATHS_MAX];
    uint64_t relabeled; /* a file whose new record must not change its identity; 0: none */
    struct object_identity identity;
    /* The owner and the key of a file that may be leaving it; bucket is NULL if there is none. */
    uint32_t uid, gid;
    struct ns_object left; /* last: the key is not initialized */
};

/* For an authorized request. False: it has taken the request, and refuses it or passes it to
 * `resume` once the versions that it would destroy are copied. */
bool service_versions_admit(struct service *service, const struct request *request,
                            const struct versions_kept *kept, versions_resume_fn *resume,
                            struct versions_after *ret_after);
/* For a change of bytes that has waited since. False: it must begin again. */
bool service_versions_readmit(struct service *service, const struct request *request);

/* ---- version_after.c ---- */

/* In the same turn, when the request has run. Its message may be gone. */
void service_versions_end(struct service *service, const struct request *request,
                          const struct versions_after *after);

/* ---- version_change.c ---- */

/* The object at the request's last path, which is a key. INVAL: its bucket keeps no versions. */
enum gfs_err service_version_object(struct op *op, const struct request *request,
                                    struct ns_object *ret_object) GFS_MUST_CHECK;
/* RETAINED: the plan would destroy a protected version. */
enum gfs_err service_version_check(struct op *op, const struct request *request,
                                   const struct ns_object *object,
                                   const struct ns_version_plan *plan) GFS_MUST_CHECK;
/* Call before anything is added to service->changes. BUSY: a snapshot or a mount is in the way. */
enum gfs_err service_version_prepare(struct service *service, const struct ns_object *object,
                                     const struct ns_version_plan *plan) GFS_MUST_CHECK;
/* Into service->changes. It sets request->result. `publish` is NULL unless the plan has that step.
 */
enum gfs_err service_version_apply(struct op *op, struct request *request,
                                   const struct ns_object *object,
                                   const struct ns_version_plan *plan,
                                   request_stage_fn *publish) GFS_MUST_CHECK;
/* For ns_plan_add. A retry has the same one. */
uint64_t service_version_seed(const struct request *request);
/* The version that request->result names, of which `serial` is the number unless it is null. */
Gfs__Version *service_version_reply(struct op *op, const struct request *request, uint64_t serial);

/* ---- version_writers.c ---- */

void service_versions_free(struct service *service);

#endif
