/*
 * auth_tls: TLS on a socket that does not block. Floor 3.
 *
 *   read:   socket --64 KiB at once--> libssl --> the caller's buffers
 *   write:  the caller's pieces --> libssl, records of 16 KiB --> out --one send--> socket
 *
 * libssl writes to `out`, never to the socket: so it never blocks in the middle of a record. It
 * would then need the same data again, but other frames may have moved ahead by that time.
 *
 * A client offers to continue unencrypted after the handshake (ALPN, RFC 7301). Only a server with
 * auth_leave_data_clear accepts, and a man in the middle cannot force it. Then auth_clear takes
 * over.
 *
 * RFC 8446, 5.5 allows 2^24.5 records under one AES-GCM key, and libssl does not enforce that. Each
 * end updates its own key after TLS_KEY_RECORDS. Older releases never do, so an end that has
 * received twice as many under one key asks the peer for an update. Both happen on a write: every
 * request has a reply, so no end only reads.
 */
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include <openssl/bio.h>
#include <openssl/err.h>

#include "auth_int.h"

#define TLS_RECORD_BYTES       16384u
#define TLS_RECORD_EXTRA_BYTES 32u          /* head and tag */
#define TLS_SMALL_BYTES        4096u        /* shorter pieces share records */
#define TLS_BATCH_BYTES        (64u << 10)  /* plaintext taken at once, */
#define TLS_BATCH_MAX_BYTES    (256u << 10) /* and while the socket keeps up */
#define TLS_KEY_RECORDS        (1u << 20)   /* at most 16 GiB */
#define TLS_CLEAR              "gfs-clear"
#define TLS_CLEAR_LABEL        "EXPORTER-gfs-clear"

struct auth_tls {
    SSL *ssl;
    struct auth *auth;
    struct auth_loaded *begun;  /* the credential that ssl was made from */
    int64_t peer_until_s;       /* 0: the peer is not verified */
    struct auth_loaded *loaded; /* the credential that the peer was checked against */
    struct auth_loaded *told;   /* the credential that the peer knows of; may be NULL */
    X509 *renewed;              /* the peer's, in place of that of the handshake; may be NULL */
    X509 *offered; /* its next one, which has not passed verification yet; may be NULL */
    bool is_outgoing;
    struct auth_key_use key_use;
    struct auth_out out;
    size_t batch_bytes;
    struct auth_clear *clear; /* NULL: it stays encrypted */
};

/* ---- out ------------------------------------------------------------------------------------- */

static int bio_write(BIO *bio, const char *data, size_t bytes, size_t *ret_written)
{
    struct auth_tls *tls = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    if (!auth_out_add(&tls->out, data, bytes))
        return 0;
    *ret_written = bytes;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *arg)
{
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *out_method;

static void make_out_method(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "gfs out");

    if (!method)
        return;
    BIO_meth_set_write_ex(method, bio_write);
    BIO_meth_set_ctrl(method, bio_control);
    out_method = method;
}

/* ---- key updates ----------------------------------------------------------------------------- */

struct auth_key_use *auth_tls_key_use(struct auth_tls *tls)
{
    return &tls->key_use;
}

/* libssl calls it for each record's header, and for each handshake message. */
static void count_record(int is_sent, int version, int type, const void *data, size_t bytes,
                         SSL *ssl, void *arg)
{
    struct auth_tls *tls = SSL_get_app_data(ssl);
    uint64_t *records = is_sent ? &tls->key_use.sent : &tls->key_use.received;

    if (type == SSL3_RT_HEADER) {
        ++*records;
    } else if (type == SSL3_RT_HANDSHAKE && bytes > 0 &&
               *(const uint8_t *)data == SSL3_MT_KEY_UPDATE) {
        *records = 0;
        tls->key_use.update_requested = tls->key_use.update_requested && is_sent;
    }
}

/* The update goes out before the next record. libssl refuses it while it has received only part of
 * a handshake message; the next write tries again. */
