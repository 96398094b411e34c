/*
 * top: current load, as rates between two samples of the master's counters. Without --once it draws
 * anew each second until interrupted.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/users/users.h"
#include "cluster.h"

#define TOP_PERIOD_MS   1000
#define TOP_SERVER_ROWS 24u
#define TOP_ROWS_MAX    15u
#define TOP_TENANTS_MAX 8U /* of each kind */
#define TOP_CLEAR       "\x1b[H\x1b[2J"

struct top_rate {
    const char *name; /* of an operation; the address of a client */
    uint64_t count;   /* in all */
    double per_s;
    double busy; /* share of the master's loop, 0 to 1 */
};

static double top_span_s(const struct gfs_top *before, const struct gfs_top *now)
{
    uint64_t span_ms =
        now->uptime_ms > before->uptime_ms ? now->uptime_ms - before->uptime_ms : now->uptime_ms;
    return span_ms > 0 ? (double)span_ms / 1000 : 1;
}

/* A counter that went down means that the master restarted. */
static uint64_t top_more(uint64_t before, uint64_t now)
{
    return now >= before ? now - before : now;
}

static struct top_rate top_op_rate(const struct gfs_top *before, const struct gfs_top *now,
                                   size_t i)
{
    const struct gfs_op_load *op = &now->ops[i], *old = NULL;
    double span_s = top_span_s(before, now);
    for (size_t k = 0; k < before->op_count && !old; k++)
        if (!strcmp(before->ops[k].name, op->name))
            old = &before->ops[k];
    return (struct top_rate){
        .name = op->name,
        .count = op->count,
        .per_s = (double)top_more(old ? old->count : 0, op->count) / span_s,
        .busy = (double)top_more(old ? old->busy_us : 0, op->busy_us) / 1e6 / span_s,
    };
}

static struct top_rate top_client_rate(const struct gfs_top *before, const struct gfs_top *now,
                                       size_t i)
{
    const struct gfs_client_load *client = &now->clients[i];
    uint64_t old = 0;
    for (size_t k = 0; k < before->client_count; k++)
        if (!strcmp(before->clients[k].id, client->id))
            old = before->clients[k].count;
    return (struct top_rate){
        .name = client->addr,
        .count = client->count,
        .per_s = (double)top_more(old, client->count) / top_span_s(before, now),
    };
}

static int top_compare(const void *a, const void *b)
{
    const struct top_rate *one = a, *other = b;
    if (one->per_s != other->per_s)
        return one->per_s < other->per_s ? 1 : -1;
    return one->count < other->count ? 1 : one->count > other->count ? -1 : 0;
}

/* The busiest first. */
static struct top_rate *
top_rates(const struct gfs_top *before, const struct gfs_top *now, size_t count,
          struct top_rate (*rate)(const struct gfs_top *, const struct gfs_top *, size_t))
{
    struct top_rate *rates = ctl_alloc((count + 1) * sizeof *rates);
    for (size_t i = 0; i < count; i++)
        rates[i] = rate(before, now, i);
    qsort(rates, count, sizeof *rates, top_compare);
    return rates;
}

static double top_busy(const struct gfs_top *before, const struct gfs_top *now)
{
    return (double)top_more(before->busy_us, now->busy_us) / 1e6 / top_span_s(before, now);
}

/* ---- JSON ---- */

static void top_add_number(cJSON *object, const char *key, double value)
{
    out_add(object, key, cJSON_CreateNumber(value));
}

static cJSON *top_rates_json(const struct top_rate *rates, size_t count, const char *name,
                             bool with_busy)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < count; i++) {
        cJSON *object = out_append_object(array);
        out_add_text(object, name, rates[i].name);
        out_add_u64(object, "count", rates[i].count);
        top_add_number(object, "per_s", rates[i].per_s);
        if (with_busy)
            top_add_number(object, "busy", rates[i].busy);
    }
    return array;
}

static cJSON *top_servers_json(const struct gfs_top *now)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < now->server_count; i++) {
        const struct gfs_server_load *server = &now->servers[i];
        cJSON *object = out_append_object(array);
        out_add_text(object, "id", server->id);
        out_add_text(object, "addr", server->addr);
        out_add_text(object, "rack", server->rack);
        out_add_text(object, "state", server->state);
        out_add_u64(object, "capacity", server->capacity_bytes);
        out_add_u64(object, "used", server->used_bytes);
        out_add_u64(object, "chunks", server->chunks);
        out_add_u64(object, "requests", server->requests);
        out_add_u64(object, "heartbeat_age_ms", server->heartbeat_age_ms);
    }
    return array;
}

