/*
 * fsck: reports problems, with their paths. Found chunks are kept until the end, by handle: one
 * that snapshots share comes once for each file and is shown once, with all its paths.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "codes.h"
#include "hosts.h"

struct fsck_entry {
    struct gfs_checked_chunk chunk; /* its path does not count */
    struct code code;               /* not zeroed: the counts are those of parts */
    struct gfs_replica *replicas;
    uint32_t hosts; /* with a good replica */
    char **paths;
    size_t path_count;
    UT_hash_handle hh;
};

struct fsck {
    struct ctl *ctl;
    struct gfs_check check;
    struct fsck_entry *entries;
    struct gfs_orphan *orphans;
    size_t orphan_count;
    struct gfs_miscount *miscounts; /* with our own copies of the paths */
    size_t miscount_count;
    struct gfs_policy *policy; /* whose faults are shown */
};

static const struct {
    uint32_t bit;
    const char *key;
    const char *words;
} FSCK_KINDS[] = {
    {GFS_FOUND_UNDER, "under_replicated", "under-replicated"},
    {GFS_FOUND_OVER, "over_replicated", "over-replicated"},
    {GFS_FOUND_LOST, "lost", "lost"},
    {GFS_FOUND_CORRUPT, "corrupt", "with corrupt replicas"},
    {GFS_FOUND_MISPLACED, "misplaced", "misplaced"},
    {GFS_FOUND_DIFFERENT, "different", "with differing replicas"},
    {GFS_FOUND_UNSAFE, "unsafe", "less safe than their policies"},
};
#define FSCK_KIND_COUNT (sizeof FSCK_KINDS / sizeof FSCK_KINDS[0])

/* ---- collecting ---- */

static void fsck_keep(struct fsck *fsck, const struct gfs_checked_chunk *chunk)
{
    struct fsck_entry *entry;
    HASH_FIND(hh, fsck->entries, &chunk->handle, sizeof chunk->handle, entry);
    if (!entry) {
        size_t bytes = chunk->replica_count * sizeof *chunk->replicas;
        entry = ctl_alloc(sizeof *entry);
        *entry = (struct fsck_entry){.chunk = *chunk, .code = codes_of(chunk)};
        entry->replicas = ctl_alloc(bytes + 1);
        memcpy(entry->replicas, chunk->replicas, bytes);
        HASH_ADD(hh, fsck->entries, chunk.handle, sizeof entry->chunk.handle, entry);
    }
    MEMORY_APPEND(entry->paths, entry->path_count, ctl_escape(chunk->path, false));
}

static enum gfs_err fsck_count_hosts(struct fsck *fsck)
{
    struct hosts hosts = {0};
    enum gfs_err err = fsck->entries != NULL ? hosts_load(fsck->ctl->fs, &hosts) : GFS_OK;
    for (struct fsck_entry *entry = fsck->entries; entry != NULL; entry = entry->hh.next) {
        entry->hosts = hosts_of_replicas(&hosts, entry->replicas, entry->chunk.replica_count);
    }
    hosts_release(&hosts);
    return err;
}

static enum ctl_exit fsck_collect(struct fsck *fsck, const char *path)
{
    while (!fsck->check.done) {
        struct gfs_found_page page;
        enum gfs_err err = gfs_fsck(fsck->ctl->fs, path, &fsck->check, &page);
        if (err != GFS_OK)
            return ctl_fail_gfs(fsck->ctl, err, NULL);
        for (size_t i = 0; i < page.chunk_count; i++)
            fsck_keep(fsck, &page.chunks[i]);
        for (size_t i = 0; i < page.orphan_count; i++) {
            MEMORY_APPEND(fsck->orphans, fsck->orphan_count, page.orphans[i]);
        }
        for (size_t i = 0; i < page.miscount_count; i++) {
            struct gfs_miscount kept = page.miscounts[i];
            kept.path = ctl_escape(kept.path, false);
            MEMORY_APPEND(fsck->miscounts, fsck->miscount_count, kept);
        }
        gfs_free(page.chunks);
    }
    enum gfs_err err = gfs_policy_explain(fsck->ctl->fs, path, &fsck->policy);
    err = err == GFS_OK ? fsck_count_hosts(fsck) : err;
    return ctl_report(fsck->ctl, err);
}

static void fsck_release(struct fsck *fsck)
{
    struct fsck_entry *entry, *tmp;
    HASH_ITER (hh, fsck->entries, entry, tmp) {
        HASH_DEL(fsck->entries, entry);
        for (size_t i = 0; i < entry->path_count; i++)
            free(entry->paths[i]);
        free(entry->paths);
        free(entry->replicas);
        free(entry);
    }
    for (size_t i = 0; i < fsck->miscount_count; i++)
        free((char *)fsck->miscounts[i].path);
    free(fsck->miscounts);
    free(fsck->orphans);
    gfs_free(fsck->policy);
}

