/* auth_credential: a credential in use, and its place in libssl. Floor 3. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "auth_int.h"

/* AES-128 first: it is the quickest here, and all three are sound. */
#define AUTH_CIPHERS    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define AUTH_READ_BYTES (64 << 10) /* from the socket at once */

struct auth {
    char path[AUTH_PATH_BYTES];
    bool is_clear;                 /* constant once there are connections */
    bool follows_file;             /* likewise */
    _Atomic bool is_reload_due;    /* the file is another user's, and waits for the expiry */
    enum auth_switching switching; /* likewise */
    bool is_guest;
    struct auth_hints hints;
    pthread_mutex_t lock;
    char group[AUTH_MASTERS_BYTES]; /* lock */
    struct stat seen;           /* lock: the file before it was last read; zeros: there was none */
    struct auth_loaded *loaded; /* lock; the pointer may be compared atomically without it */
};

void auth_loaded_unref(struct auth_loaded *loaded)
{
    if (!loaded || __atomic_sub_fetch(&loaded->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    auth_resume_release(&loaded->tickets);
    SSL_CTX_free(loaded->context);
    pthread_mutex_destroy(&loaded->verdicts.lock);
    OPENSSL_secure_clear_free(loaded->masters_key, AUTH_MASTERS_KEY_BYTES);
    free(loaded->certificate.data);
    free(loaded->revoked_users);
    X509_CRL_free(loaded->revocations);
    free(loaded);
}

struct auth_loaded *auth_get_loaded(struct auth *auth)
{
    struct auth_loaded *loaded;

    pthread_mutex_lock(&auth->lock);
    loaded = auth->loaded;
    __atomic_add_fetch(&loaded->refs, 1, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&auth->lock);
    return loaded;
}

bool auth_is_current(const struct auth *auth, const struct auth_loaded *loaded)
{
    return __atomic_load_n(&auth->loaded, __ATOMIC_RELAXED) == loaded;
}

/* Accept any certificate here: auth_tls_check verifies it later, and can say why it fails. */
static int let_through(X509_STORE_CTX *context, void *arg)
{
    return 1;
}

/* Under a CA that the masters hold, only the end of the peer's own certificate counts (auth_check).
 * Every other date would let one moment with a wrong clock lock the cluster out for good. */
static void ignore_dates(SSL_CTX *context)
{
    (void)X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_NO_CHECK_TIME);
}

static bool set_trust(SSL_CTX *context, const struct auth_pem *pem)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    /* An authority may itself be signed by one that is not in the file. */
    unsigned long flags = X509_V_FLAG_PARTIAL_CHAIN;

    for (int i = 0; i < sk_X509_num(pem->authority); i++)
        if (X509_STORE_add_cert(store, sk_X509_value(pem->authority, i)) != 1)
            return false;
    for (int i = 0; i < sk_X509_CRL_num(pem->revoked); i++)
        if (X509_STORE_add_crl(store, sk_X509_CRL_value(pem->revoked, i)) != 1)
            return false;
    if (sk_X509_CRL_num(pem->revoked) > 0)
        flags |= X509_V_FLAG_CRL_CHECK;
    return X509_STORE_set_flags(store, flags) == 1;
}

static SSL_CTX *make_context(const struct auth_pem *pem, struct auth_tickets *tickets)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());

    if (!context)
        return NULL;
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_default_read_buffer_len(context, AUTH_READ_BYTES);
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN); /* the peer has the authority itself */
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(context, let_through, NULL);
    SSL_CTX_set_alpn_select_cb(context, auth_tls_choose, NULL);
    if (SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
        auth_resume_init(tickets, context) &&
        SSL_CTX_set_ciphersuites(context, AUTH_CIPHERS) == 1 &&
        SSL_CTX_use_certificate(context, pem->cert) == 1 &&
        SSL_CTX_use_PrivateKey(context, pem->key) == 1 && set_trust(context, pem))
        return context;
    SSL_CTX_free(context);
    return NULL;
}

