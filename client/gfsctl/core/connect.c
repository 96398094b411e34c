#include "connect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/lib/ca/ca.h"
#include "client/lib/session/session.h"
#include "common/enrolment/enrolment.h"
#include "common/masters/masters.h"
#include "common/process/process.h"
#include "gfs.h"
#include "out.h"
#include "profile.h"

#define CONNECT_ASK_MS   5000u
#define CONNECT_LOCAL_MS 100u
#define CONNECT_DAY_S    86400

/* Whether this environment variable, which libgfs reads, is set and not empty. */
static bool is_in_environment(const char *name)
{
    const char *value = getenv(name);
    return value && *value;
}

/* The configuration file's value; NULL if it is empty or the environment overrides it. */
static const char *unless_set(const char *name, const char *value)
{
    return is_in_environment(name) || !*value ? NULL : value;
}

static const char *default_master(const struct ctl *ctl, const struct profile *profile)
{
    if (ctl->master || ctl->cluster)
        return ctl->master ? ctl->master : profile->master;
    return unless_set("GFS_MASTER", profile->master);
}

static const char *choose_master(const struct ctl *ctl, const struct profile *profile)
{
    return ctl->url_master ? ctl->url_master : default_master(ctl, profile);
}

bool connect_is_same_cluster(const char *masters, const char *others)
{
    struct masters ours, theirs;
    char bad[MASTERS_TEXT_BYTES];
    if (strcmp(masters, others) == 0) {
        return true;
    }
    if (masters_parse(masters, &ours, bad) != GFS_OK ||
        masters_parse(others, &theirs, bad) != GFS_OK) {
        return false;
    }
    for (uint32_t i = 0; i < ours.count; i++) {
        for (uint32_t j = 0; j < theirs.count; j++) {
            if (strcmp(ours.list[i].addr, theirs.list[j].addr) == 0) {
                return true;
            }
        }
    }
    return false;
}

static struct gfs_options connect_options(const struct ctl *ctl, const struct profile *profile)
{
    return (struct gfs_options){
        .timeout_ms = ctl->timeout_ms ? ctl->timeout_ms : (uint32_t)profile->timeout_s * 1000,
        .rack = unless_set("GFS_RACK", profile->rack),
        .near = unless_set("GFS_NEAR", profile->near),
        .credential =
            ctl->credential ? ctl->credential : unless_set("GFS_CREDENTIAL", profile->credential),
        .at_ms = ctl->at_ms,
        .shadow_reads = ctl_has(ctl, CTL_OPTION_SHADOW) || ctl->shadow_ms != 0,
        .shadow_age_ms = ctl->shadow_ms,
    };
}

/* A URL must not redirect the plain paths of the same command to another cluster. */
static bool mixes_clusters(const struct ctl *ctl, const struct profile *profile)
{
    const char *usual = default_master(ctl, profile);
    char listed[AUTH_PATH_BYTES];
    if (!ctl->url_master || !ctl->names_default_cluster) {
        return false;
    }
    gfs_default_masters(connect_options(ctl, profile).credential, listed, sizeof listed);
    return !connect_is_same_cluster(ctl->url_master, usual ? usual : listed);
}

static bool names_cluster(const char *master, const struct gfs_options *opts)
{
    return master != NULL || is_in_environment("GFS_MASTER") ||
           ca_issued_credential(opts->credential);
}

static enum ctl_exit connect_by(struct ctl *ctl, const struct profile *profile, bool may_be_down)
{
    const struct gfs_options opts = connect_options(ctl, profile);
    const char *master = choose_master(ctl, profile);
    if (master && !*master)
        return ctl_usage(ctl, "--cluster: gfs.conf sets no master for %s", ctl->cluster);
    if (mixes_clusters(ctl, profile)) {
        return ctl_usage(ctl,
                         "the paths name two clusters, %s and the default one; write every path as "
                         "gfs://%s/PATH",
                         ctl->url_master, ctl->url_master);
    }
    enum gfs_err err = gfs_connect(master, &opts, &ctl->fs);
    if (err == GFS_ERR_INVAL)
        return ctl_usage(ctl, "%s", gfs_last_error());
    if (may_be_down && connect_is_silence(err)) {
        return CTL_OK;
    }
    if (err == GFS_ERR_CONN && !names_cluster(master, &opts)) {
        char *text =
            ctl_format("%s For another cluster, use gfsctl login or --master", gfs_last_error());
        enum ctl_exit result = ctl_fail_line(ctl, err, text, NULL);
        free(text);
        return result;
    }
    if (err != GFS_OK)
        return ctl_fail_line(ctl, err, gfs_last_error(), NULL);
    if (gfs_connect_note(ctl->fs)[0])
        fprintf(stderr, "gfsctl: warning: ignoring unusable masters: %s\n",
                OUT_SAFE(gfs_connect_note(ctl->fs)));
    return CTL_OK;
}

static enum ctl_exit connect_configured(struct ctl *ctl, bool may_be_down)
{
    struct profile profile;
    enum ctl_exit result = profile_load(ctl->cluster, &profile);
    if (result != CTL_OK)
        return result;
    result = connect_by(ctl, &profile, may_be_down);
    profile_release(&profile);
    return result;
}

enum ctl_exit connect_open(struct ctl *ctl)
{
    return connect_configured(ctl, false);
}

