/* why, whatif: explanations. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "codes.h"
#include "common/base/base.h"
#include "hosts.h"

#define WHY_SHOWN_CHUNKS 10u

/* ---- why ---- */

static cJSON *why_chunk_json(const struct gfs_checked_chunk *chunk, const struct hosts *hosts)
{
    cJSON *object = out_object();
    out_add_id(object, "handle", chunk->handle);
    out_add_text(object, "path", chunk->path);
    out_add_u64(object, "index", chunk->index);
    out_add_u64(object, "version", chunk->version);
    out_add_u64(object, "length", chunk->length_bytes);
    out_add_text(object, "code", gfs_checked_code(chunk));
    out_add_u64(object, "goal", chunk->goal);
    out_add_u64(object, "good", chunk->good);
    out_add_u64(object, "racks", chunk->racks);
    out_add_u64(object, "hosts", hosts_of_replicas(hosts, chunk->replicas, chunk->replica_count));
    cJSON *replicas = out_add_array(object, "replicas");
    for (uint32_t i = 0; i < chunk->replica_count; i++) {
        cJSON *replica = out_append_object(replicas);
        out_add_text(replica, "server", chunk->replicas[i].server);
        out_add_text(replica, "addr", chunk->replicas[i].addr);
        out_add_text(replica, "host", hosts_of_server(hosts, chunk->replicas[i].server));
        out_add_text(replica, "state", out_replica_state(chunk->replicas[i].state));
    }
    return object;
}

static void why_json(const struct gfs_why *why, const struct hosts *hosts)
{
    cJSON *object = out_object();
    out_add_text(object, "kind", why->kind);
    out_add_text(object, "name", why->name);
    out_add_text(object, "state", why->verdict);
    cJSON *facts = out_add_object(object, "facts");
    for (size_t i = 0; i < why->fact_count; i++)
        out_add_text(facts, why->facts[i].name, why->facts[i].value);
    cJSON *chunks = out_add_array(object, "chunks");
    for (size_t i = 0; i < why->chunk_count; i++)
        out_append(chunks, why_chunk_json(&why->chunks[i], hosts));
    out_add_u64(object, "bad_chunks", why->bad_chunks);
    out_add_lines(object, "planned", why->planned, why->planned_count);
    out_add_lines(object, "blocked", why->blocked, why->blocked_count);
    cJSON *history = out_add_array(object, "history");
    for (size_t i = 0; i < why->history_count; i++)
        out_append(history, admin_event_json(&why->history[i]));
    out_json(object);
}

static void why_chunk_human(const struct ctl *ctl, const struct gfs_checked_chunk *chunk,
                            const struct hosts *hosts)
{
    uint32_t machines = hosts_of_replicas(hosts, chunk->replicas, chunk->replica_count);
    printf("  chunk %016" PRIx64 ": %u of %s good, on %u rack%s and %u host%s", chunk->handle,
           chunk->good, OUT_COUNT(chunk->goal, codes_of(chunk).data > 0 ? "part" : "replica"),
           chunk->racks, chunk->racks == 1 ? "" : "s", machines, machines == 1 ? "" : "s");
    if (*chunk->path) {
        printf(", of ");
        out_name(ctl, chunk->path);
    }
    putchar('\n');
    for (uint32_t i = 0; i < chunk->replica_count; i++) {
        printf("    %-7s %s %s ", out_replica_state(chunk->replicas[i].state),
               chunk->replicas[i].server, OUT_SAFE(chunk->replicas[i].addr));
        out_name_line(ctl, hosts_of_server(hosts, chunk->replicas[i].server));
    }
}

static void why_lines_human(const char *head, const char *const *lines, size_t count)
{
    for (size_t i = 0; i < count; i++)
        printf("  %s: %s\n", head, OUT_SAFE(lines[i]));
}

static void why_human(const struct ctl *ctl, const struct gfs_why *why, const struct hosts *hosts)
{
    printf("%s ", OUT_SAFE(why->kind));
    out_name(ctl, why->name);
    printf(": %s\n", OUT_SAFE(why->verdict));
    for (size_t i = 0; i < why->fact_count; i++) {
        printf("%s%s ", i == 0 ? "  " : ", ", OUT_SAFE(why->facts[i].name));
        out_name(ctl, why->facts[i].value);
    }
    if (why->fact_count)
        putchar('\n');
    for (size_t i = 0; i < why->chunk_count && i < WHY_SHOWN_CHUNKS; i++)
        why_chunk_human(ctl, &why->chunks[i], hosts);
    if (why->bad_chunks > WHY_SHOWN_CHUNKS)
        printf("  ... of %" PRIu64 " unhealthy chunks; see gfsctl fsck\n", why->bad_chunks);
    why_lines_human("planned", why->planned, why->planned_count);
    why_lines_human("blocked", why->blocked, why->blocked_count);
    if (why->history_count)
        puts("  recent events:");
    for (size_t i = 0; i < why->history_count; i++)
        admin_event_human(ctl, &why->history[i], "    ");
}

