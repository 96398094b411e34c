/* stat: one file or directory, with every chunk and replica of it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"
#include "gfs_coding.h"

struct stat_chunks {
    struct gfs_layout *items;
    size_t count;
    bool is_hidden; /* we may not read it: its chunks, or how many entries it has */
};

static uint32_t stat_ok_replicas(const struct gfs_chunk_info *chunk)
{
    uint32_t ok = 0;
    for (uint32_t i = 0; i < chunk->replica_count; i++)
        ok += chunk->replicas[i].state == GFS_REPLICA_OK;
    return ok;
}

static cJSON *stat_json_chunk(const struct gfs_chunk_info *chunk)
{
    cJSON *object = out_object();
    out_add_u64(object, "index", chunk->index);
    out_add_id(object, "handle", chunk->handle);
    out_add_u64(object, "version", chunk->version);
    out_add_u64(object, "length", chunk->length_bytes);
    out_add_replicas(object, chunk->replicas, chunk->replica_count);
    return object;
}

static cJSON *stat_json_layout(const struct gfs_layout *layout)
{
    cJSON *object = stat_json_chunk(&layout->chunk);
    out_add_text(object, "code", layout->code);
    out_add_u64(object, "stored", layout->stored_bytes);
    if (layout->part_count > 0) {
        out_add(object, "overlay", cJSON_CreateBool(layout->chunk.goal > 0));
        out_add_u64(object, "good_parts", layout->good_parts);
        cJSON *parts = out_add_array(object, "parts");
        for (uint32_t i = 0; i < layout->part_count; i++) {
            out_append(parts, stat_json_chunk(&layout->parts[i]));
        }
    }
    return object;
}

static bool has_retention(const struct gfs_inode_attr *inode)
{
    return inode->retention_mode != GFS_RETENTION_NONE || inode->legal_hold || inode->object_lock;
}

static void stat_json(const struct ctl *ctl, const char *path, const struct gfs_attr *attr,
                      const struct gfs_inode_attr *inode, const struct stat_chunks *chunks)
{
    cJSON *object = out_object();
    out_add_text(object, "path", path);
    out_add(object, "type", cJSON_CreateString(out_type(attr)));
    out_add_u64(object, "size", attr->size_bytes);
    out_add_u64(object, "goal", attr->goal);
    out_add_u64(object, "chunk_size", attr->chunk_size_bytes);
    out_add_seconds(object, "mtime", attr->mtime_ms);
    out_add_seconds(object, "ctime", attr->ctime_ms);
    out_add_owner(object, attr);
    out_add_u64(object, "inode", attr->inode);
    out_add_u64(object, "nlink", inode->nlink);
    out_add_u64(object, "mtime_nsec", inode->mtime_ns);
    if (ctl_is_device(attr)) {
        out_add_u64(object, "major", major(inode->rdev));
        out_add_u64(object, "minor", minor(inode->rdev));
    }
    if (has_retention(inode)) {
        retention_add_json(object, inode);
    }
    out_add_changed(object, ctl, attr);
    links_add(ctl, path, attr, object);
    if (attr->type == GFS_TYPE_DIR && !chunks->is_hidden)
        out_add_u64(object, "entries", attr->entry_count);
    if (!chunks->is_hidden || attr->type == GFS_TYPE_DIR) {
        cJSON *array = out_add_array(object, "chunks");
        for (size_t i = 0; i < chunks->count; i++) {
            out_append(array, stat_json_layout(&chunks->items[i]));
        }
    }
    out_json(object);
}

static void stat_human_replica(const char *head, const struct gfs_replica *replica)
{
    printf("    %s%-7s %s %s\n", head, out_replica_state(replica->state), OUT_SAFE(replica->server),
           OUT_SAFE(replica->addr));
}

/* Replicas of a chunk exist only once it is written. */
static bool lacks_replicas(const struct gfs_chunk_info *chunk)
{
    return chunk->length_bytes > 0 && stat_ok_replicas(chunk) < chunk->goal;
}

