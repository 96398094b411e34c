/* backup_file: where backups lie: names in directories, streams to and from files and pipes.
 * Floor 6. Private to master/cluster/backup. */
#ifndef MASTER_BACKUP_FILE_H
#define MASTER_BACKUP_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "backup.h"
#include "common/base/base.h"
#include "common/rpc/rpc.h"

#define BACKUP_NAME_BYTES 64u

/* "gfs-CLUSTER8-20260131T120000.123Z.backup": names of one cluster sort by time. */
void backup_file_name(const struct backup_head *head, char ret_name[BACKUP_NAME_BYTES]);
/* Takes the parts of a backup, of which the first one begins with the head. */
struct backup_out {
    const char *to;          /* a directory, or "-" */
    struct whole_file whole; /* open once the first part is there */
    bool begun;
    bool failed; /* if so, errno is in `error` */
    int error;
};
void backup_out_init(struct backup_out *out, const char *to);
bool backup_out_add(struct backup_out *out, const void *data, size_t len_bytes);
bool backup_out_end(struct backup_out *out);
void backup_out_abandon(struct backup_out *out);

/* Opens what a backup is read from. -1: errno. ret_name: as in struct backup_restored. ENODATA: the
 * directory has no backup. ENOTUNIQ: it has backups of several clusters, listed in ret_choices. */
int backup_file_open(const char *from, struct backup_choices *ret_choices, char *ret_name,
                     size_t name_bytes);

/* How long a master keeps a backup whose next part is not requested. */
#define BACKUP_KEPT_MS 60000u

/* ---- backup_fetch.c ------------------------------------------------------------------------ */
struct backup_taker {
    /* LOCAL: the taker supplies the error text. */
    enum gfs_err (*take)(void *arg, const void *data, size_t len_bytes);
    /* Called while the master does not answer; false: give up. NULL: keep waiting. */
    bool (*waits)(void *arg);
    void *arg;
    uint64_t applied_index; /* as in backup_copy_options */
};
/* Fetches a backup from the running master at addr. Resumes after a broken connection, as long as
 * the master keeps the backup. Only role and auth of `asker` are used. */
enum gfs_err backup_fetch(const char *addr, const struct rpc_identity *asker,
                          const struct backup_taker *taker, char *ret_detail) GFS_MUST_CHECK;

#endif
