/*
 * libgfs for operators: backup, repair, policies, chunkserver management, options, events, the
 * trash. Include gfs.h, not this file; its rules for errors, threads and ownership apply here too.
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
struct gfs_backup; /* a backup in progress: the state as of its first read */
GFS_API enum gfs_err gfs_backup_open(struct gfs *fs, struct gfs_backup **ret_backup) GFS_MUST_CHECK;
/* The next bytes of the image for gfs-master --restore, valid until the next call; length 0 at the
 * end. After an error the backup is lost: begin another. */
GFS_API enum gfs_err gfs_backup_read(struct gfs_backup *backup, const void **ret_data,
                                     size_t *ret_len_bytes) GFS_MUST_CHECK;
GFS_API void gfs_backup_close(struct gfs_backup *backup); /* NULL is fine */

enum gfs_origin {
    GFS_ORIGIN_OWN = 0,
    GFS_ORIGIN_BACKUP = 1,
    GFS_ORIGIN_CHUNKSERVERS = 2,
};
struct gfs_orphans {
    bool kept;         /* after metadata loss: they may belong to forgotten files */
    uint64_t replicas; /* reported replicas of chunks that belong to no file */
    uint32_t origin;   /* enum gfs_origin: where the namespace comes from */
    int64_t as_of_ms;  /* the time of that namespace's state */
};
struct gfs_rebuild {
    uint64_t told;    /* namespace records sent to chunkservers since master start */
    uint64_t waiting; /* records still to be sent */
    bool pass;        /* some server is being sent all records */
    bool rebuilding;  /* the master is collecting the records; progress is below */
    uint32_t servers;
    uint32_t servers_done; /* that have returned all their records */
    uint64_t facts;
    uint64_t replicas;
};
/* Status of the namespace copy that chunkservers keep in case the master's directory is lost, or of
 * a rebuild from it. go: the rebuild stops waiting for more servers. */
GFS_API enum gfs_err gfs_rebuild(struct gfs *fs, bool go,
                                 struct gfs_rebuild *ret_rebuild) GFS_MUST_CHECK;
/* Status of orphaned replicas. give_up: stop keeping them. */
GFS_API enum gfs_err gfs_orphans(struct gfs *fs, bool give_up,
                                 struct gfs_orphans *ret_orphans) GFS_MUST_CHECK;
/* Whether the master's metadata is current. */
enum gfs_metadata_state {
    GFS_METADATA_CURRENT = 0,
    GFS_METADATA_UNCONFIRMED = 1, /* chunkservers have yet to report: nothing is deleted */
    GFS_METADATA_OUTDATED = 2,    /* chunkservers have seen newer metadata: read-only */
};
#define GFS_ROLLBACK_TEXT_BYTES 1024u
/* ret_state: an enum gfs_metadata_state. ret_text, cut to text_bytes: what keeps the master from
 * writing or deleting, and what to do; "" if nothing does. accept: if the metadata is outdated, go
 * on with it for good, and keep the chunks that it does not know as orphans. VERSION: the master
 * is of an older release. */
GFS_API enum gfs_err gfs_rollback(struct gfs *fs, bool accept, uint32_t *ret_state, char *ret_text,
                                  size_t text_bytes) GFS_MUST_CHECK;
GFS_API void gfs_free(void *memory);

/* ---- repair -------------------------------------------------------------------------------- */
struct gfs_repair_class {
    const char *name; /* the reason: "last_copy", "two_copies", ...; most urgent first */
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
    uint64_t source_rate, target_rate, cluster_rate; /* limits that are set; 0: none, or auto */
};
/* Status of automatic re-replication. Free *ret_repair with gfs_free. */
GFS_API enum gfs_err gfs_repair_status(struct gfs *fs,
                                       struct gfs_repair **ret_repair) GFS_MUST_CHECK;
/* Missing replicas that no chunkserver can take. Functions get the caller's sizeof with this
 * struct, so that later releases can add fields. */
struct gfs_blocked {
    uint64_t chunks; /* 0: nothing is blocked */
    uint64_t bytes;
    char reason[32];  /* "too_few_servers", "no_space", "too_few_encrypted_servers" */
    char advice[200]; /* the cause and its remedy, in words */
};
/* gfs_repair_status, and what blocks the repair. While anything does, eta_known is false. */
GFS_API enum gfs_err gfs_repair_status_blocked(struct gfs *fs, struct gfs_repair **ret_repair,
                                               struct gfs_blocked *ret_blocked,
                                               size_t blocked_size) GFS_MUST_CHECK;