static void stat_human_replicas(const struct gfs_chunk_info *chunk)
{
    uint32_t ok = stat_ok_replicas(chunk);
    printf("%u of %s ok%s\n", ok, OUT_COUNT(chunk->goal, "replica"),
           !lacks_replicas(chunk) ? ""
           : ok                   ? " (under-replicated)"
                                  : " (LOST until a replica returns)");
    for (uint32_t i = 0; i < chunk->replica_count; i++) {
        stat_human_replica("", &chunk->replicas[i]);
    }
}

static void stat_human_parts(const struct gfs_layout *layout)
{
    printf("code %s, %u of %u parts ok", layout->code, layout->good_parts, layout->part_count);
    if (layout->good_parts < layout->needed_parts) {
        printf(" (LOST until %u are ok)", layout->needed_parts);
    } else if (layout->good_parts < layout->part_count) {
        fputs(" (degraded)", stdout);
    }
    putchar('\n');
    for (uint32_t i = 0; i < layout->part_count; i++) {
        const struct gfs_chunk_info *part = &layout->parts[i];
        char head[32];
        snprintf(head, sizeof head, "part %-2u %-6s ", i,
                 i < layout->needed_parts ? "data" : "parity");
        if (part->replica_count == 0) {
            printf("    %s%s\n", head, part->length_bytes == 0 ? "empty" : "missing");
        }
        for (uint32_t k = 0; k < part->replica_count; k++) {
            stat_human_replica(head, &part->replicas[k]);
        }
    }
}

static void stat_human_chunk(const struct gfs_layout *layout)
{
    const struct gfs_chunk_info *chunk = &layout->chunk;
    if (!chunk->handle) {
        printf("  chunk %u: a hole\n", chunk->index);
        return;
    }
    printf("  chunk %u: %016" PRIx64 " version %u, %s, ", chunk->index, chunk->handle,
           chunk->version, OUT_COUNT(chunk->length_bytes, "byte"));
    if (layout->part_count == 0) {
        stat_human_replicas(chunk);
        return;
    }
    stat_human_parts(layout);
    if (chunk->goal > 0) {
        fputs("    overlay with later writes: ", stdout);
        stat_human_replicas(chunk);
    }
}

static void stat_human_chunks(const struct gfs_attr *attr, const struct stat_chunks *chunks)
{
    size_t short_count = 0, degraded_count = 0, coded_count = 0;
    uint64_t stored_bytes = 0, replicated_bytes = 0;
    for (size_t i = 0; i < chunks->count; i++) {
        const struct gfs_layout *layout = &chunks->items[i];
        const struct gfs_chunk_info *chunk = &layout->chunk;
        stat_human_chunk(layout);
        short_count += chunk->handle && lacks_replicas(chunk);
        degraded_count += layout->good_parts < layout->part_count;
        coded_count += layout->part_count > 0;
        stored_bytes += layout->stored_bytes;
        replicated_bytes += (uint64_t)chunk->length_bytes * attr->goal;
    }
    if (coded_count) {
        printf("  %zu of %s coded: %s stored, instead of %s in replicas\n", coded_count,
               OUT_COUNT(chunks->count, "chunk"), OUT_SIZE(stored_bytes),
               OUT_SIZE(replicated_bytes));
    }
    if (degraded_count) {
        printf("  %zu of %s %s parts\n", degraded_count, OUT_COUNT(chunks->count, "chunk"),
               degraded_count == 1 ? "lacks" : "lack");
    }
    if (short_count) {
        printf("  %zu of %s %s fewer good replicas than the goal\n", short_count,
               OUT_COUNT(chunks->count, "chunk"), short_count == 1 ? "has" : "have");
    }
}

