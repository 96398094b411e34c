/*
 * auth_file: a credential file that is being renewed. Layer 3.
 *
 * Several processes may share it. Each keeps the inode that it read open, and replaces the file
 * only under a lock on that inode, and only if the name still leads there. So a slow process never
 * undoes a later renewal, and no lock is held across a network call.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "auth_int.h"

#define SIBLING_BYTES (AUTH_PATH_BYTES + 64)

struct auth_file {
    char path[AUTH_PATH_BYTES]; /* with symbolic links resolved */
    char source[SIBLING_BYTES]; /* that was read: the same, or that of a pending key */
    bool is_fresh;              /* the pending key was created by this run */
    int fd;                     /* of the source */
    struct auth_pem pem;
    struct auth_subject subject;
    ProtobufCBinaryData certificate, signature;
};

static bool is_pending(const struct auth_file *file)
{
    return strcmp(file->path, file->source) != 0;
}

static enum gfs_err create_pending(const struct auth_file *file, char *ret_detail)
{
    char temporary[SIBLING_BYTES], unique[41];
    struct auth_pem pem;
    enum gfs_err err = auth_make_guest(&pem, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    auth_make_serial(unique);
    snprintf(temporary, sizeof(temporary), "%s.%s", file->path, unique);
    if (auth_pem_write(temporary, &pem, ret_detail) != GFS_OK ||
        (link(temporary, file->source) != 0 && errno != EEXIST) ||
        !whole_file_sync_name(file->source)) {
        err = auth_fail(file->path, strerror(errno), ret_detail);
    }
    unlink(temporary);
    auth_pem_release(&pem);
    return err;
}

static enum gfs_err read_source(struct auth_file *file, char *ret_detail)
{
    file->is_fresh = is_pending(file) && access(file->source, F_OK) != 0;
    if (file->is_fresh) {
        enum gfs_err err = create_pending(file, ret_detail);
        if (err != GFS_OK) {
            return err;
        }
    }
    file->fd = open(file->source, O_RDWR | O_CLOEXEC); /* NFS locks only such files */
    if (file->fd < 0) {
        file->fd = open(file->source, O_RDONLY | O_CLOEXEC);
    }
    if (file->fd < 0) {
        return auth_fail(file->source, strerror(errno), ret_detail);
    }
    enum gfs_err err = auth_pem_read(file->source, &file->pem, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    file->certificate = auth_cert_encode(file->pem.cert);
    return is_pending(file) ? GFS_OK : auth_subject_of(file->pem.cert, &file->subject, ret_detail);
}

enum gfs_err auth_file_open_pending(const char *path, const char *suffix,
                                    struct auth_file **ret_file, char *ret_detail)
{
    char resolved[AUTH_PATH_BYTES];
    if (strlen(path) >= sizeof(resolved)) {
        return auth_fail(path, strerror(ENAMETOOLONG), ret_detail);
    }
    /* A mount reaches the directory that it covers only through a descriptor. */
    if (strncmp(path, "/proc/self/fd/", strlen("/proc/self/fd/")) != 0 &&
        realpath(path, resolved) != NULL) {
        path = resolved;
    }
    struct auth_file *file = need_memory(sizeof(*file));
    *file = (struct auth_file){.fd = -1};
    snprintf(file->path, sizeof(file->path), "%s", path);
    snprintf(file->source, sizeof(file->source), "%s%s", path, suffix);
    auth_shelter_begin();
    enum gfs_err err = read_source(file, ret_detail);
    auth_shelter_end();
    if (err != GFS_OK) {
        auth_file_free(file);
        return err;
    }
    *ret_file = file;
    return GFS_OK;
}

enum gfs_err auth_file_open(const char *path, struct auth_file **ret_file, char *ret_detail)
{
    return auth_file_open_pending(path, "", ret_file, ret_detail);
}

void auth_file_discard_pending(const struct auth_file *file)
{
    if (file != NULL && file->is_fresh) {
        unlink(file->source);
    }
}

void auth_file_free(struct auth_file *file)
{
    if (file == NULL) {
        return;
    }
    if (file->fd >= 0) {
        close(file->fd);
    }
    auth_pem_release(&file->pem);
    free(file->certificate.data);
    free(file->signature.data);
    free(file);
}

const char *auth_file_path(const struct auth_file *file)
{
    return file->path;
}

const struct auth_subject *auth_file_subject(const struct auth_file *file)
{
    return &file->subject;
}

const Gfs__CaRenewal *auth_file_renewal(const struct auth_file *file)
{
    return file->pem.renewal;
}

enum gfs_err auth_file_check_writable(const struct auth_file *file, char *ret_detail)
{
    char dir[AUTH_PATH_BYTES];
    struct stat st;
    memcpy(dir, file->path, sizeof(dir));
    if (fstat(file->fd, &st) != 0 || (st.st_mode & S_IWUSR) == 0 ||
        eaccess(file->source, W_OK) != 0 || eaccess(dirname(dir), W_OK) != 0) {
        return auth_fail(file->path, "the file or its directory is read-only", ret_detail);
    }
    return GFS_OK;
}

bool auth_file_find(const struct auth_file *file, const Gfs__CaChain *chain, size_t *ret_first)
{
    for (int i = 0; i < sk_X509_num(file->pem.authority); i++) {
        uint8_t pin[AUTH_SHA256_BYTES];
        if (X509_digest(sk_X509_value(file->pem.authority, i), EVP_sha256(), pin, NULL) == 1 &&
            auth_chain_find(chain, pin, ret_first)) {
            return true;
        }
    }
    return false;
}

bool auth_file_prove(struct auth_file *file, struct auth *guest, Gfs__CaProof *ret_proof)
{
    struct auth_subject sender;
    auth_get_subject(guest, &sender);
    free(file->signature.data);
    file->signature = auth_sign(file->pem.key, AUTH_FOR_PROOF, sender.name, strlen(sender.name));
    ret_proof->certificate = file->certificate;
    ret_proof->signature = file->signature;
    return file->signature.len > 0;
}

/* Root may renew the file of a daemon. */
static bool copy_owner(const struct stat *from, const char *path)
{
    if (from->st_uid == geteuid() && (from->st_mode & S_IRGRP) == 0) {
        return true;
    }
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool is_done =
        fchown(fd, from->st_uid, from->st_gid) == 0 && fchmod(fd, from->st_mode & ACCESSPERMS) == 0;
    close(fd);
    return is_done;
}

static enum gfs_err replace(const struct auth_file *file, const struct auth_pem *pem,
                            char *ret_detail)
{
    char temporary[SIBLING_BYTES];
    struct stat was, is;
    enum gfs_err err = auth_file_check_writable(file, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    snprintf(temporary, sizeof(temporary), "%s.renewed", file->path);
    auth_shelter_begin();
    if ((flock(file->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) ||
        fstat(file->fd, &was) != 0 || stat(file->source, &is) != 0 || was.st_ino != is.st_ino) {
        auth_fail(file->path, "another process is renewing it", ret_detail);
        err = GFS_ERR_BUSY;
    } else if (auth_pem_write(temporary, pem, ret_detail) != GFS_OK ||
               !copy_owner(&was, temporary) || rename(temporary, file->path) != 0) {
        err = auth_fail(file->path, strerror(errno), ret_detail);
        unlink(temporary);
    } else if (!whole_file_sync_name(file->path)) {
        err = auth_fail(file->path, strerror(errno), ret_detail);
    } else if (is_pending(file)) {
        unlink(file->source);
    }
    auth_shelter_end();
    flock(file->fd, LOCK_UN);
    return err;
}

static bool take_trust(const Gfs__CaGrant *grant, struct auth_pem *pem)
{
    if (pem->authority == NULL || pem->revoked == NULL || grant->n_authorities == 0 ||
        grant->n_revocations != grant->n_authorities) {
        return false;
    }
    for (size_t i = 0; i < grant->n_authorities; i++) {
        X509 *cert = auth_cert_decode(grant->authorities[i]);
        if (cert == NULL || !sk_X509_push(pem->authority, cert)) {
            X509_free(cert);
            return false;
        }
        const uint8_t *at = grant->revocations[i].data;
        X509_CRL *crl = d2i_X509_CRL(NULL, &at, (long)grant->revocations[i].len);
        if (crl == NULL || !sk_X509_CRL_push(pem->revoked, crl)) {
            X509_CRL_free(crl);
            return false;
        }
    }
    return true;
}

/* The file must not be replaced by one that does not load. */
static const char *check_granted(const struct auth_file *file, const Gfs__CaGrant *grant,
                                 const X509 *cert, struct auth_issued *ret_issued)
{
    if (cert == NULL || X509_check_private_key(cert, file->pem.key) != 1 ||
        !auth_issued_of(cert, ret_issued) ||
        (ret_issued->subject.role == AUTH_ROLE_MASTER &&
         grant->masters_key.len != AUTH_MASTERS_KEY_BYTES)) {
        return "the master sent an invalid certificate";
    }
    if (auth_time_s(X509_get0_notBefore(cert)) > (int64_t)time(NULL)) {
        return "the master's clock is more than an hour ahead; set the clock that is wrong";
    }
    return NULL;
}

enum gfs_err auth_file_store(struct auth_file *file, const Gfs__CaGrant *grant, size_t index,
                             char *ret_detail)
{
    struct auth_pem granted = {
        .cert = auth_cert_decode(grant->certificates[index]),
        .authority = sk_X509_new_null(),
        .revoked = sk_X509_CRL_new_null(),
    };
    struct auth_issued issued = {0};
    const char *why = take_trust(grant, &granted)
                          ? check_granted(file, grant, granted.cert, &issued)
                          : "the master sent an invalid CA certificate";
    Gfs__CaRenewal renewal = *grant->renewal;
    struct auth_pem pem = granted;
    pem.key = file->pem.key;
    pem.renewal = &renewal;
    if (issued.subject.role == AUTH_ROLE_MASTER) {
        pem.masters_key = grant->masters_key.data;
    } else {
        renewal.issuer = NULL;
    }
    enum gfs_err err =
        why == NULL ? replace(file, &pem, ret_detail) : auth_fail(file->path, why, ret_detail);
    auth_pem_release(&granted);
    return err;
}

enum gfs_err auth_file_extend(struct auth_file *file, char *ret_detail)
{
    const Gfs__CaRenewal *renewal = file->pem.renewal;
    struct auth_pem by = {0}, pem = file->pem;
    struct auth_issued issued;
    pem.cert = NULL;
    if (renewal != NULL && renewal->issuer != NULL && auth_issued_of(file->pem.cert, &issued) &&
        auth_unwrap_key(pem.masters_key, renewal->issuer, &by)) {
        /* The start stays, so the certificate is still valid if this clock is set back. */
        issued.from_s = auth_time_s(X509_get0_notBefore(file->pem.cert));
        issued.until_s = (int64_t)time(NULL) + (int64_t)renewal->lifetime_s;
        pem.cert = auth_make_cert(&issued, pem.key, &by);
    }
    enum gfs_err err = pem.cert != NULL
                           ? replace(file, &pem, ret_detail)
                           : auth_fail(file->path, "it has no usable CA key", ret_detail);
    X509_free(pem.cert);
    auth_pem_release(&by);
    return err;
}

enum gfs_err auth_file_mark_revoked(struct auth_file *file, struct auth *auth, char *ret_detail)
{
    struct auth_loaded *loaded = auth_get_loaded(auth);
    bool is_meant = loaded->is_revoked &&
                    EVP_PKEY_eq(file->pem.key, SSL_CTX_get0_privatekey(loaded->context)) == 1;
    auth_loaded_unref(loaded);
    if (!is_meant || file->pem.renewal == NULL || file->pem.renewal->revoked) {
        return GFS_OK;
    }
    file->pem.renewal->revoked = true;
    return replace(file, &file->pem, ret_detail);
}

enum gfs_err auth_file_derive(const struct auth_file *file, const char *name, const char *masters,
                              const char *path, char *ret_detail)
{
    const Gfs__CaRenewal *old = file->pem.renewal;
    struct auth_pem by = {0}, made = {0};
    if (old == NULL || old->issuer == NULL ||
        !auth_unwrap_key(file->pem.masters_key, old->issuer, &by)) {
        auth_pem_release(&by);
        auth_fail(file->path, "it is not the self-renewing credential of a master", ret_detail);
        return GFS_ERR_CREDENTIAL;
    }
    struct auth_issued issued = {.subject = file->subject,
                                 .from_s = (int64_t)time(NULL) - AUTH_BACKDATE_S,
                                 .until_s = (int64_t)time(NULL) + (int64_t)old->lifetime_s};
    snprintf(issued.subject.name, sizeof(issued.subject.name), "%s", name);
    auth_make_serial(issued.serial);
    enum gfs_err err = auth_make_pair(&issued, &by, &made, ret_detail);
    if (err == GFS_OK) {
        Gfs__CaRenewal renewal = *old;
        struct auth_pem pem = file->pem;
        renewal.masters = (char *)masters;
        renewal.revoked = false;
        pem.key = made.key;
        pem.cert = made.cert;
        pem.renewal = &renewal;
        err = auth_pem_write(path, &pem, ret_detail);
    }
    auth_pem_release(&made);
    auth_pem_release(&by);
    return err;
}
