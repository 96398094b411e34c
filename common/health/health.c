#include "health.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <uthash.h>

#include "common/auth/auth.h"
#include "common/base/base.h"

#define NO_RACK          "default" /* of a chunkserver that was given none */
#define NAMED_MAX        3U        /* in the detail of one finding */
#define WEBHOOK_LATE_S   300U
#define DISK_AMPLE_BYTES (UINT64_C(10) << 30)

static const struct check {
    const char *name;
    enum health_level level;
    const char *text, *noun, *rest, *command;
} CHECKS[HEALTH_CHECKS] = {
#define CHECK(NAME, name, level, ...) {#name, HEALTH_##level, __VA_ARGS__},
#include "checks.tbl"
#undef CHECK
};

/* ---- findings ------------------------------------------------------------------------------ */

static void set(struct health *health, enum health_check check, uint64_t count, const char *detail)
{
    struct health_finding *finding = &health->findings[check];
    finding->count = count;
    snprintf(finding->detail, sizeof(finding->detail), "%s", count > 0 ? detail : "");
}

/* Counts one more, and names it if it is among the first. */
__attribute__((format(printf, 3, 4))) static void add(struct health *health,
                                                      enum health_check check, const char *fmt, ...)
{
    struct health_finding *finding = &health->findings[check];
    char text[sizeof(finding->detail) / NAMED_MAX - 8] = "...";
    if (++finding->count > NAMED_MAX + 1) {
        return;
    }
    if (finding->count <= NAMED_MAX) {
        va_list args;
        va_start(args, fmt);
        vsnprintf(text, sizeof(text), fmt, args);
        va_end(args);
    }
    size_t used = strlen(finding->detail);
    snprintf(finding->detail + used, sizeof(finding->detail) - used, "%s%s", used > 0 ? "; " : "",
             text);
}

/* The first advice stays. */
static void advise(struct health *health, enum health_check check, const char *command,
                   const char *argument)
{
    struct health_finding *finding = &health->findings[check];
    if (finding->command[0] == '\0') {
        snprintf(finding->command, sizeof(finding->command), "%s%s", command, argument);
    }
}

static void complete(const struct health_input *input, enum health_check id, struct health *health)
{
    const struct check *check = &CHECKS[id];
    struct health_finding *finding = &health->findings[id];
    finding->check = check->name;
    finding->level = check->level;
    if (finding->count == 0) {
        return;
    }
    char counted[48] = "";
    char total[32] = "";
    if (check->noun[0] != '\0') {
        snprintf(counted, sizeof(counted), "%" PRIu64 " %s%s", finding->count, check->noun,
                 finding->count == 1 ? "" : "s");
    }
    if (id == HEALTH_MASTER_DOWN && input->masters != NULL) {
        snprintf(total, sizeof(total), " of %zu", input->masters->n_masters);
    }
    snprintf(finding->summary, sizeof(finding->summary), "%s%s%s%s", check->text, counted, total,
             check->rest);
    if (id == HEALTH_MACHINE_DOWN && finding->count == 1) {
        char name[sizeof(finding->detail)];
        memcpy(name, finding->detail, sizeof(name));
        snprintf(finding->summary, sizeof(finding->summary), "%.100s is down", name);
        finding->detail[0] = '\0';
    }
    advise(health, id, check->command, "");
    if (check->level > health->level) {
        health->level = check->level;
    }
}

/* ---- checks -------------------------------------------------------------------------------- */

static void check_credential(const struct health_input *input, const char *role, const char *where,
                             int64_t until_s, bool renews, struct health *health)
{
    health->renewing += renews;
    if (until_s > 0 && !renews &&
        (health->first_expiry_s == 0 || until_s < health->first_expiry_s)) {
        health->first_expiry_s = until_s;
    }
    if (input->status == NULL || !health_is_expiring(until_s, renews, input->status->now_s)) {
        return;
    }
    int64_t left_s = until_s - input->status->now_s;
    add(health, HEALTH_CREDENTIAL_EXPIRING, "%s %s %s%s", role, where,
        left_s > 0 ? "in " : "has expired", left_s > 0 ? HEALTH_SPAN(left_s) : "");
}

