/*
 * libgfs: the public C API of the chunk storage service.
 *
 * Blocking and thread-safe: every function may be called from any thread; a `struct gfs_file` may
 * be shared by threads that use gfs_pread/gfs_pwrite, while gfs_read/gfs_write share its one
 * position (each call takes its range of it atomically). The library starts one thread of its own
 * per `struct gfs`, installs no signal handlers and writes nothing to stdout or stderr.
 *
 * Errors: every fallible function returns an enum gfs_err; outputs (`ret_...`) are untouched on
 * failure. gfs_last_error() gives one line about this thread's last failure: what failed, on which
 * path or server. Paths are absolute byte strings, components of at most 255 bytes, 4096 in all.
 *
 * Durability: data acknowledged by gfs_sync or gfs_close is on stable storage on every replica that
 * counts as current. Unacknowledged writes may be lost if the process dies.
 */
#ifndef GFS_H
#define GFS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#ifdef __cplusplus
extern "C" {
#endif

struct gfs;      /* a connection to a cluster */
struct gfs_file; /* an open file */
struct gfs_dir;  /* an open directory listing */

/* All fields 0 or NULL mean the default. Zero the struct first. */
struct gfs_options {
    uint32_t timeout_ms; /* a call fails after this long without progress, default 30000 */
    /* Mutations in flight per file, at most 64. Default: 4, and for a fast sequential writer up to
     * 20 MiB more that wait for the disks. */
    uint32_t write_window;
    /* Read requests in flight per file, default 4, at most 64. A long read uses twice as many if
     * they complete within 20 ms. */
    uint32_t read_window;
    uint32_t request_bytes; /* per data request: a power of two, 64 KiB to 4 MiB; default 1 MiB */
    /* How long to wait for a chunkserver before trying another, default 5000; at most 800 if it
     * does not answer a ping either. */
    uint32_t server_timeout_ms;
    /* This host's rack: its replicas are preferred for reads, after local ones. NULL: $GFS_RACK, or
     * none. */
    const char *rack;
    /*
     * Every read asks the master where the chunk is: reads and writes of a region are then
     * linearizable. Otherwise chunk locations are cached for a second, during which a reader may
     * get stale data from a chunkserver that the master has dropped from the chunk, or from
     * the parts of a coded chunk that another open file has just overwritten.
     */
    bool fresh_reads;
    /*
     * View the namespace as of this time, in ms since the epoch; 0: now. Stat, listings, gfs_open
     * for reading and calls built on them find files where they were then, even if removed,
     * replaced or moved since. Attributes are the current ones. Opening a file written to since
     * fails with CHANGED: old contents are kept only for replaced files. INVAL: the time is in the
     * future, or longer ago than the master's option trash_s (a directory's policy may differ).
     * Mutations apply to the present; opening for writing is INVAL.
     */
    int64_t at_ms;
    /* Chunkservers to read from first, "host:port,host:port" as gfs_servers lists them; NULL:
     * $GFS_NEAR, else those on this host. */
    const char *near;
    /*
     * Let follower masters serve reads, to offload the leader and to keep reading during an
     * election. Replies are at most shadow_age_ms stale, 0: 5000 (see gfs_shadow_age_ms). Applies
     * to gfs_stat, listings, gfs_chunks, gfs_open for reading and calls built on them; all other
     * calls go to the leader, and opening for writing is INVAL. A follower that lags more refuses;
     * if there is no leader either, the call fails with BEHIND. Cannot be combined with at_ms or
     * fresh_reads.
     */
    bool shadow_reads;
    uint32_t shadow_age_ms;
    /* The credential file, if the cluster requires one (docs/guide/security.md). NULL:
     * $GFS_CREDENTIAL, else ~/.gfs/credential or /etc/gfs/credential if it is there; "": none. */
    const char *credential;
};

enum gfs_type {
    GFS_TYPE_FILE = 1,
    GFS_TYPE_DIR = 2,
};

struct gfs_attr {
    uint64_t inode;
    enum gfs_type type;
    uint64_t size_bytes; /* 0 for a directory */
    uint32_t goal;       /* replicas wanted */
    uint32_t chunk_size_bytes;
    uint32_t chunk_count;
    uint32_t entry_count; /* of a directory; 0 if you may not read it */
    uint32_t mode;
    uint32_t uid;
    uint32_t gid;
    int64_t mtime_ms; /* since the epoch */
    int64_t ctime_ms;
};

struct gfs_dirent {
    const char *name; /* NUL-terminated; valid until the next gfs_readdir or gfs_closedir */
    struct gfs_attr attr;
};

enum gfs_open_flags {
    GFS_OPEN_READ = 1,
    GFS_OPEN_WRITE = 2,
    GFS_OPEN_CREATE = 4,    /* make it if it is not there */
    GFS_OPEN_EXCLUSIVE = 8, /* with CREATE: fail if it is there */
    GFS_OPEN_TRUNCATE = 16,
    /*
     * With CREATE: the file is invisible under its name until gfs_close, which publishes it
     * atomically with all its bytes; gfs_abandon, or the death of the process, leaves nothing
     * under the name. An existing file is replaced then, unless EXCLUSIVE.
     */
    GFS_OPEN_ATOMIC = 32,
    /* With EXCLUSIVE or ATOMIC: the file's data is stored only on chunkservers that encrypt it, as
     * under the policy label=encrypted. UNSUPPORTED: the cluster has too few of those. */
    GFS_OPEN_ENCRYPTED = 64,
};

struct gfs_create_options {
    uint64_t expected_bytes;   /* if known: fails at once if it exceeds a quota */
    uint32_t goal;             /* 0: the directory's */
    uint32_t chunk_size_bytes; /* 0: default; else a power of two, 1 MiB to 1 GiB */
    uint32_t mode;             /* 0: 0644; see also GFS_MODE_LINK */
};

/*
 * A symbolic link is a file whose bytes are its target, made with GFS_MODE_LINK | 0777. It exists
 * so that trees can be copied: only its mode marks it, and no call follows it.
 */
#define GFS_MODE_LINK     0120000u
#define GFS_IS_LINK(mode) (((mode)&0170000u) == GFS_MODE_LINK)

/* The mode that creates a file without any permissions, since 0 selects the default. */
#define GFS_MODE_NONE 0100000u

struct gfs_statfs {
    uint64_t capacity_bytes;
    uint64_t used_bytes;
    uint64_t files;
    uint64_t directories;
    uint64_t chunks;
    uint64_t under_replicated_chunks;
    uint64_t lost_chunks;
    uint64_t master_memory_bytes;
    uint32_t servers_up;
    uint32_t servers_down;
    /* In the trash, and not among the files and directories above. */
    uint64_t trash_entries;
    uint64_t trash_files;
    uint64_t trash_directories;
    uint64_t trash_bytes;
};

enum gfs_replica_state {
    GFS_REPLICA_OK = 0,
    GFS_REPLICA_STALE = 1,
    GFS_REPLICA_CORRUPT = 2,
    GFS_REPLICA_MISSING = 3,
    GFS_REPLICA_INCOMING = 4, /* being copied */
};

struct gfs_replica {
    char server[37]; /* UUID text */
    char addr[64];   /* host:port, empty when not known */
    enum gfs_replica_state state;
};

struct gfs_chunk_info {
    uint32_t index;
    uint64_t handle; /* 0: a hole */
    uint32_t version;
    uint32_t length_bytes;
    uint32_t goal;
    uint32_t replica_count;
    const struct gfs_replica *replicas;
};

enum gfs_server_duty {
    GFS_SERVER_IN_SERVICE = 0,
    GFS_SERVER_DRAINING = 1,    /* its replicas go elsewhere */
    GFS_SERVER_MAINTENANCE = 2, /* it will be away for a while */
};

/* How far a drain has come. */
struct gfs_drain_info {
    bool counted;    /* the other fields are valid */
    bool drained;    /* nothing is left */
    uint64_t chunks; /* left */
    uint64_t bytes;
    uint64_t open_chunks;    /* being written */
    uint64_t blocked_chunks; /* remaining chunks that no other server can take */
    uint64_t eta_ms;         /* UINT64_MAX: not known */
};

struct gfs_server_info {
    char id[37]; /* UUID text */
    char addr[64];
    char rack[64];
    char labels[72];   /* "a,b" */
    char data_log[16]; /* backend for new data: "leveldb", "segment"; "": not known */
    bool up;
    bool read_only;
    bool hangs; /* its disk does not answer */
    uint64_t capacity_bytes;
    uint64_t used_bytes;
    uint64_t chunks;
    uint64_t heartbeat_age_ms;
    enum gfs_server_duty duty;
    uint64_t maintenance_left_ms;
    struct gfs_drain_info drain; /* DRAINING */
    bool slow;                   /* persistently: avoided for new chunks and as primary */
    uint32_t read_us;            /* recent mean latency; 0: no requests */
    uint32_t commit_us;
    char failing[96]; /* why its disk is failing; "": it is healthy */
    char why[200];    /* what is wrong with the server; "": nothing */
};

/*
 * Connects to the master at "host:port" (NULL: $GFS_MASTER, else 127.0.0.1:7400). For a group of
 * masters list them all, "a:7400,b:7400,c:7400", 9 at most: the leader is found now and after each
 * failure, and calls fail over to it within their timeout. opts may be NULL. Fails with CONN or
 * TIMEOUT when no master answers within timeout_ms; a connection that is refused is tried again for
 * 5 s at most, since a person may be waiting. Free with gfs_disconnect, after every file and
 * directory of it is closed.
 */
GFS_API enum gfs_err gfs_connect(const char *master, const struct gfs_options *opts,
                                 struct gfs **ret_fs) GFS_MUST_CHECK;
GFS_API void gfs_disconnect(struct gfs *fs);
/* One line naming the unusable entries of the master list, "" if there are none: malformed
 * addresses, names that do not resolve, masters of another cluster, dead addresses that are not in
 * the group. A member that is merely down is not listed. */
GFS_API const char *gfs_connect_note(const struct gfs *fs);

/* When the credential in use expires, in ms since the epoch; 0: there is none. */
GFS_API int64_t gfs_credential_end_ms(const struct gfs *fs);

/* With shadow_reads: the age of the stalest reply from a follower so far; 0: none replied. */
GFS_API uint32_t gfs_shadow_age_ms(const struct gfs *fs);

/* flags: enum gfs_open_flags. create_opts may be NULL; used only when the file is made. */
GFS_API enum gfs_err gfs_open(struct gfs *fs, const char *path, int flags,
                              const struct gfs_create_options *create_opts,
                              struct gfs_file **ret_file) GFS_MUST_CHECK;
/* gfs_open with READ | WRITE | CREATE | TRUNCATE. */
GFS_API enum gfs_err gfs_create(struct gfs *fs, const char *path,
                                const struct gfs_create_options *create_opts,
                                struct gfs_file **ret_file) GFS_MUST_CHECK;
/*
 * Reads at the file's position (gfs_read) or at `offset` (gfs_pread), up to len bytes. Fewer bytes
 * come back only at the end of the file; 0 at or past it. Every byte was checked against the
 * writer's CRC-32C. On an error *ret_len is untouched, buf may hold anything. A read returns what
 * was written through the same `file`, synced or not; it is no substitute for gfs_sync. Sequential
 * gfs_read calls of up to read_window * request_bytes are read ahead, and may miss what other open
 * files have written since. gfs_pread never reads ahead, nor does any call with fresh_reads.
 */
GFS_API enum gfs_err gfs_read(struct gfs_file *file, void *buf, size_t len_bytes,
                              size_t *ret_len_bytes) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_pread(struct gfs_file *file, uint64_t offset, void *buf, size_t len_bytes,
                               size_t *ret_len_bytes) GFS_MUST_CHECK;
/*
 * The fastest way to read a file in order. Returns the next bytes at the file's position in the
 * library's own buffer, valid until the next gfs_read, gfs_read_borrow or close of this file.
 * max_bytes is all that the caller intends to read, UINT64_MAX for the whole file. One call returns
 * at most request_bytes of it, and 0 only at the end of the file or for a max_bytes of 0. Requests
 * for the rest stay in flight between calls, at most 2 * read_window of them. So, as with gfs_read,
 * the bytes may miss what other open files have written since; a seek elsewhere discards them.
 */
GFS_API enum gfs_err gfs_read_borrow(struct gfs_file *file, uint64_t max_bytes,
                                     const void **ret_data, size_t *ret_len_bytes) GFS_MUST_CHECK;
struct gfs_range {
    uint64_t offset;
    void *buf;
    size_t len_bytes;
};
/*
 * gfs_pread of many ranges, with the requests of up to 64 under way at once: for small reads at
 * many places. ret_lens_bytes[i] is the number of bytes read for ranges[i]. On an error none are
 * set: at least one range could not be read, and gfs_pread tells which.
 */
GFS_API enum gfs_err gfs_pread_many(struct gfs_file *file, const struct gfs_range *ranges,
                                    size_t count, size_t *ret_lens_bytes) GFS_MUST_CHECK;
/*
 * Writes len bytes at the position or at `offset`. The bytes are copied; the call returns when they
 * are in the write window, so an error may show in a later call, in gfs_sync or in gfs_close. After
 * an error every later write and sync of this file fails with it.
 */
GFS_API enum gfs_err gfs_write(struct gfs_file *file, const void *buf,
                               size_t len_bytes) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_pwrite(struct gfs_file *file, uint64_t offset, const void *buf,
                                size_t len_bytes) GFS_MUST_CHECK;
/* Waits until all that was written is durable on every replica and the master knows the length. */
GFS_API enum gfs_err gfs_sync(struct gfs_file *file) GFS_MUST_CHECK;
/*
 * gfs_sync, then publishes an ATOMIC file, then frees `file` whatever the result. NULL is OK. When
 * it fails, an ATOMIC file was not published. QUOTA: the file would exceed a quota; a file that is
 * not ATOMIC keeps the data acknowledged earlier.
 */
GFS_API enum gfs_err gfs_close(struct gfs_file *file) GFS_MUST_CHECK;
/* Frees `file` without syncing; an ATOMIC file is dropped. NULL is fine. */
GFS_API void gfs_abandon(struct gfs_file *file);
/* Sets the position gfs_read and gfs_write use, in bytes from the start. */
GFS_API void gfs_seek(struct gfs_file *file, uint64_t offset);
/* gfs_sync, then gfs_truncate of this file, which is open for WRITE and may be ATOMIC. */
GFS_API enum gfs_err gfs_ftruncate(struct gfs_file *file, uint64_t size_bytes) GFS_MUST_CHECK;
/* Functions get the caller's sizeof with this struct, so that later releases can add fields. */
struct gfs_extent {
    uint64_t offset;
    uint64_t len_bytes;
};
/* The ranges of the file that may hold synced data, in order. All other bytes are holes and read as
 * zeros. A hole that is followed by data in the same chunk is part of an extent. Free *ret_extents
 * with gfs_free. */
GFS_API enum gfs_err gfs_extents(struct gfs_file *file, struct gfs_extent **ret_extents,
                                 size_t extent_size, size_t *ret_count) GFS_MUST_CHECK;
/* Attributes of an open file, asked of the master. The size includes its own unsynced writes. */
GFS_API enum gfs_err gfs_fstat(struct gfs_file *file, struct gfs_attr *ret_attr) GFS_MUST_CHECK;
/* After gfs_fstat: may someone be changing the bytes? The times show that only once it syncs.
 * *ret_is_unsynced (may be NULL): it has begun to write to existing chunks, and has not synced. */
GFS_API bool gfs_has_writer(struct gfs_file *file, bool *ret_is_unsynced);

GFS_API enum gfs_err gfs_stat(struct gfs *fs, const char *path,
                              struct gfs_attr *ret_attr) GFS_MUST_CHECK;
/*
 * gfs_stat of `count` paths with the requests pipelined: one round trip for many. ret_errs[i] is
 * the result for paths[i]; ret_attrs[i] is set where that is GFS_OK. Returns GFS_OK when all are,
 * else one of the errors.
 */
GFS_API enum gfs_err gfs_stat_many(struct gfs *fs, const char *const *paths, size_t count,
                                   struct gfs_attr *ret_attrs,
                                   enum gfs_err *ret_errs) GFS_MUST_CHECK;
/*
 * Makes `count` empty files, pipelined; one that is there already is EXISTS. create_opts may be
 * NULL. Errors as with gfs_stat_many. No order among them.
 */
GFS_API enum gfs_err gfs_create_many(struct gfs *fs, const char *const *paths, size_t count,
                                     const struct gfs_create_options *create_opts,
                                     enum gfs_err *ret_errs) GFS_MUST_CHECK;
/*
 * Lists a directory in byte order of names, fetched in pages. gfs_readdir returns NOT_FOUND after
 * the last entry, and STALE_HANDLE if the directory goes before that. An entry that changes while
 * the listing runs is seen before or after, never twice.
 */
GFS_API enum gfs_err gfs_opendir(struct gfs *fs, const char *path,
                                 struct gfs_dir **ret_dir) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_readdir(struct gfs_dir *dir, struct gfs_dirent *ret_entry) GFS_MUST_CHECK;
GFS_API void gfs_closedir(struct gfs_dir *dir);
/*
 * gfs_opendir, and the master also counts replicas. gfs_dir_replicas then returns, for the entry
 * last read, the lowest number of good replicas among its chunks. A coded chunk counts as one
 * more than it has spare parts. It is -1 if they were not counted: the entry has no chunks or very
 * many, or the master is a follower or of an older release.
 * A master that has just started counts too few, so confirm a 0 with gfs_check_replicas.
 */
GFS_API enum gfs_err gfs_opendir_replicas(struct gfs *fs, const char *path,
                                          struct gfs_dir **ret_dir) GFS_MUST_CHECK;
GFS_API int gfs_dir_replicas(const struct gfs_dir *dir);
/* Likewise, the space that erasure coding saves in that file, compared with replicas at its goal.
 * Of a file with very many chunks it is estimated from a sample. */
GFS_API int64_t gfs_dir_saved_bytes(const struct gfs_dir *dir);
/* mode 0: 0755. parents: make missing parents, an existing directory is no error. */
GFS_API enum gfs_err gfs_mkdir(struct gfs *fs, const char *path, uint32_t mode,
                               bool parents) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_unlink(struct gfs *fs, const char *path) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_rmdir(struct gfs *fs, const char *path) GFS_MUST_CHECK;
/* A file, or a directory with all below it, atomically. */
GFS_API enum gfs_err gfs_remove_tree(struct gfs *fs, const char *path) GFS_MUST_CHECK;
/* Atomic, of directories too. An existing file (or empty directory) at `to` is replaced. */
GFS_API enum gfs_err gfs_rename(struct gfs *fs, const char *from, const char *to) GFS_MUST_CHECK;
/* The same, but nothing is replaced: EXISTS. */
GFS_API enum gfs_err gfs_rename_new(struct gfs *fs, const char *from,
                                    const char *to) GFS_MUST_CHECK;
/*
 * Open writers continue: a later write beyond the new end extends the file again, with zeros
 * between. Their unsynced data beyond the new end is discarded, unless it was still in flight: then
 * it counts as written after the truncation. Their sync fails in one case only: the new end is
 * inside a hole, and they have unsynced data between the start of the hole and the new end.
 */
GFS_API enum gfs_err gfs_truncate(struct gfs *fs, const char *path,
                                  uint64_t size_bytes) GFS_MUST_CHECK;
/* mtime_ms 0: now. */
GFS_API enum gfs_err gfs_set_mtime(struct gfs *fs, const char *path,
                                   int64_t mtime_ms) GFS_MUST_CHECK;
/* The same, but 0 is the epoch. A master that predates this call takes 0 as now. */
GFS_API enum gfs_err gfs_set_mtime_exact(struct gfs *fs, const char *path,
                                         int64_t mtime_ms) GFS_MUST_CHECK;
/* Permission bits, 07777 at most. They are enforced if the cluster requires credentials. */
GFS_API enum gfs_err gfs_set_mode(struct gfs *fs, const char *path, uint32_t mode) GFS_MUST_CHECK;
/* Bits in `keep` are unchanged, all others are taken from `mode`. recursive: the whole tree.
 * ret_changed, which may be NULL, counts files and directories. Bits within GFS_MODE_X go only to
 * directories and executable files; in `keep`, it spares the set-id bits of directories. */
#define GFS_MODE_X(bits) ((uint32_t)(bits) << 16)
GFS_API enum gfs_err gfs_change_mode(struct gfs *fs, const char *path, uint32_t mode, uint32_t keep,
                                     bool recursive, uint64_t *ret_changed) GFS_MUST_CHECK;
/* A new file gets its creator's numeric uid and gid; in a setgid directory, that one's gid. */
#define GFS_OWNER_KEEP UINT32_MAX /* leave unchanged */
GFS_API enum gfs_err gfs_set_owner(struct gfs *fs, const char *path, uint32_t uid, uint32_t gid,
                                   bool recursive, uint64_t *ret_changed) GFS_MUST_CHECK;
/*
 * Access control lists, as in acl(5): rights for additional users and groups. gfs_get_acl returns
 * all entries, including those equivalent to the permission bits; free *ret_entries with gfs_free.
 */
enum gfs_acl_kind {
    GFS_ACL_OWNER = 0x01,
    GFS_ACL_USER = 0x02,
    GFS_ACL_GROUP = 0x04, /* the owning one */
    GFS_ACL_NAMED_GROUP = 0x08,
    GFS_ACL_MASK = 0x10, /* upper limit for named users and all groups */
    GFS_ACL_OTHER = 0x20,
};
#define GFS_ACL_REMOVE 8u /* as `rights` of a change: remove the entry; kind 0: remove all */
struct gfs_acl_entry {
    uint32_t kind;   /* enum gfs_acl_kind */
    uint32_t id;     /* of USER and NAMED_GROUP */
    uint32_t rights; /* read 4, write 2, execute or search 1 */
    bool is_default; /* directories only: inherited by new children */
};
GFS_API enum gfs_err gfs_get_acl(struct gfs *fs, const char *path,
                                 struct gfs_acl_entry **ret_entries,
                                 size_t *ret_count) GFS_MUST_CHECK;
/* Applies 1 to 40 changes in order; the mask is recomputed unless a change sets it. recursive and
 * ret_changed: as with gfs_change_mode. TOO_LARGE: more than 16 users and groups. */
GFS_API enum gfs_err gfs_change_acl(struct gfs *fs, const char *path,
                                    const struct gfs_acl_entry *changes, size_t count,
                                    bool recursive, uint64_t *ret_changed) GFS_MUST_CHECK;
/* Sets the number of replicas, 1 to 16; on a directory, for files created in it later. recursive:
 * the whole tree. */
GFS_API enum gfs_err gfs_set_goal(struct gfs *fs, const char *path, uint32_t goal, bool recursive,
                                  uint64_t *ret_changed) GFS_MUST_CHECK;
/*
 * A copy of a file, or of a directory with all below it, at `to`, which must not exist: EXISTS;
 * inside `from`: LOOP. Instant: the chunks are shared until either side writes to them, and then
 * index entries are copied, not data. It includes all data that gfs_sync acknowledged earlier (GFS
 * paper 3.4).
 */
GFS_API enum gfs_err gfs_snapshot(struct gfs *fs, const char *from, const char *to) GFS_MUST_CHECK;

/* ---- records (GFS paper 3.3, but exactly once) ---- */
/*
 * Appends a record, atomically, at an offset that the service chooses: any number of producers may
 * append to one file. Internal retries are deduplicated: each record is in the file once. When it
 * returns GFS_OK the record is on stable storage on every current replica and visible to every
 * reader. *ret_offset (may be NULL) is where the record begins: gfs_read_record takes it. TOO_LARGE
 * above gfs_record_max. After any other error (QUOTA: no room below a quota) the record may or may
 * not be in the file, once. TOO_LATE: a try failed, and the chunk was erasure-coded before the
 * next. The file is open for WRITE, not ATOMIC. Thread-safe; appends of one `file` are done in
 * turn.
 */
GFS_API enum gfs_err gfs_append(struct gfs_file *file, const void *record, size_t len_bytes,
                                uint64_t *ret_offset) GFS_MUST_CHECK;
struct gfs_record {
    const void *data;
    size_t len_bytes;
};
/* gfs_append of many, with several in flight; in no promised order. ret_offsets may be NULL. On an
 * error any of them may or may not be in the file; the first *ret_done (may be NULL) certainly
 * are. */
GFS_API enum gfs_err gfs_append_many(struct gfs_file *file, const struct gfs_record *records,
                                     size_t count, uint64_t *ret_offsets,
                                     size_t *ret_done) GFS_MUST_CHECK;
/* BAD_RECORD: the file has plain bytes, which a record's header would damage. Open it for READ. */
GFS_API enum gfs_err gfs_check_records(struct gfs_file *file) GFS_MUST_CHECK;
/* The largest record the file takes: a quarter of a chunk, 16 MiB at most, less its header. */
GFS_API size_t gfs_record_max(const struct gfs_file *file);
/*
 * Reads the record at *offset, or the next one after padding, into a buffer of the library that is
 * valid until the file's next gfs_read_record; *offset moves past it. At the end of the file
 * *ret_record is NULL. BAD_RECORD: bytes that are neither record nor padding: the file was not
 * (only) appended to, or *offset is not where a record begins. *offset then moves to the next
 * record, or to the end of the chunk, and reading can go on. Only one thread at a time per file.
 */
GFS_API enum gfs_err gfs_read_record(struct gfs_file *file, uint64_t *offset,
                                     const void **ret_record, size_t *ret_len_bytes) GFS_MUST_CHECK;
/*
 * Waits, without polling, until the file is longer than `offset`, at most timeout_ms. *ret_size is
 * its size then. TIMEOUT: it did not grow that far. STALE_HANDLE: it was removed.
 */
GFS_API enum gfs_err gfs_wait(struct gfs_file *file, uint64_t offset, uint32_t timeout_ms,
                              uint64_t *ret_size_bytes) GFS_MUST_CHECK;

/* CRC-32C of a whole file from the block CRCs that its replicas keep: no data is moved. It can show
 * that files differ, but not that they are equal: use gfs_fingerprint for that. */
GFS_API enum gfs_err gfs_checksum(struct gfs *fs, const char *path, uint32_t *ret_crc,
                                  uint64_t *ret_size_bytes) GFS_MUST_CHECK;
/*
 * A cryptographic digest that is equal exactly for files with equal bytes. Chunkservers hash the
 * complete blocks; the rest is read, and so is everything on chunkservers of older releases.
 *
 * To compute it from local data, start with H = 32 zero bytes. For each complete block of 64 KiB
 * that is not all zeros, and finally for the remaining 0 to 65,535 bytes, set H = SHA-256(H, the
 * offset of the block's end as 8 little-endian bytes, SHA-256(block)).
 */
#define GFS_FINGERPRINT_BYTES 32
GFS_API enum gfs_err gfs_fingerprint(struct gfs *fs, const char *path,
                                     uint8_t ret_digest[GFS_FINGERPRINT_BYTES],
                                     uint64_t *ret_size_bytes) GFS_MUST_CHECK;
/* Asks the master whether all data of a file has a good replica on a server that is up, without
 * waiting for servers to return. NO_REPLICA: some chunk has none. CORRUPT: some chunk has only
 * damaged ones, which may still be readable together. */
GFS_API enum gfs_err gfs_check_replicas(struct gfs *fs, const char *path) GFS_MUST_CHECK;
struct gfs_scrub {
    bool running;
    uint64_t chunks; /* to check in this pass */
    uint64_t chunks_done;
    uint64_t bytes_done;
    uint64_t bad_chunks; /* found in this pass; their repair has begun */
    uint64_t passes;     /* ended since the server started */
};
/* Returns the scrub status of the chunkserver at "host:port"; `start` begins a full scrub. */
GFS_API enum gfs_err gfs_scrub_server(struct gfs *fs, const char *server, bool start,
                                      struct gfs_scrub *ret_scrub) GFS_MUST_CHECK;
/* Has every replica of every chunk of a file read and checked now. *ret_bad: replicas that are bad,
 * found now or known before; they are reported, so that they are repaired. Each part of a coded
 * chunk counts as a replica. */
GFS_API enum gfs_err gfs_scrub_file(struct gfs *fs, const char *path, uint64_t *ret_replicas,
                                    uint64_t *ret_bad) GFS_MUST_CHECK;

/* Our identity as the cluster sees it. */
#define GFS_GIDS_MAX 32
struct gfs_identity {
    char name[80];
    bool is_proven;   /* by a credential; else everybody may do everything */
    bool may_all;     /* an administrator, or is_proven is false */
    char groups[256]; /* "a,b" */
    uint32_t uid;
    uint32_t gid_count;
    uint32_t gids[GFS_GIDS_MAX]; /* the first is given to new files */
    bool is_squashed; /* an administrator demoted here by the master's option root_squash */
};
GFS_API enum gfs_err gfs_whoami(struct gfs *fs, struct gfs_identity *ret_identity) GFS_MUST_CHECK;
/* What a user may do with a path: find, read, write, remove and own it. */
struct gfs_right {
    char name[16];
    bool is_allowed;
    char why[512]; /* the reason, if not allowed */
};
/* who: only uid, gid_count and gids count; NULL: ourselves. Only administrators may ask about
 * others, else PERM. *ret_rights: free it with gfs_free. */
GFS_API enum gfs_err gfs_access(struct gfs *fs, const char *path, const struct gfs_identity *who,
                                struct gfs_right **ret_rights, size_t *ret_count) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_statfs(struct gfs *fs, struct gfs_statfs *ret_statfs) GFS_MUST_CHECK;

/*
 * The chunks of a file with every known replica. *ret_chunks is one allocation, replicas
 * included; free it with gfs_free. The parts of coded chunks are shown by gfs_layouts.
 */
GFS_API enum gfs_err gfs_chunks(struct gfs *fs, const char *path,
                                struct gfs_chunk_info **ret_chunks,
                                size_t *ret_count) GFS_MUST_CHECK;
/* All chunkservers the master knows. Free *ret_servers with gfs_free. */
GFS_API enum gfs_err gfs_servers(struct gfs *fs, struct gfs_server_info **ret_servers,
                                 size_t *ret_count) GFS_MUST_CHECK;
/* Warnings for people, one per line: a master or chunkserver that serves peers without a credential
 * or whose own credential expires within 30 days, and a chunkserver whose clock is more than an
 * hour off the master's; "": none. Free *ret_text with gfs_free. */
GFS_API enum gfs_err gfs_server_warnings(struct gfs *fs, char **ret_text) GFS_MUST_CHECK;
/* Why the master cannot write metadata, for example because its disk is full; "": it can. This is
 * also a line of gfs_server_warnings. Free *ret_text with gfs_free. */
GFS_API enum gfs_err gfs_journal_warning(struct gfs *fs, char **ret_text) GFS_MUST_CHECK;

/* ---- request statistics ---- */
#define GFS_LATENCY_STEPS 11
struct gfs_request_stats {
    char name[32];  /* the request type, as named in the servers' metrics */
    uint64_t count; /* completed */
    uint64_t failed;
    uint64_t sent_bytes, received_bytes; /* file data */
    uint64_t took_us;                    /* in all */
    /* Latency histogram, not cumulative, with upper bounds 0.1, 0.3, 1, 3, 10, 30, 100, 300 ms, 1,
     * 3, 10 s. */
    uint64_t took[GFS_LATENCY_STEPS];
};
struct gfs_stats {
    uint64_t retries; /* after transient failures */
    uint64_t hedges;  /* reads that were slow: another replica was asked as well */
    struct gfs_request_stats *requests;
    size_t request_count;
};
/* Statistics since gfs_connect. *ret_stats is one allocation; free it with gfs_free. */
GFS_API enum gfs_err gfs_stats(struct gfs *fs, struct gfs_stats **ret_stats) GFS_MUST_CHECK;

/* One line about the calling thread's last failure, never NULL; valid until its next gfs call. */
GFS_API const char *gfs_last_error(void);
/* "0.4.0" */
GFS_API const char *gfs_version(void);

#ifdef __cplusplus
}
#endif

#include "gfs_admin.h"

#endif