/* Parts that have expired are leftovers in the file: a credential that needs one does not load. */
static void end_with(struct auth_loaded *loaded, const ASN1_TIME *end, enum auth_part part)
{
    int64_t end_s = end ? auth_time_s(end) : 0; /* our own lists have no end */

    if (end_s >= (int64_t)time(NULL) && end_s < loaded->until_s) {
        loaded->until_s = end_s;
        loaded->ends_first = part;
    }
}

static void find_end(const struct auth_pem *pem, struct auth_loaded *loaded)
{
    loaded->until_s = auth_time_s(X509_get0_notAfter(pem->cert));
    loaded->ends_first = AUTH_PART_CERTIFICATE;
    if (pem->renewal != NULL) {
        return;
    }
    for (int i = 0; i < sk_X509_num(pem->authority); i++)
        end_with(loaded, X509_get0_notAfter(sk_X509_value(pem->authority, i)), AUTH_PART_AUTHORITY);
    for (int i = 0; i < sk_X509_CRL_num(pem->revoked); i++)
        end_with(loaded, X509_CRL_get0_nextUpdate(sk_X509_CRL_value(pem->revoked, i)),
                 AUTH_PART_LIST);
}

static enum gfs_err check_own(const char *path, const struct auth_pem *pem,
                              struct auth_loaded *loaded, char *ret_detail)
{
    char whose[AUTH_DETAIL_BYTES / 2];
    enum gfs_err err = auth_subject_of(pem->cert, &loaded->subject, ret_detail);

    if (err)
        return err;
    snprintf(whose, sizeof(whose), "%.120s: the certificate of %s %.40s", path,
             auth_role_name(loaded->subject.role), loaded->subject.name);
    find_end(pem, loaded);
    if (pem->renewal != NULL && loaded->schedule.until_s <= (int64_t)time(NULL) + 1) {
        if (pem->renewal->version == 0) {
            snprintf(ret_detail, AUTH_DETAIL_BYTES,
                     "%.200s: the sign-in has expired; run gfsctl login --oidc", path);
            return GFS_ERR_CREDENTIAL;
        }
        return GFS_OK; /* peers refuse it until it has renewed itself */
    }
    return auth_check(SSL_CTX_get_cert_store(loaded->context), pem->cert, X509_PURPOSE_SSL_CLIENT,
                      whose, ret_detail);
}

/* False: out of memory. */
static bool find_revoked_users(const struct auth_pem *pem, struct auth_loaded *loaded)
{
    STACK_OF(X509_REVOKED) *list = sk_X509_CRL_num(pem->revoked) > 0
                                       ? X509_CRL_get_REVOKED(sk_X509_CRL_value(pem->revoked, 0))
                                       : NULL;
    int count = list != NULL ? sk_X509_REVOKED_num(list) : 0;
    loaded->revoked_users = calloc((size_t)count + 1, sizeof(*loaded->revoked_users));
    for (int i = 0; loaded->revoked_users != NULL && i < count; i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(list, i);
        ASN1_IA5STRING *name = X509_REVOKED_get_ext_d2i(entry, NID_netscape_comment, NULL, NULL);
        if (name != NULL) {
            struct auth_revoked_user *user = &loaded->revoked_users[loaded->revoked_user_count++];
            snprintf(user->name, sizeof(user->name), "%.*s", name->length, (char *)name->data);
            user->revoked_s = auth_time_s(X509_REVOKED_get0_revocationDate(entry));
        }
        ASN1_IA5STRING_free(name);
    }
    return loaded->revoked_users != NULL;
}

