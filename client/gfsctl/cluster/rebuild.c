/* rebuild: backup, and orphans: replicas kept after the master's metadata was restored. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "cluster.h"
#include "common/base/base.h"

/* ---- backup -------------------------------------------------------------------------------- */

/* The head of a backup, docs/internals/disk-format-master.md: read here only to name the file. */
#define HEAD_BYTES      64u
#define HEAD_CLUSTER_AT 16u
#define HEAD_MADE_MS_AT 32u

/* As gfs-master --backup names it. */
static void backup_name(const uint8_t *head, char ret_name[64])
{
    char at[32];
    const uint8_t *id = head + HEAD_CLUSTER_AT;
    int64_t made_ms = (int64_t)le64_get(head + HEAD_MADE_MS_AT);
    time_t seconds = (time_t)(made_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    strftime(at, sizeof(at), "%Y%m%dT%H%M%S", &parts);
    snprintf(ret_name, 64, "gfs-%02x%02x%02x%02x-%s.%03uZ.backup", id[0], id[1], id[2], id[3], at,
             (unsigned)(made_ms % 1000));
}

static enum ctl_exit backup_to_stdout(const struct ctl *ctl, struct gfs_backup *backup)
{
    for (;;) {
        const void *data;
        size_t len;
        enum gfs_err err = gfs_backup_read(backup, &data, &len);
        if (err != GFS_OK)
            return ctl_fail_gfs(ctl, err, NULL);
        if (len == 0)
            return CTL_OK;
        enum ctl_exit result = sink_write(ctl, &sink_stdout, data, len);
        if (result != CTL_OK)
            return result;
    }
}

static enum ctl_exit backup_failed(const struct ctl *ctl, const char *dir)
{
    return ctl_fail(ctl, "%s: %s; give an existing directory", dir, strerror(errno));
}

static enum ctl_exit backup_parts(const struct ctl *ctl, struct gfs_backup *backup, const char *dir,
                                  struct whole_file *file, uint64_t *ret_bytes)
{
    for (;;) {
        const void *data;
        size_t len;
        enum gfs_err err = gfs_backup_read(backup, &data, &len);
        if (err != GFS_OK)
            return ctl_fail_gfs(ctl, err, NULL);
        if (interrupt_pending())
            return CTL_FAILED;
        if (len == 0)
            return CTL_OK;
        char name[64];
        if (file->fd < 0 && len < HEAD_BYTES)
            return ctl_fail(ctl, "the master sent no backup");
        if (file->fd < 0)
            backup_name(data, name);
        if ((file->fd < 0 && !whole_file_begin(file, dir, name)) ||
            !whole_file_write(file, data, len))
            return backup_failed(ctl, dir);
        interrupt_set_temporary(0, file->temporary);
        *ret_bytes += len;
    }
}

static enum ctl_exit backup_to_dir(const struct ctl *ctl, struct gfs_backup *backup,
                                   const char *dir)
{
    struct whole_file file = {.fd = -1};
    uint64_t bytes = 0;
    interrupt_install();
    enum ctl_exit result = backup_parts(ctl, backup, dir, &file, &bytes);
    if (result == CTL_OK && !whole_file_end(&file))
        result = backup_failed(ctl, dir);
    whole_file_abandon(&file);
    interrupt_set_temporary(0, NULL);
    if (result != CTL_OK)
        return result;
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "file", file.path);
        out_add_u64(object, "bytes", bytes);
        out_json(object);
    } else {
        printf("%s\n", file.path);
    }
    return CTL_OK;
}

static enum ctl_exit rebuild_backup(struct ctl *ctl)
{
    struct gfs_backup *backup;
    enum gfs_err err = gfs_backup_open(ctl->fs, &backup);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl_has(ctl, CTL_OPTION_UNENCRYPTED)) {
        backup_decline_encryption(backup);
    }
    enum ctl_exit result = strcmp(ctl->args[0], "-") == 0
                               ? backup_to_stdout(ctl, backup)
                               : backup_to_dir(ctl, backup, ctl->args[0]);
    gfs_backup_close(backup);
    if (result == CTL_OK && fflush(stdout) == 0 &&
        status_record_backup(ctl->fs, GFS__BACKUP_KIND__BACKUP_METADATA, "") != GFS_OK) {
        fprintf(stderr,
                "gfsctl: warning: the backup is complete, but gfsctl status will not show it: %s\n",
                OUT_SAFE(gfs_last_error()));
    }
    return result;
}

