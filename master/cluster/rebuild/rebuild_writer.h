/* rebuild_writer: what the parts of rebuild_write share. Floor 6. Private to
 * master/cluster/rebuild. */
#ifndef MASTER_REBUILD_WRITER_H
#define MASTER_REBUILD_WRITER_H

#include "master/fs/tree/tree.h"
#include "rebuild_outcome.h"
#include "store.pb-c.h"

#define REBUILD_LOST_FOUND "lost+found"

struct kv;
struct kv_batch;

struct rebuild_writer {
    const struct rebuild_input *input;
    struct kv *kv;
    struct kv_batch *batch;
    struct rebuild_tree *tree;
    struct rebuild_outcome *out;
    uint64_t next_inode;
    uint64_t next_handle;
    uint32_t epoch;
    uint32_t format; /* 0: the super record was not found */
    uint32_t allowed_format;
    bool *behind;                  /* by the numbers of tellers */
    size_t owners, current_owners; /* the cluster's servers; those that have sent a current share */
    uint64_t lost_found;           /* the directory's inode, 0: none */
    struct rare_join rare;
    uint64_t rare_inode; /* of the last part that was seen */
};

/* ---- rebuild_scan.c: what there is --------------------------------------------------------- */
/* A rebuild_fact_fn: fills the tree and the chunks. */
enum gfs_err rebuild_scan(void *arg, const struct rebuild_fact *fact) GFS_MUST_CHECK;
/* True if the record was deleted while its servers were away. Call after the inodes and names. */
bool rebuild_is_obsolete(const struct rebuild_writer *writer, const struct rebuild_fact *fact);
void rebuild_see_handle(struct rebuild_writer *writer, uint64_t handle);
void rebuild_see_epoch(struct rebuild_writer *writer, uint64_t epoch);
/* What an entry names; 0: it is none. *ret_order is 0 if it is the inode's only name. */
uint64_t rebuild_child_of(const struct rebuild_fact *fact, uint64_t *ret_order);
/* The file of a segment; NULL: no file that is known has it. */
const struct rebuild_inode *rebuild_file_of(const struct rebuild_writer *writer,
                                            const struct rebuild_fact *fact);
bool rebuild_inode_is_sane(const struct rebuild_fact *fact, const Gfs__InodeRecord *record);

/* ---- rebuild_put.c: records into the database that is made --------------------------------- */
enum gfs_err rebuild_flush(struct rebuild_writer *writer) GFS_MUST_CHECK;
enum gfs_err rebuild_put(struct rebuild_writer *writer, const void *key, size_t key_bytes,
                         const void *value, size_t value_bytes) GFS_MUST_CHECK;
enum gfs_err rebuild_put_message(struct rebuild_writer *writer, const void *key, size_t key_bytes,
                                 const ProtobufCMessage *message) GFS_MUST_CHECK;
void rebuild_list_add(struct rebuild_list *list, uint64_t id);

/* ---- rebuild_rare.c: link targets, device numbers and extended attributes ------------------ */
/* Takes the parts in key order, and writes the records that are whole and of a known inode. */
enum gfs_err rebuild_write_rare(struct rebuild_writer *writer,
                                const struct rebuild_fact *fact) GFS_MUST_CHECK;

/* ---- rebuild_lost.c: what has no place ----------------------------------------------------- */
/* Directories that nobody knows are made, and what has no name gets one in /lost+found. */
enum gfs_err rebuild_write_nameless(struct rebuild_writer *writer) GFS_MUST_CHECK;

#endif
