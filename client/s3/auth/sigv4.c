#include "sigv4.h"

#include <ctype.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "client/s3/base/s3_base.h"

#define DIGEST_BYTES 32U
#define DIGEST_TEXT  TEXT_HEX_BYTES(DIGEST_BYTES)

struct signer {
    EVP_MAC_CTX *mac;
    uint8_t key[DIGEST_BYTES];
    const char *context;        /* the timestamp and the scope, on two lines */
    char previous[DIGEST_TEXT]; /* the last signature that was verified */
};

/* Looking up an algorithm costs more than using it, so each signer copies this context. */
static pthread_once_t algorithms_once = PTHREAD_ONCE_INIT;
static EVP_MAC_CTX *prototype; /* NULL: libcrypto lacks an algorithm */
static EVP_MD *sha256_digest;

static void fetch_algorithms(void)
{
    const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST,
                                                                  (char *)"SHA256", 0),
                                 OSSL_PARAM_construct_end()};
    static const uint8_t unused_key[DIGEST_BYTES];
    EVP_MAC *mac = EVP_MAC_fetch(NULL, "HMAC", NULL);
    sha256_digest = EVP_MD_fetch(NULL, "SHA256", NULL);
    prototype = mac != NULL && sha256_digest != NULL ? EVP_MAC_CTX_new(mac) : NULL;
    if (prototype != NULL && EVP_MAC_init(prototype, unused_key, DIGEST_BYTES, params) != 1) {
        EVP_MAC_CTX_free(prototype);
        prototype = NULL;
    }
    EVP_MAC_free(mac);
}

/* The key and the result may be the same. */
static bool hmac(struct signer *signer, const void *key, size_t key_bytes, const char *text,
                 uint8_t ret_mac[DIGEST_BYTES])
{
    return EVP_MAC_init(signer->mac, key, key_bytes, NULL) == 1 &&
           EVP_MAC_update(signer->mac, (const uint8_t *)text, strlen(text)) == 1 &&
           EVP_MAC_final(signer->mac, ret_mac, NULL, DIGEST_BYTES) == 1;
}

static void wipe(void *arg)
{
    struct signer *signer = arg;
    EVP_MAC_CTX_free(signer->mac);
    explicit_bzero(signer, sizeof(*signer));
}

static struct signer *signer_new(struct request *request, const struct authorization *auth,
                                 const char *secret)
{
    struct signer *signer = request_alloc(request, sizeof(*signer));
    request_defer(request, wipe, signer);
    pthread_once(&algorithms_once, fetch_algorithms);
    signer->mac = prototype != NULL ? EVP_MAC_CTX_dup(prototype) : NULL;
    signer->context = request_printf(request, "%s\n%s/%s/%s/aws4_request", auth->timestamp,
                                     auth->day, auth->region, auth->service);
    char *first = request_printf(request, "AWS4%s", secret);
    bool is_done = signer->mac != NULL &&
                   hmac(signer, first, strlen(first), auth->day, signer->key) &&
                   hmac(signer, signer->key, DIGEST_BYTES, auth->region, signer->key) &&
                   hmac(signer, signer->key, DIGEST_BYTES, auth->service, signer->key) &&
                   hmac(signer, signer->key, DIGEST_BYTES, "aws4_request", signer->key);
    explicit_bzero(first, strlen(first));
    return is_done ? signer : NULL;
}

static bool verify_text(struct signer *signer, const char *text, const char *signature)
{
    uint8_t given[DIGEST_BYTES], right[DIGEST_BYTES];
    if (!text_parse_hex(signature, given, sizeof(given)) ||
        !hmac(signer, signer->key, DIGEST_BYTES, text, right) ||
        CRYPTO_memcmp(given, right, sizeof(right)) != 0) {
        return false;
    }
    hex_encode(right, sizeof(right), signer->previous);
    return true;
}

/* ---- the canonical request ---- */

/* Its place in the order of percent-encoded texts, where "%" precedes all that is not encoded. */
static int rank(unsigned char byte)
{
    return byte != '\0' && (isalnum(byte) || strchr("-._~", byte) != NULL) ? 256 + byte : byte;
}

