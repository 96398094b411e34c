/*
 * issuer: answers the requests with which machines and users get credentials. Layer 6.
 * master/cluster/ca decides; this module verifies and signs. The leader and a rebuild each have
 * one.
 */
#ifndef MASTER_ISSUER_H
#define MASTER_ISSUER_H

#include "ca.h"
#include "common/rpc/rpc.h"

#define ISSUER_ADDRESS_BUCKETS 64U

struct kv;

/* Set `auth` and zero the rest. */
struct issuer {
    struct auth *auth; /* the master's credential */
    struct ca ca;
    /* Proofs that were checked: of daemons, of all others, and of those by their address. */
    struct per_second daemon_proofs, other_proofs, proofs_by_address[ISSUER_ADDRESS_BUCKETS];
    /* Of the trusted authorities. */
    ProtobufCBinaryData revocations[2];
    uint64_t revocations_version;
};

/* One request. REQUIRES: its connection has a subject, and the CA has an authority. */
struct issuer_call {
    struct issuer *issuer;
    struct ca_step step;
    const struct rpc_request *request;
    ProtobufCAllocator *allocator; /* of the reply; NULL: malloc */
    /* Results. The pointers to records are valid until those change. */
    ProtobufCMessage *reply;
    const Gfs__CaCredential *issued[AUTH_ENROL_MAX]; /* the new ones; NULL elsewhere */
};

enum gfs_err issuer_load(struct issuer *issuer, struct kv *kv) GFS_MUST_CHECK;
void issuer_release(struct issuer *issuer);

/* The handlers of CA_CHAIN, CA_ENROL, CA_RENEW and CA_TOKEN_CREATE. */
enum gfs_err issuer_chain(struct issuer_call *call) GFS_MUST_CHECK;
enum gfs_err issuer_enrol(struct issuer_call *call) GFS_MUST_CHECK;
enum gfs_err issuer_renew(struct issuer_call *call) GFS_MUST_CHECK;
enum gfs_err issuer_create_token(struct issuer_call *call) GFS_MUST_CHECK;
/* CA_RENEW without the records: a certificate that has not expired is called up to date. */
enum gfs_err issuer_put_off_renewal(struct issuer_call *call) GFS_MUST_CHECK;

/* For a sign-in: the second replies with a certificate that cannot be renewed. */
enum gfs_err issuer_check_proof(const struct issuer_call *call,
                                const Gfs__CaProof *proof) GFS_MUST_CHECK;
enum gfs_err issuer_grant_once(struct issuer_call *call, struct auth_issued issued,
                               const Gfs__CaProof *proof) GFS_MUST_CHECK;

/* Both reply with a copy: the records may change while the reply waits for the journal. */
enum gfs_err issuer_reply(struct issuer_call *call, const ProtobufCMessage *reply) GFS_MUST_CHECK;
/* It adds the state of the CA. */
enum gfs_err issuer_reply_with_status(struct issuer_call *call,
                                      Gfs__CaStatus status) GFS_MUST_CHECK;

#endif
