/*
 * inode: how inodes lie in memory. Part of internal.h. Floor 5.
 *
 * Ten million files must fit: an inode is one cache line, a directory entry (struct dentry) half of
 * one, references are 32-bit slab numbers, and names live in slabs by size.
 *
 *   directory inode --first--> treap of dentries --inode--> inode --dentry--> its dentry
 *          ^------------------------ parent ---'
 *
 * Every inode has a dentry. That of an inode without a name is disconnected (parent 0), as in
 * Linux, and its fields serve the list that the inode is in. So losing a name needs no memory.
 *
 *   state      parent  name+name_next  left, right
 *   named      parent  name            treap of the directory
 *   anonymous  0       seen_ms         list of anonymous
 *   kept       0       -               -
 *   trash      0       at_once         list of trash
 *   orphan     0       -               list of orphans; it may be kept as well (orphans.h)
 *   view       parent  name            its source, the view before it
 *
 * A file with several names has a table of dentries instead of one (link_table.h).
 * `trash` is what is being given back; what users call the trash is `kept`.
 */
#ifndef MASTER_INODE_H
#define MASTER_INODE_H

#include "master/core/tables/tables.h"
#include "master/fs/dedup/dedup.h"
#include "namespace.h"
#include "ns_limits.h"
#include "past.h"
#include "policy.h"

#define NS_ID_MAX         ((1ull << 48) - 1)
#define NS_LENGTH_MAX     ((1ull << 51) - 1)
#define NS_OWNERS_MAX     65536u /* an inode has 16 bits for it */
#define NS_ACLS_MAX       32768u /* owners with an ACL; leaves room for new users */
#define NS_PLACEMENTS_MAX 1024u  /* more are forgotten until a file has its name */
#define NS_NAME_SLABS     32u    /* names of 1..8, 9..16, ... 249..256 bytes */
#define NS_SEGMENT        64u    /* chunk indexes in a segment */
#define NS_TIME_MAX_MS    ((1ll << 47) - 1)

#define NS_HISTORY_NONE (NS_TIME_MAX_MS + 1)
#define NS_HANDLE_MAX   (UINT64_MAX - NS_ID_RANGE)

struct inode {
    uint64_t id : 48;
    uint64_t is_dir : 1;
    uint64_t anonymous : 1;
    uint64_t trash : 1;
    uint64_t has_table : 1;   /* chunks are in a table, not just one */
    uint64_t has_policy : 1;  /* of a directory: it is in the table of policies */
    uint64_t cutting : 1;     /* chunks behind its length are being given back: namespace_cut.c */
    uint64_t encrypted : 1;   /* a file made under LABEL_ENCRYPTED, which it keeps wherever it is */
    uint64_t has_links : 1;   /* `dentry` refers to a struct link_table */
    uint64_t held : 1;        /* open. In this master's memory only */
    uint64_t orphan : 1;      /* it lost its only name while it was open */
    uint64_t implied : 1;     /* a directory that was made for an object key: keys.h */
    uint64_t tmpfile : 1;     /* an orphan that never had a name, and may get one */
    uint64_t goal_is_set : 1; /* on this inode itself, so that no code replaces it */
    uint64_t goal_due : 1;    /* the files below it are to get at least their directory's goal */
    uint64_t length_bytes : 51; /* of a directory: its slab reference of struct dir_more */
    uint64_t goal : 8;          /* 0, of a directory: as the one above */
    uint64_t chunk_shift : 5;
    int64_t mtime_ms : 48;
    uint64_t mode : 16;
    int64_t ctime_ms : 48;
    uint64_t owner : 16; /* index into the namespace's owners */
    uint32_t dentry;
    uint32_t id_next; /* the id index's */
    uint32_t first;   /* file: chunk 0 or its table; directory: the root of its treap */
    uint32_t count;   /* chunks, or entries */
    int64_t atime_ms : 48;
    uint64_t has_rare : 1;      /* it is in the table of rare attributes */
    uint64_t mtime_sets : 12;   /* see struct inode_attr */
    uint64_t retained : 1;      /* see retention.h. In this master's memory only */
    uint64_t retention_due : 1; /* it, or the files below it, are to get a default retention */
    uint64_t unclosed : 1;      /* written since a session last closed it. In memory only */
    uint64_t : 0;
    uint64_t mtime_extra_ns : 20; /* within the millisecond */
    uint64_t ctime_extra_ns : 20;
    uint64_t atime_extra_ns : 20;
    uint64_t saved : 1;   /* in the hidden tree of snapshots: saved_table.h */
    uint64_t is_view : 1; /* master/fs/tree/views.h. id_next has the rest of its number */
};

