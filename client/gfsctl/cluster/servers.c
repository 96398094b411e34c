/* servers: listing and managing chunkservers: drain, maintenance, forget. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "common/base/base.h"
#include "gfs_upgrade.h"
#include "hosts.h"
#include "outage.h"

#define SERVERS_POLL_US 200000

/* ---- the list ------------------------------------------------------------------------------ */

static const char *servers_duty(const struct gfs_server_info *server)
{
    switch (server->duty) {
    case GFS_SERVER_DRAINING:
        return "draining";
    case GFS_SERVER_MAINTENANCE:
        return "maintenance";
    default:
        return "in service";
    }
}

static cJSON *servers_drain_json(const struct gfs_drain_info *drain)
{
    cJSON *object = out_object();
    out_add(object, "drained", cJSON_CreateBool(drain->drained));
    out_add_u64(object, "chunks", drain->chunks);
    out_add_u64(object, "bytes", drain->bytes);
    out_add_u64(object, "open_chunks", drain->open_chunks);
    out_add_u64(object, "blocked_chunks", drain->blocked_chunks);
    if (drain->eta_ms != UINT64_MAX)
        out_add_u64(object, "eta_ms", drain->eta_ms);
    return object;
}

static void servers_json(struct out_list *list, const struct gfs_server_info *server,
                         const char *host, const char *version)
{
    cJSON *object = out_object();
    out_add(object, "id", cJSON_CreateString(server->id));
    out_add_text(object, "addr", server->addr);
    out_add_text(object, "host", host);
    out_add_text(object, "version", version);
    out_add_text(object, "rack", server->rack);
    out_add_text(object, "labels", server->labels);
    out_add_text(object, "data_log", server->data_log);
    out_add(object, "state", cJSON_CreateString(server->up ? "up" : "down"));
    out_add(object, "duty", cJSON_CreateString(servers_duty(server)));
    out_add_u64(object, "maintenance_left_ms", server->maintenance_left_ms);
    out_add_u64(object, "capacity", server->capacity_bytes);
    out_add_u64(object, "used", server->used_bytes);
    out_add_u64(object, "chunks", server->chunks);
    out_add(object, "read_only", cJSON_CreateBool(server->read_only));
    out_add(object, "hangs", cJSON_CreateBool(server->hangs));
    out_add_text(object, "failing", server->failing);
    out_add(object, "slow", cJSON_CreateBool(server->slow));
    out_add_u64(object, "read_us", server->read_us);
    out_add_u64(object, "commit_us", server->commit_us);
    out_add_u64(object, "heartbeat_age_ms", server->heartbeat_age_ms);
    if (server->duty == GFS_SERVER_DRAINING && server->drain.counted)
        out_add(object, "drain", servers_drain_json(&server->drain));
    out_add_text(object, "why", server->why);
    out_list_add(list, object);
}

/* The most important state, in a word or two. `why` has the details. */
static const char *servers_state(const struct gfs_server_info *server)
{
    bool drains = server->duty == GFS_SERVER_DRAINING;
    bool maintained = server->duty == GFS_SERVER_MAINTENANCE;
    if (!server->up)
        return drains ? "down, draining" : maintained ? "down, maint." : "down";
    if (server->hangs || *server->failing)
        return "failing: disk";
    if (drains)
        return server->drain.drained ? "drained" : "draining";
    return maintained ? "maintenance" : server->slow ? "slow" : server->read_only ? "full" : "up";
}

static void servers_human(const struct ctl *ctl, const struct gfs_server_info *server,
                          const char *host, int host_width)
{
    char capacity[OUT_SIZE_TEXT_BYTES] = "-", used[OUT_SIZE_TEXT_BYTES] = "-", chunks[24] = "-";
    if (server->up) {
        out_size(server->capacity_bytes, capacity);
        out_size(server->used_bytes, used);
        snprintf(chunks, sizeof(chunks), "%" PRIu64, server->chunks);
    }
    printf("%s %-21s %-14s %11s %11s %8s %-7s ", server->id, OUT_SAFE(server->addr),
           servers_state(server), used, capacity, chunks,
           *server->data_log ? OUT_SAFE(server->data_log) : "-");
    host = *host ? host : "-";
    out_name(ctl, host);
    printf("%*s ", host_width - (int)strlen(host), "");
    out_name(ctl, server->rack);
    if (*server->labels)
        printf(" [%s]", OUT_SAFE(server->labels));
    putchar('\n');
    if (*server->why) {
        printf("  ");
        out_name_line(ctl, server->why);
    }
}

