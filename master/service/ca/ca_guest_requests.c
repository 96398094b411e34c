/* The requests that anybody may send. A token or a registered key stands for the permission. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "service_ca_impl.h"

#define PROOFS_PER_S 100U /* each takes the loop a few milliseconds */
#define CANNOT_SIGN  "the leader cannot decrypt the CA's key: has its GFS MASTERS KEY changed?"

static enum gfs_err apply_chain(struct op *op, struct request *request)
{
    Gfs__CaChain chain = GFS__CA_CHAIN__INIT;
    Gfs__CaAuthority shown[AUTH_CHAIN_MAX], *list[AUTH_CHAIN_MAX];
    struct ca_step step;
    enum gfs_err err = service_ca_begin(op, &step);
    if (err != GFS_OK) {
        return err;
    }
    chain.authorities = list;
    chain.n_authorities = ca_state(step.ca)->n_authorities;
    for (size_t i = 0; i < chain.n_authorities; i++) {
        shown[i] = *ca_state(step.ca)->authorities[i];
        shown[i].encrypted_key = (ProtobufCBinaryData){0};
        list[i] = &shown[i];
    }
    return service_ca_reply(op, &chain.base);
}

const struct request_type request_ca_chain = {.flags = REQUEST_STATUS, .apply = apply_chain};

/* ---- grants ---- */

static enum gfs_err examine(struct op *op, const Gfs__CaProof *proof, uint8_t *ret_key_hash,
                            struct auth_issued *ret_issued)
{
    struct service_ca *ca = op->service->ca;
    uint32_t left_out = 0;
    if (!per_second_take(&ca->proofs, loop_now_ms() / 1000, PROOFS_PER_S, &left_out)) {
        return GFS_ERR_BUSY;
    }
    const char *sender = rpc_conn_subject(op->request->conn)->name;
    if (proof == NULL ||
        !auth_ca_examine(ca_signer(&ca->ca), proof, sender, ret_key_hash, ret_issued)) {
        return service_ca_refuse(op, GFS_ERR_ACCESS, "the request is not signed by a P-256 key");
    }
    return GFS_OK;
}

static bool add_trust(struct service *service, Gfs__CaGrant *grant)
{
    struct service_ca *ca = service->ca;
    const Gfs__CaState *state = ca_state(&ca->ca);
    const struct ca_table *table = &ca->ca.tables[CA_CREDENTIALS];
    grant->revocations = ca->revocations;
    for (size_t i = ca_first_trusted(&ca->ca); i < state->n_authorities; i++) {
        ProtobufCBinaryData *list = &ca->revocations[grant->n_revocations++];
        grant->authorities[grant->n_authorities++] = state->authorities[i]->certificate;
        if (ca->revocations_version != state->version) {
            free(list->data);
            *list = auth_ca_revocations(service->parts.options->auth, state->authorities[i],
                                        (Gfs__CaCredential **)table->list, table->count);
        }
        if (list->len == 0) {
            return false;
        }
    }
    ca->revocations_version = state->version;
    return true;
}

static ProtobufCBinaryData sign(struct op *op, const struct ca_step *step,
                                const Gfs__CaCredential *credential, const Gfs__CaProof *proof)
{
    struct auth_issued issued = {.from_s = step->now_s - AUTH_BACKDATE_S,
                                 .until_s = step->now_s + (int64_t)ca_state(step->ca)->lifetime_s};
    snprintf(issued.serial, sizeof(issued.serial), "%s", credential->serial);
    if (auth_subject_from_wire(credential->subject, &issued.subject, op->detail) != GFS_OK) {
        return (ProtobufCBinaryData){0};
    }
    return auth_ca_sign(op->service->parts.options->auth, ca_signer(step->ca), &issued, proof);
}

