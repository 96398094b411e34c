/*
 * super: what the namespace stores about itself: its ranges of ids, its origin, its format and its
 * uptime. Part of inodes.h. Layer 5, pure.
 */
#ifndef MASTER_SUPER_H
#define MASTER_SUPER_H

#include "namespace.h"

/* After image_load, instead of ns_format: claims a range of ids. Until this has been called
 * mutations answer STARTING. The changes must be durable before anything is served (of ns_format
 * too): ids that a crash made unknown are then never given out again. */
enum gfs_err ns_start(struct namespace *ns, struct changes *changes) GFS_MUST_CHECK;

/* For ns_demote: gives up the rest of those ids, and what only changes need. */
void ns_stop(struct namespace *ns);

/* For a restored or rebuilt namespace: moves its ids far past any that the lost master may have
 * given out. TOO_LARGE: there are none left. */
enum gfs_err ns_begin_again(struct namespace *ns, const struct ns_origin *origin,
                            struct changes *changes) GFS_MUST_CHECK;
const struct ns_origin *ns_origin(const struct namespace *ns);
/* From now on unknown chunks are deleted as ever. */
enum gfs_err ns_give_up_unknown(struct namespace *ns, struct changes *changes) GFS_MUST_CHECK;
enum gfs_err ns_finish_recovery(struct namespace *ns, struct changes *changes) GFS_MUST_CHECK;
void ns_cluster_id(const struct namespace *ns, uint8_t ret_id[GFS_UUID_BYTES]);
/* Handles from here on were never given out. */
uint64_t ns_handle_limit(const struct namespace *ns);
uint64_t ns_handle_next(const struct namespace *ns);
/* Claims a range of handles from `next` on. REQUIRES: next >= ns_handle_next. TOO_LARGE. */
enum gfs_err ns_skip_handles(struct namespace *ns, uint64_t next,
                             struct changes *changes) GFS_MUST_CHECK;
uint64_t ns_inode_next(const struct namespace *ns); /* later inodes have at least this number */
/* The same for inode numbers. Does nothing if there are too few above `next`. */
enum gfs_err ns_skip_inodes(struct namespace *ns, uint64_t next,
                            struct changes *changes) GFS_MUST_CHECK;
/* A handle for a copy of a chunk, never given out again. BUSY, STARTING. */
enum gfs_err ns_take_handle(struct namespace *ns, struct changes *changes,
                            uint64_t *ret_handle) GFS_MUST_CHECK;

/* ---- the inode number and the timestamps of a change that its client has seen done ---- */
struct ns_draw {
    uint64_t inode; /* 0: the change makes none */
    int64_t stamp_ms;
    uint32_t stamp_count;
};

/* Sets so many consecutive numbers aside. Tell nobody of them before `changes` are durable. */
enum gfs_err ns_set_inodes_aside(struct namespace *ns, uint32_t count, struct changes *changes,
                                 uint64_t *ret_first) GFS_MUST_CHECK;
/* False: no master can have set it aside. */
bool ns_may_draw_again(const struct namespace *ns, const struct ns_draw *draw);
/* The next change gets this. Call it again afterwards, with NULL. */
void ns_draw_again(struct namespace *ns, const struct ns_draw *draw);

/*
 * ---- the format ----
 * A new cluster has RECORD_FORMAT. One that an earlier release made keeps its format until the
 * upgrade is finished. Meanwhile a change raises it, in the same journal entry, only to a format
 * that the earlier release would have raised it to. It is never lowered.
 */
uint32_t ns_format_number(const struct namespace *ns);
/* It has the newest format. Also true of a cluster that this release made. */
bool ns_upgrade_is_finished(const struct namespace *ns);
/* It has this format, or may get it without finishing the upgrade. */
bool ns_format_allows(const struct namespace *ns, uint32_t format);
/* Holds room in `changes`, so that ns_format_raise cannot fail after the change that needs it. */
enum gfs_err ns_format_reserve(struct changes *changes) GFS_MUST_CHECK;
/* REQUIRES: ns_format_reserve, and ns_format_number(ns) < format. */
void ns_format_raise(struct namespace *ns, uint32_t format, struct changes *changes);

const struct ns_readers *ns_format_readers(const struct namespace *ns, uint32_t format);
enum gfs_err ns_format_set_readers(struct namespace *ns, uint32_t format,
                                   const struct ns_readers *readers,
                                   struct changes *changes) GFS_MUST_CHECK;

/*
 * ---- the uptime: how long the cluster has had a serving master ----
 * Whatever is deleted after some time is measured by this clock, because the wall clock can be
 * wrong by any amount. The uptime never runs faster than real time. It stands still while no master
 * serves, and falls back to the last saved value at a restart; both only delay a deletion.
 */
/* Always above 0. */
int64_t ns_uptime_ms(const struct namespace *ns);
/* REQUIRES: a serving master adds no more than the real time since its last call. */
void ns_uptime_set(struct namespace *ns, int64_t uptime_ms);
/* Falls back to a value that the journal has. */
void ns_uptime_restore(struct namespace *ns, int64_t saved_ms);
/* Records the uptime. NOT_FOUND: there is no trash, name history or retention that needs it.
 * NO_MEMORY. */
enum gfs_err ns_uptime_save(struct namespace *ns, struct changes *changes) GFS_MUST_CHECK;

/* For followers, which load no accounts and leave such users to the leader. */
void ns_note_account(struct namespace *ns, const uint8_t *key, size_t key_bytes);
bool ns_may_have_account(const struct namespace *ns, uint32_t uid, const char *name);

#endif
