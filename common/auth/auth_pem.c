/* auth_pem: credentials as files. Floor 3. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>

#include "auth_int.h"
#include "common/base/base.h"

#define PEM_MAX_BYTES    (4 << 20) /* mostly the revocation list */
#define PEM_MASTERS_KEY  "GFS MASTERS KEY"
#define PEM_RENEWAL      "GFS RENEWAL"
#define PEM_BUFFER_BYTES 4096

static enum gfs_err fail(char *ret_detail, const char *path, const char *what)
{
    auth_fail(path, what, ret_detail);
    return GFS_ERR_CREDENTIAL;
}

static enum gfs_err check_file(int fd, const char *path, char *ret_detail)
{
    struct stat st;

    if (fstat(fd, &st) < 0)
        return auth_fail(path, strerror(errno), ret_detail);
    if (!S_ISREG(st.st_mode))
        return fail(ret_detail, path, "not a file");
    if (!secret_file_is_private(&st)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "%.130s: others may read this private key: chmod 600 %.130s" SECRET_FILE_HINT,
                 path, path);
        return GFS_ERR_CREDENTIAL;
    }
    return st.st_size <= PEM_MAX_BYTES ? GFS_OK : fail(ret_detail, path, "too large");
}

/* Never prompt for the password of an encrypted key. */
static int no_password(char *buf, int size, int writing, void *arg)
{
    return -1;
}

/* Why the search for another block has failed: the file has ended, or the block is damaged. */
static bool is_at_end(void)
{
    bool is_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    ERR_clear_error();
    return is_end;
}

static bool read_certificates(FILE *file, struct auth_pem *pem)
{
    rewind(file);
    for (X509 *cert; (cert = PEM_read_X509_AUX(file, NULL, no_password, NULL)) != NULL;) {
        if (pem->cert == NULL) {
            pem->cert = cert;
        } else if (!sk_X509_push(pem->authority, cert)) {
            X509_free(cert);
            return false;
        }
    }
    return is_at_end();
}

static bool read_revocations(FILE *file, struct auth_pem *pem)
{
    rewind(file);
    for (X509_CRL *list; (list = PEM_read_X509_CRL(file, NULL, no_password, NULL)) != NULL;) {
        if (!sk_X509_CRL_push(pem->revoked, list)) {
            X509_CRL_free(list);
            return false;
        }
    }
    return is_at_end();
}

/* False: the file has a masters' key of the wrong size. */
static bool read_masters_key(FILE *file, struct auth_pem *pem)
{
    BIO *bio = BIO_new_fp(file, BIO_NOCLOSE);
    long bytes = AUTH_MASTERS_KEY_BYTES;
    uint8_t *key = NULL;

    if (!bio)
        return false;
    rewind(file);
    if (PEM_bytes_read_bio_secmem(&key, &bytes, NULL, PEM_MASTERS_KEY, bio, no_password, NULL) != 1)
        ERR_clear_error();
    BIO_free(bio);
    if (bytes != AUTH_MASTERS_KEY_BYTES) {
        OPENSSL_secure_clear_free(key, (size_t)bytes);
        return false;
    }
    pem->masters_key = key;
    return true;
}

/* False: the file has the block, but it is damaged. */
static bool read_renewal(FILE *file, struct auth_pem *pem)
{
    BIO *bio = BIO_new_fp(file, BIO_NOCLOSE);
    uint8_t *data = NULL;
    long bytes = 0;
    bool is_fine = bio != NULL;

    rewind(file);
    if (bio && PEM_bytes_read_bio(&data, &bytes, NULL, PEM_RENEWAL, bio, no_password, NULL) == 1) {
        pem->renewal = gfs__ca_renewal__unpack(NULL, (size_t)bytes, data);
        is_fine = pem->renewal != NULL && pem->renewal->lifetime_s <= INT32_MAX;
    }
    ERR_clear_error();
    OPENSSL_free(data);
    BIO_free(bio);
    return is_fine;
}

static bool write_renewal(BIO *bio, const Gfs__CaRenewal *renewal)
{
    uint8_t *data = malloc(gfs__ca_renewal__get_packed_size(renewal));
    bool is_done = data != NULL && PEM_write_bio(bio, PEM_RENEWAL, "", data,
                                                 (long)gfs__ca_renewal__pack(renewal, data)) > 0;
    free(data);
    return is_done;
}

/* PEM_X509_INFO_read would decode the key again, which is an eighth of a short command's work. */
static bool read_pem(FILE *file, struct auth_pem *pem)
{
    pem->key = PEM_read_PrivateKey(file, NULL, no_password, NULL);
    pem->authority = sk_X509_new_null();
    pem->revoked = sk_X509_CRL_new_null();
    return pem->authority != NULL && pem->revoked != NULL && read_certificates(file, pem) &&
           read_revocations(file, pem);
}

