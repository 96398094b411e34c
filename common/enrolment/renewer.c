/*
 * Renewal. Nobody polls the masters: a credential is renewed after a third of its lifetime, when a
 * server tells of a newer version, or when a certificate is refused. During a rotation the renewer
 * also reports each version that it has loaded. Layer 4.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/loop/loop.h"
#include "exchange.h"

#define TICK_MS      250U
#define IDLE_TICK_MS 1000U /* while the credential does not renew itself */
#define PAUSE_MAX_MS 10000U
/* With a lifetime this short, the connections stay: a busy master is slow to shake hands. */
#define SHORT_LIFETIME_S 600

struct renewer {
    struct auth *auth;
    enum auth_role role;
    char masters[AUTH_PATH_BYTES];
    renewer_report_fn *report;
    pthread_t thread;
    atomic_bool stops;

    pthread_mutex_t lock; /* held for a whole turn */
    pthread_cond_t wake;
    struct master_link link;
    uint64_t reported_version;
    uint64_t pause_ms, next_ms; /* after failures */
    uint64_t next_extension_ms; /* so that a clock that is far ahead causes no flood */
    enum gfs_err last_err;
    bool has_reported_revocation;
};

/* ---- one file ---- */

/* `how` has the first two lists of masters, and the limits on waiting. */
static enum gfs_err renew_opened(struct auth_file *file, struct exchange how, bool extends,
                                 char *ret_detail)
{
    const Gfs__CaRenewal *renewal = auth_file_renewal(file);
    if (renewal == NULL) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "%.200s was issued by hand; use gfsctl security renew, or gfsctl login",
                 auth_file_path(file));
        return GFS_ERR_UNSUPPORTED;
    }
    Gfs__CaRenewRequest request = GFS__CA_RENEW_REQUEST__INIT;
    Gfs__CaProof proof = GFS__CA_PROOF__INIT;
    Gfs__CaGrant *grant = NULL;
    request.proof = &proof;
    request.version = renewal->version;
    request.extend = extends;
    const char *known_masters = how.redirects ? how.masters[0] : renewal->masters;
    how.masters[2] = known_masters;
    how.files[0] = file;
    how.proofs[0] = &proof;
    how.count = 1;
    how.type = GFS_MSG_CA_RENEW;
    how.msg = &request.base;
    enum gfs_err err = auth_file_check_writable(file, ret_detail);
    if (err == GFS_OK) {
        err = exchange_run(&how, &grant, ret_detail);
    }
    if (err == GFS_ERR_ACCESS) {
        size_t used = strlen(ret_detail);
        snprintf(ret_detail + used, AUTH_DETAIL_BYTES - used, " (the file is %s)",
                 auth_file_path(file));
    }
    if (err == GFS_OK && grant->n_certificates > 0) {
        err = exchange_store(file, grant, 0, known_masters, ret_detail);
    }
    exchange_free_grant(grant);
    return err;
}

/* With a NULL `how`, a master signs its own certificate. */
static enum gfs_err renew(const char *path, const struct exchange *how, bool extends,
                          char *ret_detail)
{
    uint64_t until_ms = loop_now_ms() + (how != NULL ? how->timeout_ms : 0);
    enum gfs_err err = GFS_OK;
    do {
        struct auth_file *file = NULL;
        err = auth_file_open(path, &file, ret_detail);
        if (err == GFS_OK) {
            err = how != NULL ? renew_opened(file, *how, extends, ret_detail)
                              : auth_file_extend(file, ret_detail);
        }
        auth_file_free(file);
    } while (err == GFS_ERR_BUSY && loop_now_ms() < until_ms);
    return err;
}

enum gfs_err renewal_run(const char *path, const char *masters, uint32_t timeout_ms,
                         char ret_detail[AUTH_DETAIL_BYTES])
{
    const struct exchange how = {.masters = {masters}, .timeout_ms = timeout_ms};
    return renew(path, &how, true, ret_detail);
}

enum gfs_err renewal_redirect(const char *path, const char *masters, uint32_t timeout_ms,
                              char ret_detail[AUTH_DETAIL_BYTES])
{
    const struct exchange how = {.masters = {masters}, .timeout_ms = timeout_ms, .redirects = true};
    return renew(path, &how, true, ret_detail);
}

