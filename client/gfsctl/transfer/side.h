/*
 * side: one of the two trees that put -r, get -r, cp -r and mirror copy between: local
 * directories, or those of the cluster. Neither follows a symbolic link below the directory that
 * the user named. All functions print their failures.
 */
#ifndef GFSCTL_SIDE_H
#define GFSCTL_SIDE_H

#include "file_time.h"
#include "local_name.h"
#include "modes.h"
#include "source.h"

enum side_kind {
    SIDE_NOTHING, /* no such name */
    SIDE_FILE,
    SIDE_DIR,
    SIDE_LINK,    /* symbolic */
    SIDE_OTHER,   /* a FIFO, socket or device */
    SIDE_UNKNOWN, /* it is there, but cannot be looked at */
};

#define SIDE_SET_ID_BITS ((uint32_t)(S_ISUID | S_ISGID))

/* The same for all names of a file. */
struct side_id {
    uint64_t device, inode;
};

struct side_entry {
    const char *name; /* valid until the next entry of its directory; NULL: there are no more */
    enum side_kind kind;
    uint64_t size_bytes;
    struct timespec mtime;
    int64_t ctime_ms;
    struct side_id id;
    uint32_t nlink;
    bool has_xattrs, has_retention, is_encrypted;
    bool may_be_lost;          /* the listing did not show a good replica of each chunk */
    bool has_exact_goal;       /* a copy gets no higher one from its directory */
    uint32_t goal;             /* 0: the side has no replicas */
    uint32_t chunk_size_bytes; /* 0: the side has no chunks */
    uint32_t format;           /* the S_IFMT bits */
    uint64_t rdev;
    uint32_t mode; /* 07777 at most */
    /* In a `wanted` entry: the owner or group without which the setuid or setgid bit is dropped,
     * or GFS_OWNER_KEEP. */
    uint32_t uid, gid;
};

struct side {
    const struct side_ops *ops;
    const struct ctl *ctl;   /* with the connection to its cluster */
    struct local_root *root; /* every local path begins with it; NULL in a cluster */
};

/* A file or link that is to be written. */
struct side_file {
    const char *path;
    struct side_entry wanted;
    struct modes_old old; /* limits the mode of a file */
    bool replaces;        /* else a name that appeared in the cluster meanwhile is an error */
    bool exists;          /* the name was in use when its directory was listed */
    unsigned worker;      /* of jobs.h */
};

enum side_result {
    SIDE_DONE,
    SIDE_REFUSED, /* not supported or not permitted there; nothing was printed */
    SIDE_FAILED,
};

struct side_bytes {
    char *data; /* on the heap */
    size_t len_bytes;
};

struct side_ops {
    /* The user and group that this process acts as; GFS_OWNER_KEEP if unknown. */
    void (*identify)(const struct side *side, uint32_t *ret_uid, uint32_t *ret_gid);
    /* Without a name. */
    enum ctl_exit (*look)(const struct side *side, const char *path, struct side_entry *ret_entry);
    /* The entries of a directory in byte order. NULL: it cannot be read. */
    void *(*open_dir)(const struct side *side, const char *path);
    enum ctl_exit (*next)(const struct side *side, void *dir, struct side_entry *ret_entry);
    void (*close_dir)(void *dir);
    /* The directory may inherit the setgid bit. */
    enum ctl_exit (*make_dir)(const struct side *side, const char *path, uint32_t mode);
    /* Once all is done: makes it durable. */
    enum ctl_exit (*finish)(const struct side *side, const char *path);

    /* The rest may be called from any thread. */
    /* Sets the wanted mtime and permissions where they differ from `now`. */
    enum ctl_exit (*set_attr)(const struct side *side, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now);
    /* A directory with all below it. */
    enum ctl_exit (*remove)(const struct side *side, const char *path);
    /* As gfs_fingerprint. Prints nothing: on failure the caller copies the file, and the copy
     * reports the error. */
    bool (*fingerprint)(const struct side *side, const char *path,
                        uint8_t ret_digest[GFS_FINGERPRINT_BYTES]);
    enum ctl_exit (*open_file)(const struct side *side, const char *path,
                               struct source *ret_source);
    /* The link's target, on the heap; NULL on failure. */
    char *(*read_link)(const struct side *side, const char *path);
    /* These four replace anything but a directory, atomically. */
    enum ctl_exit (*write_file)(const struct side *side, const struct side_file *file,
                                struct source *source);
    enum ctl_exit (*write_link)(const struct side *side, const struct side_file *file,
                                const char *target);
    enum side_result (*write_special)(const struct side *side, const struct side_file *file);
    /* REQUIRES: file->path is not a name of `existing` yet. */
    enum side_result (*write_hard_link)(const struct side *side, const struct side_file *file,
                                        const char *existing);
    /* The names, each followed by a NUL. */
    bool (*list_xattrs)(const struct side *side, const char *path, struct side_bytes *ret_names);
    /* SIDE_REFUSED also if there is no such attribute. */
    enum side_result (*get_xattr)(const struct side *side, const char *path, const char *name,
                                  struct side_bytes *ret_value);
    /* value NULL: removes it. */
    enum side_result (*set_xattr)(const struct side *side, const char *path, const char *name,
                                  const char *value, size_t len_bytes);
    /* Right after SIDE_REFUSED: the path and the reason, on the heap. */
    char *(*explain)(const char *path);
};

/* The same side, but it prints no failures. Lives until the end of the block. */
#define SIDE_SILENT(of) side_silence(of, &(struct side){0}, &(struct ctl){0})
const struct side *side_silence(const struct side *side, struct side *copy, struct ctl *ctl);

/* As get_xattr, without the value. */
enum side_result side_find_xattr(const struct side *side, const char *path, const char *name);
enum side_kind side_kind_of(uint32_t mode);
/* For a copy that replaces a file with lost chunks. Restored metadata has the right owner, goal and
 * chunk size, which the source lacks. */
void side_inherit_from_lost(struct side_entry *wanted, const struct side_entry *lost);
/* Not the labels of a security module or the attributes of one kind of file system: they belong to
 * the machine, not to the file. */
bool side_copies_xattr(const char *name);

extern const struct side_ops side_local;
extern const struct side_ops side_cluster;

#endif
