/*
 * reply: converts the master's replies into the structs of the public API, as replies.tbl
 * describes. Layer 6.
 */
#ifndef CLIENT_ADMIN_REPLY_H
#define CLIENT_ADMIN_REPLY_H

#include "client/lib/session/session.h"

/* A reply that is mainly one array. gfs_free(items) frees all of it. */
struct reply_list {
    void *items;
    size_t count;
    void *versions; /* of servers and masters: a gfs_version_text for each item */
    uint64_t next;  /* of events: the sequence number after the last item */
};

/* What struct gfs_policy, which cannot grow, has no room for. */
struct reply_policy {
    struct gfs_policy policy;
    bool goal_is_set;
};

struct reply_rollback {
    uint32_t state;
    char text[GFS_ROLLBACK_TEXT_BYTES];
};

struct reply_trash_page {
    size_t count;
    bool more;
    uint64_t seq;
    uint32_t ref;
    struct gfs_trash_entry *entries; /* then the texts, in the same block */
};

/* Each REPLY row is a function reply_NAME, whose `arg` points to the row's type. The arrays and
 * strings of the result are one allocation, which begins with the row's first LIST or NEW. */
#define STRUCT(name, Message, type, fields)
#define REPLY(name, Message, type, fields) call_take_fn reply_##name;
#include "replies.tbl"
#undef STRUCT
#undef REPLY

/* The whole list, a ServersReply for protobuf_c_message_free_unpacked. */
enum gfs_err servers_fetch(struct gfs *fs, const char *what,
                           ProtobufCMessage **ret_all) GFS_MUST_CHECK;
/* "" when it is no id. */
void servers_id_text(const ProtobufCBinaryData *id, char ret_text[37]);
void reply_take_replica(const Gfs__Replica *from, struct gfs_replica *ret_replica);

/* call_master for a request that needs only these fields of struct call. */
enum gfs_err reply_ask(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                       const char *what, const char *path, call_take_fn *take,
                       void *arg) GFS_MUST_CHECK;

#endif
