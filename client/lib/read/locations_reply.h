/* locations_reply: the master's answer about the chunks of a file, as locations. Floor 6. */
#ifndef CLIENT_READ_LOCATIONS_REPLY_H
#define CLIENT_READ_LOCATIONS_REPLY_H

#include "client/lib/session/session.h"
#include "location.h"

#define READER_LOCATIONS_PAGE 64

struct locations_reply {
    struct gfs *fs;
    struct gfs_attr attr;
    bool has_writer, is_unsynced;
    size_t count;
    struct location *locations[READER_LOCATIONS_PAGE];
};

/* A call_take_fn for a ChunksReply. `arg` is a struct locations_reply whose `fs` is set. */
enum gfs_err locations_take(void *arg, const ProtobufCMessage *msg);
void locations_drop(struct locations_reply *out);

#endif
