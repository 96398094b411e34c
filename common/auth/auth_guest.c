/* auth_guest: how a client without a valid credential recognizes its cluster. Layer 3. */
#include <assert.h>
#include <string.h>

#include "auth_int.h"

enum gfs_err auth_make_guest(struct auth_pem *ret_pem, char *ret_detail)
{
    struct auth_issued issued = {.subject = {.cluster = "none", .name = "guest"}};
    auth_make_serial(issued.serial);
    return auth_make_pair(&issued, NULL, ret_pem, ret_detail);
}

static bool add_authorities(const Gfs__CaChain *chain, size_t first, struct auth_pem *pem,
                            char ret_cluster[AUTH_NAME_BYTES])
{
    assert(first < chain->n_authorities);
    for (size_t i = first; i < chain->n_authorities; i++) {
        X509 *cert = auth_cert_decode(chain->authorities[i]->certificate);
        if (cert == NULL || !sk_X509_push(pem->authority, cert)) {
            X509_free(cert);
            return false;
        }
    }
    return X509_NAME_get_text_by_NID(X509_get_subject_name(sk_X509_value(pem->authority, 0)),
                                     NID_organizationName, ret_cluster, AUTH_NAME_BYTES) > 0;
}

struct auth *auth_guest_new(const Gfs__CaChain *chain, size_t first)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_subject subject = {0};
    struct auth_pem pem;
    struct auth *guest = NULL;
    if (auth_make_guest(&pem, detail) != GFS_OK) {
        return NULL;
    }
    if (auth_key_fingerprint(pem.cert, subject.name) &&
        (chain == NULL || add_authorities(chain, first, &pem, subject.cluster))) {
        guest = auth_new_guest(&pem, &subject);
    }
    auth_pem_release(&pem);
    return guest;
}

static bool endorses(const Gfs__CaAuthority *older, const Gfs__CaAuthority *newer)
{
    X509 *cert = auth_cert_decode(older->certificate);
    bool is_valid = auth_verify(cert, AUTH_FOR_ENDORSEMENT, newer->certificate.data,
                                newer->certificate.len, newer->endorsement);
    X509_free(cert);
    return is_valid;
}

bool auth_chain_find(const Gfs__CaChain *chain, const uint8_t *pin, size_t *ret_first)
{
    if (chain->n_authorities > AUTH_CHAIN_MAX) {
        return false;
    }
    for (size_t i = chain->n_authorities; i-- > 0;) {
        const Gfs__CaAuthority *authority = chain->authorities[i];
        uint8_t hash[AUTH_SHA256_BYTES];
        if (auth_sha256(authority->certificate.data, authority->certificate.len, hash) &&
            memcmp(hash, pin, sizeof(hash)) == 0) {
            *ret_first = i;
            return true;
        }
        if (i == 0 || !endorses(chain->authorities[i - 1], authority)) {
            break;
        }
    }
    return false;
}