static void stat_human(const struct ctl *ctl, const char *path, const struct gfs_attr *attr,
                       const struct gfs_inode_attr *inode, const struct stat_chunks *chunks)
{
    out_name(ctl, path);
    links_print(ctl, path, attr);
    printf(": %s", out_type(attr));
    if (attr->type == GFS_TYPE_DIR && !chunks->is_hidden)
        printf(", %s", OUT_COUNT(attr->entry_count, "entry"));
    if (ctl_is_device(attr)) {
        printf(" %u,%u", major(inode->rdev), minor(inode->rdev));
    }
    if (attr->type != GFS_TYPE_DIR && !ctl_is_special(attr))
        printf(", %s (%s)", OUT_COUNT(attr->size_bytes, "byte"), OUT_SIZE(attr->size_bytes));
    if (attr->type != GFS_TYPE_DIR && inode->nlink > 1) {
        printf(", %u hard links", inode->nlink);
    }
    printf("\n  goal %u, chunk size %u, mode %04o, uid %u, gid %u, modified %s\n", attr->goal,
           attr->chunk_size_bytes, attr->mode & 07777, attr->uid, attr->gid,
           OUT_TIME(attr->mtime_ms));
    if (has_retention(inode)) {
        printf("  ");
        retention_print(inode);
    }
    if (ctl_changed_since(ctl, attr))
        puts("  modified since then: the size and chunks are the current ones");
    if (chunks->is_hidden)
        puts("  read permission is needed to see its contents");
    stat_human_chunks(attr, chunks);
}

static enum ctl_exit stat_check(struct ctl *ctl)
{
    char wrong = ctl->values[CTL_OPTION_FORMAT] ? format_wrong(ctl->values[CTL_OPTION_FORMAT]) : 0;
    return wrong ? ctl_usage(ctl, "--format: unknown directive %%%c", wrong) : CTL_OK;
}

/* The master reports 0 entries for a directory that we may not read, so try to list it. */
static bool stat_is_closed(const struct ctl *ctl, const char *path)
{
    struct entries entries = entries_open(ctl->fs, path);
    (void)entries_next(&entries);
    return entries_close(&entries) == GFS_ERR_ACCESS;
}

static enum ctl_exit stat_run(struct ctl *ctl)
{
    const char *path = ctl->args[0];
    struct gfs_attr attr;
    struct stat_chunks chunks = {0};
    struct gfs_inode_attr inode = {.struct_size = sizeof inode};
    enum gfs_err err = gfs_stat_inode(ctl->fs, path, &attr, &inode);
    if (err == GFS_OK && ctl->values[CTL_OPTION_FORMAT]) {
        format_print(ctl, path, &attr, inode.nlink);
        return CTL_OK;
    }
    bool has_no_data = err == GFS_OK &&
                       (ctl_is_special(&attr) || (GFS_IS_LINK(attr.mode) && attr.chunk_count == 0));
    if (err == GFS_OK && attr.type == GFS_TYPE_FILE && !has_no_data) {
        err = gfs_layouts(ctl->fs, path, &chunks.items, sizeof *chunks.items, &chunks.count);
        chunks.is_hidden = err == GFS_ERR_ACCESS;
    }
    if (err == GFS_OK && attr.type == GFS_TYPE_DIR && attr.entry_count == 0)
        chunks.is_hidden = stat_is_closed(ctl, path);
    if (err != GFS_OK && !chunks.is_hidden)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->json)
        stat_json(ctl, path, &attr, &inode, &chunks);
    else
        stat_human(ctl, path, &attr, &inode, &chunks);
    gfs_free(chunks.items);
    return CTL_OK;
}

COMMAND("stat", "[--format FORMAT] [--at TIME] [--shadow[=SECONDS]] PATH...",
        "show a file's attributes, chunks and replicas",
        "Prints the handle, version and length of each chunk, and the state and location of its "
        "replicas or parts. FORMAT works as in stat(1): %n path, %s size, %F type, %a permissions, "
        "%u owner, %g group, %i inode, %y modification time, %z change time, %Y and %Z the same in "
        "seconds, %h number of hard links, %r goal, %c number of chunks, %B chunk size, %% a "
        "percent sign.",
        "gfsctl stat /films/movie.mkv\n"
        "gfsctl stat --format '%s %n' '/films/*'\n"
        "gfsctl --json stat /films/movie.mkv | jq '.chunks[].replicas[].addr'",
        (CTL_WITH(FORMAT), CTL_WITH(AT), CTL_WITH(SHADOW), CTL_WITH(EACH), CTL_WITH(GLOB)), 1, -1,
        stat_check, stat_run, BROWSE, 4);