static void check_masters(const struct health_input *input, struct health *health)
{
    for (size_t i = 0; input->masters != NULL && i < input->masters->n_masters; i++) {
        const Gfs__MasterInfo *master = input->masters->masters[i];
        const char *where = HEALTH_DAEMON(master->addr, health_machine_at(input, master->addr));
        if (strcmp(master->state, "up") != 0) {
            add(health, HEALTH_MASTER_DOWN, "%s (%s)", where, master->state);
        }
        check_credential(input, "master", where, master->credential_until_s,
                         master->credential_renews, health);
    }
}

/* HEALTH_CHECKS: it is in order. */
static enum health_check server_problem(const Gfs__ServerInfo *server)
{
    const char *state = health_server_state(server);
    if (server->drained || server->duty == GFS__SERVER_DUTY__DUTY_MAINTENANCE) {
        return HEALTH_OUT_OF_SERVICE;
    }
    if (!server->up) {
        return HEALTH_SERVER_DOWN;
    }
    if (strcmp(state, "failing") == 0) {
        return HEALTH_SERVER_FAILING;
    }
    if (server->duty == GFS__SERVER_DUTY__DUTY_DRAINING) {
        return server->drain_blocked > 0 ? HEALTH_DRAIN_BLOCKED : HEALTH_OUT_OF_SERVICE;
    }
    if (server->read_only) {
        return HEALTH_SERVER_FULL;
    }
    return server->slow ? HEALTH_SERVER_SLOW : HEALTH_CHECKS;
}

static void check_racks(const struct health_input *input, struct health *health)
{
    bool has_racks = false;
    for (size_t i = 0; i < input->servers->n_servers; i++) {
        has_racks |= strcmp(input->servers->servers[i]->rack, NO_RACK) != 0;
    }
    for (size_t i = 0; has_racks && i < input->servers->n_servers; i++) {
        if (strcmp(input->servers->servers[i]->rack, NO_RACK) == 0) {
            add(health, HEALTH_NO_RACK, "%s", input->servers->servers[i]->addr);
        }
    }
}

static bool is_superseded(const struct health_input *input, const Gfs__ServerInfo *server)
{
    for (size_t i = 0; !server->up && i < input->servers->n_servers; i++) {
        const Gfs__ServerInfo *other = input->servers->servers[i];
        if (other->up && strcmp(other->addr, server->addr) == 0) {
            return true;
        }
    }
    return false;
}

static void check_servers(const struct health_input *input, struct health *health)
{
    bool takes_data = false;
    for (size_t i = 0; i < input->servers->n_servers; i++) {
        const Gfs__ServerInfo *server = input->servers->servers[i];
        enum health_check problem = server_problem(server);
        const char *where = HEALTH_DAEMON(server->addr, server->host);
        takes_data |= problem == HEALTH_CHECKS || problem == HEALTH_SERVER_SLOW;
        if (problem == HEALTH_SERVER_DOWN && health->findings[problem].count < NAMED_MAX &&
            is_superseded(input, server)) {
            add(health, problem, "an earlier one at %s, where another runs now", where);
            advise(health, problem, "gfsctl forget ", server->addr);
        } else if (problem != HEALTH_CHECKS) {
            add(health, problem, "%s%s%s%s%s", where, server->dir[0] != '\0' ? " in " : "",
                server->dir, server->why[0] != '\0' ? ": " : "", server->why);
            advise(health, problem, "gfsctl why ", server->addr);
        }
        if (!server->up) {
            continue;
        }
        check_credential(input, "chunkserver", where, server->credential_until_s,
                         server->credential_renews, health);
        if (server->is_insecure) {
            add(health, HEALTH_INSECURE, "%s", where);
        }
        if (server->clock_ahead_h != 0) {
            add(health, HEALTH_CLOCK_SKEW, "%s by %+d h", where, server->clock_ahead_h);
        }
    }
    const Gfs__ClusterStatus *status = input->statfs->status;
    const char *blocker = status != NULL ? status->write_blocker : "";
    set(health, HEALTH_NO_STORAGE, !takes_data, blocker);
    set(health, HEALTH_WRITES_FAIL, takes_data && blocker[0] != '\0', blocker);
}

