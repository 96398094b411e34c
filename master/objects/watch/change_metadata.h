/*
 * change_metadata: the headers of an S3 object, as a part of its event. Layer 5.
 *
 * They are copied when the event is made, because the key may hold another object at delivery.
 * Receivers such as mc mirror tell their own uploads from those of users by them.
 */
#ifndef MASTER_CHANGE_METADATA_H
#define MASTER_CHANGE_METADATA_H

#include "change_place.h"

#define CHANGE_METADATA_MAX_BYTES 8192U

struct change_metadata {
    Gfs__ChangeMetadata msg;
    struct change_restriction permissions;
    uint8_t record[CHANGE_METADATA_MAX_BYTES];
};

/* Adds the metadata of the event's file, if it has any. The event borrows from `storage`. */
void change_metadata_add(struct change_metadata *storage, const struct namespace *ns,
                         Gfs__ChangeEvent *inout_event);
/* Whether the event has metadata, and the bucket's owner can read the file at the event's path. */
bool change_metadata_is_for_owner(const struct namespace *ns, const Gfs__ChangeEvent *event,
                                  size_t bucket_bytes);

#endif