static void update_keys(struct auth_tls *tls)
{
    struct auth_key_use *use = &tls->key_use;
    bool requests = use->received / 2 >= use->limit && !use->update_requested;
    int kind = requests ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED;

    if ((requests || use->sent >= use->limit) && SSL_key_update(tls->ssl, kind) == 1) {
        use->update_requested = use->update_requested || requests;
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

int auth_tls_choose(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_bytes,
                    const unsigned char *offered, unsigned offered_bytes, void *arg)
{
    static const uint8_t clear[] = "\x09" TLS_CLEAR;
    const struct auth_tls *tls = SSL_get_app_data(ssl);

    if (!auth_data_is_clear(tls->auth) || offered_bytes != sizeof(clear) - 1 ||
        memcmp(offered, clear, offered_bytes) != 0)
        return SSL_TLSEXT_ERR_NOACK;
    SSL_set_num_tickets(ssl, 0); /* no record of TLS may follow the handshake */
    *ret_chosen = offered + 1;
    *ret_bytes = sizeof(TLS_CLEAR) - 1;
    return SSL_TLSEXT_ERR_OK;
}

static bool make_ssl(struct auth_tls *tls)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    BIO *in, *out;

    pthread_once(&once, make_out_method);
    tls->ssl = SSL_new(tls->begun->context);
    in = BIO_new_socket(tls->out.fd, BIO_NOCLOSE);
    out = out_method ? BIO_new(out_method) : NULL;
    if (!tls->ssl || !in || !out) {
        BIO_free(in);
        BIO_free(out);
        return false;
    }
    BIO_set_data(out, tls);
    BIO_set_init(out, 1);
    SSL_set0_rbio(tls->ssl, in);
    SSL_set0_wbio(tls->ssl, out);
    SSL_set_app_data(tls->ssl, tls);
    SSL_set_msg_callback(tls->ssl, count_record);
    if (!tls->is_outgoing) {
        SSL_set_accept_state(tls->ssl);
        return true;
    }
    SSL_set_connect_state(tls->ssl);
    auth_resume_offer(tls->ssl);
    return SSL_set_alpn_protos(tls->ssl, (const uint8_t *)"\x09" TLS_CLEAR, sizeof(TLS_CLEAR)) == 0;
}

enum gfs_err auth_tls_new(struct auth *auth, int fd, bool is_outgoing, struct auth_tls **ret_tls)
{
    struct auth_tls *tls = calloc(1, sizeof(*tls));

    if (!tls)
        return GFS_ERR_NO_MEMORY;
    tls->out.fd = fd;
    tls->is_outgoing = is_outgoing;
    tls->key_use.limit = TLS_KEY_RECORDS;
    tls->batch_bytes = TLS_BATCH_BYTES;
    tls->auth = auth;
    auth_renew_if_ended(auth);
    tls->begun = auth_get_loaded(auth);
    tls->loaded = auth_get_loaded(auth);
    if (!make_ssl(tls)) {
        auth_tls_free(tls);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_tls = tls;
    return GFS_OK;
}

void auth_tls_free(struct auth_tls *tls)
{
    if (!tls)
        return;
    if (tls->peer_until_s)
        auth_resume_keep(tls->ssl);
    SSL_free(tls->ssl);
    auth_loaded_unref(tls->begun);
    auth_clear_free(tls->clear);
    auth_loaded_unref(tls->loaded);
    auth_loaded_unref(tls->told);
    X509_free(tls->renewed);
    X509_free(tls->offered);
    free(tls->out.data);
    free(tls);
}

/* ---- handshake ------------------------------------------------------------------------------- */

static void explain(int error, char *ret_detail)
{
    unsigned long code = ERR_peek_error();
    const char *reason = code ? ERR_reason_error_string(code) : NULL;

    if (error == SSL_ERROR_SSL && reason)
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "the TLS handshake failed: %s", reason);
    else
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "the peer ended the TLS handshake");
    ERR_clear_error();
}

/* So far libssl has read only the handshake from the socket, nothing beyond it. */
static enum gfs_err go_on(struct auth_tls *tls)
{
    uint8_t keys[2 * AUTH_CLEAR_KEY_BYTES];
    const unsigned char *chosen;
    enum gfs_err err;
    unsigned bytes;