static void check_metadata(const struct health_input *input, struct health *health)
{
    const Gfs__StatfsReply *fs = input->statfs;
    const char *journal = input->servers->journal_warning;
    set(health, HEALTH_JOURNAL_STALLED, journal[0] != '\0', journal);
    if (fs->metadata_state == GFS__METADATA_STATE__METADATA_OUTDATED) {
        set(health, HEALTH_METADATA_OUTDATED, 1, fs->metadata_warning);
    } else {
        set(health, HEALTH_DELETION_HELD, fs->metadata_warning[0] != '\0', fs->metadata_warning);
        if (fs->metadata_state == GFS__METADATA_STATE__METADATA_CURRENT) {
            advise(health, HEALTH_DELETION_HELD, CHECKS[HEALTH_ORPHANS_KEPT].command, "");
        }
    }
    if (fs->status != NULL) {
        set(health, HEALTH_ORPHANS_KEPT, fs->status->keeps_orphans, "");
        set(health, HEALTH_SNAPSHOTS_FAILING, fs->status->failing_schedules, "");
        set(health, HEALTH_MASTER_EMPTY, fs->status->looks_empty, fs->status->foreign_warning);
        set(health, HEALTH_SERVER_FOREIGN, fs->status->foreign_servers,
            fs->status->looks_empty ? "" : fs->status->foreign_warning);
    }
}

static void check_data(const struct health_input *input, struct health *health)
{
    const Gfs__StatfsReply *fs = input->statfs;
    const Gfs__StatusReply *status = input->status;
    if (status != NULL && (status->awaits_count || (status->is_starting && fs->lost > 0))) {
        set(health, HEALTH_STARTING, 1, "");
        return;
    }
    set(health, HEALTH_CHUNKS_LOST, fs->lost, "");
    set(health, HEALTH_CHUNKS_DEGRADED, fs->under_replicated, "");
    bool keeps_orphans = fs->status != NULL && fs->status->keeps_orphans;
    set(health, HEALTH_CHUNKS_UNSAFE, fs->unsafe_chunks,
        keeps_orphans ? "no chunk changes its code until the recovery's orphans are given up" : "");
    if (keeps_orphans) {
        advise(health, HEALTH_CHUNKS_UNSAFE, "gfsctl fsck, then ",
               CHECKS[HEALTH_ORPHANS_KEPT].command);
    }
    if (fs->coding != NULL) {
        set(health, HEALTH_CONVERSION_STALLED, fs->coding->stalled_chunks, fs->coding->advice);
        if (strcmp(fs->coding->reason, HEALTH_WAIT_METADATA) == 0) {
            advise(health, HEALTH_CONVERSION_STALLED, CHECKS[HEALTH_ORPHANS_KEPT].command, "");
        }
    }
    if (fs->hosts_up + fs->hosts_down == 1) {
        set(health, HEALTH_ONE_MACHINE, 1, "all chunkservers are on one machine");
    } else if (fs->on_one_host > 0) {
        add(health, HEALTH_ONE_MACHINE, "chunks on one machine only: %" PRIu64, fs->on_one_host);
    }
}

