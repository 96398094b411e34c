/* auth_ca: what a master does with the authority's key, which it decrypts for each use. Layer 3. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "auth_int.h"

#define DAY_S 86400L

static bool unwrap(struct auth *auth, const Gfs__CaAuthority *authority, struct auth_pem *ret_pem)
{
    struct auth_loaded *loaded = auth_get_loaded(auth);
    bool is_done = auth_unwrap_key(loaded->masters_key, authority, ret_pem);
    auth_loaded_unref(loaded);
    return is_done;
}

enum gfs_err auth_ca_import(struct auth *auth, ProtobufCBinaryData certificate,
                            ProtobufCBinaryData key, ProtobufCBinaryData *ret_encrypted,
                            char *ret_detail)
{
    const uint8_t *at = key.data;
    struct auth_loaded *loaded = auth_get_loaded(auth);
    auth_shelter_begin();
    struct auth_pem pem = {
        .cert = auth_cert_decode(certificate),
        .key = key.len > 0 ? d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, (long)key.len) : NULL,
    };
    const char *why = NULL;
    if (pem.cert == NULL || pem.key == NULL || EVP_PKEY_get_bits(pem.key) != 256 ||
        X509_check_private_key(pem.cert, pem.key) != 1) {
        why = "the CA needs a " AUTH_CURVE " key that matches its certificate";
    } else if (X509_verify(SSL_CTX_get0_certificate(loaded->context), pem.key) != 1) {
        why = "this CA did not issue the master's credential";
    } else {
        *ret_encrypted = auth_wrap_key(loaded->masters_key, pem.key);
        why = ret_encrypted->len == 0 ? "the master's credential has no GFS MASTERS KEY" : NULL;
    }
    auth_pem_release(&pem);
    auth_shelter_end();
    auth_loaded_unref(loaded);
    if (why != NULL) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s", why);
        return GFS_ERR_INVAL;
    }
    return GFS_OK;
}

int64_t auth_ca_until_s(const Gfs__CaAuthority *authority)
{
    X509 *cert = auth_cert_decode(authority->certificate);
    int64_t until_s = cert != NULL ? auth_time_s(X509_get0_notAfter(cert)) : INT64_MAX;
    X509_free(cert);
    return until_s;
}

bool auth_ca_make_successor(struct auth *auth, const Gfs__CaAuthority *authority,
                            Gfs__CaAuthority *ret_next)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_pem old, next = {0};
    struct auth_loaded *loaded = auth_get_loaded(auth);
    struct auth_issued self = {.subject = loaded->subject, .from_s = (int64_t)time(NULL) - DAY_S};
    self.until_s = self.from_s + AUTH_AUTHORITY_DAYS * DAY_S;
    auth_make_serial(self.serial);
    /* A revocation list is matched to its authority by name. */
    snprintf(self.subject.name, sizeof(self.subject.name), "authority-%s", self.serial);
    gfs__ca_authority__init(ret_next);
    bool is_unwrapped = unwrap(auth, authority, &old);
    if (is_unwrapped) { /* older releases check the start, and this clock may be ahead */
        self.from_s = MIN(self.from_s, auth_time_s(X509_get0_notBefore(old.cert)));
    }
    if (is_unwrapped && auth_make_pair(&self, NULL, &next, detail) == GFS_OK) {
        ret_next->certificate = auth_cert_encode(next.cert);
        ret_next->encrypted_key = auth_wrap_key(loaded->masters_key, next.key);
        ret_next->endorsement = auth_sign(old.key, AUTH_FOR_ENDORSEMENT, ret_next->certificate.data,
                                          ret_next->certificate.len);
    }
    auth_pem_release(&old);
    auth_pem_release(&next);
    auth_loaded_unref(loaded);
    return ret_next->certificate.len > 0 && ret_next->encrypted_key.len > 0 &&
           ret_next->endorsement.len > 0;
}

bool auth_ca_examine(const Gfs__CaAuthority *authority, const Gfs__CaProof *proof,
                     const char *sender, uint8_t *ret_key_hash, struct auth_issued *ret_issued)
{
    X509 *cert = auth_cert_decode(proof->certificate);
    bool is_valid = auth_verify(cert, AUTH_FOR_PROOF, sender, strlen(sender), proof->signature) &&
                    auth_key_hash(cert, ret_key_hash);
    if (is_valid && ret_issued != NULL) {
        X509 *issuer = auth_cert_decode(authority->certificate);
        if (issuer == NULL || X509_verify(cert, X509_get0_pubkey(issuer)) != 1 ||
            !auth_issued_of(cert, ret_issued)) {
            ret_issued->serial[0] = '\0';
        }
        X509_free(issuer);
    }
    X509_free(cert);
    return is_valid;
}

ProtobufCBinaryData auth_ca_sign(struct auth *auth, const Gfs__CaAuthority *authority,
                                 const struct auth_issued *issued, const Gfs__CaProof *proof)
{
    struct auth_issued named = *issued;
    struct auth_subject own;
    struct auth_pem by;
    X509 *shown = auth_cert_decode(proof->certificate), *cert = NULL;
    auth_get_subject(auth, &own);
    memcpy(named.subject.cluster, own.cluster, sizeof(own.cluster));
    if (unwrap(auth, authority, &by) && shown != NULL) {
        cert = auth_make_cert(&named, X509_get0_pubkey(shown), &by);
    }
    ProtobufCBinaryData der = auth_cert_encode(cert);
    X509_free(cert);
    X509_free(shown);
    auth_pem_release(&by);
    return der;
}

ProtobufCBinaryData auth_ca_revocations(struct auth *auth, const Gfs__CaAuthority *authority,
                                        Gfs__CaCredential *const *list, size_t count)
{
    struct auth_pem by;
    X509_CRL *crl = unwrap(auth, authority, &by) ? auth_make_revoked(NULL, 0, &by) : NULL;
    bool is_done = crl != NULL;
    for (size_t i = 0; is_done && i < count; i++) {
        is_done =
            list[i]->revoked_s == 0 || auth_add_revoked(crl, list[i]->serial, list[i]->revoked_s);
    }
    uint8_t *der = NULL;
    int bytes = 0;
    if (is_done && X509_CRL_sign(crl, by.key, EVP_sha256()) > 0) {
        bytes = i2d_X509_CRL(crl, &der);
    }
    X509_CRL_free(crl);
    auth_pem_release(&by);
    return auth_take_der(der, bytes);
}
