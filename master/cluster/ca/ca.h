/*
 * ca: the records of the cluster's certificate authority, and who gets a credential. Public header
 * of the core of master/cluster/ca. Layer 5. The caller verifies and signs.
 *
 * A credential belongs to its key. That makes every request repeatable, and lets a machine renew
 * whose certificate has expired or comes from a retired authority.
 *
 *   STEADY --ca_rotate--> TRUST ------> REISSUE ------> STEADY
 *   trusted: old          old, new      old, new        new
 *   signs:   old          old           new             new
 *
 * A phase ends when the files of all daemons have it, so any two of them accept each other.
 * A pointer to a record is valid until that record changes.
 */
#ifndef MASTER_CA_H
#define MASTER_CA_H

#include "ca.pb-c.h"
#include "common/auth/auth.h"
#include "master/core/tables/tables.h"

/* After the last update of a phase: for users, and for processes that share a file. */
#define CA_QUIET_MS 5000U

enum ca_kind { CA_STATE, CA_TOKENS, CA_CREDENTIALS, CA_NAMES, CA_KINDS };

/* Zeroed: the cluster has no authority. */
struct ca {
    struct ca_table {
        void **list; /* sorted by id */
        size_t count, capacity;
    } tables[CA_KINDS];
    uint64_t quiet_since_ms;
};

/* One decision's input and output. */
struct ca_step {
    struct ca *ca;
    int64_t now_s;
    uint64_t uptime_ms; /* monotonic */
    int64_t grace_s;    /* how long an expired credential may be renewed */
    bool dates_names;   /* the format allows CaName.changed_s */
    bool keeps_users;   /* on a standby of /, their ids are the primary's, and may carry a Deny */
    struct changes *changes;
    char *detail; /* AUTH_DETAIL_BYTES */
    /* Whether a chunkserver of that machine is down and may hold replicas. NULL: unknown. */
    bool (*misses_disks)(const void *arg, const char *machine);
    const void *arg;
};

/* ---- ca_table.c ---- */
void ca_release(struct ca *ca);
enum gfs_err ca_load(struct ca *ca, const struct change *record) GFS_MUST_CHECK;
const char *ca_id(const void *record);
/* The index of the first record whose id is above this one. */
size_t ca_after(const struct ca *ca, enum ca_kind kind, const char *id);
const void *ca_find(const struct ca *ca, enum ca_kind kind, const char *id);
const Gfs__CaState *ca_state(const struct ca *ca); /* NULL: there is no authority */

/* All below but ca_import REQUIRE an authority. */

/* ---- ca_authority.c ---- */
const Gfs__CaAuthority *ca_signer(const struct ca *ca);
size_t ca_first_trusted(const struct ca *ca);
/* A repeated import adds the credentials and revocations that are new. An unknown authority
 * replaces the recorded ones. REQUIRES: it issued the leader's credential. */
enum gfs_err ca_import(const struct ca_step *step, const Gfs__CaAuthority *authority,
                       Gfs__CaCredential *const *issued, size_t count) GFS_MUST_CHECK;
/* Has all files updated if one of these differs. */
enum gfs_err ca_configure(const struct ca_step *step, uint64_t lifetime_s,
                          const char *masters) GFS_MUST_CHECK;
/* During a rotation, `next` is ignored. */
enum gfs_err ca_rotate(const struct ca_step *step, const Gfs__CaAuthority *next,
                       bool force) GFS_MUST_CHECK;
bool ca_awaits(const struct ca_step *step, const Gfs__CaCredential *credential);
enum gfs_err ca_advance(const struct ca_step *step) GFS_MUST_CHECK;
enum gfs_err ca_set_names(const struct ca_step *step,
                          const Gfs__CaSetNamesRequest *request) GFS_MUST_CHECK;
/* Sets step->detail, and returns err. */
enum gfs_err ca_refuse(const struct ca_step *step, enum gfs_err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- ca_credentials.c ---- */
void ca_token_id(const uint8_t *secret_hash, char ret_id[AUTH_TOKEN_ID_CHARS + 1]);
enum gfs_err ca_token_create(const struct ca_step *step,
                             const Gfs__CaTokenRequest *request) GFS_MUST_CHECK;
enum gfs_err ca_token_revoke(const struct ca_step *step, const char *id) GFS_MUST_CHECK;

/* The proven holder of a key. */
struct ca_applicant {
    Gfs__CaSubject *subject;
    uint8_t key_hash[AUTH_SHA256_BYTES];
    char serial[41];
    bool is_certified; /* the CA has signed this serial and subject; else the serial is new */
    /* Results. */
    bool is_new;
    const Gfs__CaCredential *granted; /* NULL: the token has made enough masters */
};
enum gfs_err ca_enrol(const struct ca_step *step, const uint8_t *secret_hash,
                      struct ca_applicant *applicants, size_t count) GFS_MUST_CHECK;
/* Adds what was issued without these records. It replaces earlier credentials of the same daemons.
 * Needs no authority in step->ca. */
enum gfs_err ca_merge(const struct ca_step *step, const struct ca *later) GFS_MUST_CHECK;
/* Whether a credential that is not revoked has this name, machine or serial number. */
bool ca_has_valid(const struct ca *ca, const char *name);
/* version: of its file. *ret_granted NULL: that is up to date. */
enum gfs_err ca_renew(const struct ca_step *step, const uint8_t *key_hash, uint64_t version,
                      bool extends, const Gfs__CaCredential **ret_granted) GFS_MUST_CHECK;
/* Gives a user who has only S3 keys a record for ca_revoke, unless the name matches a credential.
 */
enum gfs_err ca_add_key_user(const struct ca_step *step, const char *name,
                             const char *serial) GFS_MUST_CHECK;
/* Whether the master of that name is accepted, once `revoked` (as for ca_revoke) is revoked. */
bool ca_accepts_master(const struct ca *ca, const char *master, const char *revoked);
/* By name, machine or serial number, with a user's tokens. host:NAME means only the machine.
 * leader: the master that decides. */
enum gfs_err ca_revoke(const struct ca_step *step, const char *name,
                       const char *leader) GFS_MUST_CHECK;

/* ---- ca_adopt.c ---- */
/* Takes over what a record from after the restored backup adds. Often there are no changes. */
enum gfs_err ca_adopt(const struct ca_step *step, enum ca_kind kind,
                      const void *later) GFS_MUST_CHECK;

#endif
