#include "stamp.h"

#include <string.h>

#include "master/fs/tree/tree.h"

_Static_assert(DAEMON_FORMAT_MASTER_MAX == RECORD_FORMAT,
               "the stamp repeats the metadata's format");

static void write_format(struct stamp *stamp, struct daemon_dir *dir)
{
    uint32_t format = atomic_load(&stamp->has_cluster) ? atomic_exchange(&stamp->format, 0) : 0;
    if (format == 0 || format <= dir->format) {
        return;
    }
    dir->format = format;
    if (daemon_dir_stamp(dir, MASTER_ROLE) != GFS_OK) {
        log_event(LOG_WARN, "stamp_failed", "hint=\"tried again at the next start\"");
    }
}

void stamp_begin(struct stamp *stamp, struct daemon_dir *dir)
{
    atomic_store(&stamp->has_cluster, !uuid_is_zero(dir->cluster_id));
    write_format(stamp, dir);
}

enum gfs_err stamp_set_cluster(struct stamp *stamp, struct daemon_dir *dir,
                               const uint8_t cluster_id[GFS_UUID_BYTES])
{
    memcpy(dir->cluster_id, cluster_id, GFS_UUID_BYTES);
    enum gfs_err err = daemon_dir_stamp(dir, MASTER_ROLE);
    atomic_store(&stamp->has_cluster, true);
    write_format(stamp, dir);
    return err;
}

void stamp_set_format(struct stamp *stamp, struct daemon_dir *dir, uint32_t format)
{
    atomic_store(&stamp->format, format);
    write_format(stamp, dir);
}
