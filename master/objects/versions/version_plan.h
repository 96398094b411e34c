/*
 * version_plan: changes of an object's versions. Public header of the core of
 * master/objects/versions. Layer 5, pure.
 *
 * A change is planned first, so that the caller can prepare every name that it touches, and is then
 * applied to the same `changes` as a whole.
 */
#ifndef MASTER_NAMESPACE_VERSION_PLAN_H
#define MASTER_NAMESPACE_VERSION_PLAN_H

#include "master/objects/buckets/buckets.h"

#define NS_VERSION_STEPS_MAX 4U

struct ns_version_step {
    enum {
        NS_STEP_ARCHIVE,      /* moves the current version into the archive */
        NS_STEP_MARK,         /* adds a delete marker */
        NS_STEP_PUBLISH,      /* gives the key to a new file */
        NS_STEP_PROMOTE,      /* moves an archived version to the key */
        NS_STEP_DROP,         /* removes an archived version */
        NS_STEP_DROP_CURRENT, /* removes the file at the key */
    } kind;
    struct version_id id;
};

struct ns_version_plan {
    struct ns_version_step steps[NS_VERSION_STEPS_MAX];
    uint32_t count;
    struct version_id id; /* that it adds or removes; zeros: there is nothing to remove */
};

/* ---- version_plan.c ---- */

/* Adds a file or a delete marker as the newest version. `seed` is used for no other version.
 * REQUIRES: an archive, and ns_version_order. Nobody can be writing to a current version that the
 * archive does not have yet. */
enum gfs_err ns_plan_add(const struct namespace *ns, const struct ns_object *object, bool is_marker,
                         uint64_t seed, int64_t now_ms,
                         struct ns_version_plan *ret_plan) GFS_MUST_CHECK;
/* Removes a version. If it was the newest, the next one becomes current. */
enum gfs_err ns_plan_remove(const struct namespace *ns, const struct ns_object *object,
                            struct version_id wanted,
                            struct ns_version_plan *ret_plan) GFS_MUST_CHECK;
/* Adds a delete marker if the key's file was removed by other means. The plan may be empty. */
enum gfs_err ns_plan_missing_marker(const struct namespace *ns, const struct ns_object *object,
                                    int64_t now_ms,
                                    struct ns_version_plan *ret_plan) GFS_MUST_CHECK;

struct ns_version_change {
    struct namespace *ns;
    const struct ns_object *object;
    int64_t now_ms;
    struct changes *changes;
    uint32_t uid, gid;    /* of a delete marker */
    bool keeps_directory; /* of the key, even if that is implied and now empty */
    void *arg;
    /* As service_bin. The result is valid until the next call with the same `moves`. */
    const struct ns_bin *(*bin)(void *arg, const struct ns_resolved *at, bool moves);
    /* A name was added; `at` is as it resolved before. */
    void (*entered)(void *arg, const struct ns_resolved *at);
    /* For NS_STEP_PUBLISH. It replaces a file that has the key. */
    enum gfs_err (*publish)(void *arg);
};
/* A failure undoes the earlier steps, up to a removal. The changes must be journaled even then. */
enum gfs_err ns_plan_apply(const struct ns_version_change *change,
                           const struct ns_version_plan *plan) GFS_MUST_CHECK;
/* Resolves a name that is to be added, after making its directories. */
enum gfs_err ns_version_make_name(const struct ns_version_change *change,
                                  const struct version_id *id,
                                  struct ns_version_name *ret_name) GFS_MUST_CHECK;
/* For the current version or its copy, before it enters the archive: gives it the mode of `like`,
 * without the permissions that the directories of its key deny. */
enum gfs_err ns_version_restrict(const struct ns_version_change *change, const struct inode *like,
                                 struct inode *file) GFS_MUST_CHECK;

/* ---- version_copy.c: before a file is changed by other means ---- */

void ns_archive_resolve(const struct namespace *ns, const struct inode *bucket,
                        struct ns_version_name *ret_name);
/* Makes what is missing of an archive, with the permissions of the directory above. The changes
 * must be journaled even on an error. REQUIRES: a name is missing. */
enum gfs_err ns_archive_make(struct namespace *ns, const struct ns_resolved *at, int64_t now_ms,
                             struct changes *changes) GFS_MUST_CHECK;

struct ns_keep {
    enum {
        NS_KEEP_ALL,
        NS_KEEP_IDS,   /* the file stays and gets a new id: where its present one is the newest */
        NS_KEEP_DATA,  /* not an empty file that was made by other means */
        NS_KEEP_KNOWN, /* not a key's only version if it was made by other means */
    } rule;
    bool in_place; /* the file itself changes, so its names in an archive need a copy too */
};
/* Finds a version that would be lost with this file. ret_version->file is NULL if there is none. */
enum gfs_err ns_version_unkept(const struct namespace *ns, struct inode *file, struct ns_keep keep,
                               struct ns_object *ret_object,
                               struct ns_version *ret_version) GFS_MUST_CHECK;
/* Gives the current version a new id unless it is the newest. is_new: it has just got the key or
 * its id, so it is not the archived version of the same id. */
enum gfs_err ns_version_order(struct namespace *ns, const struct ns_object *object, bool is_new,
                              int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* The stamp of the id that ns_version_order would give it; 0: it keeps its id. */
enum gfs_err ns_version_next_stamp(const struct namespace *ns, const struct ns_object *object,
                                   bool is_new, int64_t now_ms, uint64_t *ret_stamp) GFS_MUST_CHECK;
/* Whether the current version is locked, has an older id than an archived one, and has no copy. */
bool ns_version_would_lose_id(const struct namespace *ns, const struct ns_object *object);
/* Puts a finished snapshot of the version's file into the archive. The changes must be journaled
 * even on an error. REQUIRES: ns_version_order, or ns_version_would_lose_id. */
enum gfs_err ns_version_add_copy(const struct ns_version_change *change,
                                 const struct ns_version *version,
                                 struct ns_snapshot *copy) GFS_MUST_CHECK;
/* Iterates over the archived copies that are the same version as the file, which is current.
 * *inout_at starts at 0. NULL: there are no more. */
struct inode *ns_version_next_twin(const struct namespace *ns, struct inode *file,
                                   uint32_t *inout_at, struct ns_object *ret_object);
/* Gives such a copy the file's owner, permissions and tags. The changes must be journaled even on
 * an error. */
enum gfs_err ns_version_update_twin(const struct ns_version_change *change,
                                    const struct inode *file, struct inode *twin) GFS_MUST_CHECK;
struct ns_begin {
    bool drops_etag; /* even if the present version is not archived */
    bool is_lease;   /* the change shows only with a later commit */
};
/* Before the file's bytes or mtime change: gives it a new version and a derived ETag. */
enum gfs_err ns_version_begin(struct namespace *ns, struct inode *file, struct ns_begin how,
                              int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;

/* As service_bin. */
typedef const struct ns_bin *ns_bin_fn(void *arg, const struct ns_resolved *at, bool moves);
/* Makes the object at this name an earlier version, without a delete marker. With `changes` NULL it
 * only checks. INVAL: it is no current version. EXISTS: the archive has it. */
enum gfs_err ns_version_archive_current(struct namespace *ns, const struct ns_resolved *at,
                                        ns_bin_fn *bin, void *arg, int64_t now_ms,
                                        struct changes *changes) GFS_MUST_CHECK;

#endif
