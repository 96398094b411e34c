/*
 * auth: who a peer is, proven by certificates, and TLS 1.3 on the connection to it. Door of
 * common/auth. Floor 3. Only this room knows libssl and X.509.
 *
 * A credential is one PEM file that nobody but its owner may read: private key, certificate,
 * the authority's certificate, and what the authority has revoked. The subject of a certificate
 * identifies its holder:
 *
 *   O = the cluster   CN = the host, or the user   OU = master, chunkserver, gateway or user
 *                                                  OU = group:NAME, as often as there are groups
 *                                                  OU = uid:N, gid:N: ids for file ownership
 *   description = the directory of a delegation      OU = caller-uids:N-M, caller-gids:N-M,
 *                                                       caller-root:yes: struct auth_delegation
 *
 *   authority.pem --auth_issue--> ROLE-HOST.cred, NAME.cred --auth_new--> auth --> auth_tls
 *
 * Both ends of a connection present a certificate. TLS proves that the peer has its private key.
 * auth_tls_check then verifies that our authority signed it, for this cluster and the current time;
 * its error text can be sent to the peer. Nothing may be served before that.
 *
 * Details are one line for people, without a full stop.
 */
#ifndef COMMON_AUTH_H
#define COMMON_AUTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "auth_digest.h"
#include "auth_renewal.h"
#include "common/base/base.h"
#include "gfs_err.h"

#define AUTH_NAME_BYTES        65 /* including the NUL */
#define AUTH_GROUPS_BYTES      256
#define AUTH_PATH_BYTES        4096
#define AUTH_DETAIL_BYTES      384
#define AUTH_MASTERS_KEY_BYTES 32u
#define AUTH_GIDS_MAX          32u
/* New users and groups get ids from here up. The accounts of machines mostly have lower ones. */
#define AUTH_FREE_ID_FIRST 100000U
#define AUTH_ID_NOBODY     65534u
#define AUTH_GROUP_ADMIN   "admin"
/* The other cluster of a pair is a user in this group. Its name is the group's, a dash, and the
 * pair's id in hexadecimal. */
#define AUTH_GROUP_PEER "gfs-peer"

enum auth_role {
    AUTH_ROLE_USER,
    AUTH_ROLE_GATEWAY, /* like a user, but issued without a uid; may have a delegation */
    AUTH_ROLE_CHUNKSERVER,
    AUTH_ROLE_MASTER,
};

#define AUTH_RANGES_MAX        8u
#define AUTH_RANGES_TEXT_BYTES (22u * AUTH_RANGES_MAX)
#define AUTH_DIRECTORY_BYTES   256u

struct auth_ranges {
    uint32_t count;
    struct auth_range {
        uint32_t first, last;
    } list[AUTH_RANGES_MAX];
};

/* For which users, and where, a mount or a gateway may act. Without uids: for none. */
struct auth_delegation {
    struct auth_ranges uids, gids;
    bool keeps_root; /* else uid 0 and gid 0 are mapped to nobody */
    char directory[AUTH_DIRECTORY_BYTES];
};

/* The ids for file ownership and permissions. Zeroed: the user nobody, AUTH_ID_NOBODY. */
struct auth_ids {
    bool has_uid;
    uint32_t uid;
    uint32_t gid_count;
    uint32_t gids[AUTH_GIDS_MAX];             /* new files get the first */
    const struct auth_delegation *delegation; /* set by auth_act_for only */
};

/* What a certificate says. Names have visible ASCII only. */
struct auth_subject {
    enum auth_role role;
    char cluster[AUTH_NAME_BYTES];
    char name[AUTH_NAME_BYTES];
    char groups[AUTH_GROUPS_BYTES]; /* "a,b" */
    struct auth_ids ids;
    bool is_squashed; /* an administrator or root, mapped to nobody: see auth_squash */
    struct auth_delegation delegation;
    /* Of a login with an identity provider, else 0. It rises when its user's sign-ins are ended. */
    uint64_t sign_in;
};

