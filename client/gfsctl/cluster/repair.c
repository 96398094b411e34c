/* repair: the status of re-replication. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "codes.h"

#define COPY_ROWS_MAX 32U

static void repair_class_json(cJSON *array, const struct gfs_repair_class *from)
{
    cJSON *object = out_append_object(array);
    out_add(object, "class", cJSON_CreateString(from->name));
    out_add_u64(object, "chunks", from->chunks);
    out_add_u64(object, "bytes", from->bytes);
    out_add_u64(object, "queued", from->queued);
    out_add_u64(object, "blocked", from->blocked);
}

static void repair_copy_json(cJSON *array, const struct gfs_repair_copy *from)
{
    cJSON *object = out_append_object(array);
    out_add_id(object, "handle", from->handle);
    out_add_text(object, "path", from->path);
    out_add_text(object, "from", from->from);
    out_add_text(object, "to", from->to);
    out_add_text(object, "class", from->why);
    out_add_text(object, "state", from->state);
    out_add_u64(object, "bytes", from->bytes);
    out_add_u64(object, "chunk_bytes", from->chunk_bytes);
    out_add_u64(object, "blocks_done", from->blocks_done);
    out_add_u64(object, "blocks", from->blocks_total);
    out_add_u64(object, "age_ms", from->age_ms);
}

cJSON *repair_blocked_json(const struct gfs_blocked *blocked)
{
    if (blocked->chunks == 0) {
        return cJSON_CreateNull();
    }
    cJSON *object = out_object();
    out_add_u64(object, "chunks", blocked->chunks);
    out_add_u64(object, "bytes", blocked->bytes);
    out_add_text(object, "reason", blocked->reason);
    out_add_text(object, "advice", blocked->advice);
    return object;
}

static void repair_json(const struct gfs_repair *repair, const struct gfs_blocked *blocked,
                        const char *limit, const struct gfs_coding *coding)
{
    cJSON *object = out_object();
    cJSON *classes = out_add_array(object, "classes");
    cJSON *copies = out_add_array(object, "copies");
    for (size_t i = 0; i < repair->class_count; i++)
        repair_class_json(classes, &repair->classes[i]);
    for (size_t i = 0; i < repair->copy_count; i++)
        repair_copy_json(copies, &repair->copies[i]);
    out_add_u64(object, "awaited", repair->awaited);
    out_add_u64(object, "lost", repair->lost);
    out_add_u64(object, "rate", repair->rate);
    out_add_text(object, "limited_by", limit);
    out_add_u64(object, "left_bytes", repair->left_bytes);
    out_add_u64(object, "left_chunks", repair->left_chunks);
    if (repair->eta_known)
        out_add_u64(object, "eta_s", repair->eta_s);
    else
        out_add(object, "eta_s", cJSON_CreateNull());
    out_add(object, "blocked", repair_blocked_json(blocked));
    out_add_u64(object, "copies_done", repair->copies_done);
    out_add_u64(object, "copies_failed", repair->copies_failed);
    out_add_u64(object, "copies_dropped", repair->copies_dropped);
    out_add_u64(object, "superfluous_removed", repair->superfluous_removed);
    out_add_u64(object, "bytes_copied", repair->bytes_copied);
    out_add_u64(object, "source_rate", repair->source_rate);
    out_add_u64(object, "target_rate", repair->target_rate);
    out_add_u64(object, "cluster_rate", repair->cluster_rate);
    out_add(object, "coding", codes_json(coding));
    out_json(object);
}

/* "3 min 20 s" */
static void repair_span(uint64_t seconds, char ret_text[48])
{
    if (seconds < 60)
        snprintf(ret_text, 48, "%" PRIu64 " s", seconds);
    else if (seconds < 3600)
        snprintf(ret_text, 48, "%" PRIu64 " min %" PRIu64 " s", seconds / 60, seconds % 60);
    else
        snprintf(ret_text, 48, "%" PRIu64 " h %" PRIu64 " min", seconds / 3600, seconds / 60 % 60);
}

static void repair_left_human(const struct gfs_repair *repair, const struct gfs_blocked *blocked)
{
    char span[48] = "unknown";
    if (repair->left_chunks == 0) {
        printf("left     nothing to copy\n");
        return;
    }
    if (blocked->chunks > 0) {
        printf("left     %s, %s, at %s a second; %s blocked\n",
               OUT_COUNT(repair->left_chunks, "chunk"), OUT_SIZE(repair->left_bytes),
               OUT_SIZE(repair->rate), blocked->chunks < repair->left_chunks ? "partly" : "all");
        printf("blocked  %s: %s\n", OUT_COUNT(blocked->chunks, "chunk"), OUT_SAFE(blocked->advice));
        return;
    }
    if (repair->eta_known)
        repair_span(repair->eta_s, span);
    printf("left     %s, %s, at %s a second; time left: %s\n",
           OUT_COUNT(repair->left_chunks, "chunk"), OUT_SIZE(repair->left_bytes),
           OUT_SIZE(repair->rate), span);
}

