/*
 * backup: the master's database as one stream of bytes, and back. Floor 6.
 *
 *   the database --backup_source--> parts --BACKUP messages, or backup_fetch--> a file, a pipe
 *   a file, a pipe --backup_restore--> a new data directory (fresh_meta)
 *
 * A backup is the database at one moment: every operation answered before it began, and perhaps the
 * first few that came later. The format is in backup_format.h. Everything blocks: never on a loop.
 */
#ifndef MASTER_BACKUP_H
#define MASTER_BACKUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "backup_format.h"
#include "fresh_meta.h"
#include "gfs_err.h"

struct auth;
struct data_key_wanted;
struct kv;
struct buf;
struct loop;
struct rpc_request;
struct backup_given;

#define BACKUP_DETAIL_BYTES 320u

/* ---- out of a database --------------------------------------------------------------------- */
struct backup_source;

/* Opens a view of the database as it is now. BUSY: it is being repaired. The kv and the file EPOCH
 * in data_dir must outlive the source. */
enum gfs_err backup_source_new(struct kv *kv, const char *data_dir,
                               struct backup_source **ret_source) GFS_MUST_CHECK;
/* If the data directory is encrypted, so is the backup. Call before the first part. */
enum gfs_err backup_source_encrypt(struct backup_source *source,
                                   const char *data_dir) GFS_MUST_CHECK;
/* No master uses the database. Call before the first part. */
void backup_source_mark_stopped(struct backup_source *source);
void backup_source_free(struct backup_source *source);
/* The next part, at most BACKUP_PART_MAX_BYTES; the caller owns it. Do not call after the last. */
enum gfs_err backup_source_next(struct backup_source *source, struct buf **ret_part,
                                bool *ret_last) GFS_MUST_CHECK;

/* ---- to others, by BACKUP ------------------------------------------------------------------ */
enum backup_step {
    BACKUP_BEGUN,
    BACKUP_ENDED,  /* all of it was handed over */
    BACKUP_FAILED, /* nobody asks for the rest (err OK), or it cannot go on */
};
struct backup_news {
    enum backup_step step;
    uint64_t id;
    uint32_t parts;
    enum gfs_err err;
};
/*
 * Serves backups of the database, a few at a time. A part lost on the way can be requested again. A
 * backup that is idle for long is dropped, since an old view keeps old tables on disk; all are
 * dropped when the database must be repaired. Zero the struct, then set the first five fields; all
 * calls on `loop`.
 */
struct backup_giver {
    struct kv *kv;
    const char *data_dir;
    struct loop *loop;
    void (*on_news)(void *arg, const struct backup_news *news); /* NULL: nobody wants to know */
    void *arg;
    uint64_t applied_index; /* the database has the group's log up to here */
    bool encrypts;          /* see backup_source_encrypt; a request may decline it */
    struct backup_given *list;
};
void backup_give(struct backup_giver *giver, struct rpc_request *take_request);
/* Joins the backup threads, which stop at their next step. The remaining cleanup runs on the
 * loop. */
void backup_giver_stop(struct backup_giver *giver);

/* ---- into a database of another master ----------------------------------------------------------
 */
struct backup_copy_options {
    const char *path; /* of the new database; an existing one is removed */
    uint64_t bytes_per_s;
    uint64_t applied_index;     /* BEHIND unless that database has this entry of the group's log */
    struct auth *auth;          /* as in rpc_identity */
    bool (*goes_on)(void *arg); /* asked now and then; false: CANCELLED */
    void *arg;
};
/* Copies the database of the running master at addr; the copy is checked, synced and closed.
 * Survives a connection that is broken for less than a minute. On failure ret_detail
 * (BACKUP_DETAIL_BYTES) is set, and the partial copy is left for backup_forget_copy. */
enum gfs_err backup_copy(const char *addr, const struct backup_copy_options *options,
                         struct backup_head *ret_head, char *ret_detail) GFS_MUST_CHECK;
/* Removes the database at path; OK if there is none. */
enum gfs_err backup_forget_copy(const char *path) GFS_MUST_CHECK;

/* ---- gfs-master --backup, --restore -------------------------------------------------------- */
struct backup_from {
    const char *data_dir;
    const char *addr;  /* of the master that may be working with it */
    struct auth *auth; /* as in rpc_identity */
};
/*
 * Backs up the database in data_dir, through the master if one has it open. The backup goes to a
 * new file in the directory `to`, or to standard output if that is "-". ret_name: the file's path,
 * WHOLE_FILE_PATH_BYTES. ret_detail: BACKUP_DETAIL_BYTES, set on failure.
 */
enum gfs_err backup_make(const struct backup_from *from, const char *to, char *ret_name,
                         char *ret_detail) GFS_MUST_CHECK;

#define BACKUP_CHOICES_MAX 16u
/* The newest backup of each cluster in a directory. */
struct backup_choices {
    size_t count;
    bool has_more; /* there are more clusters than fit */
    struct backup_choice {
        struct backup_head head;
        uint64_t size_bytes;
        uint32_t backups; /* of this cluster */
        char entry[256];  /* its name in the directory */
    } of[BACKUP_CHOICES_MAX];
};

struct backup_restored {
    struct backup_choices choices; /* also after a failure */
    struct backup_head head;
    uint64_t keys;
    char name[4096]; /* what it was read from */
};
/*
 * Makes a new master's data directory of a backup: a file, the newest backup of a directory, or
 * standard input ("-"). A directory that has metadata is left alone: EXISTS. A directory with
 * backups of several clusters is refused: OTHER_CLUSTER. Until the whole backup is there and fits
 * together, no master starts in the directory. `key` opens an encrypted backup. ret_detail as in
 * backup_make.
 */
enum gfs_err backup_restore(const char *data_dir, const char *from,
                            const struct data_key_wanted *key, struct backup_restored *ret_restored,
                            char *ret_detail) GFS_MUST_CHECK;

#endif
