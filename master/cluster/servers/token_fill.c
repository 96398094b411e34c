#include "token_fill.h"

#include <string.h>

#include "common/loop/loop.h"

const char *token_fill_host(const struct rpc_request *request)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    return who != NULL ? who->name : "";
}

static bool has_key(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

/* If the key cannot be sealed now, the next heartbeat shows it missing and it is sent then. */
static void fill_secret(ProtobufCBinaryData box, const struct token_key *raw,
                        uint8_t room[SEAL_PARCEL_BYTES], Gfs__TokenKey *key)
{
    if (box.len != SEAL_ADDRESS_BYTES) {
        memcpy(room, raw->secret, TOKEN_KEY_BYTES);
        key->secret = (ProtobufCBinaryData){.len = TOKEN_KEY_BYTES, .data = room};
    } else if (seal_box_pack(box.data, raw->secret, room) == GFS_OK) {
        key->parcel = (ProtobufCBinaryData){.len = SEAL_PARCEL_BYTES, .data = room};
    }
}

void token_fill_keys(struct token_mint *mint, const struct rpc_request *request,
                     ProtobufCBinaryData box, const uint64_t *has_ids, size_t has_count,
                     struct token_fill *ret_fill)
{
    const char *host = mint != NULL ? token_fill_host(request) : "";
    struct token_key raw[TOKEN_KEYS_MAX];
    ret_fill->count = host[0] != '\0' ? token_mint_keys(mint, host, loop_now_ms(), raw) : 0;
    for (size_t i = 0; i < ret_fill->count; i++) {
        Gfs__TokenKey *key = &ret_fill->keys[i];
        gfs__token_key__init(key);
        key->id = raw[i].id;
        key->left_ms = raw[i].left_ms;
        if (!has_key(has_ids, has_count, key->id)) {
            fill_secret(box, &raw[i], ret_fill->secrets[i], key);
        }
        ret_fill->list[i] = key;
    }
    explicit_bzero(raw, sizeof(raw));
}

ProtobufCBinaryData token_fill_make(struct token_mint *mint, const struct token_wanted *wanted,
                                    uint8_t room[TOKEN_BYTES])
{
    const struct token_scope scope = {
        .who = mint != NULL && wanted->holder != NULL ? rpc_conn_subject(wanted->holder) : NULL,
        .right = wanted->right,
        .handle = wanted->handle,
        .version = wanted->version,
        .version_over = wanted->version_over,
    };
    bool is_made = scope.who != NULL &&
                   token_make(mint, wanted->at->host, &scope, loop_now_ms(), room) == GFS_OK;
    return (ProtobufCBinaryData){.len = is_made ? TOKEN_BYTES : 0, .data = room};
}
