/*
 * write_op: one WRITE, APPEND, seal or APPLY on its way through this server. Control thread,
 * private to write.c and append.c.
 */
#ifndef CHUNKSERVER_WRITE_OP_H
#define CHUNKSERVER_WRITE_OP_H

#include "chunk.pb-c.h"
#include "chunkserver/chain/push.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"

struct write_op;

struct write_send {
    struct write_op *write;
    uint32_t index;
    uint64_t sent_ms;
};

struct write_op {
    struct mutation_op op; /* first: the core gives back pointers to it */
    struct chunkserver *cs;
    struct rpc_request *request;
    struct pushbuf_data *data; /* NULL: a seal */
    uint8_t data_id[PUSHBUF_ID_BYTES];
    struct store_piece *pieces; /* of an append: cut at the chunk's blocks; NULL: as pushed */
    size_t piece_count;
    bool append; /* the core chose the offset */
    bool more_follows;
    /* If set, called instead of the WRITE reply once the op has succeeded on every replica. */
    void (*finish)(struct chunkserver *cs, struct write_op *take_write);

    /* A retry: looked up in the store's window. */
    struct storepool_job job;
    bool known;

    struct store_mutation local;
    enum gfs_err local_err;
    struct loop_task local_task;
    uint64_t submitted_us; /* to the store */
    uint64_t stored_us;    /* durable here; 0: not yet */
    uint32_t length_bytes; /* of the chunk, after the local write */
    struct write_send sends[MUTATION_SECONDARIES_MAX];

    /* An append that waits until the master knows the length. */
    uint32_t told_bytes;
    struct write_op *prev, *next;
};

/* What a request says of its data. */
struct write_data {
    ProtobufCBinaryData id;
    uint32_t length_bytes;
    uint32_t first_block_bytes; /* this and the rest: for inlined data */
    const uint32_t *crcs;
    size_t crc_count;
    size_t hops_left;
};

/* NULL: the request was answered. */
struct write_op *write_make(struct chunkserver *cs, struct rpc_request *take_request);
/* Pins the pushed data; inlined data is put into the push buffer first. */
enum gfs_err write_find(struct write_op *write, const struct write_data *data) GFS_MUST_CHECK;
/* Splits the data at the chunk's block boundaries for op.offset_bytes. */
enum gfs_err write_cut(struct write_op *write) GFS_MUST_CHECK;
/* Answers with an error; the core does not have the op. */
void write_refuse(struct write_op *take_write, enum gfs_err err, const char *detail);
/* Frees the op. The request is answered, and its data and group are released, by now. */
void write_free(struct write_op *take_write);
/* Call before replying: the client may push more data at once, and needs the room. */
void write_unpin(struct write_op *write, bool written);

/* write.c */
void write_serve(struct chunkserver *cs, struct rpc_request *take_request);
void apply_serve(struct chunkserver *cs, struct rpc_request *take_request);
/* append.c */
void append_serve(struct chunkserver *cs, struct rpc_request *take_request);
enum gfs_err cs_append_init(struct chunkserver *cs) GFS_MUST_CHECK;
void cs_append_release(struct chunkserver *cs);
void cs_append_drop(struct chunkserver *cs);
/* Anybody who reads a file's records knows their producer ids. So a primary records a hash of the
 * id and the client's certificate, which no other user can claim. Older releases record the id
 * itself; a retry is looked up under both. False: the request was refused, and the write is freed.
 */
bool write_set_producer(struct write_op *write, uint64_t producer) GFS_MUST_CHECK;

#endif