/* OpenSSL takes neither indented lines nor CR alone, so it gets a copy without them. */
static bool copy_lines(FILE *file, char *ret_text, size_t text_bytes)
{
    struct text_file lines = {.stream = file, .buffer = ret_text, .buffer_bytes = text_bytes - 2};

    for (const char *line; lines.buffer_bytes > 2 && (line = text_file_next(&lines));) {
        size_t len = text_len_before_comment(line);

        memmove(lines.buffer, line, len);
        lines.buffer[len] = '\n';
        lines.buffer += len + 1;
        lines.buffer_bytes -= len + 1;
    }
    strcpy(lines.buffer, "\n");
    return !lines.problem;
}

static enum gfs_err read_credential(FILE *file, const char *path, struct auth_pem *pem,
                                    char *ret_detail)
{
    struct stat st;
    size_t bytes = fstat(fileno(file), &st) == 0 ? (size_t)st.st_size + 8 : 0; /* with line ends */
    char *text = bytes ? malloc(bytes) : NULL;
    enum gfs_err err = GFS_OK;

    if (!text) {
        return auth_fail(path, strerror(errno), ret_detail);
    }
    bool is_text = copy_lines(file, text, bytes);
    FILE *copy = is_text ? fmemopen(text, strlen(text), "r") : NULL;
    char buffer[PEM_BUFFER_BYTES];

    if (!copy || setvbuf(copy, buffer, _IOFBF, sizeof(buffer)) != 0 || !read_pem(copy, pem)) {
        err = fail(ret_detail, path, "not a credential: it is not a PEM file");
    } else if (!read_masters_key(copy, pem)) {
        err = fail(ret_detail, path, "its " PEM_MASTERS_KEY " is not 32 bytes long");
    } else if (!read_renewal(copy, pem)) {
        err = fail(ret_detail, path, "its " PEM_RENEWAL " block is damaged");
    }
    if (copy) {
        fclose(copy);
    }
    OPENSSL_cleanse(buffer, sizeof(buffer));
    OPENSSL_cleanse(text, bytes);
    free(text);
    return err;
}

enum gfs_err auth_pem_read(const char *path, struct auth_pem *ret_pem,
                           char ret_detail[AUTH_DETAIL_BYTES])
{
    FILE *file = fopen(path, "re");
    struct auth_pem pem = {0};
    char buffer[PEM_BUFFER_BYTES];
    enum gfs_err err;

    if (!file)
        return auth_fail(path, strerror(errno), ret_detail);
    setvbuf(file, buffer, _IOFBF, sizeof(buffer));
    err = check_file(fileno(file), path, ret_detail);
    if (!err) {
        err = read_credential(file, path, &pem, ret_detail);
    }
    fclose(file);
    OPENSSL_cleanse(buffer, sizeof(buffer));
    if (!err && (!pem.key || !pem.cert))
        err = fail(ret_detail, path, "not a credential: it has no private key and certificate");
    if (!err && X509_check_private_key(pem.cert, pem.key) != 1)
        err = fail(ret_detail, path, "its private key does not match its certificate");
    if (err)
        auth_pem_release(&pem);
    else
        *ret_pem = pem;
    return err;
}

void auth_pem_release(struct auth_pem *pem)
{
    EVP_PKEY_free(pem->key);
    X509_free(pem->cert);
    sk_X509_pop_free(pem->authority, X509_free);
    sk_X509_CRL_pop_free(pem->revoked, X509_CRL_free);
    OPENSSL_secure_clear_free(pem->masters_key, AUTH_MASTERS_KEY_BYTES);
    gfs__ca_renewal__free_unpacked(pem->renewal, NULL);
    memset(pem, 0, sizeof(*pem));
}

enum gfs_err auth_file_write(const char *path, const void *data, size_t bytes,
                             char ret_detail[AUTH_DETAIL_BYTES])
{
    return whole_file_replace(path, 0600, data, bytes)
               ? GFS_OK
               : auth_fail(path, strerror(errno), ret_detail);
}

enum gfs_err auth_pem_write(const char *path, const struct auth_pem *pem,
                            char ret_detail[AUTH_DETAIL_BYTES])
{
    BIO *bio = BIO_new(BIO_s_secmem());
    enum gfs_err err;
    char *data;
    long bytes;
    bool done = bio && PEM_write_bio_PrivateKey(bio, pem->key, NULL, NULL, 0, NULL, NULL) == 1 &&
                PEM_write_bio_X509(bio, pem->cert) == 1;

    for (int i = 0; done && i < sk_X509_num(pem->authority); i++)
        done = PEM_write_bio_X509(bio, sk_X509_value(pem->authority, i)) == 1;
    for (int i = 0; done && i < sk_X509_CRL_num(pem->revoked); i++)
        done = PEM_write_bio_X509_CRL(bio, sk_X509_CRL_value(pem->revoked, i)) == 1;
    if (done && pem->masters_key)
        done =
            PEM_write_bio(bio, PEM_MASTERS_KEY, "", pem->masters_key, AUTH_MASTERS_KEY_BYTES) > 0;
    if (done && pem->renewal) {
        done = write_renewal(bio, pem->renewal);
    }
    if (done) {
        bytes = BIO_get_mem_data(bio, &data);
        err = auth_file_write(path, data, (size_t)bytes, ret_detail);
    } else {
        err = auth_no_memory(ret_detail);
    }
    BIO_free(bio);
    return err;
}
