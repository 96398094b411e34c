/*
 * auth_renewal: credentials that the masters issue and renew. Layer 3. Part of auth.h.
 *
 * Such a file has a block GFS RENEWAL. Renewal keeps its key, subject and serial number, so an open
 * connection can switch to the new certificate, and one entry revokes all renewals.
 *
 * A ret_detail has AUTH_DETAIL_BYTES. Returned bytes are malloc'd, and empty on failure.
 */
#ifndef COMMON_AUTH_RENEWAL_H
#define COMMON_AUTH_RENEWAL_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "gfs_err.h"

#define AUTH_MASTERS_BYTES  768U
#define AUTH_ENROL_MAX      4U   /* credentials in one request */
#define AUTH_TOKEN_ID_CHARS 12U  /* the start of the SHA-256 of its secret, in hexadecimal */
#define AUTH_BACKDATE_S     3600 /* other clocks may be behind */
#define AUTH_WARNING_S      (30 * 86400L)

struct auth;
struct auth_issued;
struct auth_subject;
struct auth_tls;
struct Gfs__CaAuthority;
struct Gfs__CaChain;
struct Gfs__CaCredential;
struct Gfs__CaGrant;
struct Gfs__CaProof;
struct Gfs__CaRenewal;
struct Gfs__CaSubject;

/* ---- subjects ---- */
/* Whether a credential can be issued to it. */
enum gfs_err auth_subject_check(const struct auth_subject *subject,
                                char *ret_detail) GFS_MUST_CHECK;
/* One block, for free(). */
struct Gfs__CaSubject *auth_subject_to_wire(const struct auth_subject *subject);
/* INVAL also if it is NULL or fails auth_subject_check. */
enum gfs_err auth_subject_from_wire(const struct Gfs__CaSubject *wire,
                                    struct auth_subject *ret_subject,
                                    char *ret_detail) GFS_MUST_CHECK;
void auth_make_serial(char ret_serial[41]);

/* ---- a credential in use: any thread ---- */
struct auth_schedule {
    uint64_t version; /* 0: it does not renew itself */
    int64_t lifetime_s, until_s;
    bool is_rotating;
};
struct auth_schedule auth_schedule(struct auth *auth);
/* The masters that the loaded credential lists; "" if it does not renew itself. NULL is fine. */
void auth_get_masters(struct auth *auth, char ret_masters[AUTH_MASTERS_BYTES]);
const char *auth_path(const struct auth *auth);
/* With less time left than this, it needs an operator. NULL is fine. */
int64_t auth_warning_s(struct auth *auth);
/* Whether it renews itself, and has at least that much time left. NULL is fine. */
bool auth_renews_on_schedule(struct auth *auth);

/* Whether it is from gfsctl login --oidc. NULL is fine. */
bool auth_is_sign_in(struct auth *auth);

/* In the detail of a refusal. All releases say so, and no code tells it from other refusals. */
#define AUTH_REVOKED " was revoked"
/* Follows it while the cluster misses the disks of that credential's machine. */
#define AUTH_HOLDS_REPLICAS ", because its machine may hold replicas"
/* Begin the reason why a peer is down: we refuse its certificate, or it refuses ours by its clock.
 */
#define AUTH_REFUSED     "its certificate "
#define AUTH_WRONG_CLOCK "its clock is wrong"
/* The hours by which the clock of a peer that has refused us is ahead. If that is not 0, ret_why
 * says so. */
int auth_refusal_clock(const char *refusal, char *ret_why, size_t why_bytes);

/* What the program's connections and its renewer tell each other. */
#define AUTH_REFUSAL_PAUSE_S 10
struct auth_hints {
    _Atomic uint64_t version;       /* a server has this one, which is newer */
    _Atomic bool was_refused;       /* a certificate was, ours or a server's */
    _Atomic int64_t retries_from_s; /* a refusal before then is final; 0: always */
    _Atomic bool is_patient;        /* ... but not one that a corrected clock may end */
};
struct auth_hints *auth_hints(struct auth *auth);
/* Reports such a refusal. True: a renewal may cure it, so try again. */
bool auth_note_refusal(struct auth *auth);
/* The members of a master's group; "" elsewhere. A NULL auth is fine. */
void auth_set_group(struct auth *auth, const char *masters);
void auth_get_group(struct auth *auth, char ret_masters[AUTH_MASTERS_BYTES]);

/* ---- renewal on an open connection ---- */
bool auth_tls_renews(const struct auth_tls *tls);
/* True once for each credential that the peer must be told of. The certificate is borrowed. */
bool auth_tls_next_update(struct auth_tls *tls, uint64_t *ret_version,
                          ProtobufCBinaryData *ret_certificate);
/* Ignores a certificate with another key or subject. auth_tls_still_counts verifies it. */
void auth_tls_take_update(struct auth_tls *tls, uint64_t version, ProtobufCBinaryData certificate);

/* ---- a master that learns of its own revocation ---- */
/* If the peer is a revoked master, the list that proves it, for free(). Otherwise it is empty. */
ProtobufCBinaryData auth_tls_revocations(const struct auth_tls *tls);
/* If our CA has signed that list and we are on it, every connection fails from now on. The peer's
 * word is not enough, or one stolen chunkserver could stop all masters. */
