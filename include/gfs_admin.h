/*
 * libgfs for operators: backup, repair, policies, what is wanted of chunkservers, options, events,
 * the trash. A part of gfs.h, whose rules of errors, threads and ownership hold here too: include
 * that.
 */
#ifndef GFS_ADMIN_H
#define GFS_ADMIN_H

#ifndef GFS_H
#error "include gfs.h"
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* ---- the master's metadata as a whole ---- */
struct gfs_backup; /* a backup under way, of the moment of its first read */
GFS_API enum gfs_err gfs_backup_open(struct gfs *fs, struct gfs_backup **ret_backup) GFS_MUST_CHECK;
/* The next bytes of what gfs-master --restore takes, valid until the next call; *ret_len 0: that
 * was all. After an error the backup is lost: begin another. */
GFS_API enum gfs_err gfs_backup_read(struct gfs_backup *backup, const void **ret_data,
                                     size_t *ret_len_bytes) GFS_MUST_CHECK;
GFS_API void gfs_backup_close(struct gfs_backup *backup); /* NULL is fine */

enum gfs_origin {
    GFS_ORIGIN_OWN = 0,
    GFS_ORIGIN_BACKUP = 1,
    GFS_ORIGIN_CHUNKSERVERS = 2,
};
struct gfs_orphans {
    bool kept;         /* after a loss: they may be of files that the master does not know */
    uint64_t replicas; /* of chunks that no file has, as far as they were reported */
    uint32_t origin;   /* enum gfs_origin: where the namespace comes from */
    int64_t as_of_ms;  /* when it was like that */
};
struct gfs_rebuild {
    uint64_t told;    /* records of the namespace, to chunkservers, since the master's start */
    uint64_t waiting; /* records that are still to be told */
    bool pass;        /* some server is being told all of them */
    bool rebuilding;  /* the master asks chunkservers what they were told: the rest is of that */
    uint32_t servers;
    uint32_t servers_done; /* that have said all they know */
    uint64_t facts;
    uint64_t replicas;
};
/* What chunkservers have been told for the day that the master's directory is lost, or how far a
 * rebuild is. go: a rebuild waits for no more servers. */
GFS_API enum gfs_err gfs_rebuild(struct gfs *fs, bool go,
                                 struct gfs_rebuild *ret_rebuild) GFS_MUST_CHECK;
/* give_up: they are kept no longer. */
GFS_API enum gfs_err gfs_orphans(struct gfs *fs, bool give_up,
                                 struct gfs_orphans *ret_orphans) GFS_MUST_CHECK;
GFS_API void gfs_free(void *memory);

/* ---- repair -------------------------------------------------------------------------------- */
struct gfs_repair_class {
    const char *name; /* why: "last_copy", "two_copies", ... the gravest first */
    uint64_t chunks;
    uint64_t bytes;   /* to be copied for them */
    uint64_t queued;  /* waiting for their turn */
    uint64_t blocked; /* of them: no chunkserver can give or take a copy now */
};
struct gfs_repair_copy {
    uint64_t handle;
    const char *path; /* of a file that has it, "" when not known */
    const char *from; /* "" when a superfluous replica is removed */
    const char *to;
    const char *why;   /* the class */
    const char *state; /* "copying", "joining", "trimming" */
    uint64_t bytes;    /* so far */
    uint64_t chunk_bytes;
    uint32_t blocks_done, blocks_total;
    uint64_t age_ms;
};
struct gfs_repair {
    const struct gfs_repair_class *classes;
    size_t class_count;
    const struct gfs_repair_copy *copies; /* under way */
    size_t copy_count;
    uint64_t awaited; /* chunks below their goal that wait for servers that went away */
    uint64_t lost;    /* chunks without a good replica */
    uint64_t rate;    /* bytes a second, over the last minute */
    uint64_t left_chunks, left_bytes;
    bool eta_known;
    uint64_t eta_s;
    uint64_t copies_done, copies_failed, copies_dropped, superfluous_removed, bytes_copied;
    uint64_t source_rate, target_rate, cluster_rate; /* limits; 0: none */
};
/* What the master copies by itself. Free *ret_repair with gfs_free. */
GFS_API enum gfs_err gfs_repair_status(struct gfs *fs,
                                       struct gfs_repair **ret_repair) GFS_MUST_CHECK;

