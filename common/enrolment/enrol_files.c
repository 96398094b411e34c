/*
 * The first credentials of a machine or user. Each key is on disk before a master learns of it.
 * Layer 4.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "exchange.h"

/* A user's identity comes from the token, so another token needs another key. */
static enum gfs_err open_key(const struct join_token *token, const struct enrolment_file *wanted,
                             struct auth_file **ret_existing, struct auth_file **ret_file,
                             char *ret_detail)
{
    char id[AUTH_TOKEN_ID_CHARS + 1] = "", suffix[32];
    bool is_user = token->role == AUTH_ROLE_USER;
    if (is_user) {
        join_token_id(token, id);
    }
    snprintf(suffix, sizeof(suffix), ".pending%s", id);
    if (access(wanted->path, F_OK) != 0) {
        return auth_file_open_pending(wanted->path, suffix, ret_file, ret_detail);
    }
    enum gfs_err err = auth_file_open(wanted->path, ret_existing, ret_detail);
    if (err == GFS_OK) {
        err = auth_file_check_writable(*ret_existing, ret_detail);
    }
    if (err != GFS_OK) {
        return err;
    }
    const struct auth_subject *has = auth_file_subject(*ret_existing);
    const Gfs__CaRenewal *renewal = auth_file_renewal(*ret_existing);
    if (has->role != wanted->subject.role ||
        (!is_user && strcmp(has->name, wanted->subject.name) != 0)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "%.200s is the credential of %s %s; move it away first", wanted->path,
                 auth_role_name(has->role), has->name);
        return GFS_ERR_LOCAL;
    }
    if (is_user && (renewal == NULL || strcmp(renewal->token, id) != 0)) {
        return auth_file_open_pending(wanted->path, suffix, ret_file, ret_detail);
    }
    return auth_file_open(wanted->path, ret_file, ret_detail);
}

static enum gfs_err store_all(const struct exchange *exchange, const Gfs__CaGrant *grant,
                              char *ret_detail)
{
    for (size_t i = 0; i < exchange->count; i++) {
        if (grant->certificates[i].len == 0) {
            auth_file_discard_pending(exchange->files[i]);
            continue;
        }
        enum gfs_err err =
            exchange_store(exchange->files[i], grant, i, exchange->masters[0], ret_detail);
        if (err != GFS_OK && err != GFS_ERR_BUSY) {
            return err;
        }
    }
    return GFS_OK;
}

enum gfs_err enrolment_run(const struct enrolment *enrolment, char ret_detail[AUTH_DETAIL_BYTES])
{
    const struct join_token *token = enrolment->token;
    Gfs__CaEnrolRequest request = GFS__CA_ENROL_REQUEST__INIT;
    Gfs__CaProof proofs[AUTH_ENROL_MAX];
    Gfs__CaGrant *grant = NULL;
    struct exchange exchange = {
        .masters = {token->masters},
        .pin = token->pin,
        .type = GFS_MSG_CA_ENROL,
        .msg = &request.base,
        .timeout_ms = enrolment->timeout_ms,
    };
    enum gfs_err err = GFS_OK;
    assert(enrolment->count > 0 && enrolment->count <= AUTH_ENROL_MAX);
    for (size_t i = 0; err == GFS_OK && i < enrolment->count; i++) {
        gfs__ca_proof__init(&proofs[i]);
        proofs[i].wanted = auth_subject_to_wire(&enrolment->files[i].subject);
        exchange.proofs[exchange.count++] = &proofs[i];
        err = open_key(token, &enrolment->files[i], &exchange.existing[i], &exchange.files[i],
                       ret_detail);
        if (err == GFS_OK && auth_file_renewal(exchange.files[i]) != NULL) {
            exchange.masters[1] = auth_file_renewal(exchange.files[i])->masters;
        }
    }
    request.secret = (ProtobufCBinaryData){sizeof(token->secret), (uint8_t *)token->secret};
    request.proofs = exchange.proofs;
    request.n_proofs = exchange.count;
    if (err == GFS_OK) {
        err = exchange_run(&exchange, &grant, ret_detail);
    }
    if (err == GFS_ERR_CONN || err == GFS_ERR_TIMEOUT) {
        size_t used = strlen(ret_detail);
        snprintf(ret_detail + used, AUTH_DETAIL_BYTES - used,
                 "; if that master is down, name another with --master");
    }
    bool is_refused = gfs_err_class(err) == GFS_ERR_CLASS_FINAL;
    if (err == GFS_OK) {
        err = store_all(&exchange, grant, ret_detail);
    }
    for (size_t i = 0; i < exchange.count; i++) {
        if (is_refused) {
            auth_file_discard_pending(exchange.files[i]);
        }
        auth_file_free(exchange.files[i]);
        auth_file_free(exchange.existing[i]);
        free(proofs[i].wanted);
    }
    exchange_free_grant(grant);
    return err;
}

bool enrolment_masters(const char *path, char ret_masters[AUTH_MASTERS_BYTES])
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_file *file = NULL;
    if (path[0] == '\0' || auth_file_open(path, &file, detail) != GFS_OK) {
        return false;
    }
    const Gfs__CaRenewal *renewal = auth_file_renewal(file);
    bool has_masters = renewal != NULL && renewal->masters[0] != '\0';
    if (has_masters) {
        snprintf(ret_masters, AUTH_MASTERS_BYTES, "%s", renewal->masters);
    }
    auth_file_free(file);
    return has_masters;
}

void enrolment_find_credential(const char *option, char ret_path[AUTH_PATH_BYTES])
{
    const char *given = option != NULL ? option : getenv("GFS_CREDENTIAL");
    const char *home = getenv("HOME");
    if (given != NULL) {
        snprintf(ret_path, AUTH_PATH_BYTES, "%s", given);
        return;
    }
    snprintf(ret_path, AUTH_PATH_BYTES, "%s/.gfs/credential", home != NULL ? home : "");
    if (home != NULL && access(ret_path, F_OK) == 0) {
        return;
    }
    /* The machine's credential is used only if we may read it. */
    snprintf(ret_path, AUTH_PATH_BYTES, "/etc/gfs/credential");
    if (access(ret_path, R_OK) != 0) {
        ret_path[0] = '\0';
    }
}
