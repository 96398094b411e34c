#include "certificate.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base/base.h"
#include "common/process/process.h"

#define WHY_BYTES 1024

enum { CHAIN, KEY, FILES };

/* Differs after a file was written, replaced, or made readable. Zeros: it is missing. */
struct stamps {
    struct {
        int64_t inode, size_bytes, ctime_s, ctime_ns;
    } of[FILES];
};

struct certificate {
    const char *paths[FILES];
    struct stamps seen;  /* at the last look */
    struct stamps tried; /* before the last load */

    pthread_mutex_t lock;
    gnutls_datum_t texts[FILES];
};

static struct stamps read_stamps(const struct certificate *certificate)
{
    struct stamps stamps = {0};
    for (size_t i = 0; i < FILES; i++) {
        struct stat file;
        if (stat(certificate->paths[i], &file) == 0) {
            stamps.of[i].inode = (int64_t)file.st_ino;
            stamps.of[i].size_bytes = file.st_size;
            stamps.of[i].ctime_s = file.st_ctim.tv_sec;
            stamps.of[i].ctime_ns = file.st_ctim.tv_nsec;
        }
    }
    return stamps;
}

static void free_texts(gnutls_datum_t texts[FILES])
{
    for (size_t i = 0; i < FILES; i++) {
        if (texts[i].data != NULL) {
            explicit_bzero(texts[i].data, texts[i].size);
            gnutls_free(texts[i].data);
        }
    }
}

/* libmicrohttpd would only say that it failed. NULL: nothing is wrong. */
static const char *fault_of(const gnutls_datum_t texts[FILES])
{
    gnutls_certificate_credentials_t trial;
    int code = gnutls_certificate_allocate_credentials(&trial);
    if (code >= 0) {
        code = gnutls_certificate_set_x509_key_mem(trial, &texts[CHAIN], &texts[KEY],
                                                   GNUTLS_X509_FMT_PEM);
        gnutls_certificate_free_credentials(trial);
    }
    if (code == GNUTLS_E_DECRYPTION_FAILED) {
        return "the key has a passphrase; openssl pkey removes it";
    }
    if (code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) {
        return "they are swapped, or not in PEM form";
    }
    return code < 0 ? gnutls_strerror(code) : NULL;
}

static bool read_texts(const char *const paths[FILES], gnutls_datum_t inout_texts[FILES],
                       char ret_why[WHY_BYTES])
{
    for (size_t i = 0; i < FILES; i++) {
        if (gnutls_load_file(paths[i], &inout_texts[i]) < 0) {
            snprintf(ret_why, WHY_BYTES, "%s: %s", paths[i], strerror(errno));
            return false;
        }
    }
    const char *fault = fault_of(inout_texts);
    if (fault != NULL) {
        snprintf(ret_why, WHY_BYTES, "cannot use the certificate %s with the key %s: %s",
                 paths[CHAIN], paths[KEY], fault);
    }
    return fault == NULL;
}

static bool has_expired(const gnutls_datum_t *chain)
{
    gnutls_x509_crt_t first = NULL;
    bool is_over = gnutls_x509_crt_init(&first) >= 0 &&
                   gnutls_x509_crt_import(first, chain, GNUTLS_X509_FMT_PEM) >= 0 &&
                   gnutls_x509_crt_get_expiration_time(first) < time(NULL);
    gnutls_x509_crt_deinit(first);
    return is_over;
}

static bool load(struct certificate *certificate, char ret_why[WHY_BYTES])
{
    gnutls_datum_t texts[FILES] = {0};
    certificate->tried = read_stamps(certificate);
    if (!read_texts(certificate->paths, texts, ret_why)) {
        free_texts(texts);
        return false;
    }
    if (certificate->texts[CHAIN].data != NULL && has_expired(&texts[CHAIN])) {
        snprintf(ret_why, WHY_BYTES, "the certificate %s has expired", certificate->paths[CHAIN]);
        free_texts(texts);
        return false;
    }
    pthread_mutex_lock(&certificate->lock);
    free_texts(certificate->texts);
    memcpy(certificate->texts, texts, sizeof(texts));
    pthread_mutex_unlock(&certificate->lock);
    return true;
}

struct certificate *certificate_new(const char *chain_path, const char *key_path)
{
    struct certificate *certificate = need_memory(sizeof(*certificate));
    *certificate = (struct certificate){.paths = {[CHAIN] = chain_path, [KEY] = key_path},
                                        .lock = PTHREAD_MUTEX_INITIALIZER};
    char why[WHY_BYTES];
    if (!load(certificate, why)) {
        log_plain("gfs-s3: %s", why);
        certificate_free(certificate);
        return NULL;
    }
    return certificate;
}

void certificate_free(struct certificate *certificate)
{
    if (certificate != NULL) {
        free_texts(certificate->texts);
        free(certificate);
    }
}

bool certificate_reload(struct certificate *certificate)
{
    char why[WHY_BYTES];
    if (!load(certificate, why)) {
        log_event(LOG_WARN, "s3_certificate", "result=kept cause=\"%s\"", why);
        return false;
    }
    log_event(LOG_INFO, "s3_certificate", "result=reloaded");
    return true;
}

bool certificate_watch(struct certificate *certificate)
{
    const struct stamps now = read_stamps(certificate);
    bool is_steady = memcmp(&now, &certificate->seen, sizeof(now)) == 0;
    certificate->seen = now;
    if (!is_steady || memcmp(&now, &certificate->tried, sizeof(now)) == 0) {
        return false;
    }
    return certificate_reload(certificate);
}

void certificate_lock(struct certificate *certificate, const char **ret_chain, const char **ret_key)
{
    pthread_mutex_lock(&certificate->lock);
    *ret_chain = (const char *)certificate->texts[CHAIN].data;
    *ret_key = (const char *)certificate->texts[KEY].data;
}

void certificate_unlock(struct certificate *certificate)
{
    pthread_mutex_unlock(&certificate->lock);
}