static void check_frontends(const struct health_input *input, struct health *health)
{
    const Gfs__StatusReply *status = input->status;
    for (size_t i = 0; i < status->n_frontends; i++) {
        const Gfs__Frontend *frontend = status->frontends[i];
        bool is_gateway = frontend->kind == GFS__FRONTEND_KIND__FRONTEND_GATEWAY;
        char where[HEALTH_PLACE_BYTES];
        health_place(frontend, where);
        if (frontend->down_since_s != 0) {
            add(health, is_gateway ? HEALTH_GATEWAY_DOWN : HEALTH_MOUNT_DOWN, "%s, for %s", where,
                HEALTH_SPAN(status->now_s - frontend->down_since_s));
        } else if (frontend->is_refused) {
            add(health, HEALTH_GATEWAY_REFUSED, "%s", where);
        } else {
            check_credential(input, is_gateway ? "gateway" : "mount", where,
                             frontend->credential_until_s, frontend->credential_renews, health);
        }
    }
    if (status->gateways != NULL && status->mounts != NULL) { /* the list may be cut short */
        health->findings[HEALTH_GATEWAY_DOWN].count = status->gateways->down;
        health->findings[HEALTH_MOUNT_DOWN].count = status->mounts->down;
    }
}

/* ---- whole machines ------------------------------------------------------------------------ */

struct machine {
    const Gfs__ServerInfo *first; /* of its chunkservers, which is down */
    uint64_t down[HEALTH_CHECKS]; /* its daemons in each finding */
    bool is_alive, is_revoked;
    const char *wrong_clock; /* the time there; NULL: nothing is known */
    UT_hash_handle hh;
};

/* A machine's daemons have only their IP address in common. */
static struct machine *find_machine(struct machine *machines, const char *addr, bool has_port)
{
    const char *ip;
    size_t len = health_ip_of(addr, has_port, &ip);
    struct machine *machine;
    HASH_FIND(hh, machines, ip, len, machine);
    return machine;
}

/* What follows the prefix; NULL: the text begins otherwise. */
static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static void survey(const struct health_input *input, struct machine *machines)
{
    struct machine *machine;
    for (size_t i = 0; i < input->servers->n_servers; i++) {
        const Gfs__ServerInfo *server = input->servers->servers[i];
        if ((machine = find_machine(machines, server->addr, true)) != NULL) {
            machine->down[HEALTH_SERVER_DOWN] += server_problem(server) == HEALTH_SERVER_DOWN;
            machine->is_alive |= server->up || after(server->why, AUTH_REFUSED) != NULL;
            machine->is_revoked |= strstr(server->why, AUTH_REVOKED) != NULL;
            if (machine->wrong_clock == NULL) {
                machine->wrong_clock = after(server->why, AUTH_WRONG_CLOCK);
            }
        }
    }
    for (size_t i = 0; input->masters != NULL && i < input->masters->n_masters; i++) {
        const Gfs__MasterInfo *master = input->masters->masters[i];
        if ((machine = find_machine(machines, master->addr, true)) != NULL) {
            machine->down[HEALTH_MASTER_DOWN] += strcmp(master->state, "up") != 0;
            machine->is_alive |= strncmp(master->state, "down", strlen("down")) != 0;
        }
    }
    for (size_t i = 0; i < input->status->n_frontends; i++) {
        const Gfs__Frontend *frontend = input->status->frontends[i];
        bool is_gateway = frontend->kind == GFS__FRONTEND_KIND__FRONTEND_GATEWAY;
        machine = find_machine(machines, frontend->ip, false);
        if (machine != NULL && frontend->down_since_s != 0) {
            machine->down[is_gateway ? HEALTH_GATEWAY_DOWN : HEALTH_MOUNT_DOWN]++;
        } else if (machine != NULL) { /* its silence is noticed later than a chunkserver's */
            machine->is_alive |= machine->first->down_for_ms / 1000 > 2ULL * frontend->timeout_s;
        }
    }
}

