/*
 * record_kind: keys of the namespace's records, behind their first letters
 * (master/core/tables/records.h). Floor 5.
 */
#ifndef MASTER_RECORD_KIND_H
#define MASTER_RECORD_KIND_H

#include <stdint.h>

#include "changes.h"
#include "common/base/base.h"
#include "records.h"

#define RECORD_FORMAT_BASE       1u /* see format.h */
#define RECORD_FORMAT_LINKS      2U /* links, special files, extended attributes, sessions, keys */
#define RECORD_FORMAT_CODING     3U /* coded chunks, retention, and their policy keys */
#define RECORD_FORMAT_4          4U /* what release 0.4.0 would misread or ignore */
#define RECORD_FORMAT_5          5U /* likewise for release 0.5.0 */
#define RECORD_FORMAT            5U /* the newest */
#define RECORD_NAME_KEY_BYTES    9u /* before the name; of chunks and inodes the whole */
#define RECORD_SEGMENT_KEY_BYTES 13u

#define NS_READERS_MAX 9U /* the size of the largest group of masters */

/* Until a format is reached: the members of the group that are known to read it. */
struct ns_readers {
    uint64_t ids[NS_READERS_MAX];
    size_t count;
};

void record_set_key(uint8_t ret_key[RECORD_NAME_KEY_BYTES], enum record_kind kind, uint64_t id);

struct ProtobufCMessage;
/* changes_put with a packed message as the value. Room must have been reserved. */
void record_put(struct changes *changes, const void *key, size_t key_bytes,
                const struct ProtobufCMessage *message);
/* The same, but it reserves the room, and an empty message deletes the record. */
enum gfs_err record_store(struct changes *changes, const void *key, size_t key_bytes,
                          const struct ProtobufCMessage *message) GFS_MUST_CHECK;

#endif
