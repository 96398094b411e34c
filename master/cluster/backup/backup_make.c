/* gfs-master --backup: from a closed database, or from the master that has it open. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "backup_file.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "gfs_facts.h"

#define ROLE "master"

static enum gfs_err copy(struct backup_source *source, struct backup_out *out)
{
    bool last = false;
    while (!last) {
        struct buf *part;
        enum gfs_err err = backup_source_next(source, &part, &last);
        if (err == GFS_OK && !backup_out_add(out, part->data, part->len_bytes)) {
            err = GFS_ERR_LOCAL;
        }
        if (err != GFS_OK) {
            return err;
        }
        buf_unref(part);
    }
    return GFS_OK;
}

/* The directory is ours meanwhile: no master can start in it. */
static enum gfs_err make_of_directory(const struct daemon_dir *dir, struct backup_out *out,
                                      char *ret_detail)
{
    char path[sizeof(dir->path) + 16];
    snprintf(path, sizeof(path), "%s/meta", dir->path);
    struct kv_options options = {.paranoid = true, .verify = true, .clear = gfs_fact_clear};
    struct kv_text text = {""};
    struct kv *kv = NULL;
    struct backup_source *source = NULL;
    enum gfs_err err = kv_check_tail(path, text.text, sizeof(text.text));
    if (err == GFS_OK) {
        err = kv_open(path, &options, &kv, &text);
    }
    if (err == GFS_OK) {
        err = backup_source_new(kv, dir->path, &source);
    }
    if (err == GFS_OK) {
        err = backup_source_encrypt(source, dir->path);
    }
    if (err == GFS_OK) {
        backup_source_mark_stopped(source);
        err = copy(source, out);
    }
    if (err != GFS_OK && err != GFS_ERR_LOCAL) {
        snprintf(ret_detail, BACKUP_DETAIL_BYTES, "%.180s: %.130s", dir->path,
                 text.text[0] != '\0' ? text.text : gfs_err_text(err));
    }
    backup_source_free(source);
    kv_close(kv);
    return err;
}

static enum gfs_err take_part(void *arg, const void *data, size_t len_bytes)
{
    return backup_out_add(arg, data, len_bytes) ? GFS_OK : GFS_ERR_LOCAL;
}

static enum gfs_err make(const struct backup_from *from, struct backup_out *out, char *ret_detail)
{
    const char *data_dir = from->data_dir;
    struct daemon_dir dir = {.lock_fd = -1};
    /* Looked at first, since opening a directory that is not there would make it. */
    char stamp[WHOLE_FILE_PATH_BYTES];
    snprintf(stamp, sizeof(stamp), "%.4000s/STAMP", data_dir);
    if (access(stamp, F_OK) != 0) {
        snprintf(ret_detail, BACKUP_DETAIL_BYTES, "%.200s is not a master's data directory",
                 data_dir);
        return GFS_ERR_NOT_FOUND;
    }
    enum gfs_err err = daemon_dir_open(&dir, data_dir, ROLE, ret_detail);
    if (err == GFS_ERR_LOCKED) {
        ret_detail[0] = '\0';
        struct backup_taker taker = {.take = take_part, .arg = out};
        const struct rpc_identity asker = {.role = GFS_ROLE_CLIENT, .auth = from->auth};
        return backup_fetch(from->addr, &asker, &taker, ret_detail);
    }
    if (err == GFS_OK) {
        err = daemon_dir_check(&dir, "meta/CURRENT", ret_detail);
    }
    if (err == GFS_OK) {
        err = make_of_directory(&dir, out, ret_detail);
    }
    daemon_dir_release(&dir);
    return err;
}

enum gfs_err backup_make(const struct backup_from *from, const char *to, char *ret_name,
                         char *ret_detail)
{
    struct backup_out out;
    backup_out_init(&out, to);
    ret_detail[0] = '\0';
    enum gfs_err err = make(from, &out, ret_detail);
    if (err == GFS_OK && !backup_out_end(&out)) {
        err = GFS_ERR_LOCAL;
    }
    if (out.failed) {
        snprintf(ret_detail, BACKUP_DETAIL_BYTES, "cannot write to %.200s: %s",
                 strcmp(to, "-") == 0 ? "standard output" : to, strerror(out.error));
    }
    backup_out_abandon(&out);
    snprintf(ret_name, WHOLE_FILE_PATH_BYTES, "%s", out.begun ? out.whole.path : "standard output");
    return err;
}