static cJSON *top_json(const struct gfs_top *before, const struct gfs_top *now)
{
    struct top_rate *ops = top_rates(before, now, now->op_count, top_op_rate);
    struct top_rate *clients = top_rates(before, now, now->client_count, top_client_rate);
    cJSON *object = out_object();
    out_add_u64(object, "uptime_ms", now->uptime_ms);
    top_add_number(object, "busy", top_busy(before, now));
    out_add_u64(object, "waiting", now->waiting);
    out_add_u64(object, "leases", now->leases);
    out_add_u64(object, "journal_commits", now->journal_commits);
    out_add_u64(object, "journal_bytes", now->journal_bytes);
    out_add_u64(object, "under_replicated_chunks", now->under_replicated_chunks);
    out_add_u64(object, "lost_chunks", now->lost_chunks);
    out_add(object, "operations", top_rates_json(ops, now->op_count, "name", true));
    out_add(object, "servers", top_servers_json(now));
    out_add(object, "clients", top_rates_json(clients, now->client_count, "addr", false));
    free(ops);
    free(clients);
    return object;
}

/* ---- for people ---- */

static void top_servers_human(const struct gfs_top *now)
{
    printf("\n%-22s %-12s %10s %11s %11s %8s  %s\n", "SERVER", "STATE", "REQUESTS", "USED",
           "CAPACITY", "CHUNKS", "RACK");
    for (size_t i = 0; i < now->server_count; i++) {
        const struct gfs_server_load *server = &now->servers[i];
        if (i == TOP_SERVER_ROWS) {
            puts("and more with no higher load; gfsctl servers lists all");
            break;
        }
        if (!server->up) {
            printf("%-22s %-12s %10s %11s %11s %8s  %s\n", OUT_SAFE(server->addr),
                   OUT_SAFE(server->state), "-", "-", "-", "-", OUT_SAFE(server->rack));
            continue;
        }
        printf("%-22s %-12s %10u %11s %11s %8" PRIu64 "  %s\n", OUT_SAFE(server->addr),
               OUT_SAFE(server->state), server->requests, OUT_SIZE(server->used_bytes),
               OUT_SIZE(server->capacity_bytes), server->chunks, OUT_SAFE(server->rack));
    }
}

static void top_human(const struct gfs_top *before, const struct gfs_top *now)
{
    struct top_rate *ops = top_rates(before, now, now->op_count, top_op_rate);
    struct top_rate *clients = top_rates(before, now, now->client_count, top_client_rate);
    printf("master up %" PRIu64 " s, %.1f %% busy; %s waiting, %s; chunks: %" PRIu64
           " under-replicated, %" PRIu64 " lost\n",
           now->uptime_ms / 1000, 100 * top_busy(before, now), OUT_COUNT(now->waiting, "request"),
           OUT_COUNT(now->leases, "lease"), now->under_replicated_chunks, now->lost_chunks);
    top_servers_human(now);
    printf("\n%-22s %12s %12s %8s\n", "OPERATION", "PER SECOND", "TOTAL", "BUSY");
    for (size_t i = 0; i < now->op_count && i < TOP_ROWS_MAX; i++)
        printf("%-22s %12.1f %12" PRIu64 " %6.1f %%\n", OUT_SAFE(ops[i].name), ops[i].per_s,
               ops[i].count, 100 * ops[i].busy);
    printf("\n%-22s %12s %12s\n", "CLIENT", "PER SECOND", "TOTAL");
    for (size_t i = 0; i < now->client_count && i < TOP_ROWS_MAX; i++)
        printf("%-22s %12.1f %12" PRIu64 "\n", OUT_SAFE(clients[i].name), clients[i].per_s,
               clients[i].count);
    free(ops);
    free(clients);
}

/* ---- the command ---- */

static enum ctl_exit top_show(struct ctl *ctl, const struct gfs_top *before,
                              const struct gfs_top *now)
{
    enum gfs_err err;
    if (ctl->json) {
        cJSON *object = top_json(before, now);
        err = tenants_add_busiest(ctl, object);
        out_json(object);
    } else {
        if (ctl->out_is_terminal && !ctl_has(ctl, CTL_OPTION_ONCE))
            fputs(TOP_CLEAR, stdout);
        top_human(before, now);
        err = tenants_print_busiest(ctl, TOP_TENANTS_MAX);
    }
    return err == GFS_OK ? out_finish(ctl) : ctl_fail_gfs(ctl, err, NULL);
}

static enum ctl_exit top_run(struct ctl *ctl)
{
    struct gfs_top *before = NULL, *now = NULL;
    enum gfs_err err = gfs_top(ctl->fs, &before);
    enum ctl_exit result = CTL_OK;
    bool again = err == GFS_OK;
    while (again && result == CTL_OK) {
        out_pause(TOP_PERIOD_MS);
        err = gfs_top(ctl->fs, &now);
        if (err != GFS_OK)
            break;
        result = top_show(ctl, before, now);
        gfs_free(before);
        before = now;
        again = !ctl_has(ctl, CTL_OPTION_ONCE);
    }
    gfs_free(before);
    return err == GFS_OK ? result : ctl_fail_gfs(ctl, err, NULL);
}

COMMAND("top", "[--once]",
        "show the current load by server, operation, client, user, key and bucket",
        "Rates are those of the last second, and for users, access keys and buckets of the last "
        "five. BUSY is the share of the master's metadata thread that an operation uses. Refreshed "
        "every second until interrupted.",
        "gfsctl top\n"
        "gfsctl --json top --once | jq '.operations[0]'",
        (CTL_WITH(ONCE)), 0, 0, ctl_no_check, top_run, MONITOR, 4);