static enum ctl_exit servers_warn(struct ctl *ctl)
{
    char *text, *rest;
    enum gfs_err err = gfs_server_warnings(ctl->fs, &text);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    fflush(stdout);
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        fprintf(stderr, "gfsctl: warning: %s\n", OUT_SAFE(line));
    gfs_free(text);
    connect_warn_of_end(ctl);
    return CTL_OK;
}

/* All servers, and their machines. */
struct listing {
    struct gfs_server_info *servers;
    gfs_version_text *versions;
    size_t count;
    struct hosts hosts;
};

static void listing_release(struct listing *listing)
{
    gfs_free(listing->servers);
    hosts_release(&listing->hosts);
}

static enum gfs_err listing_load(const struct ctl *ctl, struct listing *ret_listing)
{
    *ret_listing = (struct listing){0};
    enum gfs_err err = gfs_servers_with_versions(ctl->fs, &ret_listing->servers,
                                                 &ret_listing->versions, &ret_listing->count);
    err = err == GFS_OK ? hosts_load(ctl->fs, &ret_listing->hosts) : err;
    if (err != GFS_OK) {
        listing_release(ret_listing);
    }
    return err;
}

static const char *listing_host(const struct listing *listing, size_t i)
{
    return hosts_of_server(&listing->hosts, listing->servers[i].id);
}

/* The machine or rack that the command names; NULL: it names one server. */
static const char *group_of(const struct ctl *ctl)
{
    const char *rack = rack_of_argument(ctl->args[0]);
    return rack != NULL ? rack : machine_of_argument(ctl->args[0]);
}

static bool is_in_group(const struct ctl *ctl, const struct listing *all, size_t index)
{
    const struct gfs_server_info *server = &all->servers[index];
    return rack_of_argument(ctl->args[0]) != NULL
               ? strcmp(server->rack, group_of(ctl)) == 0
               : machine_is_called(listing_host(all, index), server->addr, group_of(ctl));
}

static bool is_listed(const struct ctl *ctl, const struct listing *all, size_t index)
{
    const struct gfs_server_info *server = &all->servers[index];
    bool has_problem = strcmp(servers_state(server), "up") != 0 || server->why[0] != '\0';
    return (has_problem || !ctl_has(ctl, CTL_OPTION_PROBLEMS)) &&
           (ctl->arg_count == 0 || is_in_group(ctl, all, index));
}

static enum ctl_exit servers_check_list(struct ctl *ctl)
{
    if (ctl->arg_count > 0 && group_of(ctl) == NULL) {
        return ctl_usage(ctl, "invalid filter '%s'; use host:NAME or rack:NAME", ctl->args[0]);
    }
    return CTL_OK;
}

static enum ctl_exit servers_list(struct ctl *ctl)
{
    struct listing all;
    struct out_list list = {0};
    enum gfs_err err = listing_load(ctl, &all);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    int host_width = (int)strlen("HOST");
    bool matches = ctl->arg_count == 0;
    for (size_t i = 0; i < all.count; i++) {
        int width = (int)strlen(listing_host(&all, i));
        host_width = width > host_width ? width : host_width;
        matches = matches || is_in_group(ctl, &all, i);
    }
    if (!matches) { /* a mistyped rack must not look like one without problems */
        listing_release(&all);
        return ctl_fail(ctl, "no chunkserver matches %s; see gfsctl servers", ctl->args[0]);
    }
    if (!ctl->json)
        printf("%-36s %-21s %-14s %11s %11s %8s %-7s %-*s %s\n", "ID", "ADDRESS", "STATE", "USED",
               "CAPACITY", "CHUNKS", "MEDIUM", host_width, "HOST", "RACK [LABELS]");
    for (size_t i = 0; i < all.count; i++) {
        if (!is_listed(ctl, &all, i)) {
            continue;
        }
        if (ctl->json)
            servers_json(&list, &all.servers[i], listing_host(&all, i), all.versions[i]);
        else
            servers_human(ctl, &all.servers[i], listing_host(&all, i), host_width);
    }
    if (ctl->json)
        out_list_end(&list);
    listing_release(&all);
    return ctl->json ? CTL_OK : servers_warn(ctl);
}

