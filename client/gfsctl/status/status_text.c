/* gfsctl status for people. The number of lines does not grow with the cluster. */
#include <inttypes.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/replication/replication.h"
#include "status_print.h"

#define LABEL     "%-13s"
#define NAMED_MAX 3U

/* Leaves the line open. */
static void print_daemons(const char *label, const struct health_input *input,
                          enum health_role role)
{
    const struct health_daemons daemons = health_count(input, role);
    if (daemons.up + daemons.down == 0) {
        printf(LABEL "none", label);
        return;
    }
    printf(LABEL "%" PRIu32 " up", label, daemons.up);
    if (daemons.down > 0) {
        printf(", %" PRIu32 " down", daemons.down);
    }
    for (size_t i = 0; i < HEALTH_VERSIONS && daemons.versions[i].count > 0; i++) {
        printf("%s%s", i == 0 ? "; version " : ", ", daemons.versions[i].name);
        if (daemons.versions[1].count > 0) {
            printf(" (%" PRIu32 ")", daemons.versions[i].count);
        }
    }
}

static void print_masters(const struct health_input *input)
{
    const char *leader = "none";
    for (size_t i = 0; i < input->masters->n_masters; i++) {
        if (strcmp(input->masters->masters[i]->role, "leader") == 0) {
            leader = input->masters->masters[i]->addr;
        }
    }
    print_daemons("masters", input, HEALTH_MASTERS);
    printf("; leader %s\n", OUT_SAFE(HEALTH_DAEMON(leader, health_machine_at(input, leader))));
}

static void print_servers(const struct health_input *input)
{
    print_daemons("chunkservers", input, HEALTH_CHUNKSERVERS);
    if (input->statfs->hosts_up > 0) {
        printf("; on %s", OUT_COUNT(input->statfs->hosts_up, "machine"));
    }
    putchar('\n');
}

/* Ends the line with the first few that are up. */
static void print_places(const Gfs__StatusReply *reply, Gfs__FrontendKind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < reply->n_frontends; i++) {
        const Gfs__Frontend *frontend = reply->frontends[i];
        if (frontend->kind == kind && frontend->down_since_s == 0 && ++count <= NAMED_MAX) {
            char place[HEALTH_PLACE_BYTES];
            health_place(frontend, place);
            printf("%s %s", count == 1 ? ";" : ",", OUT_SAFE(place));
        }
    }
    puts(count > NAMED_MAX ? ", ..." : "");
}

static void print_data(const struct health_input *input)
{
    const Gfs__StatfsReply *fs = input->statfs;
    uint64_t writable_bytes = health_writable_bytes(input);
    printf(LABEL "%s writable", "space", OUT_SIZE(writable_bytes));
    if (input->status == NULL) {
        printf(" before replication");
    } else if (writable_bytes > 0) {
        printf(" with %s", OUT_COUNT(input->status->replicas, "replica"));
        if (fs->status != NULL && fs->status->too_few_machines > 0) {
            printf(" on only %s", OUT_COUNT(fs->status->too_few_machines, "machine"));
        }
    }
    printf("; %s of %s used on disks\n", OUT_SIZE(fs->used_bytes), OUT_SIZE(fs->capacity_bytes));
    if (fs->status != NULL && fs->status->limited_by[0] != '\0') {
        printf(LABEL "limited by %s; %s on larger disks cannot be used safely\n", "",
               OUT_SAFE(fs->status->limited_by), OUT_SIZE(fs->status->unusable_bytes));
    }
    printf(LABEL "%s, %s; %" PRIu64 " degraded, %" PRIu64 " unavailable\n", "data",
           OUT_COUNT(fs->files, "file"), OUT_COUNT(fs->chunks, "chunk"), fs->under_replicated,
           fs->lost);
    if (fs->status != NULL && fs->status->snapshots > 0) {
        printf(LABEL "%u, holding %s\n", "snapshots", fs->status->snapshots,
               OUT_SIZE(fs->status->snapshot_bytes));
    }
}

static void print_repair(const Gfs__RepairReply *repair)
{
    printf(LABEL, "repair");
    if (repair->left_chunks == 0) {
        printf("idle");
    } else {
        printf("%s in %s left, at %s/s", OUT_SIZE(repair->left_bytes),
               OUT_COUNT(repair->left_chunks, "chunk"), OUT_SIZE(repair->rate));
    }
    if (repair->eta_s > 0) {
        printf(", about %s", HEALTH_SPAN((int64_t)repair->eta_s));
    }
    if (repair->awaited > 0) {
        printf("; %s waiting for chunkservers to return", OUT_COUNT(repair->awaited, "chunk"));
    }
    if (repair->blocked != NULL) {
        printf("; %s blocked: %s", OUT_COUNT(repair->blocked->chunks, "chunk"),
               OUT_SAFE(repair->blocked->advice));
    }
    putchar('\n');
}

