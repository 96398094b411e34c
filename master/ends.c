#include "ends.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process/process.h"
#include "master/cluster/backup/backup_module.h"
#include "master/cluster/group/group.h"
#include "master/cluster/rebuild/rebuild.h"
#include "master/core/service/core.h"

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

/* Of the file DAEMON_RECOVER_NAME; 0: there is none. */
static uint32_t recovery_term(const struct master_options *options, char ret_path[PATH_MAX])
{
    char line[16] = "";
    snprintf(ret_path, PATH_MAX, "%.4000s/" DAEMON_RECOVER_NAME, options->data);
    FILE *file = fopen(ret_path, "re");
    if (file == NULL) {
        return 0;
    }
    bool is_read = fgets(line, sizeof(line), file) != NULL;
    fclose(file);
    return is_read ? (uint32_t)strtoul(line, NULL, 10) : 0;
}

bool ends_wants_rebuild(const struct master_options *options)
{
    char path[PATH_MAX];
    return (options->rebuild_from_chunkservers && !group_has_begun_anew()) ||
           (recovery_term(options, path) != 0 && !fresh_meta_exists(options->data));
}

bool ends_recover(const struct master_options *options)
{
    char path[PATH_MAX], detail[GROUP_DETAIL_BYTES] = "";
    uint32_t term = recovery_term(options, path);
    if (term == 0) {
        return true;
    }
    enum gfs_err err = group_recover(options->data, options->listen, term, detail);
    if (err == GFS_OK && (unlink(path) != 0 || !whole_file_sync_name(path))) {
        err = GFS_ERR_LOCAL;
        snprintf(detail, sizeof(detail), "%.150s: %s", path, strerror(errno));
    }
    if (err != GFS_OK) {
        log_plain("gfs-master: recovery: %s", detail[0] != '\0' ? detail : gfs_err_text(err));
        return false;
    }
    log_event(LOG_WARN, "group_recovered", "addr=%s term=%u", options->listen, term);
    return true;
}

bool ends_rebuild(const struct master_options *options)
{
    char path[PATH_MAX];
    uint32_t term = recovery_term(options, path);
    struct rebuild_options rebuild_options = {
        .data_dir = options->data,
        .listen = options->listen,
        .wait_ms = options->rebuild_wait_s * 1000,
        .goal = (uint32_t)options->goal,
        .conn_max = (uint32_t)options->conn_max,
        .waits_for_go = term != 0,
        .term = term != 0 ? term : (uint32_t)options->term,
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
