/* ca_impl: what the files of this module share. Layer 5. */
#ifndef MASTER_CA_IMPL_H
#define MASTER_CA_IMPL_H

#include "ca.h"

/* It expired too long ago to be renewed. A master's never does, since it can extend its own. */
bool ca_has_lapsed(const struct ca_step *step, const Gfs__CaCredential *credential);
/* Records are dropped only here, when a table is full, so a wrong clock loses none. */
enum gfs_err ca_make_room(const struct ca_step *step, enum ca_kind kind,
                          size_t count) GFS_MUST_CHECK;
/* Stores a copy. The record may borrow from the one that it replaces. */
enum gfs_err ca_put(const struct ca_step *step, enum ca_kind kind,
                    const void *record) GFS_MUST_CHECK;
/* Stores the state with a new version. */
enum gfs_err ca_publish(const struct ca_step *step, Gfs__CaState state) GFS_MUST_CHECK;
bool ca_is_in_chain(const Gfs__CaState *state, ProtobufCBinaryData certificate);

#endif