/* What keeps most copies from going faster. Passed with its size, like gfs_blocked. */
struct gfs_repair_limit {
    /* "hardware", "clients", "balancing", "old_servers", or the name of an option. "": nothing is
     * being copied, or the master is of an older release. */
    char name[32];
};
/* gfs_repair_status_blocked, and what limits the rate. */
GFS_API enum gfs_err gfs_repair_status_limit(struct gfs *fs, struct gfs_repair **ret_repair,
                                             struct gfs_blocked *ret_blocked, size_t blocked_size,
                                             struct gfs_repair_limit *ret_limit,
                                             size_t limit_size) GFS_MUST_CHECK;

/* ---- policies: a directory's settings for its files ---- */
struct gfs_policy_value {
    const char *key; /* "goal", "chunk_size", ...: gfsctl policy --help lists them */
    uint64_t value;
    const char *word; /* of a label, or of a code: "4+2", "auto", "none"; else "" */
    const char *from; /* the directory that sets it; "": the cluster's default */
};
struct gfs_policy_quota {
    const char *key;
    uint64_t limit;
    uint64_t used;
    const char *from;
};
/* A directory's setting that cannot be met now, described in words. */
struct gfs_policy_fault {
    const char *path;
    const char *text;
};
struct gfs_policy {
    const struct gfs_policy_value *values; /* unset keys are left out */
    size_t value_count;
    const struct gfs_policy_quota *quotas; /* its own and its ancestors': all apply */
    size_t quota_count;
    uint64_t used_bytes;      /* below it: the sum of the files' lengths */
    uint64_t used_files;      /* files and directories */
    const char *const *unmet; /* its settings that cannot be met now, in words */
    size_t unmet_count;
    /* gfs_policy_explain only: faults of all directories from here down, the first 200... */
    const struct gfs_policy_fault *faults;
    size_t fault_count;
    /* ...and counts of files and chunks below it that do not match the current policy. */
    bool counted;              /* the counts are complete; false: time ran out */
    uint64_t other_goal;       /* files */
    uint64_t other_chunk_size; /* files */
    uint64_t too_few_racks;    /* chunks with good replicas on fewer racks */
};
/* The effective policy and the usage of a directory, or of a file's directory. Free *ret_policy
 * with gfs_free. */
GFS_API enum gfs_err gfs_policy_get(struct gfs *fs, const char *path,
                                    struct gfs_policy **ret_policy) GFS_MUST_CHECK;
/* The same, but also scans the whole tree, which takes a while if it has many files. */
GFS_API enum gfs_err gfs_policy_explain(struct gfs *fs, const char *path,
                                        struct gfs_policy **ret_policy) GFS_MUST_CHECK;
struct gfs_policy_change {
    const char *key;
    bool unset; /* inherit from the parent */
    uint64_t value;
    const char *word; /* of a label or a code, instead of the value; else NULL */
};
/* Sets or unsets a directory's policy keys, all or nothing. CANNOT_MEET: the cluster as it is could
 * not meet it, and `force` was not given. INVAL: no such key, or its value is out of range. */
GFS_API enum gfs_err gfs_policy_set(struct gfs *fs, const char *path,
                                    const struct gfs_policy_change *changes, size_t count,
                                    bool force) GFS_MUST_CHECK;
/* ---- chunkserver management ---- */
/*
 * `server` is an id, a unique prefix of an id, or an address. Errors: NO_SUCH_SERVER; AMBIGUOUS if
 * several match (gfs_last_error lists them). ret_server, the server that matched, may be NULL.
 * All but gfs_forget may be repeated, and accept "host:NAME" or "rack:NAME" for all its servers;
 * ret_server is then the first of them. Their effect survives restarts of the master.
 */
struct gfs_server_ref {
    char id[37]; /* UUID text */
    char addr[64];
};
/* Moves all its replicas to other servers and places no new ones on it. Ends any maintenance.
 * UNSAFE: files would then survive fewer machines or racks (gfs_drain_force overrides). */