static struct auth_loaded *make_loaded(struct auth_pem *pem)
{
    struct auth_loaded *loaded = calloc(1, sizeof(*loaded));
    if (loaded == NULL) {
        return NULL;
    }
    loaded->refs = 1;
    pthread_mutex_init(&loaded->verdicts.lock, NULL);
    loaded->masters_key = pem->masters_key;
    pem->masters_key = NULL;
    if (pem->renewal != NULL) {
        loaded->certificate = auth_cert_encode(pem->cert);
        loaded->schedule = (struct auth_schedule){
            .version = pem->renewal->version,
            .lifetime_s = (int64_t)pem->renewal->lifetime_s,
            .until_s = auth_time_s(X509_get0_notAfter(pem->cert)),
            .is_rotating = pem->renewal->rotating,
        };
        snprintf(loaded->masters, sizeof(loaded->masters), "%s", pem->renewal->masters);
        loaded->is_revoked = pem->renewal->revoked;
        X509_CRL *first = sk_X509_CRL_value(pem->revoked, 0);
        loaded->revocations = first != NULL && X509_CRL_up_ref(first) == 1 ? first : NULL;
    }
    loaded->context = make_context(pem, &loaded->tickets);
    if (loaded->context == NULL || !find_revoked_users(pem, loaded)) {
        auth_loaded_unref(loaded);
        return NULL;
    }
    if (pem->renewal != NULL) {
        ignore_dates(loaded->context);
    }
    return loaded;
}

static enum gfs_err load_file(const char *path, struct auth_loaded **ret_loaded, char *ret_detail)
{
    struct auth_loaded *loaded;
    struct auth_pem pem;
    enum gfs_err err = auth_pem_read(path, &pem, ret_detail);

    if (err)
        return err;
    loaded = make_loaded(&pem);
    if (loaded) {
        err = check_own(path, &pem, loaded, ret_detail);
    } else {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%.200s: rejected by libssl", path);
        err = GFS_ERR_CREDENTIAL;
    }
    auth_pem_release(&pem);
    if (err)
        auth_loaded_unref(loaded);
    else
        *ret_loaded = loaded;
    return err;
}

static enum gfs_err load(const char *path, struct auth_loaded **ret_loaded, char *ret_detail)
{
    enum gfs_err err;

    auth_shelter_begin();
    err = load_file(path, ret_loaded, ret_detail);
    auth_shelter_end();
    return err;
}

static struct stat look_at(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? st : (struct stat){0};
}

bool auth_file_has_changed(struct auth *auth)
{
    struct stat now = look_at(auth->path), seen;

    pthread_mutex_lock(&auth->lock);
    seen = auth->seen;
    pthread_mutex_unlock(&auth->lock);
    return now.st_ino != seen.st_ino || now.st_size != seen.st_size ||
           now.st_ctim.tv_sec != seen.st_ctim.tv_sec || now.st_ctim.tv_nsec != seen.st_ctim.tv_nsec;
}

/* The program may change its directory before the file is renewed. */
static void make_absolute(char inout_path[AUTH_PATH_BYTES])
{
    char whole[AUTH_PATH_BYTES];
    if (inout_path[0] == '/' || getcwd(whole, sizeof(whole)) == NULL) {
        return;
    }
    size_t used = strlen(whole), left = sizeof(whole) - used;
    if ((size_t)snprintf(whole + used, left, "/%s", inout_path) < left) {
        memcpy(inout_path, whole, sizeof(whole));
    }
}

struct auth *auth_new_guest(struct auth_pem *pem, const struct auth_subject *subject)
{
    struct auth_loaded *loaded = make_loaded(pem);
    struct auth *auth = loaded != NULL ? calloc(1, sizeof(*auth)) : NULL;
    if (auth == NULL) {
        auth_loaded_unref(loaded);
        return NULL;
    }
    ignore_dates(loaded->context);
    loaded->subject = *subject;
    loaded->trusts_any = sk_X509_num(pem->authority) == 0;
    auth->loaded = loaded;
    auth->is_guest = true;
    pthread_mutex_init(&auth->lock, NULL);
    return auth;
}

bool auth_is_guest(const struct auth *auth)
{
    return auth != NULL && auth->is_guest;
}

enum gfs_err auth_new(const char *path, struct auth **ret_auth, char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth *auth = calloc(1, sizeof(*auth));
    enum gfs_err err;

    if (!auth || strlen(path) >= sizeof(auth->path)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%.200s: the path is too long", path);
        free(auth);
        return GFS_ERR_CREDENTIAL;
    }
    strcpy(auth->path, path);
    auth->seen = look_at(path);
    err = load(path, &auth->loaded, ret_detail);
    if (err) {
        free(auth);
        return err;
    }
    if (auth->loaded->schedule.version != 0) {
        make_absolute(auth->path);
    }
    pthread_mutex_init(&auth->lock, NULL);
    *ret_auth = auth;
    return GFS_OK;
}

