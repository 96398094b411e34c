/* A person's credential, for an ID token. Layer 4. */
#include <stdio.h>
#include <unistd.h>

#include "exchange.h"

static enum gfs_err open_files(const struct enrolment *enrolment, struct exchange *exchange,
                               char *ret_detail)
{
    const char *path = enrolment->files[0].path;
    enum gfs_err err =
        access(path, F_OK) == 0 ? auth_file_open(path, &exchange->existing[0], ret_detail) : GFS_OK;
    const struct auth_file *old = exchange->existing[0];
    const Gfs__CaRenewal *renewal = old != NULL ? auth_file_renewal(old) : NULL;
    if (err != GFS_OK) {
        return err;
    }
    if (old != NULL && auth_file_subject(old)->role != AUTH_ROLE_USER) {
        (void)snprintf(ret_detail, AUTH_DETAIL_BYTES,
                       "%.200s is a daemon's credential; give another file", path);
        return GFS_ERR_LOCAL;
    }
    if (enrolment->token == NULL && renewal == NULL) {
        (void)snprintf(ret_detail, AUTH_DETAIL_BYTES,
                       "the first login needs the token that gfsctl oidc token prints");
        return GFS_ERR_INVAL;
    }
    exchange->masters[0] = enrolment->token != NULL ? enrolment->token->masters : renewal->masters;
    exchange->pin = enrolment->token != NULL ? enrolment->token->pin : NULL;
    return auth_file_open_pending(path, ".pending", &exchange->files[0], ret_detail);
}

enum gfs_err enrolment_sign_in(const struct enrolment *enrolment, Gfs__OidcLoginRequest request,
                               Gfs__CaGrant **ret_answer, char ret_detail[AUTH_DETAIL_BYTES])
{
    Gfs__CaProof proof = GFS__CA_PROOF__INIT;
    Gfs__CaGrant *grant = NULL;
    struct exchange exchange = {.proofs = {&proof},
                                .count = 1,
                                .type = GFS_MSG_OIDC_LOGIN,
                                .msg = &request.base,
                                .timeout_ms = enrolment->timeout_ms,
                                .only_asks = ret_answer != NULL};
    request.proof = &proof;
    enum gfs_err err = open_files(enrolment, &exchange, ret_detail);
    err = err == GFS_OK ? exchange_run(&exchange, &grant, ret_detail) : err;
    if (err == GFS_OK && ret_answer == NULL) {
        err = exchange_store(exchange.files[0], grant, 0, exchange.masters[0], ret_detail);
        exchange_free_grant(grant);
    } else {
        auth_file_discard_pending(exchange.files[0]);
    }
    if (err == GFS_OK && ret_answer != NULL) {
        *ret_answer = grant;
    }
    auth_file_free(exchange.files[0]);
    auth_file_free(exchange.existing[0]);
    return err;
}
