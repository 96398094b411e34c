/*
 * request: how a type of request is declared, and what the pipeline knows about one request.
 * Floor 6. Part of core.h. master/core/service/pipeline.h draws the stages.
 *
 * The row NAME of gfs_msg.tbl is served by `const struct request_type request_name`, which is
 * defined beside its handler. Without that definition the master does not link.
 */
#ifndef MASTER_SERVICE_REQUEST_H
#define MASTER_SERVICE_REQUEST_H

#include "gfs_progress.h"
#include "master.pb-c.h"
#include "service.h"

#define REQUEST_PATHS_MAX    2U
#define SERVICE_ACCESS_BYTES 512U /* of the text of a denial */
#define REQUEST_DENIAL_BYTES (SERVICE_ACCESS_BYTES + AUTH_NAME_BYTES)

/* Of a function that only returns a field. */
#define SERVICE_GETTER __attribute__((pure))

struct op;
struct open_file;
struct read_deps;
struct returned_change;
struct session;

/* What a request does to one of its paths. Running snapshots save the old state first. */
enum request_effect {
    REQUEST_READS,
    REQUEST_CHANGES_INODE,
    REQUEST_REMOVES_NAME,
    REQUEST_ADDS_NAME, /* or replaces it */
};

struct request_path {
    struct ns_address address;
    enum ns_access_mode access;
    enum request_effect effect;
    struct ns_resolved at;
    uint8_t stored_path[NS_KEY_PATH_MAX_BYTES]; /* if the address is an object key */
};

static inline bool request_changes_name(const struct request_path *path)
{
    return path->effect == REQUEST_ADDS_NAME || path->effect == REQUEST_REMOVES_NAME;
}

/* A file that the request names by its inode number. */
struct request_file {
    enum { REQUEST_NO_FILE, REQUEST_FILE_READ, REQUEST_FILE_WRITE } access;
    uint64_t id;
    bool changes;        /* as REQUEST_CHANGES_INODE */
    bool may_be_gone;    /* `inode` is then NULL; otherwise the request fails with STALE_HANDLE */
    struct inode *inode; /* set by request_find_file */
};

/* What the name that a request adds will refer to. */
enum request_source {
    REQUEST_NO_NAME,
    REQUEST_NEW_FILE, /* the default for REQUEST_ADDS_NAME */
    REQUEST_NEW_DIR,
    REQUEST_LINKED,    /* the inode at the first path, which keeps its name */
    REQUEST_MOVED,     /* the same, but it loses its name */
    REQUEST_COPIED,    /* a copy of it, which gets the name only once it is complete */
    REQUEST_PUBLISHED, /* the request's anonymous file */
    REQUEST_RESTORED,  /* an entry of the trash */
};

/* What happens to an inode that has this name already. */
enum request_taken { REQUEST_FAILS, REQUEST_OPENS_IT, REQUEST_REPLACES_IT, REQUEST_EXCHANGES_IT };

/* What a request does to the bytes of its file, or without one of the file at its path. */
enum request_write {
    REQUEST_NO_WRITE,
    REQUEST_WRITES, /* the default for REQUEST_FILE_WRITE */
    REQUEST_MAY_WRITE_LATER,
    REQUEST_OPENS_TO_WRITE,
    REQUEST_LEASES,  /* its client then writes without asking the master */
    REQUEST_COMMITS, /* what was written under an earlier lease */
    REQUEST_TRUNCATES,
};

#define REQUEST_ANY_CHUNK UINT32_MAX

/*
 * What a request does, beyond the effects of its paths. Features react to this, and never to a
 * request's type. The defaults are those that guard the most. Pointers are into the message.
 */
struct request_change {
    enum request_source source;
    enum request_taken if_taken;
    bool restores_tree;       /* REQUEST_RESTORED: with all below it, to another path */
    bool only_dir;            /* it removes nothing but an empty directory */
    uint64_t published_bytes; /* REQUEST_PUBLISHED: the length that it commits first */
    const ProtobufCBinaryData *trash_path; /* REQUEST_RESTORED: the path that it had */