COMMAND("servers", "[--problems] [host:NAME|rack:NAME]", "list the chunkservers",
        "Includes servers that are down, until they are forgotten. If a server has a problem, the "
        "line below it says which. The operand limits the list to one machine or rack.",
        "gfsctl servers\n"
        "gfsctl servers --problems",
        (CTL_WITH(PROBLEMS)), 0, 1, servers_check_list, servers_list, MONITOR, 3);

/* ---- duties -------------------------------------------------------------------------------- */

/* Lists the machine's servers with their state, which differs for those that were skipped. */
static enum ctl_exit servers_host_done(const struct ctl *ctl, const char *host, const char *what)
{
    struct listing all;
    enum gfs_err err = listing_load(ctl, &all);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    cJSON *object = out_object(), *servers = out_array();
    for (size_t i = 0; i < all.count; i++) {
        const struct gfs_server_info *server = &all.servers[i];
        if (!is_in_group(ctl, &all, i)) {
            continue;
        }
        const char *state = server->drain.drained                    ? "drained"
                            : server->duty == GFS_SERVER_MAINTENANCE ? "in maintenance"
                                                                     : servers_duty(server);
        cJSON *entry = out_append_object(servers);
        out_add_text(entry, "id", server->id);
        out_add_text(entry, "addr", server->addr);
        out_add_text(entry, "done", state);
        if (!ctl->json) {
            printf("%s at %s: %s\n", server->id, OUT_SAFE(server->addr), state);
        }
    }
    out_add_text(object, rack_of_argument(ctl->args[0]) != NULL ? "rack" : "host", host);
    out_add_text(object, "done", what);
    out_add(object, "servers", servers);
    if (ctl->json) {
        out_json(object);
    } else {
        cJSON_Delete(object);
    }
    listing_release(&all);
    return CTL_OK;
}

/* What was done to which server, or why it was not. */
static enum ctl_exit servers_done(const struct ctl *ctl, enum gfs_err err,
                                  const struct gfs_server_ref *ref, const char *what)
{
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    const char *host = group_of(ctl);
    if (host != NULL) {
        return servers_host_done(ctl, host, what);
    }
    if (ctl->json) {
        cJSON *object = out_object();
        out_add(object, "id", cJSON_CreateString(ref->id));
        out_add_text(object, "addr", ref->addr);
        out_add(object, "done", cJSON_CreateString(what));
        out_json(object);
    } else {
        printf("%s at %s: %s\n", ref->id, *ref->addr ? OUT_SAFE(ref->addr) : "?", what);
    }
    return CTL_OK;
}

static void add_drain(struct gfs_server_info *sum, const struct gfs_server_info *server)
{
    struct gfs_drain_info *drain = &sum->drain;
    bool stuck = server->drain.blocked_chunks > 0 || (!server->up && !server->drain.drained);
    if (stuck && sum->why[0] == '\0') {
        memcpy(sum->addr, server->addr, sizeof(sum->addr));
        memcpy(sum->why, server->why, sizeof(sum->why));
        sum->up = server->up;
    }
    sum->duty = server->duty != GFS_SERVER_DRAINING ? server->duty : sum->duty;
    drain->counted = drain->counted && server->drain.counted;
    drain->drained = drain->drained && server->drain.drained;
    drain->chunks += server->drain.chunks;
    drain->bytes += server->drain.bytes;
    drain->blocked_chunks += server->drain.blocked_chunks;
    drain->eta_ms = server->drain.eta_ms > drain->eta_ms ? server->drain.eta_ms : drain->eta_ms;
}

/* Sums up the drain of the server or machine that the command names. False: it is not in the list
 * any more, or the call failed. */
static bool servers_find(const struct ctl *ctl, const struct gfs_server_ref *ref,
                         struct gfs_server_info *ret_sum, enum gfs_err *ret_err)
{
    const char *host = group_of(ctl);
    struct listing all;
    bool found = false;
    *ret_err = listing_load(ctl, &all);
    if (*ret_err != GFS_OK) {
        return false;
    }
    *ret_sum = (struct gfs_server_info){
        .up = true,
        .duty = GFS_SERVER_DRAINING,
        .drain = {.counted = true, .drained = true},
    };
    snprintf(ret_sum->addr, sizeof(ret_sum->addr), "%s", host != NULL ? host : ref->addr);
    for (size_t i = 0; i < all.count; i++) {
        if (host != NULL ? is_in_group(ctl, &all, i) : strcmp(all.servers[i].id, ref->id) == 0) {
            add_drain(ret_sum, &all.servers[i]);
            found = true;
        }
    }
    listing_release(&all);
    return found;
}

