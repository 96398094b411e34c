/*
 * enrolment: gets credentials from the cluster's CA, first with a token and then by renewal. Public
 * header of common/enrolment. Layer 4. docs/internals/ca.md describes the protocol.
 *
 * All calls block. A detail may quote a peer that is not authenticated.
 */
#ifndef COMMON_ENROLMENT_H
#define COMMON_ENROLMENT_H

#include "ca.pb-c.h"
#include "common/auth/auth.h"

/* ---- tokens ---- */
#define JOIN_TOKEN_SECRET_BYTES 16U
#define JOIN_TOKEN_TEXT_BYTES   1200U
/* As masters_max: the token gives a machine every credential but a master's. */
#define JOIN_TOKEN_NO_MASTERS UINT32_MAX

struct join_token {
    enum auth_role role;
    uint8_t pin[AUTH_SHA256_BYTES]; /* of the CA's certificate */
    uint8_t secret[JOIN_TOKEN_SECRET_BYTES];
    char masters[AUTH_MASTERS_BYTES];
};

/* Without padding. ret_text has room for bytes * 4 / 3 + 2 characters. */
void join_token_base64url(const uint8_t *data, size_t bytes, char *ret_text);
void join_token_format(const struct join_token *token, char ret_text[JOIN_TOKEN_TEXT_BYTES]);
/* Ignores white space and a byte order mark. Returns what is wrong, or NULL. */
const char *join_token_parse(const char *text, struct join_token *ret_token);
void join_token_id(const struct join_token *token, char ret_id[AUTH_TOKEN_ID_CHARS + 1]);

/* ---- enrolment ---- */
struct enrolment_file {
    const char *path; /* in a directory that exists */
    /* The role, the name and a gateway's delegation, unless the token fixes them. All names of one
     * machine are HOST or SERVICE@HOST. */
    struct auth_subject subject;
};

struct enrolment {
    const struct join_token *token;
    const struct enrolment_file *files;
    size_t count;        /* 1 to AUTH_ENROL_MAX */
    uint32_t timeout_ms; /* for finding the leader */
};

/* Writes self-renewing credentials, for one use of the token. Repeating it uses nothing up, also
 * with further files. A daemon's file that exists keeps its key, identity and owner. A master's
 * file is left out if the token has made as many masters as it may.
 * ACCESS: the token is refused. EXISTS: a name is taken. */
enum gfs_err enrolment_run(const struct enrolment *enrolment,
                           char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Writes one credential that does not renew itself. Without a token, the file that it replaces
 * names the cluster. With ret_answer and no ID token, it only asks: for the providers, or for the
 * request's grant. */
enum gfs_err enrolment_sign_in(const struct enrolment *enrolment, Gfs__OidcLoginRequest request,
                               Gfs__CaGrant **ret_answer,
                               char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* A client's credential: `option`, or else the first of those that are looked for. "": none. */
void enrolment_find_credential(const char *option, char ret_path[AUTH_PATH_BYTES]);
/* The masters that a self-renewing credential knows. False: the file is not one. */
bool enrolment_masters(const char *path, char ret_masters[AUTH_MASTERS_BYTES]);

/* ---- renewal ----
 * masters: tried before those that the file knows; may be "". */

/* Renews the file now. UNSUPPORTED: it is not self-renewing. LOCAL: it cannot be replaced. */
enum gfs_err renewal_run(const char *path, const char *masters, uint32_t timeout_ms,
                         char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Likewise, but asks only these masters, and makes the file list them. */
enum gfs_err renewal_redirect(const char *path, const char *masters, uint32_t timeout_ms,
                              char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
bool renewal_is_revoked(enum gfs_err err, const char *detail);
/* Masters with expired certificates could elect no leader to renew them. So a master whose renewal
 * is overdue signs its own certificate. True: it did. NULL is fine. */
bool renewal_extend_master(struct auth *auth);

/* A thread that keeps a loaded credential and its file current, while it is self-renewing. */
struct renewer;
/* Called after a renewal, with its signer as `why`, and when renewals begin to fail. */
typedef void renewer_report_fn(enum gfs_err err, const char *why);
/* on_report may be NULL. With a NULL auth, *ret_renewer is NULL. */
enum gfs_err renewer_new(struct auth *auth, const char *masters, renewer_report_fn *on_report,
                         struct renewer **ret_renewer) GFS_MUST_CHECK;
void renewer_free(struct renewer *renewer);
/* Does now what is due, for a program that may end before the thread does it. It waits for a
 * leader, and can fail, only if the credential has expired. NULL is fine. */
enum gfs_err renewer_catch_up(struct renewer *renewer, uint32_t timeout_ms,
                              char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;

#endif