    enum request_write write;
    bool overwrites;      /* it may destroy bytes of replicas in place, */
    uint32_t chunk_index; /* those of this chunk, or of REQUEST_ANY_CHUNK */

    /* Of the inode at the first path. */
    struct {
        bool is_set, is_now;
        int64_t ms;
        const Gfs__Time *exact; /* replaces ms; may be NULL */
    } mtime;
    const Gfs__Xattr *xattr; /* NULL: none changes */
    bool removes_xattr;

    /* Of the object key at the last path. The handler keeps the current version, and checks the
     * retention of each file that it really destroys. */
    bool adds_version;
    const Gfs__Version *removed_version; /* NULL: none */
};

/* What a master needs to list the replicas of a chunk. */
struct replica_view {
    const struct registry *registry;
    struct token_mint *mint;
    uint64_t *random_state;
};

/* Lives on the stack for one turn of the loop. What must last longer belongs to the op. */
struct request {
    const struct request_type *type;
    const void *msg;
    struct rpc_request *rpc; /* NULL for the status page */
    struct namespace *ns;
    struct ns_user user; /* the caller, if the credential acts for one */
    bool refuses_caller; /* the credential may not act for the caller that the message names */
    const Gfs__Context *context;         /* NULL: the message has none */
    const struct replica_view *follower; /* NULL on the leader */
    int64_t now_ms;                      /* the wall time of its change */
    unsigned exemptions;                 /* enum exemption */
    uint32_t age_ms;                     /* of a follower's metadata; 0 on the leader */

    /* How far it has come. */
    uint32_t next_guard;
    uint64_t checked_top;      /* the tree below this inode has just been checked; 0: none */
    const void *saved;         /* by the guard that has taken and continued it; NULL: none has */
    bool has_waited;           /* for a close lock, or for events */
    bool is_replayed;          /* an earlier leader has acknowledged it */
    bool is_resumed;           /* it goes on after other changes, and passes no guard again */
    bool is_committed;         /* its change has succeeded, and is journaled */
    enum gfs_err snapshot_err; /* a target lies in a snapshot, and cannot be used there */

    /* What the context names; set by the hook `identify`. */
    bool is_open_to_read, is_open_to_write;
    bool keeps_object;       /* the version at its last path has a second name as that version */
    uint64_t session_id;     /* 0: none */
    struct session *session; /* NULL: none */
    const struct open_file *open_file; /* NULL: none, or it is yet to be opened */
    uint64_t peer_dir; /* it comes from the cluster with which this directory is paired; or 0 */

    /* Set by `parse`. */
    unsigned flags;    /* enum request_flag; at first those of the type */
    uint32_t stale_ms; /* a follower may answer if it is at most this far behind; 0: none may */
    struct request_change change;
    struct request_file file;
    ProtobufCBinaryData op_id;       /* makes a retry recognizable; empty: none */
    const Gfs__Condition *condition; /* on the last path; NULL: none */
    bool historic;  /* about the trash or the past: the handler authorizes what it finds there */
    bool recursive; /* about the whole tree below paths[0] */
    bool opens;     /* the context's handle may be new */
    bool skips_trash;
    bool needs_format;       /* older releases would misread the change; `check` may set it too */
    uint8_t format_reserved; /* the format that it raises; 0: none (service_format.h) */
    uint32_t path_count;

    const struct returned_change *returned; /* its client has seen it done; usually NULL */

    /* Set by `apply`, and given to `replay`. */
    struct opwindow_result result;
    /* Set by `apply` or `replay` to go on waiting: it takes the op, and journals the changes. */
    void (*then)(struct op *take_op, const struct request *request);
    bool postponed; /* with `then`: nothing was applied yet */

    /* Set by a denial. */
    const struct request_path *denied_path; /* NULL: it is not about one path */
    struct ns_denial denial;
    const char *denied_why; /* without a path; may be NULL */

    struct request_path paths[REQUEST_PATHS_MAX]; /* last: only path_count are initialized */
};