/* ---- policies: what a directory says of the files in it ---- */
struct gfs_policy_value {
    const char *key; /* "goal", "chunk_size", ...: gfsctl policy --help lists them */
    uint64_t value;
    const char *word; /* of a label; else "" */
    const char *from; /* the directory that says it; "": the cluster's default */
};
struct gfs_policy_quota {
    const char *key;
    uint64_t limit;
    uint64_t used;
    const char *from;
};
/* What a directory says and cannot be met now, in words. */
struct gfs_policy_fault {
    const char *path;
    const char *text;
};
struct gfs_policy {
    const struct gfs_policy_value *values; /* keys for which nothing is said are left out */
    size_t value_count;
    const struct gfs_policy_quota *quotas; /* of the directory and of those above it: all hold */
    size_t quota_count;
    uint64_t used_bytes;      /* below it: the sum of the files' lengths */
    uint64_t used_files;      /* files and directories */
    const char *const *unmet; /* what the directory says and cannot be met now, in words */
    size_t unmet_count;
    /* gfs_policy_explain only: faults of all directories from here down, the first 200... */
    const struct gfs_policy_fault *faults;
    size_t fault_count;
    /* ...and what below it was made when something else was said. */
    bool counted;              /* all of it; false: there was no time */
    uint64_t other_goal;       /* files */
    uint64_t other_chunk_size; /* files */
    uint64_t too_few_racks;    /* chunks with good replicas on fewer racks */
};
/* What holds for new files in a directory, or in that of a file, and what is used there. Free
 * *ret_policy with gfs_free. */
GFS_API enum gfs_err gfs_policy_get(struct gfs *fs, const char *path,
                                    struct gfs_policy **ret_policy) GFS_MUST_CHECK;
/* The same, after all below it was looked at: of many files it takes a while. */
GFS_API enum gfs_err gfs_policy_explain(struct gfs *fs, const char *path,
                                        struct gfs_policy **ret_policy) GFS_MUST_CHECK;
struct gfs_policy_change {
    const char *key;
    bool unset; /* as the directory above */
    uint64_t value;
    const char *word; /* of a label, instead of the value; else NULL */
};
/* Sets or unsets what a directory says, all or nothing. CANNOT_MEET: the cluster as it is could not
 * meet it, and `force` was not given. INVAL: no such key, or its value is out of range. */
GFS_API enum gfs_err gfs_policy_set(struct gfs *fs, const char *path,
                                    const struct gfs_policy_change *changes, size_t count,
                                    bool force) GFS_MUST_CHECK;
/* ---- chunkservers: what operators want of them ---- */
/*
 * `server` is an id, the unique beginning of an id, or an address. NO_SUCH_SERVER; AMBIGUOUS:
 * several fit, gfs_last_error lists them. ret_server, the one that was meant, may be NULL. What is
 * done already is no error. All of it outlives restarts of the master.
 */