enum ctl_exit connect_try(struct ctl *ctl)
{
    return connect_configured(ctl, true);
}

enum gfs_err connect_quietly(const struct ctl *ctl, struct gfs **ret_fs)
{
    return connect_as_writer(ctl, 0, ret_fs);
}

enum gfs_err connect_as_writer(const struct ctl *ctl, uint64_t writer, struct gfs **ret_fs)
{
    struct profile profile;
    if (profile_load(ctl->cluster, &profile) != CTL_OK) {
        return GFS_ERR_INVAL;
    }
    const struct gfs_options opts = connect_options(ctl, &profile);
    enum gfs_err err = fs_connect_writer(choose_master(ctl, &profile), &opts, writer, ret_fs);
    profile_release(&profile);
    return err;
}

enum ctl_exit connect_describe(const struct ctl *ctl, char *ret_masters, char *ret_credential)
{
    struct profile profile;
    if (profile_load(ctl->cluster, &profile) != CTL_OK) {
        return CTL_USAGE;
    }
    enrolment_find_credential(connect_options(ctl, &profile).credential, ret_credential);
    gfs_default_masters(ret_credential, ret_masters, AUTH_PATH_BYTES);
    if (choose_master(ctl, &profile) != NULL) {
        (void)snprintf(ret_masters, AUTH_PATH_BYTES, "%s", choose_master(ctl, &profile));
    }
    profile_release(&profile);
    return CTL_OK;
}

bool connect_is_enrolled(const struct ctl *ctl)
{
    struct profile profile;
    if (profile_load(ctl->cluster, &profile) != CTL_OK) {
        return false;
    }
    bool is_enrolled = ca_issued_credential(connect_options(ctl, &profile).credential);
    profile_release(&profile);
    return is_enrolled;
}

void connect_warn_of_end(const struct ctl *ctl)
{
    int64_t end_s = gfs_credential_end_ms(ctl->fs) / 1000;
    int64_t left_days = (end_s - (int64_t)time(NULL)) / CONNECT_DAY_S;
    if (end_s == 0 || ca_renews_on_schedule(ctl->fs) ||
        end_s - (int64_t)time(NULL) >= ca_warning_s(ctl->fs))
        return;
    fflush(stdout);
    fprintf(stderr, "gfsctl: warning: your credential expires in %s; run gfsctl %s\n",
            OUT_COUNT(left_days > 0 ? (uint64_t)left_days : 0, "day"),
            connect_is_enrolled(ctl) ? "ca renew FILE" : "security renew");
}

bool connect_is_silence(enum gfs_err err)
{
    return err == GFS_ERR_CONN || err == GFS_ERR_TIMEOUT || err == GFS_ERR_NOT_LEADER ||
           err == GFS_ERR_STARTING || err == GFS_ERR_STOPPING;
}

bool connect_answers(const struct ctl *ctl)
{
    struct profile profile;
    struct gfs *fs;
    struct gfs_attr attr;
    if (profile_load(ctl->cluster, &profile) != CTL_OK)
        return false;
    struct gfs_options opts = connect_options(ctl, &profile);
    if (opts.timeout_ms == 0 || opts.timeout_ms > CONNECT_ASK_MS)
        opts.timeout_ms = CONNECT_ASK_MS;
    enum gfs_err err = gfs_connect(choose_master(ctl, &profile), &opts, &fs);
    if (err == GFS_OK) {
        err = gfs_stat(fs, "/", &attr);
        gfs_disconnect(fs);
    }
    profile_release(&profile);
    return !connect_is_silence(err);
}

static bool trash_lacks(struct gfs *fs, const char *path)
{
    struct gfs_trash *trash;
    struct gfs_trash_entry entry;
    enum gfs_err err = gfs_trash_open(fs, path, &trash);
    if (err == GFS_OK) {
        err = gfs_trash_next(trash, &entry);
        gfs_trash_close(trash);
    }
    return err == GFS_ERR_NOT_FOUND;
}

enum connect_presence connect_find(const struct ctl *ctl, const char *path, bool or_trash)
{
    struct profile profile;
    struct gfs *fs = NULL;
    struct gfs_attr attr;
    if (profile_load(ctl->cluster, &profile) != CTL_OK) {
        return CONNECT_MAY_EXIST;
    }
    const char *master = default_master(ctl, &profile);
    const struct gfs_options opts = connect_options(ctl, &profile);
    bool is_configured = names_cluster(master, &opts);
    enum gfs_err err = GFS_ERR_TIMEOUT;
    if (!is_configured) { /* without the seconds for which libgfs retries a refused connection */
        struct gfs_options brief = opts;
        brief.timeout_ms = CONNECT_LOCAL_MS;
        err = gfs_connect(NULL, &brief, &fs);
        gfs_disconnect(fs);
        fs = NULL;
    }
    if (err != GFS_ERR_CONN) {
        err = gfs_connect(master, &opts, &fs);
    }
    enum connect_presence presence = CONNECT_MAY_EXIST;
    if (err == GFS_ERR_CONN && !is_configured) {
        presence = CONNECT_NO_CLUSTER;
    } else if (err == GFS_OK && gfs_stat(fs, path, &attr) == GFS_ERR_NOT_FOUND &&
               (!or_trash || trash_lacks(fs, path))) {
        presence = CONNECT_NO_PATH;
    }
    gfs_disconnect(fs);
    profile_release(&profile);
    return presence;
}