#define AUTH_FIRST_SIGN_IN 1U
#define AUTH_SIGN_IN_MAX_S (12 * 3600)

bool auth_name_is_valid(const char *name); /* of a cluster, host, user or group */
const char *auth_role_name(enum auth_role role);
bool auth_role_parse(const char *name, enum auth_role *ret_role);
bool auth_is_in_group(const struct auth_subject *subject, const char *group);
uint64_t auth_pair_of(const struct auth_subject *subject); /* 0: none; NULL is fine */
uint32_t auth_uid(const struct auth_ids *ids);
bool auth_has_gid(const struct auth_ids *ids, uint32_t gid);
uint32_t auth_first_gid(const struct auth_ids *ids);
bool auth_uid_parse(const char *text, struct auth_ids *inout_ids);
/* "N,N", at most AUTH_GIDS_MAX. */
bool auth_gids_parse(const char *text, struct auth_ids *inout_ids);

/* A hash, never 0, of the subject's role and name and an id that the subject chose. Another subject
 * cannot find an id with the same hash. False: out of memory. */
bool auth_bind_id(const struct auth_subject *subject, uint64_t id, uint64_t *ret_bound);

/* ---- acting for a caller --------------------------------------------------------------------- */
/* Appends "N-M,N". False: bad syntax, or more than AUTH_RANGES_MAX. */
bool auth_ranges_add(const char *text, struct auth_ranges *inout_ranges);
void auth_ranges_text(const struct auth_ranges *ranges, char ret_text[AUTH_RANGES_TEXT_BYTES]);
/* An absolute path in printable UTF-8, without empty names, "." and "..". */
bool auth_directory_is_valid(const char *directory);
bool auth_delegates(const struct auth_subject *subject); /* NULL is fine */
bool auth_allows_uid(const struct auth_delegation *delegation, uint32_t uid);
bool auth_allows_gid(const struct auth_delegation *delegation, uint32_t gid);
/* The ids of a caller, without the supplementary groups that are not allowed or do not fit. False:
 * the uid or gid is not allowed, and *ret_ids is nobody. It points to the delegation. */
bool auth_act_for(const struct auth_delegation *delegation, uint32_t uid, uint32_t gid,
                  const uint32_t *groups, size_t group_count, struct auth_ids *ret_ids);
/* A caller who is root. It overrides file permissions, but is no administrator. */
bool auth_is_root(const struct auth_ids *ids);

/* ---- root squash ------------------------------------------------------------------------------
 * Administrators and uid 0 are mapped to the user nobody, unless they connect from a trusted
 * network or are trusted by name. */
#define AUTH_NETWORKS_MAX 32u
struct auth_squash {
    bool is_on;
    uint32_t count;
    struct ip_network trusted[AUTH_NETWORKS_MAX];
    uint32_t user_count;
    char users[AUTH_NETWORKS_MAX][AUTH_NAME_BYTES];
};
#define AUTH_SQUASH_FORMAT "none, all, or networks and users as in 10.1.0.0/16,10.2.0.7,user:ann"
/* "none", "all", or the networks and users trusted: "ADDR/BITS,ADDR,user:NAME". */
bool auth_squash_parse(const char *text, struct auth_squash *ret_squash);
/* peer: the "ip:port" that the subject connects from. */
void auth_squash(const struct auth_squash *squash, const char *peer,
                 struct auth_subject *inout_subject);

/* ---- SHA-256 ----------------------------------------------------------------------------------
 * Any thread. false: out of memory. */
#define AUTH_SHA256_BYTES 32u
bool auth_sha256(const void *data, size_t data_bytes, uint8_t ret_digest[AUTH_SHA256_BYTES]);

/* ---- HMAC-SHA-256 -----------------------------------------------------------------------------
 * Any thread. The key is in the secure heap, like private keys. NULL, false: out of memory. */