_Static_assert(sizeof(struct inode) == 64, "an inode is one cache line");

struct dentry {
    uint32_t inode;
    uint32_t parent; /* the directory's inode; 0: disconnected */
    union {
        struct {
            uint32_t name;
            uint32_t name_next; /* the name index's */
        };
        uint32_t at_once; /* trash: its chunks are not to wait. In this master's memory only */
        uint32_t past;    /* kept: the slab reference of its record */
        struct {          /* anonymous; a tmpfile has the placement too */
            int64_t seen_ms : 48;
            uint64_t placement_at : 16; /* number in ns->placements, from 1; 0: none */
        };
    };
    uint32_t left;
    uint32_t right;
    /* Wall time at which it got its name; 0: unknown, long ago. Anonymous: see ns_confine_scope. */
    uint64_t since_ms : 48;
    uint64_t name_bytes : 8;
    uint64_t kept : 1;     /* disconnected, held by a record of the past: see past.h */
    uint64_t lifetime : 3; /* enum past_lifetime under earlier names; not stored */
};

_Static_assert(sizeof(struct dentry) == 32, "slab_ref needs a power of two");

/* Memory with the index entries, without a name. */
#define NS_INODE_BYTES (sizeof(struct inode) + sizeof(struct dentry) + 2 * sizeof(uint32_t))
#define NS_CHUNK_BYTES (sizeof(struct chunk) + sizeof(uint32_t))

/* The id of the directory whose quota counts an orphan; 0: none. It takes the place of since_ms. */
static inline uint64_t orphan_quota_id(const struct dentry *dentry)
{
    return dentry->since_ms;
}

struct link {
    uint64_t order; /* from 1, by age; LINK_ORDER_KEPT */
    uint32_t dentry;
    enum { LINK_UNCHECKED, LINK_LIVE, LINK_REMOVED } state; /* when it was last checked */
};

struct link_table {
    struct link *links;
    uint32_t inode;
    uint32_t primary; /* a dentry */
    uint16_t count, cap;
    uint16_t nlink;           /* live entries; if there is none, connected ones */
    uint16_t live, unchecked; /* entries in these states */
};

struct ns_links {
    struct slab tables;
    uint64_t bytes;        /* of their arrays */
    uint32_t sweep_at;     /* the table that was swept last */
    uint64_t sweep_order;  /* its entries from this order on are still to do; 0: none */
    uint32_t sweep_rounds; /* to finish; 0: all tables are up to date */
};

/* What is below a directory, all the way down. */
struct dir_use {
    uint64_t bytes;       /* the files' lengths, each at its primary name */
    uint64_t inodes;      /* each name of a file counts */
    uint64_t directories; /* of them */
    uint64_t linked;      /* of them, names of files that have several */
    uint64_t retained;    /* of them, names of files with `retained` set */
};

/* What only directories have. */
struct dir_more {
    struct dir_use use;
    int64_t forgotten_ms;  /* removed names are forgotten up to this time; 0: none */
    uint64_t orphan_bytes; /* the part of use.bytes that orphans charge to this very directory */
    uint32_t subdirectories;
};

/* Chunk references of a file with more than chunk 0. */
struct chunk_table {
    uint32_t *segments; /* slab references of struct chunk_segment, 0: all holes */
    uint32_t segment_count;
    uint32_t epoch;        /* stored_bytes is valid while this equals ns->stored_epoch */
    uint64_t stored_bytes; /* the sum of the chunks' lengths */
};
struct chunk_segment {
    uint32_t chunks[NS_SEGMENT];
};

/* Owner, group and ACL; shared by many inodes. */
struct ns_owner {
    uint32_t uid;
    uint32_t gid;
    struct acl *acl;      /* NULL: nobody else */
    uint32_t inode_count; /* that have it; root's entry is not counted, and stays */
};

#define RARE_ITEM_BYTES      20U                                  /* with its bucket of the index */
#define RARE_RETENTION_BYTES (sizeof(Gfs__RetentionRecord) + 16U) /* with malloc's header */

/* See rare.h. */
struct ns_rare_table {
    struct slab items;
    struct index by_inode;
    struct dedup dedup;
    uint64_t stored_bytes; /* of all records, packed */
    uint64_t xattr_items;  /* items that have extended attributes */
};