/* On a terminal one line that is redrawn; else a line for each thing that is in the way. */
static void servers_progress(const struct ctl *ctl, const struct gfs_server_info *server,
                             char told[sizeof server->why])
{
    const struct gfs_drain_info *drain = &server->drain;
    char eta[48] = "";
    bool blocked = drain->blocked_chunks > 0 || !server->up;
    if (ctl->shows_progress && drain->counted && !blocked) {
        if (drain->eta_ms != UINT64_MAX)
            snprintf(eta, sizeof eta, ", about %" PRIu64 " s", drain->eta_ms / 1000 + 1);
        fprintf(stderr, "\r%s: %s left, %s%s\033[K", OUT_SAFE(server->addr),
                OUT_COUNT(drain->chunks, "chunk"), OUT_SIZE(drain->bytes), eta);
    } else if (blocked && strcmp(told, server->why)) {
        fprintf(stderr, "%s%s: %s\n", ctl->shows_progress ? "\r\033[K" : "", OUT_SAFE(server->addr),
                OUT_SAFE(server->why));
        snprintf(told, sizeof server->why, "%s", server->why);
    }
}

static enum ctl_exit servers_wait_drained(struct ctl *ctl, const struct gfs_server_ref *ref)
{
    struct gfs_server_info server;
    char told[sizeof server.why] = "";
    const char *name = group_of(ctl) != NULL ? ctl->args[0] : ref->addr;
    enum gfs_err err;
    while (servers_find(ctl, ref, &server, &err) && server.duty == GFS_SERVER_DRAINING) {
        if (server.drain.drained) {
            if (ctl->shows_progress)
                fputs("\r\033[K", stderr);
            return servers_done(ctl, GFS_OK, ref, "drained");
        }
        servers_progress(ctl, &server, told);
        usleep(SERVERS_POLL_US);
        if (interrupt_pending())
            return ctl_fail(ctl, "interrupted; the drain of %s continues", name);
    }
    return err != GFS_OK ? ctl_fail_gfs(ctl, err, NULL)
                         : ctl_fail(ctl, "%s: the drain was cancelled by another client", name);
}

static enum ctl_exit servers_drain(struct ctl *ctl)
{
    struct gfs_server_ref ref;
    enum gfs_err err = ctl_has(ctl, CTL_OPTION_LESS_SAFE)
                           ? gfs_drain_force(ctl->fs, ctl->args[0], &ref)
                           : gfs_drain(ctl->fs, ctl->args[0], &ref);
    if (err == GFS_OK && ctl_has(ctl, CTL_OPTION_WAIT)) {
        interrupt_install();
        return servers_wait_drained(ctl, &ref);
    }
    return servers_done(ctl, err, &ref, "draining");
}

COMMAND("drain", "[--wait] [--force] SERVER", "move every replica off a chunkserver",
        "The server gets no new chunks, and its replicas are copied to others. That continues over "
        "restarts, until it is undrained or forgotten. gfsctl servers shows what is left, how long "
        "it will take, and what blocks it. SERVER is an id, the unique beginning of an id, an "
        "address, or host:NAME or rack:NAME for all its chunkservers. A drain that would crowd "
        "files onto fewer machines or racks is refused unless --force is given.",
        "gfsctl drain 10.0.0.2:7401\n"
        "gfsctl drain host:10.0.0.2\n"
        "gfsctl drain --wait 7c9e6679",
        (CTL_WITH(WAIT), CTL_WITH(LESS_SAFE)), 1, 1, ctl_no_check, servers_drain, ADMINISTER, 2);

static enum ctl_exit servers_undrain(struct ctl *ctl)
{
    struct gfs_server_ref ref;
    enum gfs_err err = gfs_undrain(ctl->fs, ctl->args[0], &ref);
    return servers_done(ctl, err, &ref, "in service");
}

COMMAND("undrain", "SERVER", "return a drained chunkserver to service",
        "Replicas that were moved are not moved back.", "gfsctl undrain 10.0.0.2:7401", (0), 1, 1,
        ctl_no_check, servers_undrain, ADMINISTER, 3);

