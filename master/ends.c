#include "ends.h"

#include <signal.h>

#include "common/process/process.h"
#include "master/backup/backup.h"
#include "master/rebuild/rebuild.h"
#include "master/service/service.h"

bool ends_backup(const struct master_options *options)
{
    char name[4352], detail[BACKUP_DETAIL_BYTES] = "";
    const struct backup_from from = {options->data, options->listen, options->auth};
    enum gfs_err err = backup_make(&from, options->backup, name, detail);
    if (err != GFS_OK) {
        log_plain("gfs-master: backup: %s", detail[0] != '\0' ? detail : gfs_err_text(err));
        return false;
    }
    log_plain("gfs-master: backup: %s", name);
    return true;
}

static void list_choices(const char *dir, const struct backup_choices *choices)
{
    for (size_t i = 0; i < choices->count; i++) {
        const struct backup_choice *choice = &choices->of[i];
        char cluster[37];
        uuid_format(choice->head.cluster_id, cluster);
        log_plain("  cluster %s: %u backup%s, the newest has %llu bytes: %s/%s", cluster,
                  choice->backups, choice->backups == 1 ? "" : "s",
                  (unsigned long long)choice->size_bytes, dir, choice->entry);
    }
    log_plain("%sPass one file to --restore. Your cluster is the one in the file STAMP in a "
              "chunkserver's data directory.",
              choices->has_more ? "  and more clusters\n" : "");
}

bool ends_restore(const struct master_options *options)
{
    struct backup_restored restored = {0};
    char detail[BACKUP_DETAIL_BYTES] = "", cluster[37];
    const struct data_key_wanted key = {.file = options->data_key,
                                        .command = options->data_key_command};
    enum gfs_err err = backup_restore(options->data, options->restore, &key, &restored, detail);
    if (err != GFS_OK) {
        log_plain("gfs-master: restore: %s", detail[0] != '\0' ? detail : gfs_err_text(err));
        if (restored.choices.count > 1) {
            list_choices(options->restore, &restored.choices);
        }
        return false;
    }
    uuid_format(restored.head.cluster_id, cluster);
    log_plain("gfs-master: restore: %s now has %llu keys of cluster %s from %s", options->data,
              (unsigned long long)restored.keys, cluster, restored.name);
    return true;
}

bool ends_rebuild(const struct master_options *options)
{
    struct rebuild_options rebuild_options = {
        .data_dir = options->data,
        .listen = options->listen,
        .wait_ms = options->rebuild_wait_s * 1000,
        .goal = (uint32_t)options->goal,
        .conn_max = (uint32_t)options->conn_max,
        .term = (uint32_t)options->term,
        .auth = options->auth,
    };
    char detail[REBUILD_DETAIL_BYTES] = "";
    if (options->peers[0] != '\0' || options->join[0] != '\0') {
        log_plain("gfs-master: rebuild: a rebuild creates a single master: leave out --peers "
                  "and --join, and add the others when it serves (gfsctl masters add)");
        return false;
    }
    signal(SIGPIPE, SIG_IGN);
    daemon_hold_signals();
    log_set_level(options->log_level);
    log_set_json(options->log_format);
    enum gfs_err err = rebuild_run(&rebuild_options, detail);
    if (err != GFS_OK) {
        log_plain("gfs-master: rebuild: %s", detail[0] != '\0' ? detail : gfs_err_text(err));
    }
    return err == GFS_OK;
}
