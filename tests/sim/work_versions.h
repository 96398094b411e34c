/*
 * work_versions: a scene (work_scene.c) with faults of its own. Six clients on three more machines
 * change a few keys of a versioned bucket, as gateways, mounts and gfsctl do.
 *
 *   work_versions.c          the clients, the faults, the end
 *   work_versions_changes.c  what a client does
 *   work_versions_check.c    the versions that were seen, and what must stay true of them
 *   work_versions_old.c      a client of release 0.4.0
 */
#ifndef TESTS_SIM_WORK_VERSIONS_H
#define TESTS_SIM_WORK_VERSIONS_H

#include "common/objects/objects.h"
#include "work_sessions.h"

#define VERSIONS_BUCKET  "/bucket"
#define VERSIONS_ARCHIVE GFS_OBJECT_PRIVATE_DIR "/" BUCKET_VERSIONS_DIR
#define VERSIONS_OUTSIDE "/outside"
#define VERSIONS_KEYS    5U

extern const char *const work_versions_keys[VERSIONS_KEYS];

struct versions_scene {
    uint64_t bucket;
    /* The seed has none of the changes after which docs/reference/s3-versions.md lets a version go
     * that was made by other means, or lets it have an older id. */
    bool is_strict;
    bool suspends;
    bool has_wrong_clock; /* a master's is off by an hour or more, so it refuses dates */
    uint64_t end_us;
};
extern struct versions_scene versions_scene;

/* One life of a client. */
struct versions_client {
    struct gfs *fs;
    struct gfs *observer;    /* has no session, and caches nothing */
    struct gfs_file *writer; /* these two stay open during other changes; NULL: none */
    struct gfs_file *reader;
    bool has_failed; /* a call on `writer` */
};

/* ---- work_versions_changes.c ---- */

void work_versions_draw_changes(void);
void work_versions_run(struct versions_client *client);
/* As work_sessions_ok, and also allows the errors that other clients' changes cause. */
bool work_versions_ok(enum gfs_err err, const char *what);

/* ---- work_versions_check.c ---- */

/* Between these, the file's present version may change. After a failure only the first is called.
 */
void work_versions_writing(uint64_t inode);
void work_versions_written(uint64_t inode);
/* A request that began at begun_us has added this version. A delete marker has no bytes. */
void work_versions_added(const char *key, struct gfs_version version, const void *bytes,
                         size_t len_bytes, uint64_t begun_us);
/* A request has locked the file that was this version. */
void work_versions_locked(struct gfs *fs, const char *key, struct gfs_version version);
bool work_versions_is_locked(const char *key, struct gfs_version version);
/* Before a request to remove it is sent. A locked one must stay all the same. */
void work_versions_removing(const char *key, struct gfs_version version);
/* One that was seen, the newer the likelier. False: there is none. */
bool work_versions_draw(const char *key, struct gfs_version *ret_version);
/* Reads a version, or with NULL the newest, and compares it with what is known. */
void work_versions_look(struct gfs *fs, const char *key, const struct gfs_version *wanted);
/* False: a call has failed. */
bool work_versions_count(struct gfs *fs, const char *key, uint32_t *ret_count);
void work_versions_snapshot(struct gfs *fs);
/* Without faults, when the clients have ended. */
void work_versions_check_end(struct gfs *fs);

/* ---- work_versions_old.c ---- */

/* While versioning is enabled. */
void work_versions_old_play(void);

#endif
