/* Private to master/objects/versions. Layer 6. */
#ifndef MASTER_SERVICE_VERSIONS_IMPL_H
#define MASTER_SERVICE_VERSIONS_IMPL_H

#include "versions_module.h"

/* ---- version_guard.c: a stage of every request ---- */

/* What was done for a request just now. 0: none. */
struct versions_kept {
    uint64_t tops[REQUEST_PATHS_MAX]; /* directories whose files were kept */
    uint64_t file;                    /* whose leases have ended */
};

/* A key that may be losing its file, or the common prefix of a tree's keys. */
struct vacated {
    bool is_tree;
    uint32_t uid, gid; /* of what leaves */
    struct ns_object object;
};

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
    struct {
        uint64_t inode; /* 0: none */
        uint64_t change;
    } twinned;          /* a file whose archived copies get its new attributes */
    uint64_t relabeled; /* a file whose new record must not change its identity; 0: none */
    struct object_identity identity;
    uint32_t vacated_count;
    struct vacated vacated[REQUEST_PATHS_MAX]; /* last: it is not initialized */
};

/* ---- version_after.c ---- */

/* In the same turn, when the request has run. Its message may be gone. */
void service_versions_end(struct service *service, const struct request *request,
                          const struct versions_after *after);

/* ---- version_change.c ---- */

/* For a change that is no request's own. It keeps no history of names. */
struct ns_version_change version_change_of(struct service *service, const struct ns_object *object);
/* As service_version_prepare, for one name. */
enum gfs_err version_prepare_name(struct service *service, const struct ns_object *object,
                                  const struct version_id *id) GFS_MUST_CHECK;
/* ns_archive_make, as a journal entry of its own. NOT_DIR: a file has one of its names. */
enum gfs_err version_make_archive(struct service *service,
                                  const struct inode *bucket) GFS_MUST_CHECK;
/* ns_version_order, as a journal entry of its own. */
enum gfs_err version_order(struct service *service, const struct ns_object *object,
                           bool is_new) GFS_MUST_CHECK;

/* ---- version_gain.c ---- */

struct version_gains {
    struct ns_gain move;        /* of the directories above both places */
    struct ns_gain replacement; /* of the bucket */
};
struct ns_gain version_gain_by_replacement(const struct request *request,
                                           const struct inode *bucket);
/* The inode at this path of the request loses its key, and gets a name in `to` unless that is NULL.
 */
struct version_gains version_gains_by_leaving(const struct request *request,
                                              const struct ns_resolved *at,
                                              const struct inode *bucket, const struct inode *to);

/* ---- version_keep.c ---- */

struct version_keep {
    struct ns_keep keep;
    bool only_leases; /* nothing is copied */
    bool frees_space; /* the request removes what is copied, so quotas apply only to `gains` */
    struct version_gains gains; /* from the copies and the request together */
    struct versions_kept kept;
};
/* Copies the unkept versions at or below `top` into their archives, and then resumes the request.
 */
void version_keep_begin(struct op *take_op, const struct inode *top,
                        const struct version_keep *keep);

/* ---- version_markers.c ---- */

/* Unless the key has a file, a marker or no version, as a journal entry of its own. */
enum gfs_err version_add_marker(struct service *service, const struct ns_object *object,
                                uint32_t uid, uint32_t gid) GFS_MUST_CHECK;
/* The same for all keys of a tree, which may take many ticks. */
void version_mark_tree(struct service *service, const struct vacated *tree);

/* ---- version_alter.c ---- */

struct guard {
    struct service *service;
    const struct request *request;
    struct version_keep keep;
    struct inode *unkept; /* what has to be copied first, or lose its leases; NULL: nothing */
    const char *why;      /* of an error; may be NULL */
    struct versions_after *after;
};

enum alteration {
    OPENS,   /* for writing */
    COMMITS, /* what was written under an earlier lease */
    WRITES,
    TRUNCATES, /* without an open file */
    RETIMES,   /* its mtime or its record, and with that its version id */
};

/* `file` may be NULL. */
enum gfs_err guard_alter(struct guard *guard, struct inode *file,
                         enum alteration how) GFS_MUST_CHECK;
enum gfs_err guard_attributes(struct guard *guard) GFS_MUST_CHECK;
/* Before an uploaded object is changed, replaced or removed: makes its bucket's archive if that is
 * gone. `file` may be NULL. */
enum gfs_err guard_need_archive(struct guard *guard, const struct inode *file) GFS_MUST_CHECK;
/* Sets guard->unkept if the file has a version that guard->keep asks for. */
enum gfs_err guard_find_unkept(struct guard *guard, struct inode *file) GFS_MUST_CHECK;
/* If the request changes the file, it becomes the newest version of its keys. */
void guard_watch(struct guard *guard, const struct inode *file);
enum gfs_err guard_refuse_archived(struct guard *guard) GFS_MUST_CHECK;

/* ---- version_writers.c ---- */

/* What a client has done to a file since it last opened it for writing. The table is in memory and
 * is limited. A client that it forgets causes one version more. */
struct version_writer {
    bool writes;          /* it has begun a new version */
    bool only_created;    /* by making the file, which had `id` then */
    bool restores;        /* it has created the file in an archive */
    bool is_refused;      /* it has tried to change the file in an archive */
    uint64_t request;     /* service_version_seed of its last change */
    struct version_id id; /* of the file, before that change took effect */
    uint64_t changed_ms;
};
/* Zeros if the client has done nothing. */
struct version_writer version_get_writer(struct service *service, uint64_t inode,
                                         const uint8_t *client);
/* It fills in changed_ms. */
void version_set_writer(struct service *service, uint64_t inode, const uint8_t *client,
                        struct version_writer value);
void version_remove_writer(struct service *service, uint64_t inode, const uint8_t *client);

#endif
