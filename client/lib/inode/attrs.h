/* attrs: attributes in requests and replies, for the calls that have them. Floor 6. */
#ifndef CLIENT_INODE_ATTRS_H
#define CLIENT_INODE_ATTRS_H

#include "operation.h"

/* Makes the op return op->attr in ret_attr, which may be NULL, unless it has another `after`. */
void attrs_return(struct operation *op, struct gfs_inode_attr *ret_attr);
/* That `after`. */
enum gfs_err attrs_give(struct operation *op, enum gfs_err err);
/* Takes a LookupReply into op->attr. */
enum gfs_err attrs_take_lookup(void *arg, const ProtobufCMessage *msg);
void attrs_make_lookup(struct operation *op, uint64_t base, ProtobufCBinaryData path,
                       Gfs__LookupRequest *ret_msg);
/* Makes this lookup the op's request. It also fetches the attribute that the call names, which
 * attrs_give returns. */
void attrs_request_lookup(struct operation *op, Gfs__LookupRequest *msg);
/* Its `take`. */
enum gfs_err attrs_take_fetched(void *arg, const ProtobufCMessage *msg);
/* Corrects the size for the writes of this client that the reply may have missed. May block. */
void attrs_add_unsynced(struct operation *op, struct gfs_inode_attr *attr);
/* Fills the message with the selected fields, except for the size, which it returns. */
uint64_t attrs_make_changes(struct operation *op, const struct gfs_inode_attr *given,
                            uint32_t which, Gfs__SetattrRequest *msg);

/* Passes it to the op's extras. `change` may be NULL. */
enum gfs_err attrs_take_names(struct operation *op, const Gfs__NameChange *change) GFS_MUST_CHECK;

#endif