#define RETENTION_LISTED_BUCKETS 256U

/* See retention.h. */
struct ns_retentions {
    uint64_t records;          /* RetentionRecords, of files and directories */
    uint32_t buckets;          /* of them, of directories */
    uint32_t policies;         /* directories that set retain_s */
    uint32_t due;              /* inodes with retention_due */
    uint32_t due_at;           /* the inode that was looked at last */
    uint32_t expire_at;        /* for rare_next; 0: no search is under way */
    uint64_t expire_uptime_ms; /* no retention ends earlier */
    uint64_t changes;
    uint32_t listed; /* of `buckets`, in bucket_ids */
    uint64_t bucket_ids[RETENTION_LISTED_BUCKETS];
};

struct ns_ids {
    uint64_t next;
    uint64_t limit; /* as the super record says; 0: not started */
};

/* Why QUOTA was answered last. */
struct ns_refusal {
    uint64_t dir;
    enum policy_key key;
    uint64_t limit, used, more;
};

/* A directory that is being counted anew (recount.c). */
struct ns_recounted {
    uint32_t dir; /* slab reference; 0: none */
    bool changed; /* its contents changed during the count */
};

/* Of inodes without a name, linked through their dentries. */
struct ns_inode_list {
    uint32_t first;
    uint32_t last;
    uint64_t count;
};

struct ns_goals {
    uint32_t due; /* inodes with goal_due */
    uint32_t at;  /* of the search for them */
    struct ns_walk walk;
};

/* The next three and struct ns_retentions belong to features. Only the files that tools/shape.py
 * names may use them, through trash_state and the like. */
struct ns_trash {
    struct past_table past;
    int64_t history_ms;           /* name history starts here; NS_HISTORY_NONE: it is off */
    struct ns_inode_list freeing; /* the tops of the trees that ns_reap takes apart */
};

/* What the open files of sessions keep: orphans.h, reservations.h. */
struct ns_open_files {
    struct ns_inode_list orphans;
    bool holds_all;
    uint64_t late_removals; /* removed files that were closed */
    struct ns_reservations {
        struct reservation *items; /* sorted by inode */
        uint32_t count;
        size_t cap;
        uint64_t bytes; /* no quota is charged more */
    } reservations;
};

struct ns_saved {
    uint32_t top;                /* of the hidden tree; 0: there has never been a snapshot */
    uint32_t views;              /* the latest */
    uint32_t schedules;          /* directories that set the policy */
    struct ns_rollback rollback; /* zeroed: none is under way */
};

/* Private to this folder. */
struct namespace
{
    struct chunkmap chunkmap;
    struct ns_options options;
    struct slab inodes;
    struct slab dentries;
    struct slab uses;
    struct slab names[NS_NAME_SLABS];
    struct slab tables;
    struct slab segments;
    struct index by_id;
    struct index by_name;
    bool loads; /* by_name is made when all is there: entries_index */
    struct ns_ids inode_ids;
    uint64_t replayed_inode; /* the next inode's number (super.h); 0: from inode_ids */
    struct ns_ids handle_ids;
    uint32_t root;
    struct ns_inode_list anonymous; /* the longest silent first */
    struct ns_trash trash;
    struct ns_open_files open_files;
    uint64_t bucket_changes;
    struct ns_links links;
    struct ns_recounted *recounted; /* NULL: nobody counts */
    struct pending *pending;        /* NULL: changes are not tracked (pending.h) */
    uint64_t *cutting;              /* ids of files that are, or were, being cut */
    size_t cutting_count, cutting_cap;
    uint64_t table_bytes;               /* of chunk tables' segment arrays */
    uint32_t stored_epoch;              /* see struct chunk_table */
    struct policy *policies;            /* by inode */
    uint32_t quota_count;               /* of them with a quota */
    uint32_t label_count, events_count; /* likewise */
    ns_observer_fn *observer;
    void *observer_arg;
    uint32_t code_count, racks_count; /* of them with a code, with racks */
    /* Those that anonymous files were made with, since the start. */
    struct ns_placement placements[NS_PLACEMENTS_MAX];
    uint32_t placements_known;
    struct ns_refusal refusal;
    struct ns_goals goals;
    unsigned exemptions; /* of the current change: exemptions.h */
    struct ns_excess excess;
    struct ns_rare_table rare;
    struct ns_retentions retention;
    struct ns_saved saved;
    uint64_t account_uids[64]; /* see ns_may_have_account */
    int64_t stamp_ms;          /* of the last ns_stamp */
    uint32_t stamp_count;      /* earlier ones within that millisecond */
    int64_t uptime_ms;         /* see super.h */
    int64_t saved_uptime_ms;   /* in the journal; 0: none */
    uint64_t files;
    uint64_t directories;
    uint64_t length_bytes;
    uint8_t cluster_id[GFS_UUID_BYTES];
    uint32_t format;
    uint32_t allowed_format;                      /* as in SuperRecord */
    struct ns_readers readers[RECORD_FORMAT + 1]; /* by format, while it is not raised */
    struct ns_origin origin;
    struct ns_owner *owners;
    uint32_t owner_count; /* entries that were ever used */
    uint16_t owner_free;  /* the first unused one of them, chained by owner_next; 0: none */
    uint32_t owner_free_count;
    /* These two arrays are a hash index of the owners. 0 ends a chain, so root is in none. */
    uint16_t owner_buckets[NS_OWNERS_MAX], owner_next[NS_OWNERS_MAX];
    uint32_t acl_count; /* owners that have an ACL */
};

