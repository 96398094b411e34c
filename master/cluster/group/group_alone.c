/*
 * group_alone: how the only master becomes a group of one.
 *
 *   DATA/raft.next: a log that begins behind the database ---> DATA/raft, by one rename
 *
 * The database is unchanged. Writes to it before the restart count as part of the log's starting
 * state: no other member has a copy yet.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "group_int.h"
#include "master/cluster/backup/backup_module.h"
#include "saved.h"

#define ALONE_PATH_BYTES 4352u

/* The other masters get this address, so a wildcard host or port 0 will not do. */
static bool is_reachable(const char *listen)
{
    const char *port = strrchr(listen, ':');
    return port != NULL && port != listen && strcmp(port, ":0") != 0 && !addr_is_wildcard(listen);
}

enum gfs_err group_begin_alone(const char *data_dir, const char *listen, uint32_t term,
                               char *ret_detail)
{
    char next[ALONE_PATH_BYTES], log[ALONE_PATH_BYTES];
    snprintf(next, sizeof(next), "%.4000s/raft.next", data_dir);
    snprintf(log, sizeof(log), "%.4000s/raft", data_dir);
    if (!is_reachable(listen)) {
        snprintf(ret_detail, GROUP_DETAIL_BYTES,
                 "this master has to be started with the address in --listen by which the others "
                 "reach it, not %.64s",
                 listen);
        return GFS_ERR_INVAL;
    }
    ret_detail[0] = '\0';
    enum gfs_err err = backup_forget_copy(next); /* of a try that broke off */
    if (err == GFS_OK) {
        err = raft_node_begin_alone(next, group_id_new(), listen, (uint64_t)term + 1, ret_detail,
                                    GROUP_DETAIL_BYTES);
    }
    if (err == GFS_OK) {
        err = saved_write(next, 1, 0);
    }
    if (err == GFS_OK && (rename(next, log) != 0 || !whole_file_sync_name(log))) {
        err = GFS_ERR_LOCAL;
    }
    if (err != GFS_OK && ret_detail[0] == '\0') {
        snprintf(ret_detail, GROUP_DETAIL_BYTES, "%.150s: %s", log,
                 err == GFS_ERR_LOCAL ? strerror(errno) : gfs_err_text(err));
    }
    return err;
}

enum gfs_err group_recover(const char *data_dir, const char *listen, uint32_t term,
                           char *ret_detail)
{
    char log[ALONE_PATH_BYTES];
    snprintf(log, sizeof(log), "%.4000s/raft", data_dir);
    return group_was_here(data_dir) ? raft_node_recover(log, group_id_new(), listen, term,
                                                        ret_detail, GROUP_DETAIL_BYTES)
                                    : group_begin_alone(data_dir, listen, term, ret_detail);
}