/* HEALTH_CHECKS: its daemons have no common problem. One daemon alone may just have crashed. */
static enum health_check report_machine(const struct machine *machine, struct health *health)
{
    const Gfs__ServerInfo *first = machine->first;
    const char *name = first->host[0] != '\0' ? first->host : first->addr;
    uint64_t daemons = machine->down[HEALTH_SERVER_DOWN] + machine->down[HEALTH_MASTER_DOWN] +
                       machine->down[HEALTH_GATEWAY_DOWN] + machine->down[HEALTH_MOUNT_DOWN];
    if (machine->is_revoked) {
        add(health, HEALTH_CREDENTIAL_REVOKED, "%s", name);
        if (machine->down[HEALTH_MASTER_DOWN] > 0) {
            advise(health, HEALTH_CREDENTIAL_REVOKED, "gfsctl token create --role master",
                   ", then gfsctl join --install TOKEN on that machine");
        }
        return HEALTH_CREDENTIAL_REVOKED;
    }
    if (machine->wrong_clock != NULL) {
        add(health, HEALTH_CLOCK_SKEW, "%s%s", name, machine->wrong_clock);
        return HEALTH_CLOCK_SKEW;
    }
    if (machine->is_alive || daemons < 2) {
        return HEALTH_CHECKS;
    }
    add(health, HEALTH_MACHINE_DOWN, "%s", name);
    advise(health, HEALTH_MACHINE_DOWN, "gfsctl why ", first->addr);
    return HEALTH_MACHINE_DOWN;
}

static void check_machines(const struct health_input *input, struct health *health)
{
    struct machine *machines = NULL;
    for (size_t i = 0; i < input->servers->n_servers; i++) {
        const Gfs__ServerInfo *server = input->servers->servers[i];
        if (server_problem(server) == HEALTH_SERVER_DOWN &&
            find_machine(machines, server->addr, true) == NULL) {
            struct machine *machine = need_memory(sizeof(*machine));
            *machine = (struct machine){.first = server};
            const char *ip;
            size_t len = health_ip_of(server->addr, true, &ip);
            HASH_ADD_KEYPTR(hh, machines, ip, len, machine);
        }
    }
    survey(input, machines);
    uint64_t explained[HEALTH_CHECKS] = {0};
    for (const struct machine *machine = machines; machine != NULL; machine = machine->hh.next) {
        enum health_check cause = report_machine(machine, health);
        for (size_t id = 0; cause != HEALTH_CHECKS && id < HEALTH_CHECKS; id++) {
            explained[id] += machine->down[id];
            if (machine->down[id] > 0 && explained[id] == health->findings[id].count) {
                health->findings[id].cause = CHECKS[cause].name;
            }
        }
    }
    HASH_FREE_ALL(machines);
    health->findings[HEALTH_CHUNKS_DEGRADED].cause = health->findings[HEALTH_SERVER_DOWN].cause;
}

static void check_limits(const Gfs__StatusReply *status, struct health *health)
{
    for (size_t i = 0; i < status->n_limits; i++) {
        const Gfs__NearLimit *limit = status->limits[i];
        /* A large disk that the master shares with other data. */
        if (strcmp(limit->name, "master_disk") == 0 &&
            limit->used + DISK_AMPLE_BYTES <= limit->max) {
            continue;
        }
        bool is_quota = strncmp(limit->name, "quota_", strlen("quota_")) == 0;
        enum health_check check = is_quota ? HEALTH_QUOTA_NEAR : HEALTH_LIMIT_NEAR;
        add(health, check, "%s at %" PRIu64 " %%", limit->name, limit->percent);
        if (!is_quota) {
            advise(health, check, limit->remedy,
                   strstr(limit->remedy, "gfsctl") == NULL ? "; see gfsctl df" : "");
        }
    }
}

static bool is_old(const Gfs__StatusReply *status, int64_t time_s)
{
    return status->backup_max_age_s > 0 &&
           status->now_s - time_s > (int64_t)status->backup_max_age_s;
}

static bool is_overdue(const Gfs__StatusReply *status, const Gfs__BackupInfo *archive)
{
    return archive->next_s != 0 && status->now_s - archive->time_s > (int64_t)archive->next_s;
}