static inline struct ns_trash *trash_state(const struct namespace *ns)
{
    return (struct ns_trash *)&ns->trash;
}
static inline struct ns_open_files *open_file_state(const struct namespace *ns)
{
    return (struct ns_open_files *)&ns->open_files;
}
static inline struct ns_saved *snapshot_state(const struct namespace *ns)
{
    return (struct ns_saved *)&ns->saved;
}
static inline struct ns_retentions *retention_state(const struct namespace *ns)
{
    return (struct ns_retentions *)&ns->retention;
}
static inline const struct ns_options *ns_options(const struct namespace *ns)
{
    return &ns->options;
}
static inline struct pending *ns_pending_table(const struct namespace *ns)
{
    return ns->pending;
}
static inline struct inode *inode_at(const struct namespace *ns, uint32_t ref)
{
    return ref != 0 ? slab_at(&ns->inodes, ref) : NULL;
}
static inline struct inode *ns_root(const struct namespace *ns)
{
    return inode_at(ns, ns->root);
}
/* The first inode in use from this reference on; 0: none. */
static inline uint32_t inode_next_ref(const struct namespace *ns, uint32_t ref)
{
    return slab_next_used(&ns->inodes, ref);
}
static inline const struct ns_owner *inode_owner(const struct namespace *ns,
                                                 const struct inode *inode)
{
    return &ns->owners[inode->owner];
}
static inline uint32_t inode_ref(const struct namespace *ns, const struct inode *inode)
{
    return slab_ref(&ns->inodes, inode);
}
static inline bool inode_ref_is_used(const struct namespace *ns, uint32_t ref)
{
    return slab_is_used(&ns->inodes, ref);
}
/* See chunkmap_mark_inode. */
static inline void inode_mark(const struct namespace *ns, const struct inode *inode)
{
    chunkmap_mark_inode(&ns->chunkmap, inode_ref(ns, inode));
}
static inline struct dentry *dentry_at(const struct namespace *ns, uint32_t ref)
{
    return ref != 0 ? slab_at(&ns->dentries, ref) : NULL;
}
static inline uint32_t dentry_ref(const struct namespace *ns, const struct dentry *dentry)
{
    return slab_ref(&ns->dentries, dentry);
}
static inline struct inode *dentry_inode(const struct namespace *ns, const struct dentry *dentry)
{
    return slab_at(&ns->inodes, dentry->inode);
}
/* REQUIRES: dentry->kept. */
static inline struct past *dentry_past(const struct namespace *ns, const struct dentry *dentry)
{
    return slab_at(&ns->trash.past.slab, dentry->past);
}
/* REQUIRES: file->has_links. */
static inline struct link_table *inode_links(const struct namespace *ns, const struct inode *file)
{
    return slab_at(&ns->links.tables, file->dentry);
}
/* Its only or primary entry. */
static inline struct dentry *inode_dentry(const struct namespace *ns, const struct inode *inode)
{
    return slab_at(&ns->dentries,
                   inode->has_links ? inode_links(ns, inode)->primary : inode->dentry);
}
/* The entry of the directory that holds this one. REQUIRES: dentry->parent != 0. */
static inline struct dentry *dentry_above(const struct namespace *ns, const struct dentry *dentry)
{
    return inode_dentry(ns, slab_at(&ns->inodes, dentry->parent));
}
/* NULL: the root, or an inode without a name. */
static inline struct inode *inode_parent(const struct namespace *ns, const struct inode *inode)
{
    return inode_at(ns, inode_dentry(ns, inode)->parent);
}
static inline struct inode *view_source(const struct namespace *ns, const struct inode *view)
{
    return slab_at(&ns->inodes, inode_dentry(ns, view)->left);
}
/* Such inodes are not counted as files. REQUIRES: it is one already, or it is new. */
void inode_set_saved(struct namespace *ns, struct inode *inode, uint64_t ref);
struct inode *inode_find(const struct namespace *ns, uint64_t id);
/* A hint that the id, known or not, is soon to be found or added. */
void inode_prefetch(const struct namespace *ns, uint64_t id);
/* The same for up to INDEX_PREFETCH_MAX existing inodes, and their entries. */
void inode_prefetch_all(const struct namespace *ns, const uint64_t *ids, size_t count);
static inline struct dir_more *dir_more_at(const struct namespace *ns, const struct inode *dir)
{
    return slab_at(&ns->uses, (uint32_t)dir->length_bytes);
}
static inline struct dir_use *dir_use_at(const struct namespace *ns, const struct inode *dir)
{
    return &dir_more_at(ns, dir)->use;
}
/* For the index by id: the key of an item. */
uint64_t inode_hash_item(const void *ns, const void *inode);
/* Of the inode and all below it. */
struct dir_use inode_use(const struct namespace *ns, const struct inode *inode);
/* What the entry adds to the usage of its directory. */
struct dir_use dentry_use(const struct namespace *ns, const struct dentry *dentry);
/* Adds to the usage of the directories above the entry, and to the totals of the trash if it is
 * there. */