void auth_free(struct auth *auth)
{
    if (!auth)
        return;
    auth_loaded_unref(auth->loaded);
    pthread_mutex_destroy(&auth->lock);
    free(auth);
}

static enum gfs_err reload(struct auth *auth, bool keeps_user, char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth_loaded *before, *loaded;
    struct stat seen = look_at(auth->path);
    enum gfs_err err = load(auth->path, &loaded, ret_detail);

    pthread_mutex_lock(&auth->lock);
    auth->seen = seen;
    auth->is_reload_due = false;
    if (err) {
        pthread_mutex_unlock(&auth->lock);
        return err;
    }
    before = auth->loaded;
    auth->is_reload_due = keeps_user && strcmp(before->subject.name, loaded->subject.name) != 0;
    if (auth->is_reload_due) {
        before = loaded;
    } else if (before->subject.role != loaded->subject.role ||
               strcmp(before->subject.cluster, loaded->subject.cluster) != 0) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "%.200s is now for another role or cluster: that needs a restart", auth->path);
        err = GFS_ERR_CREDENTIAL;
        before = loaded;
    } else {
        __atomic_store_n(&auth->loaded, loaded, __ATOMIC_RELAXED);
    }
    pthread_mutex_unlock(&auth->lock);
    auth_loaded_unref(before);
    return err;
}

enum gfs_err auth_reload(struct auth *auth, char ret_detail[AUTH_DETAIL_BYTES])
{
    return reload(auth, false, ret_detail);
}

void auth_follow_file(struct auth *auth)
{
    auth->follows_file = true;
}

/* A user's file may be another user's by now, so it is not read before it must be. */
static int64_t reread_from_s(struct auth *auth)
{
    pthread_mutex_lock(&auth->lock);
    bool is_gateway = auth->loaded->subject.role == AUTH_ROLE_GATEWAY;
    int64_t from_s = is_gateway ? 0 : auth->loaded->until_s;
    pthread_mutex_unlock(&auth->lock);
    return auth_is_sign_in(auth) && auth->hints.was_refused ? 0 : from_s;
}

void auth_renew_if_ended(struct auth *auth)
{
    char detail[AUTH_DETAIL_BYTES];

    if (!auth->follows_file) {
        return;
    }
    /* An administrator can end a sign-in early, so the same person's next one counts at once. */
    bool has_ended = (int64_t)time(NULL) >= reread_from_s(auth);
    if ((has_ended && auth->is_reload_due) ||
        ((has_ended || auth_is_sign_in(auth)) && auth_file_has_changed(auth))) {
        enum gfs_err err = reload(auth, !has_ended, detail);

        /* After a failure, the peer says that the old one has expired. */
        if (err == GFS_OK && auth_is_sign_in(auth)) {
            auth->hints.was_refused = false;
        }
    }
}

void auth_set_switching(struct auth *auth, enum auth_switching switching)
{
    auth->switching = switching;
}

enum auth_switching auth_switching(const struct auth *auth)
{
    return auth ? auth->switching : AUTH_SWITCHING_NO;
}

void auth_leave_data_clear(struct auth *auth)
{
    auth->is_clear = true;
}

bool auth_data_is_clear(const struct auth *auth)
{
    return auth->is_clear;
}

void auth_get_subject(struct auth *auth, struct auth_subject *ret_subject)
{
    pthread_mutex_lock(&auth->lock);
    *ret_subject = auth->loaded->subject;
    pthread_mutex_unlock(&auth->lock);
}

bool auth_revoked_user(struct auth *auth, size_t index, struct auth_revoked_user *ret_user)
{
    pthread_mutex_lock(&auth->lock);
    bool exists = index < auth->loaded->revoked_user_count;
    if (exists) {
        *ret_user = auth->loaded->revoked_users[index];
    }
    pthread_mutex_unlock(&auth->lock);
    return exists;
}