static int compare_encoded(const char *a, const char *b)
{
    while (*a != '\0' && *a == *b) {
        a++;
        b++;
    }
    return rank((unsigned char)*a) - rank((unsigned char)*b);
}

static bool follows(const struct field *a, const struct field *b, bool sorts_values)
{
    int order = compare_encoded(a->name, b->name);
    return order != 0 ? order > 0 : sorts_values && compare_encoded(a->value, b->value) > 0;
}

static void write_query(FILE *out, const struct fields *query, bool sorts_values)
{
    struct field sorted[REQUEST_FIELDS_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < query->count; i++) {
        if (strcmp(query->items[i].name, "X-Amz-Signature") == 0) {
            continue;
        }
        size_t at = count++;
        for (; at > 0 && follows(&sorted[at - 1], &query->items[i], sorts_values); at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = query->items[i];
    }
    for (size_t i = 0; i < count; i++) {
        fputs(i > 0 ? "&" : "", out);
        text_write_url(out, sorted[i].name, "");
        fputc('=', out);
        text_write_url(out, sorted[i].value, "");
    }
}

/* All values of that name, joined by commas, with one space for each run of blanks. */
static void write_header(FILE *out, const struct fields *headers, const char *name)
{
    const char *separator = "";
    fprintf(out, "%s:", name);
    for (size_t i = 0; i < headers->count; i++) {
        if (strcmp(headers->items[i].name, name) != 0) {
            continue;
        }
        fputs(separator, out);
        separator = ",";
        for (const char *at = headers->items[i].value; *at != '\0';) {
            size_t len = strcspn(at, " \t");
            fwrite(at, 1, len, out);
            at += len + strspn(at + len, " \t");
            fputs(*at != '\0' ? " " : "", out);
        }
    }
    fputc('\n', out);
}

struct canonical {
    struct fields signed_headers; /* names only */
    const char *payload_hash;
    bool encodes_path; /* anew, instead of taking it as it was sent */
    bool sorts_values; /* of a repeated parameter */
};

static bool hash_request(struct request *request, const struct authorization *auth,
                         const struct canonical *canonical, char ret_hash[DIGEST_TEXT])
{
    char *text = NULL;
    size_t len_bytes = 0;
    FILE *out = open_memstream(&text, &len_bytes);
    if (out == NULL) {
        return false;
    }
    bool is_done = true;
    fprintf(out, "%s\n", request->method);
    if (canonical->encodes_path) {
        char *path = request_printf(request, "%s", request->raw_path);
        is_done = text_decode_url(path, false);
        text_write_url(out, path, "/");
    } else {
        fputs(request->raw_path, out);
    }
    fputc('\n', out);
    write_query(out, &request->query, canonical->sorts_values);
    fputc('\n', out);
    for (size_t i = 0; i < canonical->signed_headers.count; i++) {
        write_header(out, &request->headers, canonical->signed_headers.items[i].name);
    }
    fprintf(out, "\n%s\n%s", auth->signed_headers, canonical->payload_hash);
    is_done = ferror(out) == 0 && is_done;
    uint8_t digest[DIGEST_BYTES];
    is_done = fclose(out) == 0 && is_done && text != NULL &&
              EVP_Digest(text, len_bytes, digest, NULL, sha256_digest, NULL) == 1;
    if (is_done) {
        hex_encode(digest, sizeof(digest), ret_hash);
    }
    free(text);
    return is_done;
}

static enum s3_err list_signed_headers(struct request *request, const struct authorization *auth,
                                       struct fields *ret_names)
{
    char *rest = request_printf(request, "%s", auth->signed_headers);
    for (const char *name = strsep(&rest, ";"); name != NULL; name = strsep(&rest, ";")) {
        if (fields_get(ret_names, name) != NULL || !fields_add(ret_names, name, "")) {
            return request_fail(request, S3_ERR_AUTHORIZATION_HEADER_MALFORMED,
                                "The signed headers are too many, or one is listed twice.");
        }
    }
    if (fields_get(ret_names, "host") == NULL) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "The Host header must be signed.");
    }
    for (size_t i = 0; i < request->headers.count; i++) {
        const char *name = request->headers.items[i].name;
        /* The payload's hash has a line of its own in what is signed. */
        if (text_has_prefix(name, "x-amz-") && strcmp(name, "x-amz-content-sha256") != 0 &&
            fields_get(ret_names, name) == NULL) {
            return request_fail(request, S3_ERR_ACCESS_DENIED, "The header %.64s must be signed.",
                                name);
        }
    }
    return S3_OK;
}

