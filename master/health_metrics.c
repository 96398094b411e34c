#include "health_metrics.h"

#include "common/health/health.h"
#include "common/metrics/metrics.h"
#include "master/cluster/status/status.h"

#define LABELS_BYTES (64U + HEALTH_VERSION_BYTES)

struct scrape {
    FILE *out;
    const Gfs__MastersReply *masters;
    struct health_input input;
    struct health health;
};

static void each_finding(FILE *out, const char *name, const struct scrape *from)
{
    for (size_t i = 0; i < HEALTH_CHECKS; i++) {
        const struct health_finding *finding = &from->health.findings[i];
        char labels[LABELS_BYTES];
        snprintf(labels, sizeof(labels), "check=\"%s\",level=\"%s\"", finding->check,
                 health_level_name(finding->level));
        metrics_value(out, name, labels, (double)finding->count);
    }
}

static void each_state(FILE *out, const char *name, const struct scrape *from)
{
    for (enum health_role role = 0; role < HEALTH_ROLES; role++) {
        const struct health_daemons daemons = health_count(&from->input, role);
        char labels[LABELS_BYTES];
        snprintf(labels, sizeof(labels), "role=\"%s\",state=\"up\"", daemons.role);
        metrics_value(out, name, labels, daemons.up);
        snprintf(labels, sizeof(labels), "role=\"%s\",state=\"down\"", daemons.role);
        metrics_value(out, name, labels, daemons.down);
    }
}

static void each_version(FILE *out, const char *name, const struct scrape *from)
{
    for (enum health_role role = 0; role < HEALTH_ROLES; role++) {
        const struct health_daemons daemons = health_count(&from->input, role);
        for (size_t i = 0; i < HEALTH_VERSIONS && daemons.versions[i].count > 0; i++) {
            char labels[LABELS_BYTES];
            snprintf(labels, sizeof(labels), "role=\"%s\",version=\"%s\"", daemons.role,
                     daemons.versions[i].name);
            metrics_value(out, name, labels, daemons.versions[i].count);
        }
    }
}

static void each_backup(FILE *out, const char *name, const struct scrape *from)
{
    for (size_t i = 0; i < from->input.status->n_backups; i++) {
        const Gfs__BackupInfo *backup = from->input.status->backups[i];
        char labels[LABELS_BYTES];
        snprintf(labels, sizeof(labels), "kind=\"%s\"", health_backup_name(backup));
        metrics_value(out, name, labels, (double)backup->time_s);
    }
}

static void write_all(void *arg, const struct health_input *input)
{
    struct scrape *from = arg;
    FILE *out = from->out;
    from->input = *input;
    from->input.masters = from->masters;
    health_judge(&from->input, &from->health);
#include "health_metrics.tbl"
}

void health_metrics_write(struct service *service, const Gfs__MastersReply *masters, FILE *out)
{
    struct scrape scrape = {.out = out, .masters = masters};
    service_with_health(service, write_all, &scrape);
}