/* ---- printing ---- */

static cJSON *fsck_entry_json(const struct fsck_entry *entry)
{
    cJSON *object = out_object();
    char code[CODE_TEXT_BYTES];
    out_add_id(object, "handle", entry->chunk.handle);
    out_add_text(object, "path", entry->paths[0]);
    out_add_lines(object, "paths", (const char *const *)entry->paths, entry->path_count);
    out_add_u64(object, "index", entry->chunk.index);
    out_add_u64(object, "version", entry->chunk.version);
    out_add_u64(object, "length", entry->chunk.length_bytes);
    out_add_text(object, "code", code_format(entry->code, code));
    out_add_u64(object, "goal", entry->chunk.goal);
    out_add_u64(object, "good", entry->chunk.good);
    out_add_u64(object, "racks", entry->chunk.racks);
    out_add_u64(object, "hosts", entry->hosts);
    out_add_replicas(object, entry->replicas, entry->chunk.replica_count);
    return object;
}

static const char *fsck_counted(enum gfs_miscount_kind kind)
{
    return kind == GFS_MISCOUNT_BYTES         ? "bytes"
           : kind == GFS_MISCOUNT_FILES       ? "files"
           : kind == GFS_MISCOUNT_DIRECTORIES ? "directories"
           : kind == GFS_MISCOUNT_LINKS       ? "links"
                                              : "holders";
}

static cJSON *fsck_miscounts_json(const struct fsck *fsck)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < fsck->miscount_count; i++) {
        const struct gfs_miscount *miscount = &fsck->miscounts[i];
        cJSON *object = out_append_object(array);
        out_add_text(object, "what", fsck_counted(miscount->kind));
        if (miscount->kind == GFS_MISCOUNT_HOLDERS)
            out_add_id(object, "handle", miscount->handle);
        else
            out_add_text(object, "path", miscount->path);
        out_add_u64(object, "says", miscount->says);
        out_add_u64(object, "is", miscount->is);
    }
    return array;
}

static void fsck_miscounts_human(const struct fsck *fsck)
{
    for (size_t i = 0; i < fsck->miscount_count; i++) {
        const struct gfs_miscount *miscount = &fsck->miscounts[i];
        if (miscount->kind == GFS_MISCOUNT_HOLDERS)
            printf("chunk %016" PRIx64, miscount->handle);
        else
            out_name(fsck->ctl, miscount->path);
        printf(": the counter of %s is %" PRIu64 ", but should be %" PRIu64 "\n",
               fsck_counted(miscount->kind), miscount->says, miscount->is);
    }
}

static void fsck_json(const struct fsck *fsck)
{
    cJSON *object = out_object();
    out_add_u64(object, "files", fsck->check.files);
    out_add_u64(object, "chunks", fsck->check.chunks);
    for (size_t kind = 0; kind < FSCK_KIND_COUNT; kind++) {
        cJSON *array = out_add_array(object, FSCK_KINDS[kind].key);
        for (const struct fsck_entry *entry = fsck->entries; entry; entry = entry->hh.next)
            if (entry->chunk.found & FSCK_KINDS[kind].bit)
                out_append(array, fsck_entry_json(entry));
    }
    cJSON *orphans = out_add_array(object, "orphans");
    for (size_t i = 0; i < fsck->orphan_count; i++) {
        cJSON *orphan = out_append_object(orphans);
        out_add_id(orphan, "handle", fsck->orphans[i].handle);
        out_add_text(orphan, "addr", fsck->orphans[i].addr);
        out_add_u64(orphan, "age_ms", fsck->orphans[i].age_ms);
    }
    out_add(object, "miscounted", fsck_miscounts_json(fsck));
    out_add_faults(object, "policies", fsck->policy);
    out_json(object);
}

static void fsck_entry_human(const struct ctl *ctl, const struct fsck_entry *entry)
{
    const struct gfs_checked_chunk *chunk = &entry->chunk;
    const char *gap = "";
    for (size_t i = 0; i < entry->path_count; i++) {
        out_name(ctl, entry->paths[i]);
        fputs(i + 1 < entry->path_count ? ", " : ": ", stdout);
    }
    printf("chunk %u %016" PRIx64 ": ", chunk->index, entry->chunk.handle);
    for (size_t kind = 0; kind < FSCK_KIND_COUNT; kind++) {
        if (!(chunk->found & FSCK_KINDS[kind].bit))
            continue;
        printf("%s%s", gap, FSCK_KINDS[kind].words);
        gap = ", ";
    }
    printf("; %u of %u %sgood", chunk->good, chunk->goal, entry->code.data > 0 ? "parts " : "");
    if (entry->code.data > 0) {
        printf(" (%u needed)", entry->code.data);
    }
    printf(", on %s and %s", OUT_COUNT(chunk->racks, "rack"), OUT_COUNT(entry->hosts, "host"));
    gap = ";";
    for (uint32_t i = 0; i < chunk->replica_count; i++) {
        if (entry->replicas[i].state == GFS_REPLICA_OK)
            continue;
        printf("%s %s on %s", gap, out_replica_state(entry->replicas[i].state),
               OUT_SAFE(entry->replicas[i].addr));
        gap = ",";
    }
    putchar('\n');
}

