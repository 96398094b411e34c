/*
 * replay: the receipts of early replies that a daemon of release 0.5.0 or earlier has left, until
 * they are durable or replayed to a new leader. Layer 6.
 */
#ifndef CLIENT_INODE_REPLAY_H
#define CLIENT_INODE_REPLAY_H

#include "inode.h"
#include "replay.pb-c.h"

/* All need the client's lock. */

/* For inode_take_lost_changes. */
void replay_note_loss(struct inode_client *client, uint32_t count, const char *why);
void replay_confirm(struct client_session *session, uint64_t durable);
/* What is still in the log may be lost. */
void replay_give_up(struct client_session *session, const char *why);
/* The first part of the log. The request borrows it. */
void replay_describe(const struct client_session *session,
                     ProtobufCBinaryData receipts[GFS_REPLAY_RECEIPTS_MAX],
                     Gfs__ReplayRequest *ret_msg);
/* Takes over a predecessor's log. `session` is NULL if that had none. */
void replay_restore(struct inode_client *client, struct client_session *session);

#endif
