/* Enrolment and renewal. A token or a registered key stands for the permission. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "issuer.h"

#define PROOFS_PER_S 100U /* each takes the loop a few milliseconds */
#define CANNOT_SIGN  "the leader cannot decrypt the CA's key: has its GFS MASTERS KEY changed?"

enum gfs_err issuer_chain(struct issuer_call *call)
{
    const Gfs__CaState *state = ca_state(&call->issuer->ca);
    Gfs__CaChain chain = GFS__CA_CHAIN__INIT;
    Gfs__CaAuthority shown[AUTH_CHAIN_MAX], *list[AUTH_CHAIN_MAX];
    chain.authorities = list;
    chain.n_authorities = state->n_authorities;
    for (size_t i = 0; i < chain.n_authorities; i++) {
        shown[i] = *state->authorities[i];
        shown[i].encrypted_key = (ProtobufCBinaryData){0};
        list[i] = &shown[i];
    }
    return issuer_reply(call, &chain.base);
}

/* ---- grants ---- */

/* Daemons have a budget of their own. One whose certificate has expired comes as a guest, so no
 * single address may use up the budget of those. */
static bool take_budget(struct issuer *issuer, const struct rpc_conn *conn)
{
    const char *addr = rpc_conn_peer_addr(conn);
    const char *port = strrchr(addr, ':');
    uint32_t hash = crc32c(0, addr, port != NULL ? (size_t)(port - addr) : 0);
    uint64_t now_s = loop_now_ms() / 1000;
    uint32_t left_out = 0;
    if (rpc_conn_subject(conn)->role != AUTH_ROLE_USER) {
        return per_second_take(&issuer->daemon_proofs, now_s, PROOFS_PER_S, &left_out);
    }
    return per_second_take(&issuer->proofs_by_address[hash % ISSUER_ADDRESS_BUCKETS], now_s,
                           PROOFS_PER_S / 2, &left_out) &&
           per_second_take(&issuer->other_proofs, now_s, PROOFS_PER_S, &left_out);
}

static enum gfs_err examine(const struct issuer_call *call, const Gfs__CaProof *proof,
                            uint8_t *ret_key_hash, struct auth_issued *ret_issued)
{
    if (!take_budget(call->issuer, call->request->conn)) {
        return GFS_ERR_BUSY;
    }
    const char *sender = rpc_conn_subject(call->request->conn)->name;
    if (proof == NULL ||
        !auth_ca_examine(ca_signer(&call->issuer->ca), proof, sender, ret_key_hash, ret_issued)) {
        return ca_refuse(&call->step, GFS_ERR_ACCESS, "the request is not signed by a P-256 key");
    }
    return GFS_OK;
}

static bool add_trust(struct issuer *issuer, Gfs__CaGrant *grant)
{
    const Gfs__CaState *state = ca_state(&issuer->ca);
    const struct ca_table *table = &issuer->ca.tables[CA_CREDENTIALS];
    grant->revocations = issuer->revocations;
    for (size_t i = ca_first_trusted(&issuer->ca); i < state->n_authorities; i++) {
        ProtobufCBinaryData *list = &issuer->revocations[grant->n_revocations++];
        grant->authorities[grant->n_authorities++] = state->authorities[i]->certificate;
        if (issuer->revocations_version != state->version) {
            free(list->data);
            *list = auth_ca_revocations(issuer->auth, state->authorities[i],
                                        (Gfs__CaCredential **)table->list, table->count);
        }
        if (list->len == 0) {
            return false;
        }
    }
    issuer->revocations_version = state->version;
    return true;
}

static ProtobufCBinaryData sign(const struct issuer_call *call, const Gfs__CaCredential *credential,
                                const Gfs__CaProof *proof)
{
    const struct ca_step *step = &call->step;
    struct auth_issued issued = {.from_s = step->now_s - AUTH_BACKDATE_S,
                                 .until_s = step->now_s + (int64_t)ca_state(step->ca)->lifetime_s};
    snprintf(issued.serial, sizeof(issued.serial), "%s", credential->serial);
    if (auth_subject_from_wire(credential->subject, &issued.subject, call->step.detail) != GFS_OK) {
        return (ProtobufCBinaryData){0};
    }
    return auth_ca_sign(call->issuer->auth, ca_signer(step->ca), &issued, proof);
}

static enum gfs_err reply_with_grant(struct issuer_call *call,
                                     const struct ca_applicant *applicants,
                                     Gfs__CaProof *const *proofs, size_t count)
{
    const Gfs__CaState *state = ca_state(call->step.ca);
    struct auth *auth = call->issuer->auth;
    ProtobufCBinaryData certificates[AUTH_ENROL_MAX] = {0}, authorities[2];
    uint8_t masters_key[AUTH_MASTERS_KEY_BYTES];
    Gfs__CaRenewal renewal = GFS__CA_RENEWAL__INIT;
    Gfs__CaGrant grant = GFS__CA_GRANT__INIT;
    renewal.version = state->version;
    renewal.lifetime_s = state->lifetime_s;
    renewal.masters = state->masters;
    renewal.rotating = state->phase != GFS__CA_PHASE__CA_STEADY;
    grant.renewal = &renewal;
    grant.authorities = authorities;
    grant.certificates = certificates;
    grant.n_certificates = count;
    bool is_signed = add_trust(call->issuer, &grant);
    for (size_t i = 0; is_signed && i < count; i++) {
        const Gfs__CaCredential *granted = applicants[i].granted;
        if (granted == NULL) {
            continue;
        }
        certificates[i] = sign(call, granted, proofs[i]);
        is_signed = certificates[i].len > 0;
        renewal.token = granted->token;
        if (granted->subject->role == AUTH_ROLE_MASTER && auth != NULL &&
            auth_masters_key(auth, masters_key)) {
            grant.masters_key = (ProtobufCBinaryData){sizeof(masters_key), masters_key};
            renewal.issuer = (Gfs__CaAuthority *)ca_signer(call->step.ca);
        }
    }
    enum gfs_err err = is_signed ? issuer_reply(call, &grant.base)
                                 : ca_refuse(&call->step, GFS_ERR_CREDENTIAL, CANNOT_SIGN);
    explicit_bzero(masters_key, sizeof(masters_key));
    for (size_t i = 0; i < count; i++) {
        free(certificates[i].data);
    }
    return err;
}