    SSL_get0_alpn_selected(tls->ssl, &chosen, &bytes);
    if (bytes == 0) {
        SSL_set_read_ahead(tls->ssl, 1);
        return GFS_OK;
    }
    if (SSL_export_keying_material(tls->ssl, keys, sizeof(keys), TLS_CLEAR_LABEL,
                                   sizeof(TLS_CLEAR_LABEL) - 1, NULL, 0, 0) != 1)
        return GFS_ERR_NO_MEMORY;
    err = auth_clear_new(&tls->out, keys, tls->is_outgoing, &tls->clear);
    OPENSSL_cleanse(keys, sizeof(keys));
    return err;
}

enum gfs_err auth_tls_shake(struct auth_tls *tls, bool *ret_done,
                            char ret_detail[AUTH_DETAIL_BYTES])
{
    int result, error = SSL_ERROR_NONE;

    ERR_clear_error();
    result = SSL_do_handshake(tls->ssl);
    if (result != 1)
        error = SSL_get_error(tls->ssl, result);
    if (!auth_out_send(&tls->out) && errno != EAGAIN && error != SSL_ERROR_SSL) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s", strerror(errno));
        return GFS_ERR_CONN;
    }
    if (result != 1 && error != SSL_ERROR_WANT_READ) {
        explain(error, ret_detail);
        return GFS_ERR_CONN;
    }
    if (result == 1 && go_on(tls)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s", gfs_err_text(GFS_ERR_NO_MEMORY));
        return GFS_ERR_NO_MEMORY;
    }
    *ret_done = result == 1;
    return GFS_OK;
}

static enum gfs_err check_peer(struct auth_tls *tls, X509 *cert, struct auth_subject *ret_subject,
                               char *ret_detail)
{
    char whose[AUTH_DETAIL_BYTES / 2];
    struct auth_subject subject;
    enum gfs_err err;

    tls->peer_until_s = 0;
    if (tls->loaded->is_revoked) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, AUTH_SELF_REVOKED AUTH_REJOIN);
        return GFS_ERR_CREDENTIAL;
    }
    if (!cert) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "it presented no certificate");
        return GFS_ERR_CREDENTIAL;
    }
    err = auth_subject_of(cert, &subject, ret_detail);
    if (err)
        return err;
    if (tls->loaded->trusts_any) {
        *ret_subject = subject;
        return GFS_OK;
    }
    snprintf(whose, sizeof(whose), "the certificate of %s %s", auth_role_name(subject.role),
             subject.name);
    err =
        auth_check_once(&tls->loaded->verdicts, SSL_CTX_get_cert_store(tls->loaded->context), cert,
                        tls->is_outgoing ? X509_PURPOSE_SSL_SERVER : X509_PURPOSE_SSL_CLIENT, whose,
                        ret_detail);
    if (err)
        return err;
    if (strcmp(subject.cluster, tls->loaded->subject.cluster) != 0) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s is for cluster %s, not for %s", whose,
                 subject.cluster, tls->loaded->subject.cluster);
        return GFS_ERR_CREDENTIAL;
    }
    tls->peer_until_s = auth_time_s(X509_get0_notAfter(cert));
    *ret_subject = subject;
    return GFS_OK;
}

enum gfs_err auth_tls_check(struct auth_tls *tls, struct auth_subject *ret_subject,
                            char ret_detail[AUTH_DETAIL_BYTES])
{
    if (tls->offered != NULL && check_peer(tls, tls->offered, ret_subject, ret_detail) == GFS_OK) {
        X509_free(tls->renewed);
        tls->renewed = tls->offered;
        tls->offered = NULL;
        return GFS_OK;
    }
    X509 *cert = tls->renewed != NULL ? tls->renewed : SSL_get0_peer_certificate(tls->ssl);
    return check_peer(tls, cert, ret_subject, ret_detail);
}

bool auth_tls_guest(const struct auth_tls *tls, struct auth_subject *ret_subject)
{
    const X509 *cert = SSL_get0_peer_certificate(tls->ssl);
    *ret_subject = (struct auth_subject){.role = AUTH_ROLE_USER};
    return cert != NULL && !tls->loaded->is_revoked &&
           auth_key_fingerprint(cert, ret_subject->name);
}

bool auth_tls_is_resumed(const struct auth_tls *tls)
{
    return SSL_session_reused(tls->ssl) == 1;
}