enum request_flag {
    REQUEST_READ_ONLY = 1 << 0,      /* the reply waits only for changes that it can reveal */
    REQUEST_SHOWS_TOTALS = 1 << 1,   /* any change may affect the reply: it waits briefly for all */
    REQUEST_SHOWS_ATTR = 1 << 2,     /* of its paths */
    REQUEST_SHOWS_LENGTHS = 1 << 3,  /* refused while file lengths are recovered after a restore */
    REQUEST_PUBLIC = 1 << 4,         /* the status page may ask, about world-readable files */
    REQUEST_WHILE_OUTDATED = 1 << 5, /* not read-only, yet allowed on outdated metadata */
    REQUEST_GROWS_FILE = 1 << 6,     /* wakes the readers that follow its file */
    REQUEST_UNLINKS = 1 << 7,        /* files with such readers may be gone afterwards */
    REQUEST_KEEPS_DATA = 1 << 8,     /* of all files, so clients may keep what they have cached */
    REQUEST_REPLAYABLE = 1 << 9,     /* it can be applied after its client has seen it done */
    REQUEST_OPENS_FILE = 1 << 10,    /* it waits for a mount that has closed the file early */
    REQUEST_NEEDS_LENGTH = 1 << 11, /* refused while its file's length is recovered after a crash */
    REQUEST_LISTS_LENGTHS = 1 << 12, /* likewise for any file, but only while the master starts */
    REQUEST_SHOWS_EVENTS = 1 << 13,  /* with SHOWS_TOTALS: it also waits for entries of events */
    REQUEST_UNBOUNDED = 1 << 14,     /* how much it adds is unknown, so the trash does not yield */
    REQUEST_NEEDS_CURRENT = 1 << 15, /* read-only, yet refused on outdated metadata */
    REQUEST_WHILE_EMPTY = 1 << 16,   /* allowed on a master that seems to have lost its metadata */
    REQUEST_COPIES_METADATA = 1 << 17, /* a backup: see the guards of lineage and servers */
    REQUEST_WATCHES_CONN = 1 << 18,    /* modules learn when its connection closes */
    REQUEST_READS_SNAPSHOTS = 1 << 19, /* its targets may be views, which last one turn */
    REQUEST_NOT_REPLICATED = 1 << 20,  /* it changes only what a standby sets for itself */
    REQUEST_CHANGES_USERS = 1 << 21,   /* it may refuse or audit a user, or take a group away */
    REQUEST_LISTS_TREE = 1 << 28,      /* its reply shows names at any depth below its path */
    REQUEST_ROLLS_BACK = 1 << 29,      /* it may be the retry of the rollback that is under way */
    REQUEST_READS_POLICIES = 1 << 30,  /* and nothing else of its path */
    REQUEST_STATUS = REQUEST_READ_ONLY | REQUEST_SHOWS_TOTALS,
};

static inline bool request_has(const struct request *request, enum request_flag flag)
{
    return (request->flags & flag) == flag;
}

static inline bool request_is_exempt(const struct request *request, enum exemption exemption)
{
    return (request->exemptions & exemption) != 0;
}

/* An error's detail goes into op->detail. */
typedef enum gfs_err request_stage_fn(struct op *op, struct request *request);

/* Exactly one of apply, start and serve is set. Everything else is optional. */
struct request_type {
    unsigned flags;
    /* Names the request's targets. It sees only request->msg, and runs on any thread. */
    void (*parse)(struct request *request);
    /* Replaces request_authorize_targets, which it usually calls. */
    enum gfs_err (*authorize)(struct request *request);
    /* Called for each entry of a recursive request's tree. Returns why it is denied, or NULL. */
    const char *(*authorize_below)(const struct namespace *ns, const struct ns_user *user,
                                   const struct inode *dir, const struct inode *inode, bool is_top);
    request_stage_fn *replay; /* answers a retry of a finished request; default: an empty reply */
    request_stage_fn *check;  /* refuses the request before snapshots do work for it */
    request_stage_fn *apply;  /* fills service_changes, and op->reply unless that is empty */
    /* For work in slices or rounds: takes the op after deduplication. */
    void (*start)(struct op *take_op, struct request *request);
    /* For requests that decide themselves when they need an op: called after authorization. */
    void (*serve)(struct service *service, struct rpc_request *take_request);
    /* Of a read: requires the changes that its reply shows, other than those of its targets. */
    void (*depends)(struct read_deps *deps);
};