bool renewal_is_revoked(enum gfs_err err, const char *detail)
{
    return err == GFS_ERR_ACCESS && strstr(detail, AUTH_REVOKED) != NULL;
}

/* ---- a turn ---- */

static int64_t left_s(struct auth_schedule schedule)
{
    return schedule.until_s - (int64_t)time(NULL);
}

static enum gfs_err reload(struct renewer *renewer, char *ret_detail)
{
    return auth_file_has_changed(renewer->auth) ? auth_reload(renewer->auth, ret_detail) : GFS_OK;
}

static void report(const struct renewer *renewer, enum gfs_err err, const char *why)
{
    if (renewer->report != NULL && !atomic_load(&renewer->stops)) {
        renewer->report(err, why);
    }
}

bool renewal_extend_master(struct auth *auth)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_schedule schedule = auth != NULL ? auth_schedule(auth) : (struct auth_schedule){0};
    return schedule.version != 0 && left_s(schedule) <= schedule.lifetime_s / 3 &&
           renew(auth_path(auth), NULL, true, detail) == GFS_OK &&
           auth_reload(auth, detail) == GFS_OK;
}

static void note_result(struct renewer *renewer, struct auth_schedule before, enum gfs_err err,
                        const char *why)
{
    struct auth_schedule now = auth_schedule(renewer->auth);
    struct auth_hints *hints = auth_hints(renewer->auth);
    bool has_changed = now.version != before.version || now.until_s != before.until_s;
    uint64_t share_ms = (uint64_t)now.lifetime_s * 1000 / 20;
    bool was_in_vain = gfs_err_class(err) != GFS_ERR_CLASS_RETRY &&
                       atomic_exchange(&hints->was_refused, false) && !has_changed;
    bool may_be_clock = err == GFS_OK || err == GFS_ERR_CREDENTIAL;
    if (was_in_vain && !(hints->is_patient && may_be_clock)) {
        hints->retries_from_s = (int64_t)time(NULL) + AUTH_REFUSAL_PAUSE_S;
    }
    if (err == GFS_OK) {
        renewer->reported_version = before.version;
    }
    if (err == GFS_OK && !was_in_vain) {
        renewer->pause_ms = 0;
    } else {
        uint64_t max_ms = min_u64(share_ms, PAUSE_MAX_MS);
        renewer->pause_ms = min_u64(2 * renewer->pause_ms + TICK_MS, max_ms);
    }
    renewer->next_ms = loop_now_ms() + renewer->pause_ms;
    if (err == GFS_OK && has_changed) {
        renewer->next_extension_ms = loop_now_ms() + min_u64(share_ms, 60000);
        report(renewer, GFS_OK, "the leader");
    } else if (err != GFS_OK && err != GFS_ERR_BUSY && err != renewer->last_err) {
        report(renewer, err, why);
    }
    renewer->last_err = err;
}

static enum gfs_err stay_revoked(struct renewer *renewer, char *ret_detail)
{
    struct auth_file *file = NULL;
    if (!renewer->has_reported_revocation) {
        report(renewer, GFS_ERR_ACCESS, AUTH_SELF_REVOKED AUTH_REJOIN);
        renewer->has_reported_revocation = true;
    }
    enum gfs_err err = auth_file_open(auth_path(renewer->auth), &file, ret_detail);
    if (err == GFS_OK) {
        err = auth_file_mark_revoked(file, renewer->auth, ret_detail);
    }
    auth_file_free(file);
    return err;
}