static enum ctl_exit why_run(struct ctl *ctl)
{
    struct gfs_why *why;
    enum gfs_err err = gfs_why(ctl->fs, ctl->args[0], &why);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    struct hosts hosts = {0};
    err = why->chunk_count > 0 ? hosts_load(ctl->fs, &hosts) : GFS_OK;
    if (err == GFS_OK && ctl->json) {
        why_json(why, &hosts);
    } else if (err == GFS_OK) {
        why_human(ctl, why, &hosts);
    }
    hosts_release(&hosts);
    gfs_free(why);
    return ctl_report(ctl, err);
}

COMMAND("why", "CHUNK|PATH|SERVER", "explain the state of a chunk, file or server",
        "Prints its state, what is planned, what blocks that, and recent events. CHUNK is a handle "
        "of 16 hex digits, as shown by gfsctl stat; SERVER is an id, the beginning of one, an "
        "address, or host:NAME.",
        "gfsctl why /films/movie.mkv\n"
        "gfsctl why 0000000000000017\n"
        "gfsctl why 10.0.0.2:7401",
        (0), 1, 1, ctl_no_check, why_run, MONITOR, 9, .paths = CTL_PATHS_UNLESS_SERVER);

/* ---- whatif ---- */

static const char *whatif_class(const struct gfs_whatif_chunk *example)
{
    struct code code = codes_of(&example->chunk);
    if (code.data > 0) {
        return example->left < code.data ? "lost" : "endangered";
    }
    return example->left == 0                              ? "lost"
           : example->left == 1 && example->chunk.goal > 1 ? "endangered"
                                                           : "unavailable";
}

/* Seconds to copy the data at the configured rate; UINT64_MAX: unknown. */
static uint64_t whatif_seconds(const struct gfs_whatif *whatif, const struct gfs_blocked *blocked)
{
    if (whatif->copy_bytes == 0)
        return 0;
    if (blocked->chunks > 0 || whatif->rate_bytes == 0 || whatif->servers_left == 0)
        return UINT64_MAX;
    return whatif->copy_bytes / whatif->rate_bytes + 1;
}

static void whatif_json(const struct gfs_whatif *whatif, const struct gfs_blocked *blocked)
{
    cJSON *object = out_object();
    uint64_t seconds = whatif_seconds(whatif, blocked);
    cJSON *servers = out_add_array(object, "down");
    for (size_t i = 0; i < whatif->server_count; i++) {
        cJSON *server = out_append_object(servers);
        out_add_text(server, "id", whatif->servers[i].server);
        out_add_text(server, "addr", whatif->servers[i].addr);
    }
    out_add_u64(object, "chunks", whatif->chunks);
    out_add_u64(object, "affected", whatif->affected);
    out_add_u64(object, "lost", whatif->lost);
    out_add_u64(object, "unavailable", whatif->unavailable);
    out_add_u64(object, "endangered", whatif->endangered);
    out_add_u64(object, "lost_bytes", whatif->lost_bytes);
    out_add_u64(object, "copy_bytes", whatif->copy_bytes);
    out_add_u64(object, "rate", whatif->rate_bytes);
    if (seconds == UINT64_MAX)
        out_add(object, "repair_s", cJSON_CreateNull());
    else
        out_add_u64(object, "repair_s", seconds);
    out_add(object, "blocked", repair_blocked_json(blocked));
    out_add_u64(object, "grace_s", whatif->grace_s);
    out_add_u64(object, "servers_left", whatif->servers_left);
    out_add_u64(object, "free", whatif->free_bytes);
    cJSON *chunks = out_add_array(object, "examples");
    for (size_t i = 0; i < whatif->example_count; i++) {
        const struct gfs_whatif_chunk *example = &whatif->examples[i];
        cJSON *chunk = out_append_object(chunks);
        out_add_id(chunk, "handle", example->chunk.handle);
        out_add_text(chunk, "path", example->chunk.path);
        out_add_text(chunk, "would_be", whatif_class(example));
        out_add_text(chunk, "code", gfs_checked_code(&example->chunk));
        out_add_u64(chunk, "goal", example->chunk.goal);
        out_add_u64(chunk, "good", example->chunk.good);
        out_add_u64(chunk, "left", example->left);
    }
    out_json(object);
}