/* "3 under-replicated, 1 lost"; of all kinds when `all`. */
static void fsck_counts(const struct fsck *fsck, bool all, char *ret_text, size_t text_bytes)
{
    size_t len = 0;
    ret_text[0] = 0;
    for (size_t kind = 0; kind < FSCK_KIND_COUNT; kind++) {
        size_t count = 0;
        for (const struct fsck_entry *entry = fsck->entries; entry; entry = entry->hh.next)
            count += (entry->chunk.found & FSCK_KINDS[kind].bit) != 0;
        /* fsck compares nothing, so 0 would not mean that the replicas are equal. */
        bool shows_zero = all && FSCK_KINDS[kind].bit < GFS_FOUND_DIFFERENT;
        if ((shows_zero || count > 0) && len < text_bytes)
            len += (size_t)snprintf(ret_text + len, text_bytes - len, "%s%zu %s", len ? ", " : "",
                                    count, FSCK_KINDS[kind].words);
    }
}

static void fsck_human(const struct fsck *fsck)
{
    char counts[256];
    for (const struct fsck_entry *entry = fsck->entries; entry; entry = entry->hh.next)
        fsck_entry_human(fsck->ctl, entry);
    for (size_t i = 0; i < fsck->policy->fault_count; i++) {
        out_name(fsck->ctl, fsck->policy->faults[i].path);
        printf(": its policy cannot be met: %s\n", OUT_SAFE(fsck->policy->faults[i].text));
    }
    fsck_miscounts_human(fsck);
    fsck_counts(fsck, true, counts, sizeof counts);
    printf("%s with %s: %s; %s\n", OUT_COUNT(fsck->check.files, "file"),
           OUT_COUNT(fsck->check.chunks, "chunk"), counts, OUT_COUNT(fsck->orphan_count, "orphan"));
}

static enum ctl_exit fsck_run(struct ctl *ctl)
{
    struct fsck fsck = {.ctl = ctl};
    const char *path = ctl->arg_count > 0 ? ctl->args[0] : "/";
    enum ctl_exit result = fsck_collect(&fsck, path);
    if (result == CTL_OK && ctl->json)
        fsck_json(&fsck);
    else if (result == CTL_OK)
        fsck_human(&fsck);
    if (result == CTL_OK && fsck.entries) {
        char counts[256];
        fsck_counts(&fsck, false, counts, sizeof counts);
        result = ctl_fail(ctl, "%s: %s not healthy: %s; see gfsctl why", path,
                          OUT_COUNT(HASH_COUNT(fsck.entries), "chunk"), counts);
    } else if (result == CTL_OK && fsck.policy->fault_count > 0) {
        result = ctl_fail(ctl, "%s: not healthy: %s cannot be met; see gfsctl policy explain", path,
                          OUT_COUNT(fsck.policy->fault_count, "policy"));
    } else if (result == CTL_OK && fsck.miscount_count > 0) {
        result = ctl_fail(ctl, "%s: not healthy: the master has %s", path,
                          OUT_COUNT(fsck.miscount_count, "wrong counter"));
    }
    fsck_release(&fsck);
    return result;
}

COMMAND("fsck", "[PATH...]", "find damaged or misplaced chunks, and their files",
        "Checks a file, or all files below a directory (default /). It reports chunks that are "
        "under-replicated, over-replicated, lost or corrupt, chunks that could be spread over more "
        "racks, machines or servers with their label, and chunks whose replicas differed at their "
        "last comparison. A coded chunk is under-replicated if a part is missing, and lost if too "
        "few are left to decode it. It also lists orphans: chunks that belong to no file and are "
        "deleted after a delay. It changes nothing and reads no file data; gfsctl scrub does that. "
        "The exit status is 0 if all files are healthy, else 1.",
        "gfsctl fsck\n"
        "gfsctl --json fsck /films | jq '.lost[].paths[]'",
        (CTL_WITH(EACH), CTL_WITH(GLOB)), 0, -1, ctl_no_check, fsck_run, MONITOR, 7);
