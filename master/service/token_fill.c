#include "token_fill.h"

#include "common/loop/loop.h"

const char *token_fill_host(const struct rpc_request *request)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    return who != NULL ? who->name : "";
}

void token_fill_keys(struct token_mint *mint, const struct rpc_request *request,
                     struct token_fill *ret_fill)
{
    const char *host = mint != NULL ? token_fill_host(request) : "";
    ret_fill->count =
        host[0] != '\0' ? token_mint_keys(mint, host, loop_now_ms(), ret_fill->raw) : 0;
    for (size_t i = 0; i < ret_fill->count; i++) {
        struct token_key *raw = &ret_fill->raw[i];
        gfs__token_key__init(&ret_fill->keys[i]);
        ret_fill->keys[i].id = raw->id;
        ret_fill->keys[i].secret =
            (ProtobufCBinaryData){.len = TOKEN_KEY_BYTES, .data = raw->secret};
        ret_fill->keys[i].left_ms = raw->left_ms;
        ret_fill->list[i] = &ret_fill->keys[i];
    }
}

ProtobufCBinaryData token_fill_make(struct token_mint *mint, const struct token_wanted *wanted,
                                    uint8_t room[TOKEN_BYTES])
{
    const struct token_scope scope = {
        .who = mint != NULL && wanted->holder != NULL ? rpc_conn_subject(wanted->holder) : NULL,
        .right = wanted->right,
        .handle = wanted->handle,
        .version = wanted->version,
    };
    bool is_made = scope.who != NULL &&
                   token_make(mint, wanted->at->host, &scope, loop_now_ms(), room) == GFS_OK;
    return (ProtobufCBinaryData){.len = is_made ? TOKEN_BYTES : 0, .data = room};
}