static void check_backups(const Gfs__StatusReply *status, struct health *health)
{
    const Gfs__BackupInfo *newest = NULL;
    const Gfs__BackupInfo *archive = NULL;
    set(health, HEALTH_RECOVERY_UNFINISHED, status->recovery != 0 && status->recovery != UINT64_MAX,
        status->was_rebuilt ? "the rebuild recovered no S3 keys; without an archive, take them "
                              "from a daily backup, as docs/reference/disasters.md shows"
                            : "");
    for (size_t i = 0; i < status->n_backups; i++) {
        const Gfs__BackupInfo *backup = status->backups[i];
        if (newest == NULL || backup->time_s > newest->time_s) {
            newest = backup;
        }
        if (backup->kind == GFS__BACKUP_KIND__BACKUP_ARCHIVE) {
            archive = backup;
        }
    }
    if (status->archive_failed_s != 0) {
        add(health, HEALTH_ARCHIVE_FAILING, "last tried %s ago",
            HEALTH_SPAN(status->now_s - status->archive_failed_s));
    } else if (archive != NULL && is_overdue(status, archive)) {
        add(health, HEALTH_ARCHIVE_FAILING,
            "no run for %s; if its machine is gone, schedule it again",
            HEALTH_SPAN(status->now_s - archive->time_s));
    }
    if (status->archive_incomplete_s != 0) {
        add(health, HEALTH_ARCHIVE_INCOMPLETE, "made %s ago",
            HEALTH_SPAN(status->now_s - status->archive_incomplete_s));
    }
    /* Daily backups are lost with the site, so they do not make up for the others. */
    if (status->daily_backup_s != 0 && is_old(status, status->daily_backup_s)) {
        add(health, HEALTH_DAILY_BACKUP_OLD, "the last was made %s ago",
            HEALTH_SPAN(status->now_s - status->daily_backup_s));
    }
    if (newest == NULL) {
        set(health, status->daily_backup_s != 0 ? HEALTH_NO_ARCHIVE : HEALTH_NO_BACKUP, 1, "");
    } else if (is_old(status, newest->time_s)) {
        add(health, HEALTH_BACKUP_OLD, "made %s ago, and backup_max_age_s is %s",
            HEALTH_SPAN(status->now_s - newest->time_s),
            HEALTH_SPAN((int64_t)status->backup_max_age_s));
        if (archive != NULL) {
            advise(health, HEALTH_BACKUP_OLD, CHECKS[HEALTH_ARCHIVE_OLD].command, "");
        }
    } else if (archive != NULL && is_old(status, archive->time_s)) {
        add(health, HEALTH_ARCHIVE_OLD, "the last archive was made %s ago",
            HEALTH_SPAN(status->now_s - archive->time_s));
    }
}

static void check_pairs(const Gfs__StatusReply *status, struct health *health)
{
    for (size_t i = 0; i < status->n_pairs; i++) {
        const Gfs__PairInfo *pair = status->pairs[i];
        if (pair->state != NULL && pair->state->has_two_primaries) {
            add(health, HEALTH_TWO_PRIMARIES, "%s", pair->path);
        } else if (pair->state != NULL && pair->state->is_primary && pair->state->lost_history) {
            add(health, HEALTH_STANDBY_PAUSED, "%s", pair->peer);
        } else if (pair->state != NULL && pair->state->missing_names > 0) {
            add(health, HEALTH_STANDBY_INCOMPLETE, "%s", pair->path);
        } else if (pair->is_late && pair->is_joined) {
            add(health, HEALTH_STANDBY_LATE, "%s%sby %s", pair->path, *pair->path ? " " : "",
                HEALTH_SPAN((int64_t)pair->lag_s));
        }
    }
}