static enum ctl_exit servers_check_maintenance(struct ctl *ctl)
{
    bool has_for = ctl_has(ctl, CTL_OPTION_FOR), has_end = ctl_has(ctl, CTL_OPTION_END);
    if (has_for == has_end)
        return ctl_usage(ctl, "either --for TIME or --end is needed");
    return CTL_OK;
}

static enum health_outage outage_of(const struct ctl *ctl, const struct listing *all,
                                    const char *master)
{
    enum health_outage outage = HEALTH_OUTAGE_UNKNOWN;
    for (size_t i = 0; i < all->count; i++) {
        const struct gfs_server_info *server = &all->servers[i];
        if (addr_is_same_host(master, server->addr)) {
            enum health_outage own =
                is_in_group(ctl, all, i) ? HEALTH_OUTAGE_NEW : outage_of_duty(server);
            outage = own > outage ? own : outage;
        }
    }
    return outage;
}

/* The leader checks this too, and that decides between simultaneous commands. But it does not know
 * of a master that is up and unfit, and up to 0.5.0 it checks nothing. */
static enum ctl_exit servers_check_majority(const struct ctl *ctl)
{
    struct listing all;
    struct gfs_master *masters = NULL;
    struct health_majority majority = {0};
    size_t count = 0;
    enum gfs_err err = listing_load(ctl, &all);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    err = gfs_masters(ctl->fs, &masters, &count);
    for (size_t i = 0; i < count; i++) {
        health_majority_add(&majority, outage_of(ctl, &all, masters[i].addr),
                            strcmp(masters[i].state, "up") == 0);
    }
    gfs_free(masters);
    listing_release(&all);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (health_majority_is_lost(&majority)) {
        return ctl_fail(ctl, HEALTH_MAJORITY_REFUSAL, majority.left, majority.masters);
    }
    return CTL_OK;
}

static enum ctl_exit servers_maintenance(struct ctl *ctl)
{
    struct gfs_server_ref ref;
    if (ctl_has(ctl, CTL_OPTION_END)) {
        enum gfs_err err = gfs_end_maintenance(ctl->fs, ctl->args[0], &ref);
        return servers_done(ctl, err, &ref, "in service");
    }
    if (group_of(ctl) != NULL && !ctl_has(ctl, CTL_OPTION_MISSED) &&
        servers_check_majority(ctl) != CTL_OK) {
        return CTL_FAILED;
    }
    enum gfs_err err =
        gfs_maintenance(ctl->fs, ctl->args[0], ctl->for_ms, ctl_has(ctl, CTL_OPTION_MISSED), &ref);
    return servers_done(ctl, err, &ref, "in maintenance");
}

COMMAND("maintenance", "--for TIME|--end [--force] SERVER",
        "announce planned downtime of a chunkserver",
        "During that time the server gets no new chunks, and its replicas are not copied "
        "elsewhere. It ends by itself. If chunks would be left without a replica on a server that "
        "is up and not in maintenance, the command is refused, unless --force is given. host:NAME "
        "and rack:NAME mean all their chunkservers, except those that are being drained. "
        "They are also refused if the masters would lose their majority.",
        "gfsctl maintenance --for 30m host:10.0.0.2\n"
        "gfsctl maintenance --for 30m 10.0.0.2:7401\n"
        "gfsctl maintenance --end 10.0.0.2:7401",
        (CTL_WITH(FOR), CTL_WITH(END), CTL_WITH(MISSED)), 1, 1, servers_check_maintenance,
        servers_maintenance, ADMINISTER, 4);

static enum ctl_exit servers_forget(struct ctl *ctl)
{
    struct gfs_server_ref ref;
    enum gfs_err err = gfs_forget(ctl->fs, ctl->args[0], ctl_has(ctl, CTL_OPTION_MISSED), &ref);
    return servers_done(ctl, err, &ref, "forgotten");
}

COMMAND("forget", "[--force] SERVER", "remove a lost chunkserver from the list",
        "The server must be down. Its chunks are then re-replicated without further delay. If it "
        "holds the only known replica of a chunk, the command is refused unless --force is given. "
        "A forgotten server cannot register again unless it is started with --rejoin.",
        "gfsctl forget 7c9e6679", (CTL_WITH(MISSED)), 1, 1, ctl_no_check, servers_forget,
        ADMINISTER, 5);