/* ---- request.c ---- */
/* NULL: not a request to the master's service. */
const struct request_type *request_type_of(enum gfs_msg type);
/* NULL: the message has none. */
const Gfs__Context *request_context(const ProtobufCMessage *msg);
/* Parses a message. REQUIRES: request_type_of(type) != NULL. */
void request_parse(struct request *ret_request, enum gfs_msg type, const void *msg);
/* The caller that the message names, allowed or not; NULL: none. */
const Gfs__Caller *request_caller(const struct rpc_request *rpc);
/* Parses the request, identifies its user and resolves its paths. */
void request_init(struct request *ret_request, struct namespace *ns, struct rpc_request *rpc);
/* Resolves the targets of a read that lie in read-only snapshots. Afterwards, in the same turn,
 * pass the result to ns_views_release. */
uint32_t request_enter_snapshots(struct request *request);
/* Resolves the object keys among its paths again. */
void request_resolve_keys(struct request *request);
struct ns_address request_address(uint64_t base_inode, ProtobufCBinaryData text,
                                  Gfs__Follow follow);
/* For `parse`: a path that is relative to base_inode, unless that is 0. If the access is to a name
 * (create, replace, remove), the path must not be empty, and a link at its end is not followed. */
void request_add_path_at(struct request *request, uint64_t base_inode, ProtobufCBinaryData text,
                         Gfs__Follow follow, enum ns_access_mode access,
                         enum request_effect effect);
/* The same for a path from the root, in which no link is followed. */
void request_add_path(struct request *request, ProtobufCBinaryData text, enum ns_access_mode access,
                      enum request_effect effect);
/* The `parse` of a request that has an op_id, but no targets. */
void request_parse_op_id(struct request *request);
/* Whether the name could be made now, with the directories of a key. */
bool request_path_is_free(const struct request_path *path);
/* Sets file.inode. STALE_HANDLE: it is gone, or it is removed and was to be written. */
enum gfs_err request_find_file(struct request *request) GFS_MUST_CHECK;

/* ---- service_access.c ---- */
/* Valid until the reply. REQUIRES: request_init has seen the request. */
struct ns_user service_user(const struct rpc_request *request);
/* Checks the declared access to the file and the paths. A request without any is denied. */
enum gfs_err request_authorize_targets(struct request *request) GFS_MUST_CHECK;
#define REQUEST_AWAITS_ROLLBACK GFS_IN_PROGRESS "a rollback to a snapshot"
/* BUSY: it could see or disturb a directory that is being rolled back. */
enum gfs_err request_check_rollback(const struct request *request,
                                    const char **ret_why) GFS_MUST_CHECK;
/* Checks all permissions but those inside a tree. *ret_detail may be NULL or point to `buffer`. */
enum gfs_err request_authorize(struct request *request, char buffer[REQUEST_DENIAL_BYTES],
                               const char **ret_detail) GFS_MUST_CHECK;
/* Whether the request is an administrator's own. */
bool request_is_privileged(const struct request *request);
/* Whether it comes from another cluster, even one that is no longer paired. */
bool request_is_from_peer(const struct request *request);
/* If the first path's base is a file of a snapshot, finds it again by a name that this user sees.
 */
void request_reopen_view(struct request *request, const struct ns_user *user);
/* Decides request->exemptions. REQUIRES: its user is known. */
unsigned request_find_exemptions(const struct request *request);
/* Formats a denial, such as "may not read /a", and notes if root_squash applies to the sender. */
void service_denial_text(const struct rpc_request *request, const struct ns_denial *denial,
                         const struct ns_address *address, char ret_text[SERVICE_ACCESS_BYTES]);
/* Replaces the ids that a client asks for by those of its caller or credential, if it has one. */
void request_new_owner(const struct request *request, uint32_t *inout_uid, uint32_t *inout_gid);

#endif
