#include "fresh_meta.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "gfs_facts.h"
#include "master/core/journal/journal.h"
#include "master/fs/image/images.h"

#define ROLE         "master"
#define PART_NAME    "meta.part"
#define META_NAME    "meta"
#define WRITE_BUFFER (32u << 20)
/* How often the lost master may have been started since its last known epoch. */
#define EPOCHS_AHEAD 1000u
#define LOAD_SEED    0x9e3779b97f4a7c15ull

void fresh_meta_init(struct fresh_meta *fresh)
{
    memset(fresh, 0, sizeof(*fresh));
    fresh->dir.lock_fd = -1;
}

static enum gfs_err failed(struct fresh_meta *fresh, enum gfs_err err, const char *what)
{
    snprintf(fresh->detail, sizeof(fresh->detail), "%.120s: %.180s", fresh->dir.path, what);
    return err;
}

bool fresh_meta_exists(const char *data_dir)
{
    char path[FRESH_META_PATH_BYTES];
    snprintf(path, sizeof(path), "%.4000s/" META_NAME, data_dir);
    return access(path, F_OK) == 0;
}

enum gfs_err fresh_meta_open(struct fresh_meta *fresh, const char *data_dir)
{
    snprintf(fresh->part, sizeof(fresh->part), "%.4000s/" PART_NAME, data_dir);
    if (fresh_meta_exists(data_dir)) {
        snprintf(fresh->detail, sizeof(fresh->detail),
                 "%.200s has metadata already: keep it, and name a new directory", data_dir);
        return GFS_ERR_EXISTS;
    }
    return daemon_dir_open(&fresh->dir, data_dir, ROLE, fresh->detail);
}

enum gfs_err fresh_meta_begin(struct fresh_meta *fresh, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    if (!uuid_is_zero(fresh->dir.cluster_id) &&
        memcmp(fresh->dir.cluster_id, cluster_id, GFS_UUID_BYTES) != 0) {
        return failed(fresh, GFS_ERR_OTHER_CLUSTER, "its STAMP belongs to another cluster");
    }
    enum gfs_err err;
    if (access(fresh->part, F_OK) == 0) { /* broken off */
        err = kv_destroy(fresh->part, NULL);
        if (err != GFS_OK) {
            return failed(fresh, err, "cannot remove the files of an earlier attempt");
        }
        rmdir(fresh->part);
    }
    memcpy(fresh->dir.cluster_id, cluster_id, GFS_UUID_BYTES);
    err = daemon_dir_stamp(&fresh->dir, ROLE);
    if (err != GFS_OK) {
        return failed(fresh, err, "cannot write the STAMP file");
    }
    struct kv_options options = {
        .create = true,
        .must_be_new = true,
        .verify = true,
        .clear = gfs_fact_clear,
        .write_buffer_bytes = WRITE_BUFFER,
    };
    struct kv_text text = {""};
    err = kv_open(fresh->part, &options, &fresh->kv, &text);
    return err == GFS_OK ? err : failed(fresh, err, text.text);
}

/* ---- loading ------------------------------------------------------------------------------- */

struct loaded {
    struct namespace *ns;
    struct opwindow *window;
};

static void release_loaded(struct loaded *loaded)
{
    opwindow_free(loaded->window);
    ns_free(loaded->ns);
}

static enum gfs_err load(struct fresh_meta *fresh, struct loaded *ret_loaded)
{
    struct ns_options options = {.seed = LOAD_SEED};
    char detail[IMAGE_DETAIL_BYTES] = "";
    enum gfs_err err = ns_new(&options, &ret_loaded->ns);
    if (err == GFS_OK) {
        err = opwindow_new(LOAD_SEED, &ret_loaded->window);
    }
    if (err == GFS_OK) {
        err = image_load(fresh->kv, ret_loaded->ns, ret_loaded->window, 0, detail, NULL);
    }
    return err == GFS_OK ? err : failed(fresh, err, detail[0] != '\0' ? detail : gfs_err_text(err));
}

enum gfs_err fresh_meta_check(struct fresh_meta *fresh)
{
    struct loaded loaded = {0};
    enum gfs_err err = load(fresh, &loaded);
    release_loaded(&loaded);
    return err;
}

static enum gfs_err begin_again(struct fresh_meta *fresh, const struct ns_origin *origin)
{
    struct loaded loaded = {0};
    struct changes changes;
    changes_init(&changes);
    enum gfs_err err = load(fresh, &loaded);
    if (err == GFS_OK) {
        err = ns_begin_again(loaded.ns, origin, &changes);
        if (err == GFS_OK) {
            struct journal_backend backend = journal_backend_kv(fresh->kv);
            const struct changes *list[1] = {&changes};
            err = backend.commit(backend.arg, list, 1);
        }
        if (err != GFS_OK) {
            failed(fresh, err, gfs_err_text(err));
        }
    }
    changes_release(&changes);
    release_loaded(&loaded);
    return err;
}

/* The epoch first: no start may come before it. */
enum gfs_err fresh_meta_finish(struct fresh_meta *fresh, const struct ns_origin *origin,
                               uint32_t lost_epoch)
{
    struct ns_origin again = *origin;
    char meta[FRESH_META_PATH_BYTES];
    enum gfs_err err = epoch_next(fresh->dir.path, lost_epoch + EPOCHS_AHEAD, &again.epoch);
    if (err != GFS_OK) {
        return failed(fresh, err, "cannot write EPOCH");
    }
    uint8_t random[GFS_UUID_BYTES];
    uuid_make(random);
    again.recovery = le64_get(random) | 1;
    again.keeps_unknown = true;
    again.lost_until_ms = clock_wall_ms();
    err = kv_flush(fresh->kv);
    if (err != GFS_OK) {
        return failed(fresh, err, gfs_err_text(err));
    }
    err = begin_again(fresh, &again);
    if (err != GFS_OK) {
        return err;
    }
    kv_close(fresh->kv);
    fresh->kv = NULL;
    snprintf(meta, sizeof(meta), "%.4000s/" META_NAME, fresh->dir.path);
    if (rename(fresh->part, meta) != 0) {
        return failed(fresh, GFS_ERR_LOCAL, strerror(errno));
    }
    err = daemon_dir_stamp(&fresh->dir, ROLE); /* which also syncs the directory */
    return err == GFS_OK ? err : failed(fresh, err, "cannot sync the directory");
}

void fresh_meta_release(struct fresh_meta *fresh)
{
    kv_close(fresh->kv);
    fresh->kv = NULL;
    daemon_dir_release(&fresh->dir);
}