#define AUTH_HMAC_BYTES 32u
struct auth_hmac;
struct auth_hmac *auth_hmac_new(const uint8_t secret[AUTH_HMAC_BYTES]);
void auth_hmac_free(struct auth_hmac *keyed); /* NULL is fine */
bool auth_hmac(const struct auth_hmac *keyed, const void *text, size_t text_bytes,
               uint8_t ret_mac[AUTH_HMAC_BYTES]);

/* ---- AES-256-GCM ------------------------------------------------------------------------------
 * Any thread. The tag follows the ciphertext. REQUIRES: the key encrypts only one text, ever. */
#define AUTH_TAG_BYTES 16u
bool auth_encrypt(const uint8_t key[AUTH_HMAC_BYTES], const uint8_t *text, size_t text_bytes,
                  uint8_t *ret_encrypted);
/* False also if the key or the data is wrong. */
bool auth_decrypt(const uint8_t key[AUTH_HMAC_BYTES], const uint8_t *encrypted, size_t text_bytes,
                  uint8_t *ret_text);

/* ---- access keys of the S3 gateway ------------------------------------------------------------
 * The checks return what is wrong, without quoting the text, or NULL. */
const char *auth_check_access_key(const char *access_key);
const char *auth_check_secret_key(const char *secret_key);
/* access: an enum gfs_s3_access. The policy's text is not parsed. */
const char *auth_check_scope(bool is_admin, const char *bucket, const char *prefix, uint32_t access,
                             const char *policy);
const char *auth_access_name(uint32_t access); /* "read-only" */
bool auth_is_temporary_key(const char *access_key);
/* For a user without an account, in a cluster without credentials: a hash of the name. */
uint32_t auth_made_up_uid(const char *name);

/* ---- a credential in use ----------------------------------------------------------------------
 * Any thread. */
struct auth;
/* Keeps private keys read from now on in a secure heap, which is left out of core dumps and, if the
 * system allows it, never swapped. Affects the whole process: libraries must not call it. */
void auth_shelter_keys(void);
/* While on, libcrypto's allocations on this thread come from the secure heap, if there is room. For
 * cipher contexts, which hold their key. */
