/* attr: attributes and tokens off the wire, and tokens onto it. */
#ifndef CLIENT_ATTR_H
#define CLIENT_ATTR_H

#include "common/token/token.h"
#include "gfs_object.h"
#include "lock.pb-c.h"
#include "master.pb-c.h"

/* PROTO when the message lacks them or makes no sense; *ret_attr is untouched then. */
enum gfs_err attr_take(const Gfs__Attr *attr, struct gfs_attr *ret_attr) GFS_MUST_CHECK;
/* The same, with all fields. Those that an older master does not send are derived. */
enum gfs_err attr_take_inode(const Gfs__Attr *attr, struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
/* The same for a change: its retry has no attributes if the inode is gone by then, and gives zeros.
 */
enum gfs_err attr_take_made(const Gfs__Attr *attr, struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
struct gfs_attr attr_plain(const struct gfs_inode_attr *attr);
/* Fills the caller's struct, which may be NULL, up to its struct_size. */
void attr_give_inode(const struct gfs_inode_attr *attr, struct gfs_inode_attr *ret_attr);
#define ATTR_SET_PROTECTION (GFS_SET_RETENTION | GFS_SET_LEGAL_HOLD | GFS_SET_OBJECT_LOCK)
/* All of enum gfs_set_flags. */
uint32_t attr_settable(void);
struct attr_times {
    Gfs__Time atime;
    Gfs__Time mtime;
};
/* Sets the selected fields, except for the size, in an initialized message, which then points into
 * `times`. Returns what is invalid, or NULL. */
const char *attr_give_changes(const struct gfs_inode_attr *attr, uint32_t which,
                              struct attr_times *times, Gfs__SetattrRequest *msg);
/* An oversized token is treated as absent; the chunkserver will report that. */
void attr_take_token(const ProtobufCBinaryData *token, struct token_held *ret_token);
void attr_take_pass(const Gfs__Replica *replica, struct token_pass *ret_pass);
/* Valid as long as the token is. */
ProtobufCBinaryData attr_give_token(const struct token_held *token);
/* PROTO: `version` is NULL. */
enum gfs_err attr_take_version(const Gfs__Version *version,
                               struct gfs_version *ret_version) GFS_MUST_CHECK;
/* To a caller's struct, which may be NULL. */
void attr_give_version(const struct gfs_version *version, struct gfs_version *ret_version);
struct gfs_lock attr_take_lock(const Gfs__Lock *lock);

#endif