static void check_webhooks(const Gfs__StatusReply *status, struct health *health)
{
    for (size_t i = 0; i < status->n_webhooks; i++) {
        const Gfs__Webhook *webhook = status->webhooks[i];
        if (webhook->lost > 0) {
            add(health, HEALTH_WEBHOOK_LOST, "%s", webhook->name);
            advise(health, HEALTH_WEBHOOK_LOST,
                   "bring its receiver up to date, then gfsctl webhook clear ", webhook->name);
        }
        if (webhook->lag_s > WEBHOOK_LATE_S) {
            add(health, HEALTH_WEBHOOK_LATE, "%s by %s", webhook->name,
                HEALTH_SPAN((int64_t)webhook->lag_s));
        }
    }
    for (size_t i = 0; i < status->n_broken_rule_causes; i++) {
        add(health, HEALTH_WEBHOOK_RULE_BROKEN, "%s", status->broken_rule_causes[i]);
    }
    health->findings[HEALTH_WEBHOOK_RULE_BROKEN].count = status->broken_rules;
}

/* Older masters report these only as lines of text. */
static void check_older_warnings(const char *lines, struct health *health)
{
    static const char CREDENTIAL[] = "the credential of ";
    static const char CLOCK[] = "the clock of ";
    while (*lines != '\0') {
        size_t len = strcspn(lines, "\n");
        if (strncmp(lines, CREDENTIAL, sizeof(CREDENTIAL) - 1) == 0) {
            add(health, HEALTH_CREDENTIAL_EXPIRING, "%.*s", (int)len, lines);
        } else if (strncmp(lines, CLOCK, sizeof(CLOCK) - 1) == 0) {
            add(health, HEALTH_CLOCK_SKEW, "%.*s", (int)len, lines);
        }
        lines += len + (lines[len] == '\n');
    }
}

static void advise_with_ca(const struct health_input *input, struct health *health)
{
    if (health->findings[HEALTH_CREDENTIAL_EXPIRING].count > 0) {
        advise(health, HEALTH_CREDENTIAL_EXPIRING, "gfsctl ca renew FILE, on that machine", "");
    }
    if (health->findings[HEALTH_WRITES_FAIL].count > 0 && input->servers->n_servers == 1) {
        advise(health, HEALTH_WRITES_FAIL, "gfsctl join, on another machine", "");
    }
}

static void check_all(const struct health_input *input, struct health *health)
{
    check_masters(input, health);
    if (input->failure != NULL) {
        bool is_explained = health->findings[HEALTH_MASTER_DOWN].count > 0;
        enum health_check check = input->masters != NULL ? HEALTH_NO_LEADER : HEALTH_UNREACHABLE;
        if (strstr(input->failure, AUTH_SELF_REVOKED) != NULL) {
            is_explained = false;
            advise(health, check, "gfsctl token create --role master, on the recovered cluster",
                   ", then gfsctl join --install TOKEN on each old master's machine");
        }
        set(health, check, 1, is_explained ? "" : input->failure);
        return;
    }
    assert(input->statfs != NULL && input->servers != NULL);
    set(health, HEALTH_TWO_MASTERS, input->masters != NULL && input->masters->n_masters == 2, "");
    check_servers(input, health);
    check_racks(input, health);
    check_metadata(input, health);
    check_data(input, health);
    if (input->status == NULL) {
        set(health, HEALTH_OLDER_MASTER, 1, "");
        check_older_warnings(input->servers->warnings, health);
        return;
    }
    check_frontends(input, health);
    check_machines(input, health);
    if (health->renewing > 0) {
        advise_with_ca(input, health);
    }
    check_limits(input->status, health);
    check_backups(input->status, health);
    check_pairs(input->status, health);
    check_webhooks(input->status, health);
    for (size_t i = 0; i < input->status->n_failing_providers; i++) {
        add(health, HEALTH_PROVIDER_FAILING, "%s", input->status->failing_providers[i]);
    }
    set(health, HEALTH_UPGRADE_UNFINISHED, input->status->upgrade_unfinished, "");
    if (input->status->is_insecure) {
        add(health, HEALTH_INSECURE, "the master");
    }
}

void health_judge(const struct health_input *input, struct health *ret_health)
{
    memset(ret_health, 0, sizeof(*ret_health));
    check_all(input, ret_health);
    for (enum health_check check = 0; check < HEALTH_CHECKS; check++) {
        complete(input, check, ret_health);
    }
}