bool auth_masters_key(struct auth *auth, uint8_t ret_key[AUTH_MASTERS_KEY_BYTES])
{
    struct auth_loaded *loaded = auth_get_loaded(auth);
    bool has_one = loaded->masters_key != NULL;

    if (has_one)
        memcpy(ret_key, loaded->masters_key, AUTH_MASTERS_KEY_BYTES);
    auth_loaded_unref(loaded);
    return has_one;
}

int64_t auth_until_s(struct auth *auth)
{
    int64_t until_s;

    pthread_mutex_lock(&auth->lock);
    until_s = auth->loaded->until_s;
    pthread_mutex_unlock(&auth->lock);
    return until_s;
}

enum auth_part auth_ends_first(struct auth *auth)
{
    enum auth_part part;

    pthread_mutex_lock(&auth->lock);
    part = auth->loaded->ends_first;
    pthread_mutex_unlock(&auth->lock);
    return part;
}

struct auth_schedule auth_schedule(struct auth *auth)
{
    pthread_mutex_lock(&auth->lock);
    struct auth_schedule schedule = auth->loaded->schedule;
    pthread_mutex_unlock(&auth->lock);
    return schedule;
}

void auth_get_masters(struct auth *auth, char ret_masters[AUTH_MASTERS_BYTES])
{
    ret_masters[0] = '\0';
    if (auth != NULL) {
        pthread_mutex_lock(&auth->lock);
        memcpy(ret_masters, auth->loaded->masters, AUTH_MASTERS_BYTES);
        pthread_mutex_unlock(&auth->lock);
    }
}

bool auth_is_revoked(struct auth *auth)
{
    pthread_mutex_lock(&auth->lock);
    bool is_revoked = auth->loaded->is_revoked;
    pthread_mutex_unlock(&auth->lock);
    return is_revoked;
}

const char *auth_path(const struct auth *auth)
{
    return auth->path;
}

int64_t auth_warning_s(struct auth *auth)
{
    int64_t third_s = auth != NULL ? auth_schedule(auth).lifetime_s / 3 : 0;
    return third_s > 0 && third_s < AUTH_WARNING_S ? third_s : AUTH_WARNING_S;
}

bool auth_is_sign_in(struct auth *auth)
{
    const struct auth_schedule schedule =
        auth != NULL ? auth_schedule(auth) : (struct auth_schedule){0};
    return schedule.version == 0 && schedule.lifetime_s > 0;
}

bool auth_renews_on_schedule(struct auth *auth)
{
    if (auth != NULL && auth_schedule(auth).version == 0) {
        return auth_is_sign_in(auth); /* its user signs in again every day */
    }
    return auth != NULL && auth_until_s(auth) - (int64_t)time(NULL) >= auth_warning_s(auth);
}

struct auth_hints *auth_hints(struct auth *auth)
{
    return &auth->hints;
}

bool auth_note_refusal(struct auth *auth)
{
    if (auth_is_sign_in(auth)) { /* a mount waits for the next login */
        auth->hints.was_refused = true;
        return auth->hints.is_patient;
    }
    int64_t from_s = auth->hints.retries_from_s;
    int64_t pause_s = from_s - (int64_t)time(NULL); /* longer if the clock was set back since */
    if (from_s == 0 || (pause_s > 0 && pause_s <= AUTH_REFUSAL_PAUSE_S) ||
        auth_schedule(auth).version == 0) {
        return false;
    }
    auth->hints.was_refused = true;
    return true;
}

void auth_set_group(struct auth *auth, const char *masters)
{
    if (auth != NULL) {
        pthread_mutex_lock(&auth->lock);
        snprintf(auth->group, sizeof(auth->group), "%s", masters);
        pthread_mutex_unlock(&auth->lock);
    }
}

void auth_get_group(struct auth *auth, char ret_masters[AUTH_MASTERS_BYTES])
{
    ret_masters[0] = '\0';
    if (auth != NULL) {
        pthread_mutex_lock(&auth->lock);
        memcpy(ret_masters, auth->group, sizeof(auth->group));
        pthread_mutex_unlock(&auth->lock);
    }
}