bool auth_tls_still_counts(struct auth_tls *tls, char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth_subject subject;

    if (auth_is_current(tls->auth, tls->loaded) && (int64_t)time(NULL) < tls->peer_until_s &&
        !tls->loaded->is_revoked)
        return true;
    auth_loaded_unref(tls->loaded);
    tls->loaded = auth_get_loaded(tls->auth);
    if (tls->is_outgoing && auth_is_sign_in(tls->auth) &&
        tls->begun->subject.sign_in < tls->loaded->subject.sign_in) {
        (void)snprintf(ret_detail, AUTH_DETAIL_BYTES, "the sign-in was ended, and has a successor");
        return false;
    }
    return auth_tls_check(tls, &subject, ret_detail) == GFS_OK;
}

/* ---- renewal --------------------------------------------------------------------------------- */

ProtobufCBinaryData auth_tls_revocations(const struct auth_tls *tls)
{
    return auth_revoked_proof(tls->loaded, SSL_get0_peer_certificate(tls->ssl));
}

void auth_tls_take_revocations(struct auth_tls *tls, ProtobufCBinaryData list)
{
    struct auth_loaded *loaded = auth_get_loaded(tls->auth);
    auth_revoked_learn(loaded, list);
    auth_loaded_unref(loaded);
}

bool auth_tls_renews(const struct auth_tls *tls)
{
    return tls->told != NULL && tls->told->schedule.version != 0;
}

bool auth_tls_next_update(struct auth_tls *tls, uint64_t *ret_version,
                          ProtobufCBinaryData *ret_certificate)
{
    if (auth_is_current(tls->auth, tls->told)) {
        return false;
    }
    auth_loaded_unref(tls->told);
    tls->told = auth_get_loaded(tls->auth);
    *ret_version = tls->told->schedule.version;
    *ret_certificate = tls->told != tls->begun ? tls->told->certificate : (ProtobufCBinaryData){0};
    return auth_tls_renews(tls);
}

/* Each peer announces a version only once, so one that lags must not replace a newer version. */
static void raise_version(struct auth_hints *hints, uint64_t version)
{
    uint64_t heard = hints->version;
    while (heard < version && !atomic_compare_exchange_weak(&hints->version, &heard, version)) {
    }
}

void auth_tls_take_update(struct auth_tls *tls, uint64_t version, ProtobufCBinaryData certificate)
{
    const X509 *proven = SSL_get0_peer_certificate(tls->ssl);
    X509 *cert = auth_cert_decode(certificate);
    if (version > auth_schedule(tls->auth).version) {
        raise_version(auth_hints(tls->auth), version);
    }
    if (cert == NULL || X509_subject_name_cmp(cert, proven) != 0 ||
        EVP_PKEY_eq(X509_get0_pubkey(cert), X509_get0_pubkey(proven)) != 1) {
        X509_free(cert);
        return;
    }
    X509_free(tls->offered);
    tls->offered = cert;
    tls->peer_until_s = 0; /* verify it at the next message */
}

/* ---- data ------------------------------------------------------------------------------------ */

/* 0: the end. */
static ssize_t read_failed(struct auth_tls *tls, int result)
{
    int saved_errno = errno;

    switch (SSL_get_error(tls->ssl, result)) {
    case SSL_ERROR_WANT_READ:
        errno = EAGAIN;
        return -1;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    case SSL_ERROR_SYSCALL:
        errno = saved_errno;
        return saved_errno ? -1 : 0;
    default:
        ERR_clear_error();
        errno = EPROTO;
        return -1;
    }
}

/* Bytes read before EOF or EAGAIN are returned first; after any other error they are dropped. */
static ssize_t read_ended(struct auth_tls *tls, int result, size_t total)
{
    ssize_t ended = read_failed(tls, result);

    return total > 0 && (ended == 0 || errno == EAGAIN) ? (ssize_t)total : ended;
}

/* SSL_get_error needs an empty queue. Looking costs a fraction of clearing. */
static void clear_errors(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}

