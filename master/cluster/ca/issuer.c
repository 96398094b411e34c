/* The records in memory, replies, and new tokens. */
#include "issuer.h"

#include <stdlib.h>
#include <string.h>

#include "master/core/journal/journal.h"

static enum gfs_err load(void *ca, const struct change *record)
{
    return ca_load(ca, record);
}

enum gfs_err issuer_load(struct issuer *issuer, struct kv *kv)
{
    return journal_load(kv, RECORD_TYPE_CA, load, &issuer->ca);
}

void issuer_release(struct issuer *issuer)
{
    ca_release(&issuer->ca);
    free(issuer->revocations[0].data);
    free(issuer->revocations[1].data);
}

enum gfs_err issuer_reply(struct issuer_call *call, const ProtobufCMessage *reply)
{
    uint8_t *packed = malloc(protobuf_c_message_get_packed_size(reply) + 1);
    if (packed == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t bytes = protobuf_c_message_pack(reply, packed);
    call->reply = protobuf_c_message_unpack(reply->descriptor, call->allocator, bytes, packed);
    explicit_bzero(packed, bytes);
    free(packed);
    return call->reply != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

enum gfs_err issuer_reply_with_status(struct issuer_call *call, Gfs__CaStatus status)
{
    const struct ca *ca = &call->issuer->ca;
    const Gfs__CaState *state = ca_state(ca);
    const ProtobufCBinaryData oldest = state->authorities[ca_first_trusted(ca)]->certificate;
    uint8_t fingerprint[AUTH_SHA256_BYTES];
    if (!auth_sha256(oldest.data, oldest.len, fingerprint)) {
        return GFS_ERR_NO_MEMORY;
    }
    status.fingerprint = (ProtobufCBinaryData){sizeof(fingerprint), fingerprint};
    status.phase = state->phase;
    status.lifetime_s = state->lifetime_s;
    status.names_version = state->names_version;
    status.now_s = call->step.now_s;
    return issuer_reply(call, &status.base);
}

enum gfs_err issuer_create_token(struct issuer_call *call)
{
    const Gfs__CaTokenRequest *msg = (const void *)call->request->msg;
    struct auth_subject subject = {0};
    enum gfs_err err = auth_subject_from_wire(msg->subject, &subject, call->step.detail);
    if (err == GFS_OK) {
        err = ca_token_create(&call->step, msg);
    }
    return err == GFS_OK ? issuer_reply_with_status(call, (Gfs__CaStatus)GFS__CA_STATUS__INIT)
                         : err;
}
