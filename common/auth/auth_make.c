/* auth_make: certificates, and the revocation list. Floor 3. */
#include <assert.h>
#include <string.h>
#include <time.h>

#include <openssl/ec.h>
#include <openssl/rand.h>

#include "auth_int.h"
#include "common/base/base.h"

#define SERIAL_BYTES 16
#define X509_V3      2 /* versions count from 0 */
#define CRL_V2       1

void auth_make_serial(char ret_serial[41])
{
    uint8_t bytes[SERIAL_BYTES];
    int done = RAND_bytes(bytes, sizeof(bytes));

    assert(done == 1);                   /* the kernel always has random bytes */
    bytes[0] = (bytes[0] & 0x3f) | 0x40; /* positive, and as long as all others */
    hex_encode(bytes, sizeof(bytes), ret_serial);
}

static bool set_serial(ASN1_INTEGER *integer, const char *serial)
{
    BIGNUM *number = NULL;
    bool done = BN_hex2bn(&number, serial) > 0 && BN_to_ASN1_INTEGER(number, integer);

    BN_free(number);
    return done;
}

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509_EXTENSION *extension;
    X509V3_CTX context = {0};
    bool done;

    X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    done = extension && X509_add_ext(cert, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return done;
}

static bool add_extensions(X509 *cert, const struct auth_issued *issued, X509 *issuer)
{
    bool is_authority = issuer == cert;
    bool serves =
        issued->subject.role == AUTH_ROLE_MASTER || issued->subject.role == AUTH_ROLE_CHUNKSERVER;

    return add_extension(cert, issuer, NID_basic_constraints,
                         is_authority ? "critical,CA:TRUE" : "critical,CA:FALSE") &&
           add_extension(cert, issuer, NID_key_usage,
                         is_authority ? "critical,keyCertSign,cRLSign"
                                      : "critical,digitalSignature") &&
           (is_authority || add_extension(cert, issuer, NID_ext_key_usage,
                                          serves ? "serverAuth,clientAuth" : "clientAuth")) &&
           add_extension(cert, issuer, NID_subject_key_identifier, "hash") &&
           add_extension(cert, issuer, NID_authority_key_identifier, "keyid");
}

static bool fill(X509 *cert, const struct auth_issued *issued, EVP_PKEY *key,
                 const struct auth_pem *by)
{
    X509_NAME *name =
        by ? auth_subject_name(&issued->subject) : auth_authority_name(&issued->subject);
    X509 *issuer = by ? by->cert : cert;
    bool done = name && X509_set_version(cert, X509_V3) == 1 &&
                set_serial(X509_get_serialNumber(cert), issued->serial) &&
                ASN1_TIME_set(X509_getm_notBefore(cert), (time_t)issued->from_s) &&
                ASN1_TIME_set(X509_getm_notAfter(cert), (time_t)issued->until_s) &&
                X509_set_subject_name(cert, name) == 1 && X509_set_pubkey(cert, key) == 1 &&
                X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1;

    X509_NAME_free(name);
    return done && add_extensions(cert, issued, issuer) &&
           X509_sign(cert, by ? by->key : key, EVP_sha256()) > 0;
}

X509 *auth_make_cert(const struct auth_issued *issued, EVP_PKEY *key, const struct auth_pem *by)
{
    X509 *cert = X509_new();

    if (cert && fill(cert, issued, key, by))
        return cert;
    X509_free(cert);
    return NULL;
}

enum gfs_err auth_make_pair(const struct auth_issued *issued, const struct auth_pem *by,
                            struct auth_pem *ret_pem, char *ret_detail)
{
    struct auth_pem pem = {.key = EVP_EC_gen(AUTH_CURVE),
                           .authority = sk_X509_new_null(),
                           .revoked = sk_X509_CRL_new_null()};

    if (pem.key && pem.authority && pem.revoked)
        pem.cert = auth_make_cert(issued, pem.key, by);
    if (!pem.cert) {
        auth_pem_release(&pem);
        return auth_no_memory(ret_detail);
    }
    *ret_pem = pem;
    return GFS_OK;
}

bool auth_add_revoked(X509_CRL *crl, const char *serial, int64_t revoked_s)
{
    X509_REVOKED *revoked = X509_REVOKED_new();
    ASN1_INTEGER *number = ASN1_INTEGER_new();
    ASN1_TIME *at = ASN1_TIME_set(NULL, (time_t)revoked_s);
    bool done = revoked && number && at && set_serial(number, serial) &&
                X509_REVOKED_set_serialNumber(revoked, number) == 1 &&
                X509_REVOKED_set_revocationDate(revoked, at) == 1 &&
                X509_CRL_add0_revoked(crl, revoked) == 1;

    if (!done)
        X509_REVOKED_free(revoked);
    ASN1_INTEGER_free(number);
    ASN1_TIME_free(at);
    return done;
}

/* Gives the last entry its user's name, unless that user has a valid credential again. */
static bool name_user(X509_CRL *crl, const struct auth_issued *list, size_t count,
                      const struct auth_subject *user)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].revoked_s == 0 && list[i].subject.role == AUTH_ROLE_USER &&
            strcmp(list[i].subject.name, user->name) == 0) {
            return true;
        }
    }
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    X509_REVOKED *last = sk_X509_REVOKED_value(entries, sk_X509_REVOKED_num(entries) - 1);
    ASN1_IA5STRING *name = ASN1_IA5STRING_new();
    bool done = name != NULL && ASN1_STRING_set(name, user->name, -1) == 1 &&
                X509_REVOKED_add1_ext_i2d(last, NID_netscape_comment, name, 0, 0) == 1;
    ASN1_IA5STRING_free(name);
    return done;
}

X509_CRL *auth_make_revoked(const struct auth_issued *list, size_t count, const struct auth_pem *by)
{
    X509_CRL *crl = X509_CRL_new();
    /* Valid from the same time as the authority, so also on machines whose clocks are behind. */
    bool done = crl && X509_CRL_set_version(crl, CRL_V2) == 1 &&
                X509_CRL_set_issuer_name(crl, X509_get_subject_name(by->cert)) == 1 &&
                X509_CRL_set1_lastUpdate(crl, X509_get0_notBefore(by->cert)) == 1;

    for (size_t i = 0; done && i < count; i++)
        done = !list[i].revoked_s || (auth_add_revoked(crl, list[i].serial, list[i].revoked_s) &&
                                      (list[i].subject.role != AUTH_ROLE_USER ||
                                       name_user(crl, list, count, &list[i].subject)));
    if (done && X509_CRL_sort(crl) == 1 && X509_CRL_sign(crl, by->key, EVP_sha256()) > 0)
        return crl;
    X509_CRL_free(crl);
    return NULL;
}