static enum gfs_err turn(struct renewer *renewer, uint32_t timeout_ms, char *ret_detail)
{
    struct auth_hints *hints = auth_hints(renewer->auth);
    if (auth_schedule(renewer->auth).version == 0) {
        return GFS_OK;
    }
    if (auth_is_revoked(renewer->auth)) {
        return stay_revoked(renewer, ret_detail);
    }
    if (reload(renewer, ret_detail) != GFS_OK) {
        report(renewer, GFS_ERR_CREDENTIAL, ret_detail);
    }
    if (renewer->role == AUTH_ROLE_MASTER && renewal_extend_master(renewer->auth)) {
        report(renewer, GFS_OK, "this master");
    }
    const struct auth_schedule schedule = auth_schedule(renewer->auth);
    uint64_t heard = hints->version;
    /* One that was issued under a clock that was ahead gets its proper dates. */
    bool extends = (left_s(schedule) <= schedule.lifetime_s * 2 / 3 ||
                    left_s(schedule) > schedule.lifetime_s + AUTH_BACKDATE_S) &&
                   loop_now_ms() >= renewer->next_extension_ms;
    bool reports = schedule.is_rotating && renewer->role != AUTH_ROLE_USER &&
                   renewer->reported_version != schedule.version;
    if (!(extends || reports || heard > schedule.version || hints->was_refused) ||
        (timeout_ms == 0 && loop_now_ms() < renewer->next_ms)) {
        return GFS_OK;
    }
    char group[AUTH_MASTERS_BYTES];
    auth_get_group(renewer->auth, group);
    bool is_accepted = left_s(schedule) > 0 && !hints->was_refused &&
                       renewer->last_err != GFS_ERR_CREDENTIAL &&
                       auth_switching(renewer->auth) != AUTH_SWITCHING_ACCEPT;
    const struct exchange how = {.link = is_accepted ? &renewer->link : NULL,
                                 .masters = {renewer->masters, group},
                                 .timeout_ms = timeout_ms,
                                 .stops = &renewer->stops};
    enum gfs_err err = renew(auth_path(renewer->auth), &how, extends, ret_detail);
    if (err == GFS_OK) {
        atomic_compare_exchange_strong(&hints->version, &heard, 0);
        err = reload(renewer, ret_detail);
    }
    if (auth_schedule(renewer->auth).lifetime_s > SHORT_LIFETIME_S) {
        master_link_close(&renewer->link);
    }
    note_result(renewer, schedule, err, ret_detail);
    return err;
}

enum gfs_err renewer_catch_up(struct renewer *renewer, uint32_t timeout_ms,
                              char ret_detail[AUTH_DETAIL_BYTES])
{
    if (renewer == NULL) {
        return GFS_OK;
    }
    pthread_mutex_lock(&renewer->lock);
    bool has_expired = left_s(auth_schedule(renewer->auth)) <= 0;
    enum gfs_err err = turn(renewer, has_expired ? timeout_ms : 0, ret_detail);
    pthread_mutex_unlock(&renewer->lock);
    return has_expired ? err : GFS_OK;
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct renewer *renewer = arg;
    pthread_mutex_lock(&renewer->lock);
    while (!atomic_load(&renewer->stops)) {
        char detail[AUTH_DETAIL_BYTES];
        clock_cond_wait_ms(&renewer->wake, &renewer->lock,
                           auth_schedule(renewer->auth).version ? TICK_MS : IDLE_TICK_MS);
        if (!atomic_load(&renewer->stops)) {
            turn(renewer, 0, detail);
        }
    }
    pthread_mutex_unlock(&renewer->lock);
    return NULL;
}

static void destroy(struct renewer *renewer)
{
    master_link_close(&renewer->link);
    pthread_cond_destroy(&renewer->wake);
    pthread_mutex_destroy(&renewer->lock);
    free(renewer);
}

enum gfs_err renewer_new(struct auth *auth, const char *masters, renewer_report_fn *on_report,
                         struct renewer **ret_renewer)
{
    if (auth == NULL) {
        *ret_renewer = NULL;
        return GFS_OK;
    }
    struct renewer *renewer = need_memory(sizeof(*renewer));
    struct auth_subject subject;
    auth_get_subject(auth, &subject);
    *renewer = (struct renewer){.auth = auth, .role = subject.role, .report = on_report};
    renewer->link.auth = auth;
    snprintf(renewer->masters, sizeof(renewer->masters), "%s", masters);
    pthread_mutex_init(&renewer->lock, NULL);
    clock_cond_init(&renewer->wake);
    int error = thread_start_masked(run, renewer, &renewer->thread);
    if (error != 0) {
        destroy(renewer);
        return GFS_ERR_NO_MEMORY;
    }
    pthread_setname_np(renewer->thread, "gfs-renew");
    auth_hints(auth)->retries_from_s = 1;
    *ret_renewer = renewer;
    return GFS_OK;
}

void renewer_free(struct renewer *renewer)
{
    if (renewer == NULL) {
        return;
    }
    atomic_store(&renewer->stops, true);
    pthread_mutex_lock(&renewer->lock);
    pthread_cond_signal(&renewer->wake);
    pthread_mutex_unlock(&renewer->lock);
    pthread_join(renewer->thread, NULL);
    destroy(renewer);
}
