/* Data directories of a master and of a chunkserver that fit together. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "chunkserver/store/store.h"
#include "common/base/base.h"
#include "common/kv/kv.h"
#include "grow.h"
#include "master/core/journal/journal.h"
#include "master/fs/tree/tree.h"

#define FILL_PER_DIR      1000u
#define FILL_COMMIT_FILES 10000u
#define FILL_IN_FLIGHT    512u
#define FILL_DB_BYTES     (1u << 20) /* a million chunks are in as many databases as 4 TB are */
#define FILL_VERSION      1u
#define FILL_TIME_MS      1700000000000
#define FILL_PATH_BYTES   4200

static const uint8_t FILL_CLUSTER[GFS_UUID_BYTES] = {'g', 'r', 'o', 'w'};

uint64_t grow_dirs(uint64_t files)
{
    return (files + FILL_PER_DIR - 1) / FILL_PER_DIR;
}

/* All directories grow at once, so neighbours by name are far apart in memory: the hard case. */
void grow_path(uint64_t file, uint64_t files, char ret_path[GROW_PATH_BYTES])
{
    snprintf(ret_path, GROW_PATH_BYTES, "/d%u/f%07u", (unsigned)(file % grow_dirs(files)),
             (unsigned)file);
}

static bool fill_stamp(const char *path, const char *role)
{
    struct daemon_dir dir;
    char detail[512] = "";
    if (daemon_dir_open(&dir, path, role, detail) != GFS_OK)
        return bench_fail("%s", detail);
    bool is_new = uuid_is_zero(dir.cluster_id);
    memcpy(dir.cluster_id, FILL_CLUSTER, GFS_UUID_BYTES);
    enum gfs_err err = is_new ? daemon_dir_stamp(&dir, role) : GFS_ERR_EXISTS;
    daemon_dir_release(&dir);
    return err == GFS_OK || bench_fail("%s: %s", path, gfs_err_text(err));
}

static enum gfs_err fill_xattr(struct namespace *ns, struct inode *inode, uint64_t bytes,
                               struct changes *changes)
{
    static const uint8_t value[4096];
    const struct ns_xattr_edit edit = {.name = {(const uint8_t *)"user.a", 6},
                                       .value = {value, bytes}};
    struct ns_draft draft;
    ns_draft_init(&draft, ns, inode, &(struct ns_setattr_args){0});
    enum gfs_err err = ns_draft_xattr(&draft, &edit);
    if (err == GFS_OK) {
        err = ns_setattr(ns, inode, &draft.args, FILL_TIME_MS, changes);
    }
    ns_draft_release(&draft);
    return err;
}

static enum gfs_err fill_file(struct namespace *ns, uint64_t file,
                              const struct grow_options *options, struct changes *changes)
{
    uint64_t files = options->files;
    char path[GROW_PATH_BYTES];
    struct inode *inode;
    struct chunk *chunk;
    bool created;
    grow_path(file, files, path);
    const struct ns_mkdir_args dir = {0};
    const struct ns_create_args args = {.goal = 1};
    struct ns_commit_chunk commit = {0, file + 1, FILL_VERSION, GROW_FILE_BYTES};
    struct ns_resolved at;
    enum gfs_err err = GFS_OK;
    if (file < grow_dirs(files)) {
        ns_resolve(ns, path, (size_t)(strrchr(path, '/') - path), &at);
        err = ns_mkdir(ns, &at, &dir, FILL_TIME_MS, changes, &inode);
    }
    ns_resolve(ns, path, strlen(path), &at);
    if (err == GFS_OK)
        err = ns_create(ns, &at, &args, FILL_TIME_MS, changes, &inode, &created);
    if (err == GFS_OK && !options->empty)
        err = ns_chunk_create(ns, inode, 0, changes, &chunk);
    if (err == GFS_OK && !options->empty)
        err = ns_commit(ns, inode, GROW_FILE_BYTES, &commit, 1, FILL_TIME_MS, changes);
    if (err == GFS_OK && options->xattr_bytes > 0) {
        err = fill_xattr(ns, inode, options->xattr_bytes, changes);
    }
    return err;
}

bool grow_names(const struct grow_options *options, cJSON *report)
{
    const struct kv_options kv_options = {.create = true, .write_buffer_bytes = 32u << 20};
    const struct ns_options ns_options = {.seed = 1, .xattr_max_bytes = UINT64_MAX};
    char path[FILL_PATH_BYTES];
    struct kv *kv = NULL;
    struct namespace *ns = NULL;
    struct changes changes;
    if (!fill_stamp(options->data, "master"))
        return false;
    changes_init(&changes);
    snprintf(path, sizeof path, "%s/meta", options->data);
    enum gfs_err err = kv_open(path, &kv_options, &kv, NULL);
    if (err == GFS_OK)
        err = ns_new(&ns_options, &ns);
    if (err == GFS_OK)
        err = ns_format(ns, FILL_CLUSTER, FILL_TIME_MS, &changes);
    for (uint64_t count = 1; err == GFS_OK && count <= options->files; count++) {
        err = fill_file(ns, count - 1, options, &changes);
        if (err == GFS_OK && (count % FILL_COMMIT_FILES == 0 || count == options->files)) {
            struct journal_backend backend = journal_backend_kv(kv);
            const struct changes *list[] = {&changes};
            err = backend.commit(backend.arg, list, 1);
            changes_clear(&changes);
        }
    }
    changes_release(&changes);
    ns_free(ns);
    kv_close(kv);
    return err == GFS_OK || bench_fail("%s: %s", path, gfs_err_text(err));
}

static void fill_done(struct store_mutation *mutation, enum gfs_err err)
{
    if (err != GFS_OK)
        atomic_store((_Atomic enum gfs_err *)mutation->arg, err);
}

bool grow_chunks(const struct grow_options *options, cJSON *report)
{
    static struct store_mutation mutations[FILL_IN_FLIGHT];
    static uint8_t data[GROW_FILE_BYTES];
    static struct store_piece piece;
    static _Atomic enum gfs_err failure;
    const struct store_options store_options = {.data_log = options->data_log,
                                                .data_db_max_bytes = FILL_DB_BYTES,
                                                .free_min_bytes = 1,
                                                .sync = true};
    char path[FILL_PATH_BYTES];
    struct store *store;
    if (!store_data_log_is_known(options->data_log))
        return bench_fail("--data-log: \"%s\" is no medium", options->data_log);
    if (!fill_stamp(options->data, "chunkserver"))
        return false;
    bench_fill(data, sizeof data, 1);
    piece = (struct store_piece){data, sizeof data, crc32c(0, data, sizeof data)};
    snprintf(path, sizeof path, "%s/store", options->data);
    enum gfs_err err = store_open(path, &store_options, &store);
    for (uint64_t handle = 1; err == GFS_OK && handle <= options->files; handle++) {
        struct store_mutation *mutation = &mutations[handle % FILL_IN_FLIGHT];
        *mutation = (struct store_mutation){.op = STORE_OP_WRITE,
                                            .handle = handle,
                                            .version = FILL_VERSION,
                                            .create = true,
                                            .length_bytes = sizeof data,
                                            .pieces = &piece,
                                            .piece_count = 1,
                                            .done = fill_done,
                                            .arg = (void *)&failure};
        err = store_submit(store, mutation);
        if (err == GFS_OK && (handle % FILL_IN_FLIGHT == 0 || handle == options->files))
            err = store_sync(store);
        if (err == GFS_OK)
            err = failure;
    }
    return err == GFS_OK || bench_fail("%s: %s", path, gfs_err_text(err));
}