/* NULL: the client must say. */
static const char *payload_hash(const struct request *request, const struct authorization *auth)
{
    if (auth->payload_hash != NULL) {
        return auth->payload_hash;
    }
    const char *hash = request_header(request, "x-amz-content-sha256");
    if (hash == NULL && auth->is_in_query) {
        hash = request_query(request, "X-Amz-Content-Sha256");
        return hash != NULL ? hash : SIGV4_UNSIGNED_PAYLOAD;
    }
    return hash == NULL && request->content_bytes == 0 ? SIGV4_EMPTY_SHA256 : hash;
}

static enum s3_err verify_request(struct request *request, const struct authorization *auth,
                                  struct signer *signer)
{
    struct canonical canonical = {.payload_hash = payload_hash(request, auth)};
    enum s3_err err = list_signed_headers(request, auth, &canonical.signed_headers);
    if (err != S3_OK) {
        return err;
    }
    if (canonical.payload_hash == NULL) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "A request with a body needs the header x-amz-content-sha256.");
    }
    /* Some clients sign the path as they send it, and others in its normal encoding. Those of
     * MinIO leave the values of a repeated parameter in the order sent. */
    for (int attempt = 0; attempt < 3; attempt++) {
        char hash[DIGEST_TEXT];
        canonical.encodes_path = attempt == 1;
        canonical.sorts_values = attempt < 2;
        if (!hash_request(request, auth, &canonical, hash)) {
            return S3_ERR_INTERNAL_ERROR;
        }
        const char *text =
            request_printf(request, AUTHORIZATION_V4_ALGORITHM "\n%s\n%s", signer->context, hash);
        if (verify_text(signer, text, auth->signature)) {
            request->signer = auth->is_in_query ? NULL : signer;
            return S3_OK;
        }
    }
    return S3_ERR_SIGNATURE_DOES_NOT_MATCH;
}

enum s3_err sigv4_verify(struct request *request, const struct authorization *authorization,
                         const char *secret)
{
    struct signer *signer = signer_new(request, authorization, secret);
    if (signer == NULL) {
        return S3_ERR_INTERNAL_ERROR;
    }
    if (authorization->policy == NULL) {
        return verify_request(request, authorization, signer);
    }
    return verify_text(signer, authorization->policy, authorization->signature)
               ? S3_OK
               : S3_ERR_SIGNATURE_DOES_NOT_MATCH;
}

/* ---- the body ---- */

static bool verify_part(struct signer *signer, const char *kind, const char *before_hash,
                        const struct checksum *sha256, const char *signature)
{
    char hash[DIGEST_TEXT];
    char *text = NULL;
    hex_encode(sha256->bytes, DIGEST_BYTES, hash);
    if (asprintf(&text, AUTHORIZATION_V4_ALGORITHM "-%s\n%s\n%s\n%s%s", kind, signer->context,
                 signer->previous, before_hash, hash) < 0) {
        return false;
    }
    bool is_right = verify_text(signer, text, signature);
    free(text);
    return is_right;
}

bool sigv4_verify_chunk(struct signer *signer, const struct checksum *sha256, const char *signature)
{
    return verify_part(signer, "PAYLOAD", SIGV4_EMPTY_SHA256 "\n", sha256, signature);
}

bool sigv4_verify_trailer(struct signer *signer, const struct checksum *sha256,
                          const char *signature)
{
    return verify_part(signer, "TRAILER", "", sha256, signature);
}
