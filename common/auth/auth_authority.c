/*
 * auth_authority: the directory from which a cluster's credentials come. Floor 3.
 *
 *   authority.pem   its key and certificate: whoever has it can impersonate anybody
 *   issued          what it signed, see auth_issued.c; written before the credential
 *   *.cred          credentials, to be copied to where they are used
 *
 * Revocations reach a verifier in its own credential file, so no revocation service has to be up.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <openssl/hmac.h>

#include "auth_int.h"

#define DAY_S        86400
#define PATH_DIR_MAX (AUTH_PATH_BYTES - 128)

struct authority {
    const char *dir;
    int lock_fd; /* of the directory: one change at a time */
    struct auth_pem pem;
    struct auth_issued *list;
    size_t count;
    char cluster[AUTH_NAME_BYTES];
};

/* ---- life ------------------------------------------------------------------------------------ */

static void authority_release(struct authority *authority)
{
    auth_pem_release(&authority->pem);
    free(authority->list);
    if (authority->lock_fd >= 0)
        close(authority->lock_fd);
}

static enum gfs_err authority_read(struct authority *authority, char *ret_detail)
{
    char path[AUTH_PATH_BYTES];
    enum gfs_err err;
    struct stat st;

    snprintf(path, sizeof(path), "%.*s/authority.pem", (int)PATH_DIR_MAX, authority->dir);
    if (stat(path, &st) < 0 && errno == ENOENT)
        return auth_fail(authority->dir,
                         "no certificate authority here; create one with gfsctl security init",
                         ret_detail);
    err = auth_pem_read(path, &authority->pem, ret_detail);
    if (err)
        return err;
    if (X509_NAME_get_text_by_NID(X509_get_subject_name(authority->pem.cert), NID_organizationName,
                                  authority->cluster, sizeof(authority->cluster)) <= 0)
        return auth_fail(path, "its certificate names no cluster (O=)", ret_detail);
    return auth_issued_read(authority->dir, &authority->list, &authority->count, ret_detail);
}

static enum gfs_err authority_open(const char *dir, struct authority *ret_authority,
                                   char *ret_detail)
{
    struct authority authority = {.dir = dir};
    enum gfs_err err;

    if (strlen(dir) > PATH_DIR_MAX)
        return auth_fail(dir, strerror(ENAMETOOLONG), ret_detail);
    authority.lock_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (authority.lock_fd < 0)
        return auth_fail(dir, strerror(errno), ret_detail);
    err = flock(authority.lock_fd, LOCK_EX) == 0 ? authority_read(&authority, ret_detail)
                                                 : auth_fail(dir, strerror(errno), ret_detail);
    if (err)
        authority_release(&authority);
    else
        *ret_authority = authority;
    return err;
}

enum gfs_err auth_authority_make(const char *dir, const char *cluster,
                                 char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth_issued self = {.from_s = (int64_t)time(NULL) - DAY_S};
    char path[AUTH_PATH_BYTES];
    struct auth_pem pem;
    enum gfs_err err;

    if (!auth_name_is_valid(cluster))
        return auth_fail(cluster,
                         "invalid name; use up to 64 letters, digits and . _ - @ :", ret_detail);
    if (strlen(dir) > PATH_DIR_MAX)
        return auth_fail(dir, strerror(ENAMETOOLONG), ret_detail);
    if (mkdir(dir, 0700) < 0 && errno != EEXIST)
        return auth_fail(dir, strerror(errno), ret_detail);
    snprintf(path, sizeof(path), "%s/authority.pem", dir);
    if (access(path, F_OK) == 0) {
        auth_fail(dir,
                  "a certificate authority exists already; replacing it would invalidate all "
                  "credentials",
                  ret_detail);
        return GFS_ERR_EXISTS;
    }
    strcpy(self.subject.cluster, cluster);
    self.until_s = self.from_s + (int64_t)AUTH_AUTHORITY_DAYS * DAY_S;
    auth_make_serial(self.serial);
    err = auth_make_pair(&self, NULL, &pem, ret_detail);
    if (err)
        return err;
    err = auth_pem_write(path, &pem, ret_detail);
    auth_pem_release(&pem);
    return err;
}

/* ---- credentials ----------------------------------------------------------------------------- */

static void cred_path(const char *dir, const struct auth_subject *subject,
                      char ret_path[AUTH_PATH_BYTES])
{
    bool is_user = subject->role == AUTH_ROLE_USER;

    snprintf(ret_path, AUTH_PATH_BYTES, "%.*s/%s%s%s.cred", (int)PATH_DIR_MAX, dir,
             is_user ? "" : auth_role_name(subject->role), is_user ? "" : "-", subject->name);
}