ssize_t auth_tls_read(struct auth_tls *tls, const struct iovec *iov, int count)
{
    size_t total = 0, got, at;

    if (tls->clear)
        return auth_clear_read(tls->clear, iov, count);
    clear_errors();
    for (int i = 0; i < count; i++) {
        for (at = 0; at < iov[i].iov_len; at += got) {
            int result;

            errno = 0;
            result =
                SSL_read_ex(tls->ssl, (uint8_t *)iov[i].iov_base + at, iov[i].iov_len - at, &got);
            if (result != 1)
                return read_ended(tls, result, total);
            total += got;
            if (!SSL_has_pending(tls->ssl)) {
                return (ssize_t)total;
            }
        }
    }
    return (ssize_t)total;
}

/* Short pieces are gathered, so that they share a record with what follows and fits. */
struct gather {
    size_t used;
    uint8_t bytes[TLS_RECORD_BYTES];
};

static bool encrypt(struct auth_tls *tls, const void *data, size_t bytes)
{
    size_t written;

    return bytes == 0 || SSL_write_ex(tls->ssl, data, bytes, &written) == 1;
}

static bool take_piece(struct auth_tls *tls, struct gather *gather, const void *data, size_t bytes)
{
    bool fits = gather->used > 0 && gather->used + bytes <= sizeof(gather->bytes);
    bool is_small = bytes < TLS_SMALL_BYTES || fits;

    if (!is_small || gather->used + bytes > sizeof(gather->bytes)) {
        if (!encrypt(tls, gather->bytes, gather->used))
            return false;
        gather->used = 0;
    }
    if (!is_small)
        return encrypt(tls, data, bytes);
    memcpy(gather->bytes + gather->used, data, bytes);
    gather->used += bytes;
    return true;
}

/* How much of a piece a batch takes after `total` bytes. Only its end is cut, at a full record. */
static size_t batch_share(const struct auth_tls *tls, size_t total, size_t piece_bytes)
{
    size_t records = (tls->batch_bytes - total + TLS_RECORD_BYTES - 1) / TLS_RECORD_BYTES;

    return piece_bytes < records * TLS_RECORD_BYTES ? piece_bytes : records * TLS_RECORD_BYTES;
}

/* Reserve for the whole write at once; otherwise out would grow record by record. */
static bool reserve_for(struct auth_tls *tls, const struct iovec *iov, int count)
{
    size_t total = 0, records = 0;

    for (int i = 0; i < count && total < tls->batch_bytes; i++) {
        size_t bytes = batch_share(tls, total, iov[i].iov_len);

        total += bytes;
        records += 1 + bytes / TLS_RECORD_BYTES;
    }
    return auth_out_reserve(&tls->out, total + records * TLS_RECORD_EXTRA_BYTES);
}

/* Larger batches save system calls and short packets. But urgent frames wait behind a batch, and a
 * blocked connection holds its memory, so a batch grows only while the socket takes all of it. */
static void batch_adapt(struct auth_tls *tls, size_t total, bool is_sent)
{
    if (!is_sent && tls->batch_bytes > TLS_BATCH_BYTES) {
        tls->batch_bytes /= 2;
    } else if (is_sent && total >= tls->batch_bytes && tls->batch_bytes < TLS_BATCH_MAX_BYTES) {
        tls->batch_bytes *= 2;
    }
}

ssize_t auth_tls_write(struct auth_tls *tls, const struct iovec *iov, int count)
{
    struct gather gather;
    size_t total = 0;
    bool done = true;

    if (!auth_out_send(&tls->out))
        return -1;
    if (tls->clear)
        return auth_clear_write(tls->clear, iov, count);
    if (!reserve_for(tls, iov, count)) {
        errno = ENOMEM;
        return -1;
    }
    gather.used = 0;
    update_keys(tls);
    clear_errors();
    for (int i = 0; done && i < count && total < tls->batch_bytes; i++) {
        size_t bytes = batch_share(tls, total, iov[i].iov_len);

        done = take_piece(tls, &gather, iov[i].iov_base, bytes);
        total += bytes;
        if (bytes < iov[i].iov_len)
            break;
    }
    if (!done || !encrypt(tls, gather.bytes, gather.used)) {
        ERR_clear_error();
        errno = EPROTO;
        return -1;
    }
    done = auth_out_send(&tls->out);
    batch_adapt(tls, total, done);
    return done || errno == EAGAIN ? (ssize_t)total : -1;
}

size_t auth_tls_unsent(const struct auth_tls *tls)
{
    return tls->out.end - tls->out.begin;
}