static void print_limits(const Gfs__StatusReply *reply)
{
    printf(LABEL "%s", "limits", reply->n_limits == 0 ? "none is near" : "");
    for (size_t i = 0; i < reply->n_limits; i++) {
        printf("%s%s at %" PRIu64 " %%", i > 0 ? ", " : "", OUT_SAFE(reply->limits[i]->name),
               reply->limits[i]->percent);
    }
    putchar('\n');
}

static void print_credentials(const struct health *health, int64_t now_s)
{
    printf(LABEL, "credentials");
    if (health->first_expiry_s == 0) {
        puts(health->renewing > 0 ? "all renew automatically" : "none");
    } else if (health->first_expiry_s <= now_s) {
        puts("at least one has expired");
    } else {
        printf("the first expires in %s\n", HEALTH_SPAN(health->first_expiry_s - now_s));
    }
}

static void print_backups(const Gfs__StatusReply *reply)
{
    printf(LABEL "%s", "last backup",
           reply->n_backups == 0 && reply->daily_backup_s == 0 ? "never" : "");
    for (size_t i = 0; i < reply->n_backups; i++) {
        const Gfs__BackupInfo *backup = reply->backups[i];
        printf("%s%s%s%s %s ago", i > 0 ? "; " : "", health_backup_name(backup),
               backup->path[0] != '\0' ? " of " : "", OUT_SAFE(backup->path),
               HEALTH_SPAN(reply->now_s - backup->time_s));
    }
    if (reply->daily_backup_s != 0) {
        printf("%sdaily metadata %s ago", reply->n_backups > 0 ? "; " : "",
               HEALTH_SPAN(reply->now_s - reply->daily_backup_s));
    }
    putchar('\n');
}

static void print_findings(const struct health *health)
{
    const char *gap = "\n";
    for (size_t i = 0; i < HEALTH_CHECKS; i++) {
        const struct health_finding *finding = &health->findings[i];
        if (finding->count > 0 && finding->cause == NULL) {
            printf("%s" LABEL "%s%s%s\n", gap, health_level_name(finding->level), finding->summary,
                   finding->detail[0] != '\0' ? ": " : "", OUT_SAFE(finding->detail));
            printf(LABEL "next: %s\n", "", OUT_SAFE(finding->command));
            gap = "";
        }
    }
}

void status_print_text(const struct status *status, const struct health *health)
{
    const struct health_input *input = &status->input;
    const Gfs__StatusReply *reply = input->status;
    printf(LABEL "%s\n", "health", health_verdict(health));
    if (input->masters != NULL) {
        print_masters(input);
    }
    if (input->failure != NULL) {
        print_findings(health);
        return;
    }
    print_servers(input);
    if (reply != NULL) {
        print_daemons("gateways", input, HEALTH_GATEWAYS);
        print_places(reply, GFS__FRONTEND_KIND__FRONTEND_GATEWAY);
        print_daemons("mounts", input, HEALTH_MOUNTS);
        print_places(reply, GFS__FRONTEND_KIND__FRONTEND_MOUNT);
    }
    if (reply != NULL && reply->sessions_awaited > 0) {
        printf(LABEL "locks and renames may wait for %s to return or expire; see gfsctl sessions\n",
               "grace period", OUT_COUNT(reply->sessions_awaited, "session"));
    }
    print_data(input);
    if (status->repair != NULL) {
        print_repair(status->repair);
    }
    if (reply != NULL) {
        print_limits(reply);
        print_credentials(health, reply->now_s);
        if (status->is_rotating) {
            printf(LABEL "in progress; see gfsctl ca status\n", "CA rotation");
        }
        print_backups(reply);
        for (size_t i = 0; i < reply->n_pairs; i++) {
            printf(LABEL, "replication");
            replication_print(reply->pairs[i]);
        }
    }
    print_findings(health);
}

void status_print_frontends(const Gfs__StatusReply *reply)
{
    printf("\n%-16s %-7s %-5s %-9s %-19s %-15s %-15s %s\n", "ID", "KIND", "STATE", "VERSION",
           "CREDENTIAL EXPIRES", "IP", "HOST", "ADDRESS OR PATH");
    for (size_t i = 0; i < reply->n_frontends; i++) {
        const Gfs__Frontend *frontend = reply->frontends[i];
        char expires[OUT_TIME_TEXT_BYTES] = "-";
        if (frontend->credential_until_s > 0 && frontend->credential_until_s < INT64_MAX / 1000) {
            out_time(frontend->credential_until_s * 1000, expires);
        }
        printf("%016" PRIx64 " %-7s %-5s %-9s %-19s %-15s %-15s %s\n", frontend->id,
               frontend->kind == GFS__FRONTEND_KIND__FRONTEND_GATEWAY ? "gateway" : "mount",
               frontend->down_since_s != 0 ? "down" : "up", OUT_SAFE(frontend->version), expires,
               OUT_SAFE(frontend->ip), OUT_SAFE(health_frontend_machine(frontend)),
               OUT_SAFE(frontend->name));
    }
}