static enum gfs_err reply_with_grant(struct op *op, const struct ca_step *step,
                                     const struct ca_applicant *applicants,
                                     Gfs__CaProof *const *proofs, size_t count)
{
    const Gfs__CaState *state = ca_state(step->ca);
    struct auth *auth = op->service->parts.options->auth;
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
    bool is_signed = add_trust(op->service, &grant);
    for (size_t i = 0; is_signed && i < count; i++) {
        const Gfs__CaCredential *granted = applicants[i].granted;
        if (granted == NULL) {
            continue;
        }
        certificates[i] = sign(op, step, granted, proofs[i]);
        is_signed = certificates[i].len > 0;
        renewal.token = granted->token;
        if (granted->subject->role == AUTH_ROLE_MASTER && auth != NULL &&
            auth_masters_key(auth, masters_key)) {
            grant.masters_key = (ProtobufCBinaryData){sizeof(masters_key), masters_key};
            renewal.issuer = (Gfs__CaAuthority *)ca_signer(step->ca);
        }
    }
    enum gfs_err err = is_signed ? service_ca_reply(op, &grant.base)
                                 : service_ca_refuse(op, GFS_ERR_CREDENTIAL, CANNOT_SIGN);
    explicit_bzero(masters_key, sizeof(masters_key));
    for (size_t i = 0; i < count; i++) {
        free(certificates[i].data);
    }
    return err;
}

/* ---- CA_ENROL ---- */

/* A credential that was issued by hand keeps its subject and serial number. */
static enum gfs_err identify(struct op *op, const struct ca_step *step, const Gfs__CaProof *proof,
                             struct ca_applicant *ret_applicant)
{
    struct auth_issued issued = {0};
    enum gfs_err err = examine(op, proof, ret_applicant->key_hash, &issued);
    if (err != GFS_OK) {
        return err;
    }
    ret_applicant->is_certified =
        issued.serial[0] != '\0' && issued.until_s >= step->now_s - step->grace_s;
    if (!ret_applicant->is_certified) {
        auth_make_serial(issued.serial);
        issued.subject = (struct auth_subject){.role = AUTH_ROLE_USER};
        if (proof->wanted == NULL || proof->wanted->role != AUTH_ROLE_USER) {
            err = auth_subject_from_wire(proof->wanted, &issued.subject, op->detail);
        }
    }
    memcpy(ret_applicant->serial, issued.serial, sizeof(issued.serial));
    ret_applicant->subject = auth_subject_to_wire(&issued.subject);
    return err;
}

static enum gfs_err apply_enrol(struct op *op, struct request *request)
{
    const Gfs__CaEnrolRequest *msg = request->msg;
    struct ca_applicant applicants[AUTH_ENROL_MAX] = {0};
    uint8_t hash[AUTH_SHA256_BYTES];
    struct ca_step step;
    if (msg->n_proofs == 0 || msg->n_proofs > AUTH_ENROL_MAX ||
        !auth_sha256(msg->secret.data, msg->secret.len, hash)) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = service_ca_begin(op, &step);
    for (size_t i = 0; err == GFS_OK && i < msg->n_proofs; i++) {
        err = identify(op, &step, msg->proofs[i], &applicants[i]);
    }
    if (err == GFS_OK) {
        err = service_ca_configure(op->service, &step);
    }
    if (err == GFS_OK) {
        err = ca_enrol(&step, hash, applicants, msg->n_proofs);
    }
    for (size_t i = 0; i < msg->n_proofs; i++) {
        const Gfs__CaCredential *granted = applicants[i].granted;
        if (granted != NULL && applicants[i].is_new) {
            service_event(op->service, EVENT_CREDENTIAL_ISSUED, "role=%s name=%s token=%s from=%s",
                          auth_role_name((enum auth_role)granted->subject->role),
                          granted->subject->name, granted->token,
                          rpc_conn_peer_addr(op->request->conn));
        }
        free(applicants[i].subject);
    }
    return err == GFS_OK ? reply_with_grant(op, &step, applicants, msg->proofs, msg->n_proofs)
                         : err;
}

const struct request_type request_ca_enrol = {.apply = apply_enrol};

/* ---- CA_RENEW ---- */

static enum gfs_err apply_renew(struct op *op, struct request *request)
{
    const Gfs__CaRenewRequest *msg = request->msg;
    struct ca_applicant applicant = {0};
    struct ca_step step;
    enum gfs_err err = service_ca_begin(op, &step);
    if (err == GFS_OK) {
        err = examine(op, msg->proof, applicant.key_hash, NULL);
    }
    if (err == GFS_OK) {
        err = service_ca_configure(op->service, &step);
    }
    if (err == GFS_OK) {
        err = ca_renew(&step, applicant.key_hash, msg->version, msg->extend, &applicant.granted);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (applicant.granted == NULL) {
        return op_make_reply(op, &gfs__ca_grant__descriptor) != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    return reply_with_grant(op, &step, &applicant, &msg->proof, 1);
}

const struct request_type request_ca_renew = {.apply = apply_renew};
