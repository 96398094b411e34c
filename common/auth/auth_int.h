/* auth_int: what the files of this room share. Floor 3. */
#ifndef COMMON_AUTH_INT_H
#define COMMON_AUTH_INT_H

#include <pthread.h>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "auth.h"
#include "ca.pb-c.h"

#define AUTH_CURVE "P-256" /* several times quicker than Ed25519 in libssl */

/* What a PEM file has, in its order. Zero it first. */
struct auth_pem {
    EVP_PKEY *key;
    X509 *cert;                 /* the first */
    STACK_OF(X509) * authority; /* the others */
    STACK_OF(X509_CRL) * revoked;
    uint8_t *masters_key;    /* in the secure heap; NULL: none */
    Gfs__CaRenewal *renewal; /* NULL: none */
};

static inline enum gfs_err auth_fail(const char *path, const char *what, char *ret_detail)
{
    snprintf(ret_detail, AUTH_DETAIL_BYTES, "%.200s: %s", path, what);
    return GFS_ERR_LOCAL;
}

static inline enum gfs_err auth_no_memory(char *ret_detail)
{
    snprintf(ret_detail, AUTH_DETAIL_BYTES, "out of memory");
    return GFS_ERR_NO_MEMORY;
}

/* ---- auth_pem.c ---- */
/* Checks that nobody else may read it. */
enum gfs_err auth_pem_read(const char *path, struct auth_pem *ret_pem,
                           char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Replaces the file, durably and as a whole; mode 0600. */
enum gfs_err auth_pem_write(const char *path, const struct auth_pem *pem,
                            char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
void auth_pem_release(struct auth_pem *pem);
enum gfs_err auth_file_write(const char *path, const void *data, size_t bytes,
                             char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;

/* ---- auth_shelter.c ---- */
/* Between these calls, memory that libcrypto frees on this thread is wiped. */
void auth_shelter_begin(void);
void auth_shelter_end(void);

/* ---- auth_delegation.c ---- */
/* Returns the text after the id; NULL: it is invalid. All bits set means "none" to the kernel. */
const char *auth_parse_id(const char *text, uint32_t *ret_id);
/* There is none, or it is complete and belongs to a gateway without ids and groups. */
bool auth_delegation_is_valid(const struct auth_subject *subject);

/* ---- auth_subject.c ---- */
bool auth_groups_are_valid(const char *groups);
enum gfs_err auth_subject_of(const X509 *cert, struct auth_subject *ret_subject,
                             char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* NULL: out of memory. */
X509_NAME *auth_subject_name(const struct auth_subject *subject);
X509_NAME *auth_authority_name(const struct auth_subject *subject);

/* ---- auth_check.c ---- */
/* Checks that an authority in store signed cert, that it is valid now and for purpose, and that it
 * is not revoked. whose: the first words of the detail, e.g. "the certificate". */
enum gfs_err auth_check(X509_STORE *store, X509 *cert, int purpose, const char *whose,
                        char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Certificates that passed auth_check against one store. Any thread. */
#define AUTH_VERDICTS 256u
struct auth_verdicts {
    pthread_mutex_t lock;
    struct auth_verdict {
        uint8_t digest[SHA256_DIGEST_LENGTH];
        int64_t at_s;
        int64_t purpose;
    } of[AUTH_VERDICTS];
};
/* Like auth_check, but caches a success for the current second, the resolution of certificate
 * times. The workers of a job share one certificate, and all connect at once after a failover. */
enum gfs_err auth_check_once(struct auth_verdicts *verdicts, X509_STORE *store, X509 *cert,
                             int purpose, const char *whose,
                             char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
int64_t auth_time_s(const ASN1_TIME *time);

/* ---- auth_make.c: all signed by the authority, whose key and certificate `by` has ---- */
/* An authority signs itself: by is NULL. */
X509 *auth_make_cert(const struct auth_issued *issued, EVP_PKEY *key, const struct auth_pem *by);
/* The revocation list for the revoked entries of list; NULL: out of memory. */
X509_CRL *auth_make_revoked(const struct auth_issued *list, size_t count,
                            const struct auth_pem *by);
bool auth_add_revoked(X509_CRL *crl, const char *serial, int64_t revoked_s);
/* A key and the certificate for it. */
enum gfs_err auth_make_pair(const struct auth_issued *issued, const struct auth_pem *by,
                            struct auth_pem *ret_pem, char *ret_detail) GFS_MUST_CHECK;

/* ---- auth_sign.c ---- */
#define AUTH_FOR_PROOF       "gfs proof of possession"
#define AUTH_FOR_ENDORSEMENT "gfs next authority"
X509 *auth_cert_decode(ProtobufCBinaryData der);
/* Moves the result of an i2d function to memory for free(). */
ProtobufCBinaryData auth_take_der(uint8_t *take_der, int bytes);
bool auth_key_hash(const X509 *cert, uint8_t ret_hash[AUTH_SHA256_BYTES]);
ProtobufCBinaryData auth_cert_encode(const X509 *cert); /* NULL is fine */
ProtobufCBinaryData auth_key_encode(const EVP_PKEY *key);
bool auth_issued_of(const X509 *cert, struct auth_issued *ret_issued);
bool auth_key_fingerprint(const X509 *cert, char ret_text[AUTH_NAME_BYTES]);
ProtobufCBinaryData auth_sign(EVP_PKEY *key, const char *purpose, const void *data, size_t bytes);
bool auth_verify(const X509 *cert, const char *purpose, const void *data, size_t bytes,
                 ProtobufCBinaryData signature);
ProtobufCBinaryData auth_wrap_key(const uint8_t *masters_key, const EVP_PKEY *key);
/* Release *ret_pem also after a failure. */
bool auth_unwrap_key(const uint8_t *masters_key, const Gfs__CaAuthority *authority,
                     struct auth_pem *ret_pem);

/* ---- auth_guest.c ---- */
/* A new key with a self-signed certificate. */
enum gfs_err auth_make_guest(struct auth_pem *ret_pem, char *ret_detail) GFS_MUST_CHECK;

/* ---- auth_issued.c: DIR/issued, a line each ---- */
enum gfs_err auth_issued_read(const char *dir, struct auth_issued **ret_list, size_t *ret_count,
                              char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
enum gfs_err auth_issued_write(const char *dir, const struct auth_issued *list, size_t count,
                               char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;

/* ---- auth_resume.c: any thread ---- */
#define AUTH_TICKETS 251u
struct auth_tickets {
    SSL_SESSION *of[AUTH_TICKETS]; /* atomic; by the server's address */
};
/* tickets: zeroed; they outlive the context's connections. False: out of memory. */
bool auth_resume_init(struct auth_tickets *tickets, SSL_CTX *context);
void auth_resume_release(struct auth_tickets *tickets);
void auth_resume_offer(SSL *ssl); /* before an outgoing handshake */
void auth_resume_keep(SSL *ssl);  /* before SSL_free: its session may be resumed */

/* ---- auth_credential.c ---- */
/* A loaded credential; reference-counted, since connections outlive a reload. */
struct auth_loaded {
    int refs; /* atomic */
    SSL_CTX *context;
    struct auth_tickets tickets;
    struct auth_verdicts verdicts;
    struct auth_subject subject;
    int64_t until_s;
    enum auth_part ends_first;
    uint8_t *masters_key; /* as in auth_pem */
    struct auth_schedule schedule;
    char masters[AUTH_MASTERS_BYTES]; /* that it lists */
    ProtobufCBinaryData certificate;
    struct auth_revoked_user *revoked_users;
    size_t revoked_user_count;
    bool trusts_any;       /* a guest without authorities */
    X509_CRL *revocations; /* the first list; NULL: none */
    _Atomic bool is_revoked;
};
struct auth *auth_new_guest(struct auth_pem *pem, const struct auth_subject *subject);
struct auth_loaded *auth_get_loaded(struct auth *auth); /* a reference */
bool auth_is_current(const struct auth *auth, const struct auth_loaded *loaded);
void auth_loaded_unref(struct auth_loaded *loaded);
bool auth_data_is_clear(const struct auth *auth);

/* ---- auth_revoked.c ---- */
/* As auth_tls_revocations and auth_tls_take_revocations. */
ProtobufCBinaryData auth_revoked_proof(const struct auth_loaded *loaded, X509 *peer);
void auth_revoked_learn(struct auth_loaded *loaded, ProtobufCBinaryData list);

/* ---- auth_tls.c ---- */
/* For SSL_CTX_set_alpn_select_cb: decides whether a connection continues unencrypted. */
int auth_tls_choose(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_bytes,
                    const unsigned char *offered, unsigned offered_bytes, void *arg);

/* ---- auth_out.c ---- */
/* Unsent bytes are data[begin, end); room is the capacity. Zero all but fd first; free data at the
 * end. */
struct auth_out {
    int fd;
    uint8_t *data;
    size_t begin, end, room;
};
/* False: out of memory, or there is too much already. */
bool auth_out_reserve(struct auth_out *out, size_t bytes);
bool auth_out_add(struct auth_out *out, const void *data, size_t bytes);
/* False: errno says why; EAGAIN: the socket takes no more. */
bool auth_out_send(struct auth_out *out);

/* ---- auth_tls.c ---- */
/* Records under the current key of each direction. */
struct auth_key_use {
    uint64_t sent, received;
    uint64_t limit;
    bool update_requested; /* of the peer, which has not answered yet */
};
/* For tests. */
struct auth_key_use *auth_tls_key_use(struct auth_tls *tls);

/* ---- auth_clear.c: as auth_tls_read and _write ---- */
#define AUTH_CLEAR_KEY_BYTES 32
struct auth_clear;
/* keys: for what the client sends, then for what the server sends. out stays the caller's. */
enum gfs_err auth_clear_new(struct auth_out *out, const uint8_t keys[2 * AUTH_CLEAR_KEY_BYTES],
                            bool is_outgoing, struct auth_clear **ret_clear) GFS_MUST_CHECK;
void auth_clear_free(struct auth_clear *clear); /* NULL is fine */
ssize_t auth_clear_read(struct auth_clear *clear, const struct iovec *iov, int count);
/* Call only when out is empty. */
ssize_t auth_clear_write(struct auth_clear *clear, const struct iovec *iov, int count);

#endif
