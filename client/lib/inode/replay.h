/* replay: keeps the receipts of early replies, and replays them to a new leader. Layer 6. */
#ifndef CLIENT_INODE_REPLAY_H
#define CLIENT_INODE_REPLAY_H

#include "inode.h"
#include "replay.pb-c.h"

/* For session_lease.take_receipt. It takes the client's lock. */
enum gfs_err replay_take_receipt(struct session_lease *lease,
                                 const struct buf *payload) GFS_MUST_CHECK;

/* The rest needs the client's lock. */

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
