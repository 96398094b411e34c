#include "check_config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "master/cluster/group/group.h"

bool check_config_audit_dir(const struct master_options *options)
{
    struct stat st;
    const char *dir = options->audit_dir;
    return dir[0] == '\0' ||
           (stat(dir, &st) == 0 && S_ISDIR(st.st_mode) && access(dir, W_OK | X_OK) == 0);
}

bool check_config_master(const struct master_options *options, const struct daemon_dir *dir,
                         char ret_why[CONFIG_WHY_BYTES])
{
    struct group_options group = {
        .data_dir = options->data,
        .listen = options->listen,
        .peers = options->peers,
        .join = options->join,
    };
    memcpy(group.cluster_id, dir->cluster_id, GFS_UUID_BYTES);
    if (!check_config_audit_dir(options)) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "%.300s: " CHECK_CONFIG_AUDIT_DIR, options->audit_dir);
        return false;
    }
    if (options->restore[0] != '\0' && access(options->restore, R_OK) != 0) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--restore: %.300s: %s", options->restore,
                 strerror(errno));
        return false;
    }
    if (options->rebuild_from_chunkservers &&
        (options->peers[0] != '\0' || options->join[0] != '\0')) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--rebuild-from-chunkservers makes a single master: leave out --peers and --join");
        return false;
    }
    return group_check_start(&group, dir->term, ret_why) == GFS_OK;
}