/* ---- OIDC_LOGIN ---- */

enum gfs_err issuer_check_proof(const struct issuer_call *call, const Gfs__CaProof *proof)
{
    return examine(call, proof, (uint8_t[AUTH_SHA256_BYTES]){0}, NULL);
}

enum gfs_err issuer_grant_once(struct issuer_call *call, struct auth_issued issued,
                               const Gfs__CaProof *proof)
{
    Gfs__CaRenewal renewal = GFS__CA_RENEWAL__INIT;
    Gfs__CaGrant grant = GFS__CA_GRANT__INIT;
    auth_make_serial(issued.serial);
    issued.from_s = call->step.now_s - AUTH_BACKDATE_S;
    ProtobufCBinaryData authorities[2],
        certificate = auth_ca_sign(call->issuer->auth, ca_signer(call->step.ca), &issued, proof);
    renewal.masters = ca_state(call->step.ca)->masters;
    renewal.lifetime_s = (uint64_t)(issued.until_s - call->step.now_s);
    grant.renewal = &renewal;
    grant.authorities = authorities;
    grant.certificates = &certificate;
    grant.n_certificates = 1;
    enum gfs_err err = certificate.len > 0 && add_trust(call->issuer, &grant)
                           ? issuer_reply(call, &grant.base)
                           : ca_refuse(&call->step, GFS_ERR_CREDENTIAL, CANNOT_SIGN);
    free(certificate.data);
    return err;
}

/* ---- CA_ENROL ---- */

/* A credential that was issued by hand keeps its subject and serial number. */
static enum gfs_err identify(const struct issuer_call *call, const Gfs__CaProof *proof,
                             struct ca_applicant *ret_applicant)
{
    struct auth_issued issued = {0};
    enum gfs_err err = examine(call, proof, ret_applicant->key_hash, &issued);
    if (err != GFS_OK) {
        return err;
    }
    ret_applicant->is_certified =
        issued.serial[0] != '\0' && issued.until_s >= call->step.now_s - call->step.grace_s;
    if (!ret_applicant->is_certified) {
        auth_make_serial(issued.serial);
        issued.subject = (struct auth_subject){.role = AUTH_ROLE_USER};
        if (proof->wanted == NULL || proof->wanted->role != AUTH_ROLE_USER) {
            err = auth_subject_from_wire(proof->wanted, &issued.subject, call->step.detail);
        }
    }
    memcpy(ret_applicant->serial, issued.serial, sizeof(issued.serial));
    ret_applicant->subject = auth_subject_to_wire(&issued.subject);
    return err;
}

enum gfs_err issuer_enrol(struct issuer_call *call)
{
    const Gfs__CaEnrolRequest *msg = (const void *)call->request->msg;
    struct ca_applicant applicants[AUTH_ENROL_MAX] = {0};
    uint8_t hash[AUTH_SHA256_BYTES];
    if (msg->n_proofs == 0 || msg->n_proofs > AUTH_ENROL_MAX ||
        !auth_sha256(msg->secret.data, msg->secret.len, hash)) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < msg->n_proofs; i++) {
        err = identify(call, msg->proofs[i], &applicants[i]);
    }
    if (err == GFS_OK) {
        err = ca_enrol(&call->step, hash, applicants, msg->n_proofs);
    }
    for (size_t i = 0; i < msg->n_proofs; i++) {
        call->issued[i] = applicants[i].is_new ? applicants[i].granted : NULL;
        free(applicants[i].subject);
    }
    return err == GFS_OK ? reply_with_grant(call, applicants, msg->proofs, msg->n_proofs) : err;
}

/* ---- CA_RENEW ---- */

static enum gfs_err reply_up_to_date(struct issuer_call *call)
{
    const Gfs__CaGrant grant = GFS__CA_GRANT__INIT;
    return issuer_reply(call, &grant.base);
}

enum gfs_err issuer_renew(struct issuer_call *call)
{
    const Gfs__CaRenewRequest *msg = (const void *)call->request->msg;
    struct ca_applicant applicant = {0};
    enum gfs_err err = examine(call, msg->proof, applicant.key_hash, NULL);
    if (err == GFS_OK) {
        err = ca_renew(&call->step, applicant.key_hash, msg->version, msg->extend,
                       &applicant.granted);
    }
    if (err != GFS_OK) {
        return err;
    }
    return applicant.granted != NULL ? reply_with_grant(call, &applicant, &msg->proof, 1)
                                     : reply_up_to_date(call);
}

enum gfs_err issuer_put_off_renewal(struct issuer_call *call)
{
    const Gfs__CaRenewRequest *msg = (const void *)call->request->msg;
    uint8_t key_hash[AUTH_SHA256_BYTES];
    struct auth_issued issued = {0};
    enum gfs_err err = examine(call, msg->proof, key_hash, &issued);
    if (err == GFS_OK && issued.serial[0] != '\0' && issued.until_s <= call->step.now_s) {
        return ca_refuse(&call->step, GFS_ERR_ACCESS,
                         "the credential has expired, and the master is being rebuilt; join with a "
                         "new token");
    }
    return err == GFS_OK ? reply_up_to_date(call) : err;
}