void dentry_use_add(struct namespace *ns, const struct dentry *dentry, const struct dir_use *more);
/* Moves a disconnected entry, with all below it, into the totals of the trash or out of them. */
void dentry_set_kept(struct namespace *ns, struct dentry *dentry, bool kept);
/* As dentry_use_add, for any entry of this directory. */
void dir_use_add(struct namespace *ns, struct inode *dir, const struct dir_use *more);
void dir_use_take(struct namespace *ns, struct inode *dir, const struct dir_use *less);
void dir_use_watch(struct namespace *ns, struct ns_recounted *watch); /* NULL: no more */
static inline uint32_t inode_type(const struct inode *inode)
{
    return inode->is_dir ? INODE_DIR : INODE_FILE;
}

/* The wall time at which the inode got its name; 0: unknown, long ago. */
int64_t ns_since(const struct namespace *ns, const struct inode *inode);
void ns_set_since(struct namespace *ns, const struct inode *inode, int64_t since_ms);
void dentry_set_since(struct dentry *dentry, int64_t since_ms);
bool dentry_is_below(const struct namespace *ns, const struct dentry *dentry, uint64_t above_id);
/* Neither it nor a directory above it was removed. Adds its depth to *inout_steps. */
bool dentry_is_live(const struct namespace *ns, const struct dentry *dentry, uint32_t *inout_steps);
/* The inode's entries, in the trash or not; at least 1. */
uint32_t inode_dentry_count(const struct namespace *ns, const struct inode *inode);
struct dentry *inode_dentry_at(const struct namespace *ns, const struct inode *inode, uint32_t i);
/* A live entry other than `except`, which may be NULL; the primary one if possible. NULL: none. */
struct dentry *inode_live_dentry(const struct namespace *ns, const struct inode *inode,
                                 const struct dentry *except);
/* Call when the directory is removed or restored: see link_table.h. */
void link_sweep_request(struct namespace *ns, const struct inode *dir);
/* The directory that counts an orphan. NULL: it was under no quota, or that directory is gone. */
struct inode *orphan_quota_dir(const struct namespace *ns, const struct inode *file);
void orphan_charge(struct namespace *ns, const struct inode *file, uint64_t more_bytes);
/* Room for `count` inodes. BUSY, NO_MEMORY. */
enum gfs_err ns_reserve_slots(struct namespace *ns, uint32_t count) GFS_MUST_CHECK;
/* Room for `count` inodes with their ids. STARTING, BUSY, NO_SPACE, NO_MEMORY. */
enum gfs_err ns_reserve_inodes(struct namespace *ns, uint32_t count) GFS_MUST_CHECK;
/* Finds or adds an entry, for ns_set_owner. acl may be NULL. CANNOT_MEET: too many different ones
 * are in use. */