COMMAND(
    "backup", "[--unencrypted] DIR|-", "write a backup of the master's metadata",
    "The backup goes to a new file in DIR, whose name is printed, or to standard output. It holds "
    "all metadata of directories, files and chunks as of one moment, but no file data. The master "
    "keeps serving. A master with a data key encrypts it. Restore it with gfs-master --restore.",
    "gfsctl backup /var/backups/gfs\n"
    "gfsctl backup - | ssh other 'cat >gfs.backup'",
    (CTL_WITH(UNENCRYPTED)), 1, 1, ctl_no_check, rebuild_backup, BACK_UP, 2);

/* ---- orphans ------------------------------------------------------------------------------- */

static const char *origin_text(uint32_t origin)
{
    switch (origin) {
    case GFS_ORIGIN_BACKUP:
        return "a backup";
    case GFS_ORIGIN_CHUNKSERVERS:
        return "chunkservers";
    default:
        return "its own past";
    }
}

static enum ctl_exit rebuild_orphans(struct ctl *ctl)
{
    struct gfs_orphans orphans;
    enum gfs_err err = gfs_orphans(ctl->fs, ctl->arg_count > 0, &orphans);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add(object, "kept", cJSON_CreateBool(orphans.kept));
        out_add_u64(object, "replicas", orphans.replicas);
        out_add(object, "namespace_from", cJSON_CreateString(origin_text(orphans.origin)));
        if (orphans.origin != GFS_ORIGIN_OWN)
            out_add_seconds(object, "namespace_as_of", orphans.as_of_ms);
        out_json(object);
        return CTL_OK;
    }
    printf("%s without a file, %s\n", OUT_COUNT(orphans.replicas, "replica"),
           orphans.kept ? "kept until gfsctl orphans give-up" : "deleted after a delay");
    if (orphans.origin != GFS_ORIGIN_OWN) {
        printf("the namespace comes from %s of %s\n", origin_text(orphans.origin),
               OUT_TIME(orphans.as_of_ms));
    }
    return CTL_OK;
}

COMMAND("orphans", "[give-up]", "show or release chunks that belong to no file",
        "A master that was restored from a backup or rebuilt does not know about newer files, so "
        "it keeps chunks that belong to no file. Any master keeps such chunks if they are a large "
        "share of a chunkserver's chunks. give-up lets the master delete them.",
        "gfsctl orphans\n"
        "gfsctl orphans give-up",
        (0), 0, 1, ctl_check_action, rebuild_orphans, BACK_UP, 5);

/* ---- rebuild ------------------------------------------------------------------------------- */

static void rebuild_json(const struct gfs_rebuild *rebuild)
{
    cJSON *object = out_object();
    out_add(object, "rebuilding", cJSON_CreateBool(rebuild->rebuilding));
    if (rebuild->rebuilding) {
        out_add_u64(object, "servers", rebuild->servers);
        out_add_u64(object, "servers_done", rebuild->servers_done);
        out_add_u64(object, "facts", rebuild->facts);
        out_add_u64(object, "replicas", rebuild->replicas);
    } else {
        out_add_u64(object, "told", rebuild->told);
        out_add_u64(object, "waiting", rebuild->waiting);
        out_add(object, "telling_all", cJSON_CreateBool(rebuild->pass));
    }
    out_json(object);
}

static enum ctl_exit rebuild_run(struct ctl *ctl)
{
    struct gfs_rebuild rebuild;
    enum gfs_err err = gfs_rebuild(ctl->fs, ctl->arg_count > 0, &rebuild);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->arg_count > 0 && !rebuild.rebuilding)
        return ctl_fail(ctl, "this master is not being rebuilt");
    if (ctl->json)
        rebuild_json(&rebuild);
    else if (rebuild.rebuilding)
        printf("rebuilding: %s, %u finished: %s, %s\n", OUT_COUNT(rebuild.servers, "chunkserver"),
               rebuild.servers_done, OUT_COUNT(rebuild.facts, "record"),
               OUT_COUNT(rebuild.replicas, "replica"));
    else
        printf("%s copied to chunkservers, %" PRIu64 " pending%s\n",
               OUT_COUNT(rebuild.told, "metadata record"), rebuild.waiting,
               rebuild.pass ? "; a full copy is in progress" : "");
    return CTL_OK;
}

COMMAND("rebuild", "[go]", "show the state of the metadata export, or of a rebuild",
        "The master copies its metadata records to the chunkservers in the background. If its "
        "directory is lost, gfs-master --rebuild-from-chunkservers creates a new one from these "
        "copies. During a rebuild this command shows the progress, and go stops the wait for more "
        "chunkservers.",
        "gfsctl rebuild\n"
        "gfsctl rebuild go",
        (0), 0, 1, ctl_check_action, rebuild_run, BACK_UP, 3);