void auth_shelter_allocations(bool is_on);
/* CREDENTIAL: the file is no valid credential; LOCAL: it cannot be read; detail says why. */
enum gfs_err auth_new(const char *path, struct auth **ret_auth,
                      char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* After its last use, including by connections. NULL is fine. */
void auth_free(struct auth *auth);
/* Reads the file again, for connections from now on. On failure everything stays as it is. */
enum gfs_err auth_reload(struct auth *auth, char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Since it was last read, with success or not. */
bool auth_file_has_changed(struct auth *auth);
/* For programs that never call auth_reload: a new connection rereads the file if it has changed,
 * and the credential has expired or is a gateway's. Call before the first connection. */
void auth_follow_file(struct auth *auth);
void auth_renew_if_ended(struct auth *auth); /* does so now */
/* The steps for switching a running cluster to credentials. In ACCEPT and CONNECT, peers without
 * one are served as if we had none. In the order of the option's values. */
enum auth_switching {
    AUTH_SWITCHING_NO,
    AUTH_SWITCHING_ACCEPT,  /* outgoing connections do not use TLS yet */
    AUTH_SWITCHING_CONNECT, /* outgoing connections use TLS */
};
void auth_set_switching(struct auth *auth, enum auth_switching switching); /* before connections */
enum auth_switching auth_switching(const struct auth *auth);               /* NULL is fine */
void auth_get_subject(struct auth *auth, struct auth_subject *ret_subject);
/* Incoming connections are not encrypted after the handshake: they can be read in transit, but not
 * changed. Call before the first connection. */
void auth_leave_data_clear(struct auth *auth);
/* The secret shared by all master credentials of one authority, and by no others. False: this
 * credential has none. */
bool auth_masters_key(struct auth *auth, uint8_t ret_key[AUTH_MASTERS_KEY_BYTES]);
/* When the first part of the credential expires (seconds since the epoch), and which part. */
int64_t auth_until_s(struct auth *auth);
enum auth_part { AUTH_PART_CERTIFICATE, AUTH_PART_AUTHORITY, AUTH_PART_LIST };
enum auth_part auth_ends_first(struct auth *auth);
#define AUTH_TIME_BYTES 32
void auth_format_time(int64_t at_s, char ret_text[AUTH_TIME_BYTES]); /* "2026-01-31 12:00 UTC" */

/* ---- a connection -----------------------------------------------------------------------------
 * One thread. The socket does not block, and stays the caller's. */
struct auth_tls;
enum gfs_err auth_tls_new(struct auth *auth, int fd, bool is_outgoing,
                          struct auth_tls **ret_tls) GFS_MUST_CHECK;
void auth_tls_free(struct auth_tls *tls); /* NULL is fine */
/* Continues the handshake as far as it can without blocking. CONN: it failed. */
enum gfs_err auth_tls_shake(struct auth_tls *tls, bool *ret_done,
                            char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* After the handshake: the peer's verified identity. CREDENTIAL: its certificate is refused. */
enum gfs_err auth_tls_check(struct auth_tls *tls, struct auth_subject *ret_subject,
                            char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* After the handshake: whether it resumed the session of an earlier connection. */
bool auth_tls_is_resumed(const struct auth_tls *tls);
/* False: the peer's credential has expired since it was checked, or ours was reloaded and revokes
 * it. Fast if nothing has changed. */
bool auth_tls_still_counts(struct auth_tls *tls, char ret_detail[AUTH_DETAIL_BYTES]);
/* Like readv. If all buffers were filled, more data may be buffered that no event will announce.
 * Otherwise any further data is still in the socket. */
ssize_t auth_tls_read(struct auth_tls *tls, const struct iovec *iov, int count);
/* Like writev. Accepted bytes may not be sent yet (see auth_tls_unsent): call again, with count 0
 * if need be, when the socket is writable. EAGAIN: nothing was accepted. */
ssize_t auth_tls_write(struct auth_tls *tls, const struct iovec *iov, int count);
size_t auth_tls_unsent(const struct auth_tls *tls);

/* A user whose credentials were all revoked in the authority's directory. */
struct auth_revoked_user {
    char name[AUTH_NAME_BYTES];
    int64_t revoked_s;
};
/* From the revocation list of the credential. False: it has no more. */
bool auth_revoked_user(struct auth *auth, size_t index, struct auth_revoked_user *ret_user);

/* ---- the authority ----------------------------------------------------------------------------
 * A directory with the authority's key, the credentials it issued, and a list of them. */
struct auth_issued {
    char serial[41];
    struct auth_subject subject;
    int64_t from_s, until_s;
    int64_t revoked_s; /* 0: not revoked */
};

#define AUTH_AUTHORITY_DAYS 3650

/* Makes the directory if it is not there. EXISTS: it has an authority. */
enum gfs_err auth_authority_make(const char *dir, const char *cluster,
                                 char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Writes a new credential and returns its path. The file of an older one of that name is replaced,
 * but that credential stays valid until it expires. subject->cluster is taken from the
 * authority. */
enum gfs_err auth_issue(const char *dir, const struct auth_subject *subject, int64_t from_s,
                        int64_t until_s, char ret_path[AUTH_PATH_BYTES],
                        char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Revokes all credentials of that name. The other credentials in the directory get the new
 * revocation list: copy them to the masters and chunkservers. NOT_FOUND: the name has no valid
 * credential. */
enum gfs_err auth_revoke(const char *dir, const char *name, size_t *ret_count,
                         char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* What was issued, oldest first; malloc'd. */
enum gfs_err auth_list(const char *dir, struct auth_issued **ret_list, size_t *ret_count,
                       char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;

#endif
