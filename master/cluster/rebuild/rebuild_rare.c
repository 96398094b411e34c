/* Rare attributes. Their parts come from different servers, and may be of different versions. */
#include "rebuild_writer.h"

static enum gfs_err write_whole(struct rebuild_writer *writer, uint64_t inode,
                                struct ns_bytes packed)
{
    struct changes changes;
    struct change change;
    changes_init(&changes);
    enum gfs_err err = changes_reserve(&changes, rare_parts_room_bytes(packed.len_bytes));
    if (err == GFS_OK) {
        rare_parts_put(inode, packed, 0, &changes);
    }
    for (size_t at = 0; err == GFS_OK && changes_next(&changes, &at, &change);) {
        err = rebuild_put(writer, change.key, change.key_bytes, change.value, change.value_bytes);
    }
    changes_release(&changes);
    return err;
}

enum gfs_err rebuild_write_rare(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    if (fact->key_bytes != RARE_KEY_BYTES) {
        writer->out->bad_facts++;
        return GFS_OK;
    }
    uint64_t inode = be64_get(fact->key + 1);
    writer->out->attributes_dropped += inode != writer->rare_inode; /* until it proves whole */
    writer->rare_inode = inode;
    struct ns_bytes whole = {0};
    enum gfs_err err = rare_join_add(&writer->rare, (struct ns_bytes){fact->key, fact->key_bytes},
                                     (struct ns_bytes){fact->value, fact->value_bytes}, &whole);
    if (err != GFS_OK || whole.len_bytes == 0) {
        return err == GFS_ERR_CORRUPT ? GFS_OK : err;
    }
    Gfs__RareRecord *record = NULL;
    if (rebuild_tree_find(writer->tree, inode) == NULL || rare_unpack(whole, &record) != GFS_OK) {
        return GFS_OK;
    }
    if (record->retention != NULL && writer->format < RECORD_FORMAT_CODING) {
        writer->format = RECORD_FORMAT_CODING;
    }
    gfs__rare_record__free_unpacked(record, NULL);
    writer->out->attributes_dropped--;
    return write_whole(writer, inode, whole);
}