static void whatif_repair_human(const struct gfs_whatif *whatif, const struct gfs_blocked *blocked)
{
    uint64_t seconds = whatif_seconds(whatif, blocked);
    printf("repair: %s to copy, to %s with %s free", OUT_SIZE(whatif->copy_bytes),
           OUT_COUNT(whatif->servers_left, "chunkserver"), OUT_SIZE(whatif->free_bytes));
    if (whatif->copy_bytes > whatif->free_bytes)
        printf(": TOO LITTLE");
    if (blocked->chunks > 0)
        printf("\nblocked: %s: %s\n", OUT_COUNT(blocked->chunks, "chunk"),
               OUT_SAFE(blocked->advice));
    else if (seconds == UINT64_MAX)
        puts(whatif->servers_left == 0 ? "" : "; no limit on its rate is set");
    else if (seconds > 0)
        printf("; about %" PRIu64 " s at %s/s, after %u s of waiting\n", seconds,
               OUT_SIZE(whatif->rate_bytes), whatif->grace_s);
    else
        putchar('\n');
}

static void whatif_human(const struct ctl *ctl, const struct gfs_whatif *whatif,
                         const struct gfs_blocked *blocked)
{
    printf("were down:");
    for (size_t i = 0; i < whatif->server_count; i++)
        printf(" %s%s", OUT_SAFE(whatif->servers[i].addr),
               whatif->servers[i].state == GFS_REPLICA_OK ? "" : " (is down already)");
    printf("\n%" PRIu64 " of %s would have fewer replicas: %" PRIu64 " lost, %" PRIu64
           " unavailable for writing, %" PRIu64 " with one copy left\n",
           whatif->affected, OUT_COUNT(whatif->chunks, "chunk"), whatif->lost, whatif->unavailable,
           whatif->endangered);
    whatif_repair_human(whatif, blocked);
    for (size_t i = 0; i < whatif->example_count; i++) {
        const struct gfs_whatif_chunk *example = &whatif->examples[i];
        printf("  %-11s %016" PRIx64 " %u of %u %sleft ", whatif_class(example),
               example->chunk.handle, example->left, example->chunk.goal,
               codes_of(&example->chunk).data > 0 ? "parts " : "");
        out_name_line(ctl, *example->chunk.path ? example->chunk.path
                                                : "(in the trash, or shared by snapshots)");
    }
    uint64_t at_least = whatif->lost + max_u64(whatif->unavailable, whatif->endangered);
    if (at_least > whatif->example_count) {
        printf("  and at least %" PRIu64 " more\n", at_least - whatif->example_count);
    }
}

static enum ctl_exit whatif_check(struct ctl *ctl)
{
    return ctl_has(ctl, CTL_OPTION_DOWN)
               ? CTL_OK
               : ctl_usage(ctl, "name the servers with --down SERVER|host:NAME|rack:NAME");
}

static enum ctl_exit whatif_run(struct ctl *ctl)
{
    struct gfs_whatif whatif;
    struct gfs_blocked blocked;
    enum gfs_err err =
        gfs_whatif_blocked(ctl->fs, ctl->down, ctl->down_count, &whatif, &blocked, sizeof(blocked));
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, "see gfsctl servers");
    if (ctl->json)
        whatif_json(&whatif, &blocked);
    else
        whatif_human(ctl, &whatif, &blocked);
    gfs_whatif_release(&whatif);
    return CTL_OK;
}

COMMAND("whatif", "--down SERVER|host:NAME|rack:NAME [--down ...]",
        "predict what happens if servers go down",
        "Shows which chunks would be lost, could not be written, or would have one copy left, and "
        "how long their repair would take, or what would block it. Nothing is changed.",
        "gfsctl whatif --down host:10.0.0.2\n"
        "gfsctl whatif --down 10.0.0.2:7401\n"
        "gfsctl whatif --down rack:r1 --down 7c9e",
        (CTL_WITH(DOWN)), 0, 0, whatif_check, whatif_run, MONITOR, 10);