GFS_API enum gfs_err gfs_drain(struct gfs *fs, const char *server,
                               struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_drain_force(struct gfs *fs, const char *server,
                                     struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_undrain(struct gfs *fs, const char *server,
                                 struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
/* Announces a downtime of for_ms: the master waits for the server's replicas and places nothing new
 * on it. UNSAFE: chunks would have no replica on a server that is up and not in maintenance (force
 * overrides). INVAL: it is being drained. */
GFS_API enum gfs_err gfs_maintenance(struct gfs *fs, const char *server, uint64_t for_ms,
                                     bool force, struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_end_maintenance(struct gfs *fs, const char *server,
                                         struct gfs_server_ref *ret_server) GFS_MUST_CHECK;
/* Removes a dead server from the list; the master stops waiting for its replicas. SERVER_UP: it is
 * not down. UNSAFE: it has the only known replica of some chunks (force overrides). */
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
    char start_value[320]; /* restored when the option is unset */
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
 * INVAL: no such option, not changeable at run time, or a bad value. ret_change may be NULL. */
GFS_API enum gfs_err gfs_set_option(struct gfs *fs, const char *name, const char *value,
                                    struct gfs_option_change *ret_change) GFS_MUST_CHECK;

/* The masters that gfs_connect uses if it is given none: $GFS_MASTER, else those that a
 * self-renewing credential lists, else 127.0.0.1:7400. credential: as in gfs_options. 768 bytes
 * hold any list that a credential has. */
GFS_API void gfs_default_masters(const char *credential, char *ret_masters, size_t masters_size);

/* A process that keeps the metadata: the only one, or one of a group. */
struct gfs_master {
    uint64_t id; /* in its group; 0: the only one, or not known */
    char addr[64];
    char role[16]; /* leader, follower, learner, candidate, new; if it did not answer: its role in
                    * the group's log, or "" */
    uint64_t term;
    uint64_t index;  /* of the last change applied; while no master leads, of the last one stored */
    uint64_t lag;    /* changes behind the most advanced master. If it did not answer, term and
                      * index are 0, and this is not */
    uint64_t age_ms; /* since it was last heard from */
    char state[96];  /* "up", or why it did not answer */
};
/* Membership changes, one at a time; master: an address or a 16-digit hex id. INVAL, EXISTS,
 * NOT_FOUND; CANNOT_MEET: no majority of the remaining members answers; TIMEOUT: the new master has
 * not caught up yet, and the call may be repeated. */
GFS_API enum gfs_err gfs_master_add(struct gfs *fs, const char *master) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_master_remove(struct gfs *fs, const char *master) GFS_MUST_CHECK;
/* Transfers leadership to `master`; NULL: to the live follower with the least lag. */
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
 * ATOMIC file replaces, goes to the trash for the time that the master's option trash_s says. Open
 * files can still be read there; writing fails with STALE_HANDLE. These two calls bypass the trash.
 */
GFS_API enum gfs_err gfs_unlink_now(struct gfs *fs, const char *path) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_remove_tree_now(struct gfs *fs, const char *path) GFS_MUST_CHECK;
/*
 * Restores the file or tree last removed or replaced at `path`, even from inside a removed
 * directory; `to` NULL: to its old path. Missing parents are recreated. EXISTS: the name is taken.
 * NOT_FOUND: it is not in the trash. IS_DIR: a directory, and not recursive.
 * TOO_LARGE: directories above it were removed thousands of times since, too often to search.
 */
GFS_API enum gfs_err gfs_undelete(struct gfs *fs, const char *path, const char *to,
                                  bool recursive) GFS_MUST_CHECK;
struct gfs_trash; /* a listing of the trash */
struct gfs_trash_entry {
    const char *path; /* as it was; the texts are valid until the next call for this listing */
    const char *by;   /* who removed or replaced it: user@host, as its client said, and address */
    struct gfs_attr attr;
    int64_t removed_ms; /* since the epoch */
    int64_t until_ms;   /* when it will be purged */
    uint64_t files;     /* all that it holds */
    uint64_t directories;
    uint64_t size_bytes; /* of all files */
};
/* Lists entries removed at or below the path, and removed trees that contain it, oldest first.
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
/* Deletes for good the trash entries at or below the path. ret_purged may be NULL. Returns INVAL,
 * after purging those, if the path is also inside a removed tree; that tree stays. */
GFS_API enum gfs_err gfs_trash_purge(struct gfs *fs, const char *path,
                                     struct gfs_purged *ret_purged) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

/* ---- explanations ---- */
/* Bits of struct gfs_checked_chunk.found. */
enum gfs_found {
    GFS_FOUND_UNDER = 1,
    GFS_FOUND_OVER = 2,
    GFS_FOUND_LOST = 4, /* no replica is good */
    GFS_FOUND_CORRUPT = 8,
    GFS_FOUND_MISPLACED = 16, /* could be on more racks, machines, or servers with its label */
    GFS_FOUND_DIFFERENT = 32, /* the last comparison found replicas with different bytes */
    GFS_FOUND_UNSAFE = 64,    /* complete, but survives fewer failures than its file must */
};
struct gfs_checked_chunk {
    const char *path; /* of a file that has it; "": no file does */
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
/* The state of a running check. Zero it first; fields after `chunks` are private. */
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
    GFS_MISCOUNT_BYTES = 1, /* this and the next two: totals below a directory */
    GFS_MISCOUNT_FILES = 2, /* counts directories too */
    GFS_MISCOUNT_DIRECTORIES = 3,
    GFS_MISCOUNT_HOLDERS = 4, /* references from files to a chunk */
    GFS_MISCOUNT_LINKS = 5,   /* the link count of a file or directory */
};
/* A counter of the master that differs from a recount. */
struct gfs_miscount {
    enum gfs_miscount_kind kind;
    const char *path; /* "": a chunk, or an inode without a name */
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
 * Checks the next chunks of the file, or of all files below the directory; call it until
 * check->done. *ret_page has the chunks with problems; a chunk that snapshots share comes once for
 * each file. A page may be empty. Free the whole page with gfs_free(ret_page->chunks).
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
    const char *verdict; /* its health, in a sentence */
    const struct gfs_fact *facts;
    size_t fact_count;
    const struct gfs_checked_chunk
        *chunks; /* the chunk itself, or a file's first unhealthy chunks */
    size_t chunk_count;
    uint64_t bad_chunks; /* a file's total of unhealthy chunks */
    const char *const *planned;
    size_t planned_count;
    const char *const *blocked;
    size_t blocked_count;
    const struct gfs_event *history; /* the newest last */
    size_t history_count;
};
/* Explains the health of a chunk (its handle, 16 hex digits), a path or a server (id, id prefix or
 * address), what is planned for it and what blocks that. *ret_why is one allocation; free it with
 * gfs_free. */
GFS_API enum gfs_err gfs_why(struct gfs *fs, const char *what,
                             struct gfs_why **ret_why) GFS_MUST_CHECK;

struct gfs_whatif_chunk {
    struct gfs_checked_chunk chunk; /* as it is now */
    uint32_t left;                  /* good replicas that would be left */
};
struct gfs_whatif {
    struct gfs_replica *servers; /* the servers assumed down; state OK: up now */
    size_t server_count;
    uint64_t chunks;      /* looked at */
    uint64_t lost;        /* no good replica would be left */
    uint64_t unavailable; /* some replicas would be left, but too few for writing */
    uint64_t endangered;  /* one would be left, and the goal is higher */
    uint64_t affected;    /* all that would lose a replica */
    uint64_t copy_bytes;  /* to re-replicate the surviving chunks */
    uint64_t lost_bytes;
    struct gfs_whatif_chunk *examples; /* the first lost, unavailable or endangered ones */
    size_t example_count;
    uint32_t servers_left; /* that take chunks */
    uint64_t free_bytes;   /* on these */
    uint64_t rate_bytes;   /* copy rate per second; 0: no limit */
    uint32_t grace_s;      /* before copies begin */
};
/* Predicts the effect of losing the servers in `down`, each a server's name, "host:NAME" or
 * "rack:NAME". Changes nothing. Release it with gfs_whatif_release. */
GFS_API enum gfs_err gfs_whatif(struct gfs *fs, const char *const *down, size_t count,
                                struct gfs_whatif *ret_whatif) GFS_MUST_CHECK;
GFS_API void gfs_whatif_release(struct gfs_whatif *whatif);
/* gfs_whatif, and what would block the repair. */
GFS_API enum gfs_err gfs_whatif_blocked(struct gfs *fs, const char *const *down, size_t count,
                                        struct gfs_whatif *ret_whatif,
                                        struct gfs_blocked *ret_blocked,
                                        size_t blocked_size) GFS_MUST_CHECK;

/* ---- machines ---- */
/* The machine of each chunkserver: `name` is the server's id, `value` its host ("" if the master
 * knows no hosts). Free *ret_hosts with gfs_free. */
GFS_API enum gfs_err gfs_server_hosts(struct gfs *fs, struct gfs_fact **ret_hosts,
                                      size_t *ret_count) GFS_MUST_CHECK;
/* Functions get the caller's sizeof with this struct, so that later releases can add fields. */
struct gfs_host_counts {
    uint32_t up;                 /* machines with a chunkserver that is up */
    uint32_t down;               /* machines whose chunkservers are all down */
    uint64_t chunks_on_one_host; /* that depend on one machine, despite their goal or code */
};
/* gfs_statfs, and the counts of machines. */
GFS_API enum gfs_err gfs_statfs_hosts(struct gfs *fs, struct gfs_statfs *ret_statfs,
                                      struct gfs_host_counts *ret_hosts,
                                      size_t hosts_size) GFS_MUST_CHECK;

/* ---- whether the cluster takes data ---- */
struct gfs_cluster_status {
    /* What new replicas may take: the free space above free_min on chunkservers that are up, in
     * service and healthy. A file system that several of them share counts once. */
    uint64_t writable_bytes;
    uint32_t servers_full; /* both: of those that are up */
    uint32_t servers_failing;
    uint32_t foreign_servers; /* refused, because they belong to another cluster */
    bool looks_empty; /* the master seems to run on the wrong directory, and serves no files */
    bool is_estimate; /* from an older master: writable_bytes is all free space, the rest is zero */
    char write_blocker[256];   /* why no file with the default goal can be written; "": it can */
    char foreign_warning[512]; /* "": there are no foreign servers */
    uint32_t servers_writable; /* that take new chunks; 0 from a master of 0.5.0 or older */
};
/* gfs_statfs, and the status. status_size: the caller's sizeof. */
GFS_API enum gfs_err gfs_statfs_status(struct gfs *fs, struct gfs_statfs *ret_statfs,
                                       struct gfs_cluster_status *ret_status,
                                       size_t status_size) GFS_MUST_CHECK;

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
/* The master's load, counted since it started. *ret_top is one allocation; free it with
 * gfs_free. */
GFS_API enum gfs_err gfs_top(struct gfs *fs, struct gfs_top **ret_top) GFS_MUST_CHECK;

/* ---- comparing replicas ---- */
enum gfs_compare_result {
    GFS_COMPARE_EQUAL = 1,
    GFS_COMPARE_REPAIRED = 2,   /* replicas differed, and now all have the majority's bytes */
    GFS_COMPARE_DIFFERENT = 3,  /* they still differ: no majority, or one was unavailable */
    GFS_COMPARE_INCOMPLETE = 4, /* no difference was found, but a replica was unavailable */
    GFS_COMPARE_CHANGING = 5,   /* the chunk kept changing; try again later */
};
#define GFS_COMPARE_REPLICAS_MAX 16
struct gfs_comparison {
    enum gfs_compare_result result;
    uint32_t replica_count; /* entries of each array */
    char addrs[GFS_COMPARE_REPLICAS_MAX][64];
    uint32_t contents[GFS_COMPARE_REPLICAS_MAX]; /* the same number: they had the same bytes */
    /* enum gfs_err: why it was not compared. CONN: the server is down. UNSUPPORTED: too old. */
    uint32_t errors[GFS_COMPARE_REPLICAS_MAX];
};
/* Compares the replicas of a chunk (see gfs_chunks) by SHA-256, and repairs those that a majority
 * contradicts. Writers may go on. comparison_size is the caller's sizeof. STALE_HANDLE: the chunk
 * is gone. UNSUPPORTED: the master is too old. */
GFS_API enum gfs_err gfs_compare_chunk(struct gfs *fs, uint64_t handle,
                                       struct gfs_comparison *ret_comparison,
                                       size_t comparison_size) GFS_MUST_CHECK;

/* For a chunk without a good replica: reads a range within one block from every corrupt replica,
 * and gives the bytes that most of them have. *ret_copies: how many; with 0, the bytes are zeros.
 * One copy has a valid CRC, but may be outdated. */
GFS_API enum gfs_err gfs_salvage(struct gfs_file *file, uint64_t offset, void *buf,
                                 size_t len_bytes, uint32_t *ret_copies) GFS_MUST_CHECK;

/* ---- where time goes ---- */
/* A request, and who served it. */
struct gfs_span {
    char name[32];
    char server[64];    /* host:port */
    uint32_t depth;     /* 0: sent by us; else by the server of the last span of depth - 1 */
    uint32_t error;     /* enum gfs_err */
    uint64_t began_us;  /* since gfs_trace_begin */
    uint64_t took_us;   /* as measured by the caller */
    uint64_t served_us; /* as measured by the server; 0: not reported */
    /* Parts of served_us: queueing, reading and writing, syncing, waiting for other servers. */
    uint64_t queue_us, store_us, sync_us, network_us;
};
struct gfs_trace {
    uint64_t id; /* as the servers log it, in 16 hex digits */
    struct gfs_span *spans;
    size_t span_count;
    uint64_t left_out; /* spans dropped for lack of room */
};
/* All requests of this connection are traced from now on, on every server that they reach. EXISTS:
 * tracing is already on. */
GFS_API enum gfs_err gfs_trace_begin(struct gfs *fs) GFS_MUST_CHECK;
/* Stops tracing. *ret_trace is one allocation; free it with gfs_free. NOT_FOUND: tracing was
 * off. */
GFS_API enum gfs_err gfs_trace_end(struct gfs *fs, struct gfs_trace **ret_trace) GFS_MUST_CHECK;

#endif