struct gfs_server_ref {
    char id[37]; /* UUID text */
    char addr[64];
};
/* Every replica goes to other servers, no new one comes. A maintenance ends by it. */
GFS_API enum gfs_err gfs_drain(struct gfs *fs, const char *server,
                               struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_undrain(struct gfs *fs, const char *server,
                                 struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
/* It will be away for so long: its replicas are waited for, nothing new is placed on it. UNSAFE:
 * chunks would have no replica on a server that is up and not in maintenance (force: all the same).
 * INVAL: it is being drained. */
GFS_API enum gfs_err gfs_maintenance(struct gfs *fs, const char *server, uint64_t for_ms,
                                     bool force, struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_end_maintenance(struct gfs *fs, const char *server,
                                         struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
/* One that is down leaves the list, nobody waits for its replicas any more. SERVER_UP; UNSAFE: it
 * has the only known replica of chunks (force: all the same). */
GFS_API enum gfs_err gfs_forget(struct gfs *fs, const char *server, bool force,
                                struct gfs_server_ref *ret_server) GFS_MUST_CHECK;

/* ---- administration ---- */
enum gfs_option_source {
    GFS_OPTION_DEFAULT = 0,
    GFS_OPTION_START = 1, /* the master's command line or file */
    GFS_OPTION_SET = 2,   /* gfs_set_option; kept over restarts */
};

struct gfs_option {
    char name[64];
    char value[320];
    char start_value[320]; /* what it is again when unset */
    char range[64];        /* "1 to 16", or empty */
    char unit[32];
    char help[320];
    enum gfs_option_source source;
    bool live; /* gfs_set_option may change it */
};
/* All options of the master. Free *ret_options with gfs_free. */
GFS_API enum gfs_err gfs_options(struct gfs *fs, struct gfs_option **ret_options,
                                 size_t *ret_count) GFS_MUST_CHECK;
struct gfs_option_change {
    char value[320];
    char before[320];
};
/* Changes an option of the running master, durably. value NULL: back to what it was started with.
 * INVAL: no such option, not one that may change, or not a value of it. ret_change may be NULL. */
GFS_API enum gfs_err gfs_set_option(struct gfs *fs, const char *name, const char *value,
                                    struct gfs_option_change *ret_change) GFS_MUST_CHECK;

/* A process that keeps the metadata: the only one, or one of a group. */
struct gfs_master {
    uint64_t id; /* in its group; 0: the only one, or not known */
    char addr[64];
    char role[16]; /* leader, follower, learner, candidate, new; of one that did not answer: what
                    * it is in the group's log, "": nothing */
    uint64_t term;
    uint64_t index;  /* of the last change that it has in its database */
    uint64_t lag;    /* changes that it is behind the one that has most */
    uint64_t age_ms; /* since it was heard of last */
    char state[96];  /* "up", or why it did not answer */
};
/* Changes of a group of masters, one at a time; master: its address or, in 16 digits, its id.
 * INVAL, EXISTS, NOT_FOUND; CANNOT_MEET: of those who stay no majority answers; TIMEOUT: it has not
 * caught up yet, which may be asked again. */
GFS_API enum gfs_err gfs_master_add(struct gfs *fs, const char *master) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_master_remove(struct gfs *fs, const char *master) GFS_MUST_CHECK;
/* It leads from now on; NULL: whoever is fit, but not the one that does. */
GFS_API enum gfs_err gfs_master_transfer(struct gfs *fs, const char *master) GFS_MUST_CHECK;
/* Any master of a group answers. Free *ret_masters with gfs_free. */
GFS_API enum gfs_err gfs_masters(struct gfs *fs, struct gfs_master **ret_masters,
                                 size_t *ret_count) GFS_MUST_CHECK;

enum gfs_event_level { GFS_EVENT_INFO = 0, GFS_EVENT_WARN = 1, GFS_EVENT_ERROR = 2 };
struct gfs_event {
    uint64_t sequence;
    int64_t time_ms; /* since the epoch */
    enum gfs_event_level level;
    char name[64];
    const char *text; /* key=value pairs */
};
/*
 * What the cluster did by itself: a page of events from sequence *from on, in order. from 0 and
 * last > 0: the last ones only. *from moves on: call again for more; none means that this is all
 * for now. Free *ret_events with gfs_free.
 */
GFS_API enum gfs_err gfs_events(struct gfs *fs, uint64_t *from, uint32_t last,
                                struct gfs_event **ret_events, size_t *ret_count) GFS_MUST_CHECK;
/* ---- the trash ---- */
/*
 * What gfs_unlink, gfs_rmdir and gfs_remove_tree remove, and what gfs_rename or the close of an
 * ATOMIC file replaces, goes to the trash for the time that the master's option trash_s says. Who
 * has it open can read it there; writing fails with STALE_HANDLE. These remove it at once.
 */
GFS_API enum gfs_err gfs_unlink_now(struct gfs *fs, const char *path) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_remove_tree_now(struct gfs *fs, const char *path) GFS_MUST_CHECK;
/*
 * Brings back what was removed or replaced last under the path, or below a directory that was
 * removed with it; `to` NULL: under its old path. Directories above are made again. EXISTS: the
 * name is taken. NOT_FOUND: it is not in the trash. IS_DIR: a directory, and not recursive.
 */
GFS_API enum gfs_err gfs_undelete(struct gfs *fs, const char *path, const char *to,
                                  bool recursive) GFS_MUST_CHECK;
struct gfs_trash; /* a listing of the trash */
struct gfs_trash_entry {
    const char *path; /* as it was; the texts are valid until the next call for this listing */
    const char *by;   /* who removed or replaced it: user@host, as its client said, and address */
    struct gfs_attr attr;
    int64_t removed_ms; /* since the epoch */
    int64_t until_ms;   /* when it is given back */
    uint64_t files;     /* all that it holds */
    uint64_t directories;
    uint64_t size_bytes; /* of all files */
};
/* What was removed at or below the path, and removed trees that have it inside, oldest first.
 * gfs_trash_next returns NOT_FOUND after the last entry. */
GFS_API enum gfs_err gfs_trash_open(struct gfs *fs, const char *path,
                                    struct gfs_trash **ret_trash) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_trash_next(struct gfs_trash *trash,
                                    struct gfs_trash_entry *ret_entry) GFS_MUST_CHECK;
GFS_API void gfs_trash_close(struct gfs_trash *trash);
struct gfs_purged {
    uint64_t entries;
    uint64_t files;
    uint64_t directories;
    uint64_t size_bytes;
};
/* Gives back what was removed at or below the path. ret_purged may be NULL. INVAL, after that was
 * done: the path is also inside a tree that was removed as a whole, which stays. */
GFS_API enum gfs_err gfs_trash_purge(struct gfs *fs, const char *path,
                                     struct gfs_purged *ret_purged) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

/* ---- explanations ---- */
enum gfs_found { /* bits of struct gfs_checked_chunk.found */
                 GFS_FOUND_UNDER = 1,
                 GFS_FOUND_OVER = 2,
                 GFS_FOUND_LOST = 4, /* no replica is good */
                 GFS_FOUND_CORRUPT = 8,
                 GFS_FOUND_MISPLACED = 16, /* on fewer racks, or on fewer servers with its
 label, than it could be */
};
struct gfs_checked_chunk {
    const char *path; /* of a file that has it; "": of none */
    uint32_t index;   /* in that file */
    uint64_t handle;
    uint32_t version;
    uint32_t length_bytes;
    uint32_t goal;
    uint32_t good;  /* replicas that are up to date, on servers that are up */
    uint32_t racks; /* that these are on */
    uint32_t found; /* enum gfs_found */
    uint32_t replica_count;
    const struct gfs_replica *replicas;
};
struct gfs_orphan {
    uint64_t handle;
    char addr[64]; /* of the server that holds it */
    uint64_t age_ms;
};
/* A check on its way. Zero it first; the rest is the library's. */
struct gfs_check {
    bool done;
    uint64_t files, chunks; /* checked so far */
    uint32_t inode, chunk;
    bool files_done;
    uint64_t orphan;
    bool orphans_done;
    uint64_t recount;
};
enum gfs_miscount_kind {
    GFS_MISCOUNT_BYTES = 1, /* below a directory, as of these: */
    GFS_MISCOUNT_FILES = 2, /* and directories */
    GFS_MISCOUNT_DIRECTORIES = 3,
    GFS_MISCOUNT_HOLDERS = 4, /* of a chunk: places in files */
};
/* What the master keeps count of, and a count found to be otherwise. */
struct gfs_miscount {
    enum gfs_miscount_kind kind;
    const char *path; /* "": it is a chunk's, or of what has no name */
    uint64_t handle;  /* of a chunk */
    uint64_t says, is;
};
struct gfs_found_page {
    struct gfs_checked_chunk *chunks;
    size_t chunk_count;
    struct gfs_orphan *orphans; /* chunks that servers hold and no file has */
    size_t orphan_count;
    struct gfs_miscount *miscounts; /* only of a check of the root */
    size_t miscount_count;
};
/*
 * Looks at some more chunks of the file, or of all files below the directory, until check->done.
 * *ret_page has those that are not as they should be; a chunk that snapshots share comes once for
 * each file. A page may be empty. Free ret_page->chunks, and all with it, with gfs_free.
 */
GFS_API enum gfs_err gfs_fsck(struct gfs *fs, const char *path, struct gfs_check *check,
                              struct gfs_found_page *ret_page) GFS_MUST_CHECK;

struct gfs_fact {
    const char *name;
    const char *value;
};
struct gfs_why {
    const char *kind;    /* "chunk", "file", "directory", "server" */
    const char *name;    /* the chunk's handle, the path, the server's id */
    const char *verdict; /* how it does, in a sentence */
    const struct gfs_fact *facts;
    size_t fact_count;
    const struct gfs_checked_chunk
        *chunks; /* it; of a file the first that are not as they should be */
    size_t chunk_count;
    uint64_t bad_chunks; /* of a file: all of those */
    const char *const *planned;
    size_t planned_count;
    const char *const *blocked;
    size_t blocked_count;
    const struct gfs_event *history; /* the newest last */
    size_t history_count;
};
/* How a chunk (its handle, 16 hex digits), a path or a server (id, its beginning, or address) does,
 * what is planned for it and what blocks that. Free *ret_why, and all with it, with gfs_free. */
GFS_API enum gfs_err gfs_why(struct gfs *fs, const char *what,
                             struct gfs_why **ret_why) GFS_MUST_CHECK;

struct gfs_whatif_chunk {
    struct gfs_checked_chunk chunk; /* as it is now */
    uint32_t left;                  /* good replicas that would be left */
};
struct gfs_whatif {
    struct gfs_replica *servers; /* that are meant; state OK: up now */
    size_t server_count;
    uint64_t chunks;      /* looked at */
    uint64_t lost;        /* no good replica would be left */
    uint64_t unavailable; /* some, fewer than can be written to */
    uint64_t endangered;  /* one, of more that are wanted */
    uint64_t affected;    /* all with fewer than now */
    uint64_t copy_bytes;  /* to bring back what is not lost */
    uint64_t lost_bytes;
    struct gfs_whatif_chunk *examples; /* of the lost, unavailable and endangered: the first */
    size_t example_count;
    uint32_t servers_left; /* that take chunks */
    uint64_t free_bytes;   /* on these */
    uint64_t rate_bytes;   /* a second, of copies; 0: no limit */
    uint32_t grace_s;      /* before copies begin */
};
/* What would be, were these down: each a server's name or "rack:NAME". Nothing changes. Release it
 * with gfs_whatif_release. */
GFS_API enum gfs_err gfs_whatif(struct gfs *fs, const char *const *down, size_t count,
                                struct gfs_whatif *ret_whatif) GFS_MUST_CHECK;
GFS_API void gfs_whatif_release(struct gfs_whatif *whatif);

struct gfs_op_load {
    char name[32];
    uint64_t count;   /* since the master started */
    uint64_t busy_us; /* of its metadata loop */
};
struct gfs_server_load {
    char id[37];
    char addr[64];
    char rack[64];
    char state[16];
    bool up;
    uint64_t capacity_bytes, used_bytes, chunks;
    uint32_t requests; /* under way at its last heartbeat */
    uint64_t heartbeat_age_ms;
};
struct gfs_client_load {
    char id[37];
    char addr[64];
    uint64_t count; /* requests to the master */
    uint64_t idle_ms;
};
struct gfs_top {
    uint64_t uptime_ms;
    uint64_t busy_us;
    uint64_t waiting; /* requests that wait for journal, lease or disk */
    uint64_t leases;
    uint64_t journal_commits, journal_bytes;
    uint64_t under_replicated_chunks, lost_chunks;
    struct gfs_op_load *ops;
    size_t op_count;
    struct gfs_server_load *servers;
    size_t server_count;
    struct gfs_client_load *clients;
    size_t client_count;
};
/* What the master does, all counted since it started. Free *ret_top, and all with it, with
 * gfs_free. */
GFS_API enum gfs_err gfs_top(struct gfs *fs, struct gfs_top **ret_top) GFS_MUST_CHECK;

/* ---- where time goes ---- */
/* A request, and who served it. */
struct gfs_span {
    char name[32];
    char server[64]; /* host:port */
    uint32_t depth; /* 0: by this program; else by the server of the last one before of depth - 1 */
    uint32_t error; /* enum gfs_err */
    uint64_t began_us;  /* since gfs_trace_begin */
    uint64_t took_us;   /* as who asked saw it */
    uint64_t served_us; /* as the server did; 0: it did not tell */
    /* Of served_us: waiting for its turn, reading and writing, making durable, other servers. */
    uint64_t queue_us, store_us, sync_us, network_us;
};
struct gfs_trace {
    uint64_t id; /* as the servers log it, in 16 hex digits */
    struct gfs_span *spans;
    size_t span_count;
    uint64_t left_out; /* there was no room for so many */
};
/* All requests of this connection are traced from now on, on every server that they reach. EXISTS:
 * they are already. */
GFS_API enum gfs_err gfs_trace_begin(struct gfs *fs) GFS_MUST_CHECK;
/* They are no more. Free *ret_trace, and all with it, with gfs_free. NOT_FOUND: they were not. */
GFS_API enum gfs_err gfs_trace_end(struct gfs *fs, struct gfs_trace **ret_trace) GFS_MUST_CHECK;

#endif
