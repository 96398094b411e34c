/* cluster: df. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "cluster.h"
#include "codes.h"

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
               hosts->chunks_on_one_host == 1 ? "depends" : "depend");
    }
}

struct df {
    struct gfs_statfs fs;
    struct gfs_host_counts hosts;
    struct gfs_cluster_status status;
    struct gfs_coding coding;
    struct snapshots_space snapshots;
    struct gfs_master *masters; /* NULL: the master cannot tell */
    size_t master_count;
    size_t masters_up;
};

static enum gfs_err df_load(const struct ctl *ctl, struct df *ret_df)
{
    *ret_df = (struct df){0};
    enum gfs_err err =
        gfs_statfs_hosts(ctl->fs, &ret_df->fs, &ret_df->hosts, sizeof(ret_df->hosts));
    if (err != GFS_OK) {
        return err;
    }
    err = gfs_statfs_coding(ctl->fs, &ret_df->fs, &ret_df->coding, sizeof(ret_df->coding));
    if (err == GFS_OK) {
        err = snapshots_call_space(ctl->fs, NULL, &ret_df->snapshots);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = gfs_statfs_status(ctl->fs, &ret_df->fs, &ret_df->status, sizeof(ret_df->status));
    /* The master still reports that space, because directories with a goal of 1 can use it. */
    if (ret_df->status.write_blocker[0] != '\0') {
        ret_df->status.writable_bytes = 0;
    }
    /* The first release, which reports no hosts, closes the connection when asked for masters. */
    bool is_early = ret_df->status.is_estimate && ret_df->hosts.up + ret_df->hosts.down == 0;
    if (err != GFS_OK || is_early) {
        return err;
    }
    err = gfs_masters(ctl->fs, &ret_df->masters, &ret_df->master_count);
    for (size_t i = 0; i < ret_df->master_count; i++) {
        ret_df->masters_up += strcmp(ret_df->masters[i].state, "up") == 0;
    }
    return err;
}

static void df_json(const struct ctl *ctl, const struct df *df)
{
    const struct gfs_statfs *fs = &df->fs;
    cJSON *object = out_object();
    out_add_u64(object, "capacity", fs->capacity_bytes);
    out_add_u64(object, "used", fs->used_bytes);
    out_add_u64(object, "free", df->status.writable_bytes);
    out_add_u64(object, "files", fs->files);
    out_add_u64(object, "directories", fs->directories);
    out_add_u64(object, "chunks", fs->chunks);
    out_add_u64(object, "under_replicated_chunks", fs->under_replicated_chunks);
    out_add_u64(object, "lost_chunks", fs->lost_chunks);
    out_add_u64(object, "servers_up", fs->servers_up);
    out_add_u64(object, "servers_down", fs->servers_down);
    out_add_u64(object, "servers_full", df->status.servers_full);
    out_add_u64(object, "servers_failing", df->status.servers_failing);
    out_add_u64(object, "servers_of_other_cluster", df->status.foreign_servers);
    out_add_u64(object, "hosts_up", df->hosts.up);
    out_add_u64(object, "hosts_down", df->hosts.down);
    out_add_u64(object, "chunks_on_one_host", df->hosts.chunks_on_one_host);
    if (df->masters != NULL) {
        out_add_u64(object, "masters_up", df->masters_up);
        out_add_u64(object, "masters_down", df->master_count - df->masters_up);
    }
    out_add_u64(object, "master_memory", fs->master_memory_bytes);
    out_add(object, "master_looks_empty", cJSON_CreateBool(df->status.looks_empty));
    out_add_text(object, "other_cluster_warning", df->status.foreign_warning);
    out_add_text(object, "write_blocker", df->status.write_blocker);
    cJSON *trash = out_add_object(object, "trash");
    out_add_u64(trash, "entries", fs->trash_entries);
    out_add_u64(trash, "files", fs->trash_files);
    out_add_u64(trash, "directories", fs->trash_directories);
    out_add_u64(trash, "size", fs->trash_bytes);
    out_add_snapshots(object, df->snapshots.count, df->snapshots.held_bytes);
    out_add(object, "coding", codes_json(&df->coding));
    rollback_show(ctl, object);
    out_json(object);
}

static void df_servers_human(const struct df *df)
{
    printf("servers  %u up, %u down", df->fs.servers_up, df->fs.servers_down);
    if (df->status.servers_full + df->status.servers_failing > 0) {
        printf("; of those up, %u full and %u failing", df->status.servers_full,
               df->status.servers_failing);
    }
    putchar('\n');
}

static void df_masters_human(const struct df *df)
{
    if (df->master_count < 2) {
        return;
    }
    printf("masters  %zu up, %zu down\n", df->masters_up, df->master_count - df->masters_up);
    for (size_t i = 0; i < df->master_count; i++) {
        const struct gfs_master *master = &df->masters[i];
        if (strcmp(master->state, "up") != 0) {
            printf("warning  master %s: %s\n", OUT_SAFE(master->addr), OUT_SAFE(master->state));
        }
    }
}

static void df_human(const struct ctl *ctl, const struct df *df)
{
    const struct gfs_statfs *fs = &df->fs;
    printf("space    %s used of %s, %s free, all replicas counted\n", OUT_SIZE(fs->used_bytes),
           OUT_SIZE(fs->capacity_bytes), OUT_SIZE(df->status.writable_bytes));
    printf("files    %" PRIu64 " in %s\n", fs->files, OUT_COUNT(fs->directories, "directory"));
    printf("chunks   %" PRIu64 ", %" PRIu64 " under-replicated, %" PRIu64 " lost\n", fs->chunks,
           fs->under_replicated_chunks, fs->lost_chunks);
    codes_print_space(&df->coding);
    if (df->coding.left_chunks + df->coding.running > 0) {
        codes_print_conversion(&df->coding);
    }
    printf("trash    %s in %s and %s\n", OUT_SIZE(fs->trash_bytes),
           OUT_COUNT(fs->trash_files, "file"), OUT_COUNT(fs->trash_directories, "directory"));
    if (df->snapshots.count > 0) {
        printf("held     %s by %s\n", OUT_SIZE(df->snapshots.held_bytes),
               OUT_COUNT(df->snapshots.count, "snapshot"));
    }
    df_servers_human(df);
    df_hosts_human(&df->hosts);
    df_masters_human(df);
    if (df->status.write_blocker[0] != '\0') {
        printf("warning  writes fail: %s\n", OUT_SAFE(df->status.write_blocker));
    }
    if (df->status.foreign_warning[0] != '\0') {
        printf("warning  %s\n", OUT_SAFE(df->status.foreign_warning));
    }
    rollback_show(ctl, NULL);
}

static enum ctl_exit cluster_df(struct ctl *ctl)
{
    struct df df;
    enum gfs_err err = df_load(ctl, &df);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    admin_warn_of_journal(ctl);
    if (ctl->json) {
        df_json(ctl, &df);
    } else {
        df_human(ctl, &df);
    }
    gfs_free(df.masters);
    return CTL_OK;
}

COMMAND(
    "df", "[-h]", "show the cluster's space and health",
    "Free space is what new replicas can take: it leaves out free_min, and chunkservers that are "
    "down, full, failing, draining or in maintenance. Warnings name masters that are down, and say "
    "why writes fail. With erasure coding it shows the space saved, and what is left to convert.",
    "gfsctl df", (CTL_WITH(HUMAN)), 0, 0, ctl_no_check, cluster_df, MONITOR, 2);
