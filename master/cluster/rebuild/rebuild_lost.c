/* What has no place: directories that nobody knows, files without a name. */
#include <stdio.h>
#include <string.h>

#include "common/kv/kv.h"
#include "rebuild_writer.h"

#define MADE_MODE       0755u
#define LOST_FOUND_MODE 0700U /* its entries have lost the directories that protected them */

static enum gfs_err write_made_dir(struct rebuild_writer *writer, uint64_t id)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    record_set_key(key, RECORD_KIND_INODE, id);
    record.type = INODE_DIR;
    record.goal = writer->input->goal;
    record.mode = id == writer->lost_found ? LOST_FOUND_MODE : MADE_MODE;
    record.mtime_ms = writer->input->now_ms;
    record.ctime_ms = writer->input->now_ms;
    return rebuild_put_message(writer, key, sizeof(key), &record.base);
}

static enum gfs_err write_name(struct rebuild_writer *writer, uint64_t parent, const char *name,
                               uint64_t child)
{
    uint8_t key[RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES];
    Gfs__EntryRecord record = GFS__ENTRY_RECORD__INIT;
    record_set_key(key, RECORD_KIND_NAME, parent);
    size_t name_bytes = strlen(name);
    memcpy(key + RECORD_NAME_KEY_BYTES, name, name_bytes);
    record.inode = child;
    return rebuild_put_message(writer, key, RECORD_NAME_KEY_BYTES + name_bytes, &record.base);
}

static bool is_taken(struct rebuild_writer *writer, uint64_t parent, const char *name)
{
    uint8_t key[RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES];
    struct kv_value value;
    record_set_key(key, RECORD_KIND_NAME, parent);
    memcpy(key + RECORD_NAME_KEY_BYTES, name, strlen(name));
    if (kv_get(writer->kv, key, RECORD_NAME_KEY_BYTES + strlen(name), &value) != GFS_OK) {
        return false;
    }
    kv_value_release(&value);
    return true;
}

/* Reuses an existing lost+found directory; if a file has that name, takes another name. */
static enum gfs_err find_lost_found(struct rebuild_writer *writer)
{
    const struct rebuild_inode *known =
        writer->lost_found != 0 ? rebuild_tree_find(writer->tree, writer->lost_found) : NULL;
    bool taken = known != NULL && !known->is_dir;
    snprintf(writer->out->lost_found, sizeof(writer->out->lost_found), "%s",
             taken ? REBUILD_LOST_FOUND ".1" : REBUILD_LOST_FOUND);
    if (known != NULL && known->is_dir) {
        return GFS_OK;
    }
    writer->lost_found = writer->next_inode++;
    enum gfs_err err = write_made_dir(writer, writer->lost_found);
    return err == GFS_OK
               ? write_name(writer, REBUILD_ROOT, writer->out->lost_found, writer->lost_found)
               : err;
}

enum gfs_err rebuild_write_nameless(struct rebuild_writer *writer)
{
    struct rebuild_inode *inode = NULL;
    enum gfs_err err = rebuild_flush(writer); /* is_taken looks at what is written */
    while (err == GFS_OK && (inode = rebuild_tree_next(writer->tree, inode)) != NULL) {
        char name[48];
        if (inode->made) {
            err = write_made_dir(writer, inode->id);
            rebuild_list_add(&writer->out->made, inode->id);
        }
        if (err != GFS_OK || !rebuild_tree_is_nameless(inode)) {
            continue;
        }
        if (writer->out->nameless.count == 0) {
            err = find_lost_found(writer);
        }
        rebuild_list_add(&writer->out->nameless, inode->id);
        snprintf(name, sizeof(name), "#%llu", (unsigned long long)inode->id);
        if (is_taken(writer, writer->lost_found, name)) {
            snprintf(name, sizeof(name), "#%llu.rebuilt", (unsigned long long)inode->id);
        }
        if (err == GFS_OK) {
            err = write_name(writer, writer->lost_found, name, inode->id);
        }
    }
    return err;
}
