/* cluster: df. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "journal_warning.h"

static void df_hosts_human(const struct gfs_host_counts *hosts)
{
    if (hosts->up + hosts->down == 0) {
        return;
    }
    printf("hosts    %u up, %u down\n", hosts->up, hosts->down);
    if (hosts->up + hosts->down == 1) {
        puts("note     all chunkservers are on one machine: the data does not survive its loss");
    } else if (hosts->chunks_on_one_host > 0) {
        printf("note     %s %s on one machine only and would not survive its loss\n",
               OUT_COUNT(hosts->chunks_on_one_host, "chunk"),
               hosts->chunks_on_one_host == 1 ? "is" : "are");
    }
}

enum ctl_exit cluster_df(struct ctl *ctl)
{
    struct gfs_statfs fs;
    struct gfs_host_counts hosts;
    enum gfs_err err = gfs_statfs_hosts(ctl->fs, &fs, &hosts, sizeof(hosts));
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    journal_warning_print(ctl);
    uint64_t free_bytes = fs.capacity_bytes > fs.used_bytes ? fs.capacity_bytes - fs.used_bytes : 0;
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_u64(object, "capacity", fs.capacity_bytes);
        out_add_u64(object, "used", fs.used_bytes);
        out_add_u64(object, "free", free_bytes);
        out_add_u64(object, "files", fs.files);
        out_add_u64(object, "directories", fs.directories);
        out_add_u64(object, "chunks", fs.chunks);
        out_add_u64(object, "under_replicated_chunks", fs.under_replicated_chunks);
        out_add_u64(object, "lost_chunks", fs.lost_chunks);
        out_add_u64(object, "servers_up", fs.servers_up);
        out_add_u64(object, "servers_down", fs.servers_down);
        out_add_u64(object, "hosts_up", hosts.up);
        out_add_u64(object, "hosts_down", hosts.down);
        out_add_u64(object, "chunks_on_one_host", hosts.chunks_on_one_host);
        out_add_u64(object, "master_memory", fs.master_memory_bytes);
        cJSON *trash = out_object();
        out_add_u64(trash, "entries", fs.trash_entries);
        out_add_u64(trash, "files", fs.trash_files);
        out_add_u64(trash, "directories", fs.trash_directories);
        out_add_u64(trash, "size", fs.trash_bytes);
        out_add(object, "trash", trash);
        rollback_show(ctl, object);
        out_json(object);
        return CTL_OK;
    }
    char capacity[OUT_SIZE_TEXT_BYTES], used[OUT_SIZE_TEXT_BYTES], rest[OUT_SIZE_TEXT_BYTES];
    out_size(fs.capacity_bytes, capacity);
    out_size(fs.used_bytes, used);
    out_size(free_bytes, rest);
    printf("space    %s used of %s, %s free, all replicas counted\n", used, capacity, rest);
    printf("files    %" PRIu64 " in %s\n", fs.files, OUT_COUNT(fs.directories, "directory"));
    printf("chunks   %" PRIu64 ", %" PRIu64 " under-replicated, %" PRIu64 " lost\n", fs.chunks,
           fs.under_replicated_chunks, fs.lost_chunks);
    out_size(fs.trash_bytes, rest);
    printf("trash    %s in %s and %s\n", rest, OUT_COUNT(fs.trash_files, "file"),
           OUT_COUNT(fs.trash_directories, "directory"));
    printf("servers  %u up, %u down\n", fs.servers_up, fs.servers_down);
    df_hosts_human(&hosts);
    rollback_show(ctl, NULL);
    return CTL_OK;
}
