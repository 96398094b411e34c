#include "credential.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <time.h>

#include "common/base/base.h"
#include "log.h"

#define CREDENTIAL_WARN_MS   86400000u
#define CREDENTIAL_WATCH_MS  2000u
#define CREDENTIAL_REPEAT_MS 600000u /* of an error that lasts */

/* Whether it is time to log an error again. */
static bool is_due(_Atomic uint64_t *next_ms)
{
    uint64_t now_ms = loop_now_ms(), due_ms = atomic_load(next_ms);
    return now_ms >= due_ms &&
           atomic_compare_exchange_strong(next_ms, &due_ms, now_ms + CREDENTIAL_REPEAT_MS);
}

static void log_expiry(int64_t until_s, const char *what, const char *hint)
{
    static _Atomic uint64_t next_ms; /* a process has one credential */
    if (until_s == 0 || (int64_t)time(NULL) < until_s) {
        atomic_store(&next_ms, 0);
    } else if (is_due(&next_ms)) {
        char at[AUTH_TIME_BYTES];
        auth_format_time(until_s, at);
        log_event(LOG_ERROR, "credential_expired", "at=\"%s\" what=\"%s\" hint=\"%s\"", at, what,
                  hint);
    }
}

void credential_log_refusal(const char *addr, const char *why)
{
    static _Atomic uint64_t next_ms;
    if (is_due(&next_ms)) {
        log_event(LOG_ERROR, "credential_refused", "master=%s why=\"%s\"", addr, why);
    }
}

void credential_log_renewal(enum gfs_err err, const char *why)
{
    if (err == GFS_OK) {
        log_event(LOG_INFO, "credential_renewed", "by=\"%s\"", why);
    } else {
        log_event(LOG_WARN, "credential_renewal_failed", "why=\"%s\"", why);
    }
}

static const char *const PARTS[] = {[AUTH_PART_CERTIFICATE] = "certificate",
                                    [AUTH_PART_AUTHORITY] = "authority",
                                    [AUTH_PART_LIST] = "revocation list"};

static const char *remedy(struct auth *auth, enum auth_part part)
{
    if (auth_schedule(auth).version != 0) {
        return part == AUTH_PART_CERTIFICATE ? "gfsctl ca renew FILE" : "gfsctl ca rotate";
    }
    return part == AUTH_PART_CERTIFICATE ? "gfsctl security renew" : "update it in all credentials";
}

void credential_log_expiry(int64_t until_s)
{
    log_expiry(
        until_s, "credential",
        "gfsctl security renew, or gfsctl ca renew FILE; after a sign-in, gfsctl login --oidc");
}

static void warn_of_end(struct auth *auth)
{
    enum auth_part part = auth_ends_first(auth);
    int64_t left_s = auth_until_s(auth) - (int64_t)time(NULL);

    if (left_s > 0 && left_s < auth_warning_s(auth))
        log_event(LOG_WARN, "credential_ends", "days=%lld what=\"%s\" hint=\"%s\"",
                  (long long)(left_s / 86400), PARTS[part], remedy(auth, part));
}

static bool is_reachable(const char *listen)
{
    char addr[ADDR_TEXT_MAX_BYTES];

    /* An invalid address is reported later, by the code that listens. */
    return listen[0] && addr_resolve(listen, 0, addr) == GFS_OK && !addr_is_loopback(addr);
}

static enum gfs_err do_without(const struct credential_wanted *wanted, char *ret_detail)
{
    bool serves = is_reachable(wanted->listen);
    const char *addr = serves ? wanted->listen : wanted->http;
    const char *harm = serves ? "read and change everything" : "read its pages";

    if (wanted->switching != AUTH_SWITCHING_NO) {
        snprintf(ret_detail, CREDENTIAL_DETAIL_BYTES, "--switching needs --credential FILE");
        return GFS_ERR_CREDENTIAL;
    }
    if (!serves && !is_reachable(wanted->http))
        return GFS_OK;
    if (wanted->insecure) {
        log_event(
            LOG_WARN, "insecure",
            "listen=%s hint=\"anyone who can reach this address can %s: see gfsctl help security\"",
            addr, harm);
        return GFS_OK;
    }
    snprintf(ret_detail, CREDENTIAL_DETAIL_BYTES,
             "anyone who can reach %.100s could %s: pass --credential FILE (gfsctl help security), "
             "or --insecure on a trusted network",
             addr, harm);
    return GFS_ERR_PERM;
}