void auth_tls_take_revocations(struct auth_tls *tls, ProtobufCBinaryData list);
bool auth_is_revoked(struct auth *auth);
#define AUTH_SELF_REVOKED "this master's credential is revoked"
#define AUTH_REJOIN       "; run gfsctl join on its machine, with a new token of the cluster"

/* ---- guests: clients with a throwaway key ---- */
#define AUTH_CHAIN_MAX 32U
/* It trusts the chain from index `first`. With a NULL chain it trusts ANY server. NULL: failed. */
struct auth *auth_guest_new(const struct Gfs__CaChain *chain, size_t first);
bool auth_is_guest(const struct auth *auth);
/* The user nobody, named by the fingerprint of the peer's key. */
bool auth_tls_guest(const struct auth_tls *tls, struct auth_subject *ret_subject);
/* Finds the authority with this SHA-256, and verifies the endorsements of all after it. */
bool auth_chain_find(const struct Gfs__CaChain *chain, const uint8_t *pin, size_t *ret_first);

/* ---- a credential file, valid or not ---- */
struct auth_file;
enum gfs_err auth_file_open(const char *path, struct auth_file **ret_file,
                            char *ret_detail) GFS_MUST_CHECK;
/* A new key for that path. It waits in the file with that suffix, so that a retry finds the same
 * one. */
enum gfs_err auth_file_open_pending(const char *path, const char *suffix,
                                    struct auth_file **ret_file, char *ret_detail) GFS_MUST_CHECK;
/* Deletes a pending key, unless an earlier run created it and may have enrolled it. */
void auth_file_discard_pending(const struct auth_file *file);
void auth_file_free(struct auth_file *file);
const char *auth_file_path(const struct auth_file *file);
const struct auth_subject *auth_file_subject(const struct auth_file *file);
const struct Gfs__CaRenewal *auth_file_renewal(const struct auth_file *file); /* NULL: none */
enum gfs_err auth_file_check_writable(const struct auth_file *file,
                                      char *ret_detail) GFS_MUST_CHECK;
/* auth_chain_find for the file's authorities. */
bool auth_file_find(const struct auth_file *file, const struct Gfs__CaChain *chain,
                    size_t *ret_first);
/* The proof borrows from the file. */
bool auth_file_prove(struct auth_file *file, struct auth *guest, struct Gfs__CaProof *ret_proof);
/* Replaces the file atomically. BUSY: another process has done so since it was opened. */
enum gfs_err auth_file_store(struct auth_file *file, const struct Gfs__CaGrant *grant, size_t index,
                             char *ret_detail) GFS_MUST_CHECK;
/* Likewise, with a certificate that a master signs itself. */
enum gfs_err auth_file_extend(struct auth_file *file, char *ret_detail) GFS_MUST_CHECK;
/* Likewise, with a note that makes auth_is_revoked outlast a restart. A file with another key stays
 * as it is. */
enum gfs_err auth_file_mark_revoked(struct auth_file *file, struct auth *auth,
                                    char *ret_detail) GFS_MUST_CHECK;
/* Writes the credential of another master, with a new key, under the CA in a master's file. The
 * cluster has no record of it yet. CREDENTIAL: the file has no CA. */
enum gfs_err auth_file_derive(const struct auth_file *file, const char *name, const char *masters,
                              const char *path, char *ret_detail) GFS_MUST_CHECK;

/* ---- the authority in a master, whose credential is `auth` ---- */
/* Reads it from a directory of auth_authority_make. */
enum gfs_err auth_ca_read(const char *dir, ProtobufCBinaryData *ret_certificate,
                          ProtobufCBinaryData *ret_key, char *ret_detail) GFS_MUST_CHECK;
/* Checks that it issued the master's credential, and encrypts its key. */
enum gfs_err auth_ca_import(struct auth *auth, ProtobufCBinaryData certificate,
                            ProtobufCBinaryData key, ProtobufCBinaryData *ret_encrypted,
                            char *ret_detail) GFS_MUST_CHECK;
int64_t auth_ca_until_s(const struct Gfs__CaAuthority *authority);
/* Free the three fields, also after a failure. */
bool auth_ca_make_successor(struct auth *auth, const struct Gfs__CaAuthority *authority,
                            struct Gfs__CaAuthority *ret_next);
/* Verifies the signature of `sender`, and returns the key's SHA-256. ret_issued may be NULL; its
 * serial is "" unless the authority signed the certificate. */
bool auth_ca_examine(const struct Gfs__CaAuthority *authority, const struct Gfs__CaProof *proof,
                     const char *sender, uint8_t *ret_key_hash, struct auth_issued *ret_issued);
ProtobufCBinaryData auth_ca_sign(struct auth *auth, const struct Gfs__CaAuthority *authority,
                                 const struct auth_issued *issued,
                                 const struct Gfs__CaProof *proof);
ProtobufCBinaryData auth_ca_revocations(struct auth *auth, const struct Gfs__CaAuthority *authority,
                                        struct Gfs__CaCredential *const *list, size_t count);

#endif