static const char *repair_limit_text(const char *limit)
{
    static const char *const texts[][2] = {
        {"hardware", "the speed of disks and network"},
        {"clients", "the clients' latency"},
        {"balancing", "the fixed rate of balancing"},
        {"old_servers", "the fixed rate for chunkservers of an older release"},
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (strcmp(limit, texts[i][0]) == 0) {
            return texts[i][1];
        }
    }
    return limit;
}

static void repair_copy_human(const struct ctl *ctl, const struct gfs_repair_copy *copy)
{
    printf("%016" PRIx64 " %-9s %-10s ", copy->handle, OUT_SAFE(copy->state), OUT_SAFE(copy->why));
    if (copy->from[0] != '\0')
        printf("%s -> ", OUT_SAFE(copy->from));
    printf("%s  %s of %s  ", OUT_SAFE(copy->to), OUT_SIZE(copy->bytes),
           OUT_SIZE(copy->chunk_bytes));
    out_name_line(ctl, copy->path);
}

static void repair_human(const struct ctl *ctl, const struct gfs_repair *repair,
                         const struct gfs_blocked *blocked, const char *limit,
                         const struct gfs_coding *coding)
{
    repair_left_human(repair, blocked);
    if (limit[0] != '\0') {
        printf("rate     limited by %s\n", OUT_SAFE(repair_limit_text(limit)));
    }
    printf("done     %s, %s; %" PRIu64 " failed, %" PRIu64 " cancelled; %s removed\n",
           OUT_COUNT(repair->copies_done, "copy"), OUT_SIZE(repair->bytes_copied),
           repair->copies_failed, repair->copies_dropped,
           OUT_COUNT(repair->superfluous_removed, "superfluous replica"));
    printf("waiting  %s, in the grace period after a server failure or the master's start; %s "
           "without a good replica\n",
           OUT_COUNT(repair->awaited, "chunk"), OUT_COUNT(repair->lost, "chunk"));
    if (coding->left_chunks + coding->running + coding->done_chunks + coding->failed > 0) {
        codes_print_conversion(coding);
    }
    printf("\n%-10s %10s %11s %10s %10s\n", "CLASS", "CHUNKS", "TO COPY", "QUEUED", "BLOCKED");
    for (size_t i = 0; i < repair->class_count; i++) {
        const struct gfs_repair_class *cls = &repair->classes[i];
        printf("%-10s %10" PRIu64 " %11s %10" PRIu64 " %10" PRIu64 "\n", OUT_SAFE(cls->name),
               cls->chunks, OUT_SIZE(cls->bytes), cls->queued, cls->blocked);
    }
    if (repair->copy_count > 0)
        putchar('\n');
    for (size_t i = 0; i < repair->copy_count; i++) {
        if (i == COPY_ROWS_MAX) {
            puts("and more copies; --json lists up to 256");
            break;
        }
        repair_copy_human(ctl, &repair->copies[i]);
    }
}

static enum ctl_exit repair_run(struct ctl *ctl)
{
    struct gfs_repair *repair;
    struct gfs_blocked blocked;
    struct gfs_repair_limit limit;
    struct gfs_statfs statfs;
    struct gfs_coding coding;
    enum gfs_err err = gfs_statfs_coding(ctl->fs, &statfs, &coding, sizeof(coding));
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    err =
        gfs_repair_status_limit(ctl->fs, &repair, &blocked, sizeof(blocked), &limit, sizeof(limit));
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    admin_warn_of_journal(ctl);
    if (ctl->json)
        repair_json(repair, &blocked, limit.name, &coding);
    else
        repair_human(ctl, repair, &blocked, limit.name, &coding);
    gfs_free(repair);
    return CTL_OK;
}

COMMAND("repair", "", "show the progress of repair and conversion",
        "Repair is automatic: lost replicas are copied again and superfluous ones are deleted. "
        "CLASS is the reason, most urgent first: last_copy (one good replica left), two_copies, "
        "below_goal, drain (its server is being drained), spread (on too few racks or machines, or "
        "not on servers with its label), hot (an extra replica for many readers), balance, "
        "surplus. BLOCKED counts chunks for which no chunkserver can send or receive a copy now. "
        "If no server can take some of the copies, the cause and its remedy are shown instead of "
        "the time left. While copies run, the line \"rate\" names what limits them: the hardware, "
        "the clients' latency, or an option. A part of a coded chunk counts as a chunk; last_copy "
        "then means that no part is spare.",
        "gfsctl repair\n"
        "gfsctl --json repair | jq .eta_s",
        (0), 0, 0, ctl_no_check, repair_run, MONITOR, 6);