/* A user called master-a would get the file of master a. */
static bool is_like_a_daemon(const struct auth_subject *subject)
{
    enum auth_role role;
    char first[AUTH_NAME_BYTES];
    size_t len = strcspn(subject->name, "-");

    if (subject->role != AUTH_ROLE_USER || !subject->name[len])
        return false;
    memcpy(first, subject->name, len);
    first[len] = '\0';
    return auth_role_parse(first, &role);
}

enum gfs_err auth_subject_check(const struct auth_subject *subject, char *ret_detail)
{
    if (!auth_name_is_valid(subject->name))
        return auth_fail(subject->name,
                         "invalid name; use up to 64 letters, digits and . _ - @ :", ret_detail);
    if (!auth_groups_are_valid(subject->groups))
        return auth_fail(subject->groups, "invalid groups; separate the names with commas",
                         ret_detail);
    if (!auth_delegation_is_valid(subject)) {
        return auth_fail(
            subject->name,
            "only a gateway can act for other users, and needs uids, gids and a directory",
            ret_detail);
    }
    if (is_like_a_daemon(subject))
        return auth_fail(subject->name, "invalid user name: it could be mistaken for a daemon's",
                         ret_detail);
    return GFS_OK;
}

/* Every credential includes the authority's certificate and revocation list. */
static enum gfs_err add_trust(const struct authority *authority, struct auth_pem *pem,
                              char *ret_detail)
{
    X509_CRL *revoked = auth_make_revoked(authority->list, authority->count, &authority->pem);

    if (!revoked || !sk_X509_CRL_push(pem->revoked, revoked)) {
        X509_CRL_free(revoked);
        return auth_no_memory(ret_detail);
    }
    if (sk_X509_num(pem->authority) > 0)
        return GFS_OK;
    if (!sk_X509_push(pem->authority, authority->pem.cert))
        return auth_no_memory(ret_detail);
    X509_up_ref(authority->pem.cert);
    return GFS_OK;
}

/* Derived from the authority's key: it can be recreated after all masters are lost. */
static enum gfs_err add_masters_key(const struct authority *authority, struct auth_pem *pem,
                                    char *ret_detail)
{
    static const uint8_t purpose[] = "gfs masters key";
    uint8_t *secret = NULL;
    int bytes = i2d_PrivateKey(authority->pem.key, &secret);
    bool is_done;

    if (bytes <= 0)
        return auth_no_memory(ret_detail);
    pem->masters_key = OPENSSL_secure_malloc(AUTH_MASTERS_KEY_BYTES);
    is_done = pem->masters_key &&
              HMAC(EVP_sha256(), secret, bytes, purpose, sizeof(purpose), pem->masters_key, NULL);
    OPENSSL_clear_free(secret, (size_t)bytes);
    return is_done ? GFS_OK : auth_no_memory(ret_detail);
}

static enum gfs_err remember(struct authority *authority, const struct auth_issued *issued,
                             char *ret_detail)
{
    struct auth_issued *list =
        realloc(authority->list, (authority->count + 1) * sizeof(*authority->list));

    if (!list)
        return auth_no_memory(ret_detail);
    authority->list = list;
    list[authority->count++] = *issued;
    return auth_issued_write(authority->dir, list, authority->count, ret_detail);
}

static enum gfs_err issue(struct authority *authority, struct auth_issued *issued, const char *path,
                          char *ret_detail)
{
    struct auth_pem pem;
    enum gfs_err err;

    strcpy(issued->subject.cluster, authority->cluster);
    auth_make_serial(issued->serial);
    err = auth_make_pair(issued, &authority->pem, &pem, ret_detail);
    if (err)
        return err;
    err = remember(authority, issued, ret_detail);
    if (!err && issued->subject.role == AUTH_ROLE_MASTER)
        err = add_masters_key(authority, &pem, ret_detail);
    if (!err)
        err = add_trust(authority, &pem, ret_detail);
    if (!err)
        err = auth_pem_write(path, &pem, ret_detail);
    auth_pem_release(&pem);
    return err;
}

enum gfs_err auth_issue(const char *dir, const struct auth_subject *subject, int64_t from_s,
                        int64_t until_s, char ret_path[AUTH_PATH_BYTES],
                        char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth_issued issued = {.subject = *subject, .from_s = from_s, .until_s = until_s};
    struct authority authority;
    enum gfs_err err = auth_subject_check(subject, ret_detail);

    if (err)
        return err;
    err = authority_open(dir, &authority, ret_detail);
    if (err)
        return err;
    cred_path(dir, subject, ret_path);
    err = issue(&authority, &issued, ret_path, ret_detail);
    authority_release(&authority);
    return err;
}

