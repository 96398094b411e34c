#include "service_calls.h"

#include "common/pack/pack.h"

#define RESERVED_CALLS 4U /* for administrators, since anybody can cause the others */
#define ABANDONED_MS   10000U

void *service_calls_copy(struct op *op, const ProtobufCMessage *msg)
{
    uint8_t *packed = op_alloc(op, 1, protobuf_c_message_get_packed_size(msg) + 1);
    void *copy = packed != NULL
                     ? protobuf_c_message_unpack(msg->descriptor, &op->arena.allocator,
                                                 protobuf_c_message_pack(msg, packed), packed)
                     : NULL;
    op->err = copy != NULL ? op->err : GFS_ERR_NO_MEMORY;
    return copy;
}

static bool is_grant(const ProtobufCMessage *question)
{
    return question->descriptor == &gfs__oidc_grant_request__descriptor;
}

static void *run(void *arg)
{
    struct provider_call *call = arg;
    const void *question = call->question;
    call->answer = is_grant(call->question)
                       ? (void *)oidc_grant(call->provider, call->secret, question, &call->cancels)
                       : (void *)oidc_discover(((const Gfs__OidcDiscoverRequest *)question)->issuer,
                                               call->provider, &call->cancels, call->error);
    call->is_done = true;
    return NULL;
}

static void clear(struct provider_call *call)
{
    gfs__oidc_provider__free_unpacked(call->provider, NULL);
    protobuf_c_message_free_unpacked(call->question, NULL);
    protobuf_c_message_free_unpacked(call->answer, NULL);
    explicit_bzero(call, sizeof(*call));
}

static enum gfs_err take_answer(struct op *op, struct provider_call *call, void **ret_answer)
{
    call->asked_ms = loop_now_ms();
    if (!call->is_done) {
        return op_refuse(op, GFS_ERR_BUSY, "the provider has not answered yet");
    }
    pthread_join(call->thread, NULL);
    enum gfs_err err = call->answer != NULL
                           ? GFS_OK
                           : op_refuse(op, GFS_ERR_INVAL,
                                       "the master cannot use the provider: %s; check the issuer, "
                                       "--ca-file and --proxy",
                                       call->error);
    *ret_answer = err == GFS_OK ? service_calls_copy(op, call->answer) : NULL;
    clear(call);
    return err == GFS_OK ? op->err : err;
}

enum gfs_err service_calls_ask(struct op *op, struct provider_call *calls,
                               const Gfs__OidcProvider *provider, const char *secret,
                               const ProtobufCMessage *question, void *ret_answer)
{
    uint8_t hash[AUTH_SHA256_BYTES],
        *packed = op_alloc(op, 1, protobuf_c_message_get_packed_size(question) + 1);
    if (packed == NULL || !auth_sha256(packed, protobuf_c_message_pack(question, packed), hash)) {
        return GFS_ERR_NO_MEMORY;
    }
    struct provider_call *call = NULL;
    for (size_t i = is_grant(question) ? RESERVED_CALLS : 0; i < PROVIDER_CALLS_MAX; i++) {
        if (calls[i].provider == NULL) {
            call = call != NULL ? call : &calls[i];
        } else if (memcmp(calls[i].hash, hash, sizeof(hash)) == 0) {
            return take_answer(op, &calls[i], ret_answer);
        }
    }
    if (call == NULL || service_is_stopping(op->service)) {
        return op_refuse(op, GFS_ERR_BUSY, "too many requests wait for providers");
    }
    call->provider = (void *)pack_copy(&provider->base);
    call->question = pack_copy(question);
    memcpy(call->hash, hash, sizeof(hash));
    COPY_TEXT(call->secret, secret);
    call->asked_ms = loop_now_ms();
    if (call->provider == NULL || call->question == NULL ||
        thread_start_masked(run, call, &call->thread) != 0) {
        clear(call);
        return GFS_ERR_NO_MEMORY;
    }
    return op_refuse(op, GFS_ERR_BUSY, "the provider has not answered yet");
}

void service_calls_expire(struct provider_call *calls, bool all)
{
    for (struct provider_call *call = calls; call < calls + PROVIDER_CALLS_MAX; call++) {
        if (call->provider != NULL &&
            (all || (call->is_done && loop_now_ms() >= call->asked_ms + ABANDONED_MS))) {
            pthread_join(call->thread, NULL);
            clear(call);
        }
    }
}
