/* auth_revoked: a revocation list as proof to the master that it revokes. Layer 3. */
#include <openssl/err.h>

#include "auth_int.h"
#include "gfs_limits.h"

static bool is_listed(X509_CRL *list, const X509 *cert)
{
    X509_REVOKED *entry = NULL;
    return X509_CRL_get0_by_serial(list, &entry, X509_get0_serialNumber(cert)) == 1;
}

/* Whether one of our CAs has signed the certificate, or without one the list. */
static bool is_signed(const struct auth_loaded *loaded, X509 *cert, X509_CRL *list)
{
    STACK_OF(X509) *cas = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(loaded->context));
    bool is_found = false;
    for (int i = 0; i < sk_X509_num(cas) && !is_found; i++) {
        EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(cas, i));
        is_found = (cert != NULL ? X509_verify(cert, key) : X509_CRL_verify(list, key)) == 1;
    }
    sk_X509_pop_free(cas, X509_free);
    ERR_clear_error();
    return is_found;
}

ProtobufCBinaryData auth_revoked_proof(const struct auth_loaded *loaded, X509 *peer)
{
    struct auth_subject subject;
    char detail[AUTH_DETAIL_BYTES];
    if (loaded->revocations == NULL || peer == NULL || !is_listed(loaded->revocations, peer) ||
        auth_subject_of(peer, &subject, detail) != GFS_OK || subject.role != AUTH_ROLE_MASTER ||
        !is_signed(loaded, peer, NULL)) {
        return (ProtobufCBinaryData){0};
    }
    uint8_t *der = NULL;
    int bytes = i2d_X509_CRL(loaded->revocations, &der);
    ProtobufCBinaryData list = auth_take_der(der, bytes);
    list.len = list.len < GFS_MESSAGE_MAX_BYTES / 2 ? list.len : 0; /* the refusal must still fit */
    return list;
}

void auth_revoked_learn(struct auth_loaded *loaded, ProtobufCBinaryData list)
{
    if (list.len == 0 || loaded->schedule.version == 0 ||
        loaded->subject.role != AUTH_ROLE_MASTER) {
        return;
    }
    const uint8_t *at = list.data;
    X509_CRL *crl = d2i_X509_CRL(NULL, &at, (long)list.len);
    if (crl != NULL && is_listed(crl, SSL_CTX_get0_certificate(loaded->context)) &&
        is_signed(loaded, NULL, crl)) {
        loaded->is_revoked = true;
    }
    X509_CRL_free(crl);
    ERR_clear_error();
}