enum gfs_err ns_intern_owner(struct namespace *ns, uint32_t uid, uint32_t gid,
                             const struct acl *acl, uint16_t *ret_owner) GFS_MUST_CHECK;
/* Keeps an entry, as an inode does, until it is released. */
void ns_hold_owner(struct namespace *ns, uint16_t owner);
void ns_release_owner(struct namespace *ns, uint16_t owner);
/* The only way to change inode->owner. The former entry is freed with its last inode. */
void ns_set_owner(struct namespace *ns, struct inode *inode, uint16_t owner);
/* A file or directory with this id, in the id index and the counters. After ns_reserve_inodes. */
struct inode *ns_add_inode(struct namespace *ns, uint64_t id, bool is_dir);
/* These move the stored limit when half of its range is used. Room for RECORD_SUPER. */
uint64_t ns_new_inode_id(struct namespace *ns, struct changes *changes); /* see ns_draw_again */
/* For a copy that a snapshot saves: a replayed number is meant for the change that follows. */
uint64_t ns_new_saved_id(struct namespace *ns, struct changes *changes);
uint64_t ns_new_handle(struct namespace *ns, struct changes *changes); /* after ns_check_handles */
/* STARTING; BUSY: there are no handles left. */
enum gfs_err ns_check_handles(const struct namespace *ns) GFS_MUST_CHECK;
/* Out of the id index and the counters, memory freed: no name, no chunks, in no list. */
void ns_drop_inode(struct namespace *ns, struct inode *inode);

/* NULL: the list is empty. */
struct inode *ns_list_first(const struct namespace *ns, const struct ns_inode_list *list);
void ns_list_append(struct namespace *ns, struct ns_inode_list *list, struct inode *inode);
void ns_list_remove(struct namespace *ns, struct ns_inode_list *list, struct inode *inode);
/* These four write no record. The first two move a tree without a name to ns_reap, and back. */
void ns_begin_freeing(struct namespace *ns, struct inode *top);
void ns_cancel_freeing(struct namespace *ns, struct inode *top);
void ns_begin_anonymous(struct namespace *ns, struct inode *file, int64_t now_ms);
void ns_end_anonymous(struct namespace *ns, struct inode *file);

void ns_set_length(struct namespace *ns, struct inode *file, uint64_t length_bytes);
int64_t ns_clamp_time(int64_t time_ms);
/* GFS_OK if only the last component may be missing; else why the path does not lead to it. */
enum gfs_err ns_check_parent(const struct ns_resolved *at) GFS_MUST_CHECK;

/* ---- inode_chunks.c ------------------------------------------------------------------------ */
uint32_t inode_chunk_ref(const struct namespace *ns, const struct inode *file,
                         uint32_t chunk_index);
/* As inode_chunk_ref, also of what is being cut off. */
uint32_t inode_chunk_held(const struct namespace *ns, const struct inode *file,
                          uint32_t chunk_index);
bool inode_has_segment(const struct namespace *ns, const struct inode *file, uint32_t segment);
enum gfs_err inode_segments_reserve(struct namespace *ns, uint32_t count) GFS_MUST_CHECK;
/* Makes room for a chunk at this index: the set after it cannot fail. */
enum gfs_err inode_chunks_reserve(struct namespace *ns, struct inode *file,
                                  uint32_t chunk_index) GFS_MUST_CHECK;
void inode_chunk_set(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                     uint32_t chunk_ref);
/* The only way to change the length of a chunk that a file holds. */
void inode_chunk_set_length(struct namespace *ns, struct chunk *chunk, uint32_t length_bytes);
/* Cuts the count: what lies behind must be holes already; gives memory back. */
void inode_chunks_cut(struct namespace *ns, struct inode *file, uint32_t count);
uint32_t inode_chunk_count(const struct inode *file);
bool inode_has_same_chunks(const struct namespace *ns, const struct inode *one,
                           const struct inode *other);
enum gfs_err ns_cutting_reserve(struct namespace *ns) GFS_MUST_CHECK;
/* The rest is given back by ns_cut_run. After ns_cutting_reserve. */
void ns_cutting_add(struct namespace *ns, struct inode *file);
/* A file that is being cut; NULL: none. */
struct inode *ns_cutting_next(struct namespace *ns);
void ns_cutting_remove(struct namespace *ns, struct inode *file);
/* Whether this length would expose chunks that are still being cut off. */
bool ns_cutting_forbids(const struct inode *file, uint64_t length_bytes);

#endif
