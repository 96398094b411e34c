/*
 * Adds the files of the played chunkservers to a stopped master that has no chunks. The records are
 * written in the order of their keys, which needs neither memory nor merges.
 */
#include <stdio.h>
#include <string.h>

#include "common/kv/kv.h"
#include "common/pack/pack.h"
#include "master/fs/tree/tree.h"
#include "play_disk.h"
#include "store.pb-c.h"

#define BATCH_RECORDS 10000U
#define FIRST_INODE   1000U /* a new cluster has used only a few low ids */
#define TIME_MS       1700000000000

struct tree {
    const struct grow_options *options;
    uint64_t dirs;
    struct kv *kv;
    struct kv_batch *batch;
    enum gfs_err err;
};

static void flush(struct tree *tree, bool sync)
{
    if (tree->err == GFS_OK) {
        tree->err = kv_write(tree->kv, tree->batch, sync);
    }
    kv_batch_clear(tree->batch);
}

static void put(struct tree *tree, enum record_kind kind, uint64_t id, const char *name,
                const ProtobufCMessage *record)
{
    uint8_t key[RECORD_NAME_KEY_BYTES + GROW_PATH_BYTES];
    uint8_t value[PACK_SMALL_BYTES];
    struct pack pack;
    record_set_key(key, kind, id);
    memcpy(key + RECORD_NAME_KEY_BYTES, name, strlen(name) + 1);
    size_t key_bytes = kind == RECORD_KIND_SUPER ? 1 : RECORD_NAME_KEY_BYTES + strlen(name);
    size_t value_bytes = pack_init(&pack, record);
    pack_write(&pack, value);
    kv_batch_put(tree->batch, key, key_bytes, value, value_bytes);
    if (kv_batch_count(tree->batch) == BATCH_RECORDS) {
        flush(tree, false);
    }
}

static void put_super(struct tree *tree)
{
    struct kv_value value = {0};
    tree->err = kv_get(tree->kv, (const uint8_t[]){RECORD_KIND_SUPER}, 1, &value);
    Gfs__SuperRecord *super = gfs__super_record__unpack(NULL, value.len_bytes, value.data);
    if (super == NULL) {
        tree->err = GFS_ERR_CORRUPT;
    } else {
        super->next_inode =
            max_u64(super->next_inode, FIRST_INODE + tree->dirs + tree->options->files);
        super->next_handle = max_u64(super->next_handle, tree->options->files + 1);
        put(tree, RECORD_KIND_SUPER, 0, "", &super->base);
    }
    gfs__super_record__free_unpacked(super, NULL);
    kv_value_release(&value);
}

/* The players share one credential. Two other hosts make the records as varied as real ones. */
static void put_chunks(struct tree *tree)
{
    const struct grow_options *options = tree->options;
    uint32_t hosts[PLAY_GOAL] = {crc32c(0, options->host, strlen(options->host))};
    Gfs__ChunkRecord record = GFS__CHUNK_RECORD__INIT;
    record.version = PLAY_VERSION;
    record.length = PLAY_CHUNK_BYTES;
    record.goal = PLAY_GOAL;
    record.refcount = 1;
    record.keepers = hosts;
    record.n_keepers = PLAY_GOAL;
    for (uint64_t handle = 1; handle <= options->files; handle++) {
        for (uint32_t copy = 1; copy < PLAY_GOAL; copy++) {
            hosts[copy] = play_holder(options, handle, copy) + 1;
        }
        put(tree, RECORD_KIND_CHUNK, handle, "", &record.base);
    }
}

static void put_inodes(struct tree *tree)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    record.type = INODE_DIR;
    record.mode = 0777;
    record.mtime_ms = record.ctime_ms = TIME_MS;
    for (uint64_t dir = 0; dir < tree->dirs; dir++) {
        put(tree, RECORD_KIND_INODE, FIRST_INODE + dir, "", &record.base);
    }
    record.type = INODE_FILE;
    record.mode = 0666;
    record.goal = PLAY_GOAL;
    record.length = record.chunk_size = PLAY_CHUNK_BYTES;
    for (uint64_t file = 0; file < tree->options->files; file++) {
        record.first_handle = file + 1;
        put(tree, RECORD_KIND_INODE, FIRST_INODE + tree->dirs + file, "", &record.base);
    }
}

static void put_names(struct tree *tree)
{
    uint64_t files = tree->options->files;
    char path[GROW_PATH_BYTES];
    Gfs__EntryRecord record = GFS__ENTRY_RECORD__INIT;
    for (uint64_t dir = 0; dir < tree->dirs; dir++) {
        grow_path(dir, files, path);
        *strrchr(path, '/') = '\0';
        record.inode = FIRST_INODE + dir;
        put(tree, RECORD_KIND_NAME, NS_ROOT_INODE, path + 1, &record.base);
    }
    for (uint64_t dir = 0; dir < tree->dirs; dir++) {
        for (uint64_t file = dir; file < files; file += tree->dirs) {
            grow_path(file, files, path);
            record.inode = FIRST_INODE + tree->dirs + file;
            put(tree, RECORD_KIND_NAME, FIRST_INODE + dir, strrchr(path, '/') + 1, &record.base);
        }
    }
}

bool play_tree(const struct grow_options *options)
{
    struct tree tree = {options, grow_dirs(options->files), NULL, kv_batch_new(), GFS_OK};
    char path[4200];
    snprintf(path, sizeof(path), "%s/meta", options->data);
    tree.err = kv_open(path, &(struct kv_options){0}, &tree.kv, NULL);
    void (*const steps[])(struct tree *) = {put_super, put_chunks, put_inodes, put_names};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]) && tree.err == GFS_OK; i++) {
        steps[i](&tree);
    }
    /* The export has not logged these records, so it must start over. */
    kv_batch_delete(tree.batch, (const uint8_t[]){RECORD_PREFIX(EXPORT_CHECKPOINT)}, 2);
    flush(&tree, true);
    kv_batch_free(tree.batch);
    kv_close(tree.kv);
    return tree.err == GFS_OK || bench_fail("%s: %s", path, gfs_err_text(tree.err));
}
