/* newer_call: requests about features that the master of an older release lacks. */
#ifndef CLIENT_NEWER_CALL_H
#define CLIENT_NEWER_CALL_H

#include "client/lib/session/session.h"

/* call_master, but an older master gives UNSUPPORTED, with a text that names the feature. */
enum gfs_err newer_call(struct gfs *fs, const struct call *call,
                        const char *feature) GFS_MUST_CHECK;
/* The same without call->take. It returns a copy of the reply, so that the caller may block while
 * it reads that. Free it with protobuf_c_message_free_unpacked. ret_reply is the address of a
 * pointer to the reply's type, or NULL. */
enum gfs_err newer_call_copy(struct gfs *fs, const struct call *call, const char *feature,
                             void *ret_reply) GFS_MUST_CHECK;

/* The same, for a request that needs only these fields of struct call. */
enum gfs_err newer_request(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                           const char *what, const char *path, const char *feature,
                           void *ret_reply) GFS_MUST_CHECK;
/* The same, with the feature in every error text. */
enum gfs_err newer_ask(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                       const char *feature, void *ret_reply) GFS_MUST_CHECK;
/* Of the last error: only the master's explanation, if it gave one. */
const char *newer_detail(enum gfs_err err);

#endif