enum gfs_err credential_open(const struct credential_wanted *wanted, struct auth **ret_auth,
                             char ret_detail[CREDENTIAL_DETAIL_BYTES])
{
    struct auth_subject subject;
    struct auth *auth;
    enum gfs_err err;

    *ret_auth = NULL;
    if (!wanted->file[0])
        return do_without(wanted, ret_detail);
    auth_shelter_keys();
    err = auth_new(wanted->file, &auth, ret_detail);
    if (err)
        return err;
    auth_get_subject(auth, &subject);
    if (subject.role != wanted->role) {
        snprintf(ret_detail, CREDENTIAL_DETAIL_BYTES,
                 "%.200s is the credential of %s %s, not of a %s", wanted->file,
                 auth_role_name(subject.role), subject.name, auth_role_name(wanted->role));
        auth_free(auth);
        return GFS_ERR_CREDENTIAL;
    }
    warn_of_end(auth);
    auth_set_switching(auth, wanted->switching);
    if (wanted->switching != AUTH_SWITCHING_NO)
        log_event(LOG_WARN, "insecure",
                  "listen=%s hint=\"with --switching, peers without a credential can read and "
                  "change everything\"",
                  wanted->listen);
    *ret_auth = auth;
    return GFS_OK;
}

enum gfs_err credential_check(const struct credential_wanted *wanted,
                              char ret_detail[CREDENTIAL_DETAIL_BYTES])
{
    struct auth *auth;
    enum gfs_err err = credential_open(wanted, &auth, ret_detail);

    if (!err)
        auth_free(auth);
    return err;
}

void credential_renew(struct credential_watch *watch)
{
    struct auth *auth = watch->auth;
    char detail[AUTH_DETAIL_BYTES];
    enum gfs_err err;

    if (!auth)
        return;
    err = auth_reload(auth, detail);
    watch->on_read(watch->arg, err, err ? detail : "");
    if (err) {
        log_event(LOG_ERROR, "credential_failed",
                  "why=\"%s\" hint=\"the previous credential stays in use\"", detail);
        return;
    }
    log_event(LOG_INFO, "credential_read", "days=%lld",
              (long long)(auth_until_s(auth) - (int64_t)time(NULL)) / 86400);
    warn_of_end(auth);
}

struct credential_state credential_state(struct auth *auth, bool insecure)
{
    if (!auth)
        return (struct credential_state){.is_open = insecure};
    return (struct credential_state){auth_switching(auth) != AUTH_SWITCHING_NO, auth_until_s(auth),
                                     auth_renews_on_schedule(auth)};
}

static void on_watch(struct loop_timer *timer)
{
    struct credential_watch *watch = container_of(timer, struct credential_watch, timer);

    if (auth_file_has_changed(watch->auth))
        credential_renew(watch);
    if (loop_now_ms() - watch->warned_ms >= CREDENTIAL_WARN_MS) {
        watch->warned_ms = loop_now_ms();
        warn_of_end(watch->auth);
    }
    enum auth_part part = auth_ends_first(watch->auth);
    log_expiry(auth_until_s(watch->auth), PARTS[part], remedy(watch->auth, part));
    loop_timer_arm(timer, CREDENTIAL_WATCH_MS);
}

enum gfs_err credential_watch_begin(struct credential_watch *watch, struct loop *loop,
                                    struct auth *auth)
{
    enum gfs_err err;

    if (!auth)
        return GFS_OK;
    watch->auth = auth;
    watch->warned_ms = loop_now_ms();
    err = loop_timer_init(&watch->timer, loop, on_watch);
    if (!err)
        loop_timer_arm(&watch->timer, CREDENTIAL_WATCH_MS);
    return err;
}

void credential_watch_end(struct credential_watch *watch)
{
    loop_timer_release(&watch->timer);
}