/* ---- revoking -------------------------------------------------------------------------------- */

/* Updates the revocation list of a credential in the directory; deletes that of `name`. */
static enum gfs_err tell(const struct authority *authority, const struct auth_issued *issued,
                         const char *name, char *ret_detail)
{
    char path[AUTH_PATH_BYTES];
    struct auth_pem pem;
    enum gfs_err err;

    cred_path(authority->dir, &issued->subject, path);
    if (strcmp(issued->subject.name, name) == 0)
        return unlink(path) == 0 || errno == ENOENT ? GFS_OK
                                                    : auth_fail(path, strerror(errno), ret_detail);
    if (access(path, F_OK) < 0)
        return GFS_OK;
    err = auth_pem_read(path, &pem, ret_detail);
    if (err)
        return err;
    while (sk_X509_CRL_num(pem.revoked) > 0)
        X509_CRL_free(sk_X509_CRL_pop(pem.revoked));
    err = add_trust(authority, &pem, ret_detail);
    if (!err)
        err = auth_pem_write(path, &pem, ret_detail);
    auth_pem_release(&pem);
    return err;
}

/* Returns how many of them had not expired. It marks the others too: this clock may be ahead. */
static size_t mark(struct authority *authority, const char *name)
{
    int64_t now_s = (int64_t)time(NULL);
    size_t count = 0;

    for (size_t i = 0; i < authority->count; i++) {
        struct auth_issued *issued = &authority->list[i];

        if (issued->revoked_s || strcmp(issued->subject.name, name) != 0)
            continue;
        issued->revoked_s = now_s;
        count += issued->until_s > now_s;
    }
    return count;
}

enum gfs_err auth_revoke(const char *dir, const char *name, size_t *ret_count,
                         char ret_detail[AUTH_DETAIL_BYTES])
{
    struct authority authority;
    enum gfs_err err = authority_open(dir, &authority, ret_detail);
    size_t count;

    if (err)
        return err;
    count = mark(&authority, name);
    if (count == 0) {
        auth_fail(name, "no valid credential has that name", ret_detail);
        err = GFS_ERR_NOT_FOUND;
    } else {
        err = auth_issued_write(dir, authority.list, authority.count, ret_detail);
    }
    for (size_t i = 0; !err && i < authority.count; i++)
        err = tell(&authority, &authority.list[i], name, ret_detail);
    if (!err)
        *ret_count = count;
    authority_release(&authority);
    return err;
}

enum gfs_err auth_list(const char *dir, struct auth_issued **ret_list, size_t *ret_count,
                       char ret_detail[AUTH_DETAIL_BYTES])
{
    struct authority authority;
    enum gfs_err err = authority_open(dir, &authority, ret_detail);

    if (err)
        return err;
    for (size_t i = 0; i < authority.count; i++)
        strcpy(authority.list[i].subject.cluster, authority.cluster);
    *ret_list = authority.list;
    *ret_count = authority.count;
    authority.list = NULL;
    authority_release(&authority);
    return GFS_OK;
}

static enum gfs_err read_issuer(const char *path, struct auth_pem *ret_issuer, char *ret_detail)
{
    struct auth_pem pem;
    enum gfs_err err = auth_pem_read(path, &pem, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    if (pem.renewal == NULL || pem.renewal->issuer == NULL ||
        !auth_unwrap_key(pem.masters_key, pem.renewal->issuer, ret_issuer)) {
        auth_pem_release(ret_issuer);
        err = auth_fail(path, "neither a CA directory nor a master's self-renewing credential",
                        ret_detail);
    }
    auth_pem_release(&pem);
    return err;
}

enum gfs_err auth_ca_read(const char *dir, ProtobufCBinaryData *ret_certificate,
                          ProtobufCBinaryData *ret_key, char *ret_detail)
{
    struct authority authority = {.lock_fd = -1};
    struct stat st;
    bool is_file = stat(dir, &st) == 0 && S_ISREG(st.st_mode); /* a master's credential */
    enum gfs_err err = is_file ? read_issuer(dir, &authority.pem, ret_detail)
                               : authority_open(dir, &authority, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    *ret_certificate = auth_cert_encode(authority.pem.cert);
    *ret_key = auth_key_encode(authority.pem.key);
    authority_release(&authority);
    return GFS_OK;
}
