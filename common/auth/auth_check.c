/* auth_check: whether a certificate is valid, and if not, why, in one line. Floor 3. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <openssl/x509_vfy.h>

#include "auth_int.h"

#define TIME_FORMAT "%Y-%m-%d %H:%M UTC"
#define TIME_HERE   ", and the time here is " /* peers of all releases say so */

int64_t auth_time_s(const ASN1_TIME *time)
{
    struct tm tm;

    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

void auth_format_time(int64_t at_s, char ret_text[AUTH_TIME_BYTES])
{
    time_t at = (time_t)at_s;
    struct tm tm;

    if (!gmtime_r(&at, &tm) || !strftime(ret_text, AUTH_TIME_BYTES, TIME_FORMAT, &tm))
        strcpy(ret_text, "?");
}

int auth_refusal_clock(const char *refusal, char *ret_why, size_t why_bytes)
{
    const char *said = strstr(refusal, TIME_HERE);
    struct tm tm = {0};
    if (said == NULL || strptime(said + strlen(TIME_HERE), TIME_FORMAT, &tm) == NULL) {
        return 0;
    }
    int64_t there_s = (int64_t)timegm(&tm);
    int ahead_h = (int)((there_s - (int64_t)time(NULL)) / 3600);
    if (ahead_h != 0) {
        char there[AUTH_TIME_BYTES];
        auth_format_time(there_s, there);
        snprintf(ret_why, why_bytes, AUTH_WRONG_CLOCK " (%s)", there);
    }
    return ahead_h;
}

/* Explains a time error of the authority or its revocation list. False: the error is another
 * one. */
static bool explain_above(X509_STORE_CTX *context, const char *whose, char *ret_detail)
{
    const X509_CRL *list = X509_STORE_CTX_get_app_data(context);
    const X509 *cert = X509_STORE_CTX_get_current_cert(context);
    bool is_above = cert && X509_STORE_CTX_get_error_depth(context) > 0;
    int error = X509_STORE_CTX_get_error(context);
    const ASN1_TIME *limit;
    char at[32], now[32];
    const char *what;

    if (is_above && error == X509_V_ERR_CERT_HAS_EXPIRED) {
        what = "authority certificate expired at";
        limit = X509_get0_notAfter(cert);
    } else if (is_above && error == X509_V_ERR_CERT_NOT_YET_VALID) {
        what = "authority certificate is not valid until";
        limit = X509_get0_notBefore(cert);
    } else if (list && error == X509_V_ERR_CRL_HAS_EXPIRED) {
        what = "revocation list expired at";
        limit = X509_CRL_get0_nextUpdate(list);
    } else if (list && error == X509_V_ERR_CRL_NOT_YET_VALID) {
        what = "revocation list is not valid until";
        limit = X509_CRL_get0_lastUpdate(list);
    } else {
        return false;
    }
    auth_format_time(auth_time_s(limit), at);
    auth_format_time((int64_t)time(NULL), now);
    snprintf(ret_detail, AUTH_DETAIL_BYTES,
             "%s cannot be checked: its %s %s" TIME_HERE "%s; update it in the local "
             "credential, or set the clock",
             whose, what, at, now);
    return true;
}

/* Saves the revocation list that failed: libcrypto forgets it before it returns. The store keeps it
 * alive. */
static int note_list(int is_fine, X509_STORE_CTX *context)
{
    if (!is_fine)
        X509_STORE_CTX_set_app_data(context, X509_STORE_CTX_get0_current_crl(context));
    return is_fine;
}

static void explain(int error, const X509 *cert, const char *whose, char *ret_detail)
{
    char at[32], now[32];

    auth_format_time((int64_t)time(NULL), now);
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        auth_format_time(auth_time_s(X509_get0_notAfter(cert)), at);
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "%s expired at %s" TIME_HERE "%s: renew it (gfsctl security renew or ca "
                 "renew), or "
                 "set the clock",
                 whose, at, now);
        return;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        auth_format_time(auth_time_s(X509_get0_notBefore(cert)), at);
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "%s is not valid until %s" TIME_HERE "%s: is a clock wrong?", whose, at, now);
        return;
    case X509_V_ERR_CERT_REVOKED:
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s" AUTH_REVOKED, whose);
        return;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s was not issued by this cluster's CA", whose);
        return;
    default:
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s is invalid: %s", whose,
                 X509_verify_cert_error_string(error));
    }
}

enum gfs_err auth_check(X509_STORE *store, X509 *cert, int purpose, const char *whose,
                        char ret_detail[AUTH_DETAIL_BYTES])
{
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    enum gfs_err err;

    if (context && X509_STORE_CTX_init(context, store, cert, NULL) == 1 &&
        X509_STORE_CTX_set_purpose(context, purpose) == 1) {
        X509_STORE_CTX_set_verify_cb(context, note_list);
        err = X509_verify_cert(context) == 1 ? GFS_OK : GFS_ERR_CREDENTIAL;
        if (err && !explain_above(context, whose, ret_detail))
            explain(X509_STORE_CTX_get_error(context), cert, whose, ret_detail);
        /* The store may ignore dates. */
        if (err == GFS_OK && auth_time_s(X509_get0_notAfter(cert)) <= (int64_t)time(NULL)) {
            err = GFS_ERR_CREDENTIAL;
            explain(X509_V_ERR_CERT_HAS_EXPIRED, cert, whose, ret_detail);
        }
    } else {
        err = auth_no_memory(ret_detail);
    }
    X509_STORE_CTX_free(context);
    return err;
}

enum gfs_err auth_check_once(struct auth_verdicts *verdicts, X509_STORE *store, X509 *cert,
                             int purpose, const char *whose, char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth_verdict verdict = {.at_s = (int64_t)time(NULL), .purpose = purpose}, *kept;
    enum gfs_err err;
    bool is_known;

    if (X509_digest(cert, EVP_sha256(), verdict.digest, NULL) != 1)
        return auth_check(store, cert, purpose, whose, ret_detail);
    kept = &verdicts->of[verdict.digest[0] % AUTH_VERDICTS];
    pthread_mutex_lock(&verdicts->lock);
    is_known = memcmp(kept, &verdict, sizeof(verdict)) == 0;
    pthread_mutex_unlock(&verdicts->lock);
    if (is_known)
        return GFS_OK;
    err = auth_check(store, cert, purpose, whose, ret_detail);
    if (err)
        return err;
    pthread_mutex_lock(&verdicts->lock);
    *kept = verdict;
    pthread_mutex_unlock(&verdicts->lock);
    return GFS_OK;
}
