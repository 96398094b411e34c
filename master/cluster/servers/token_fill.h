/* token_fill: puts tokens, and the keys that check them, into a master's replies. Floor 6. */
#ifndef MASTER_TOKEN_FILL_H
#define MASTER_TOKEN_FILL_H

#include "common/rpc/rpc.h"
#include "common/seal/seal.h"
#include "common/token/token.h"
#include "control.pb-c.h"
#include "servers.h"

/* What REGISTER and HEARTBEAT replies point to until they are sent. */
struct token_fill {
    uint8_t secrets[TOKEN_KEYS_MAX][SEAL_PARCEL_BYTES];
    Gfs__TokenKey keys[TOKEN_KEYS_MAX];
    Gfs__TokenKey *list[TOKEN_KEYS_MAX];
    size_t count;
};
/* The sender's authenticated name; "" if it has none. */
const char *token_fill_host(const struct rpc_request *request);
/* Fills in the keys for the chunkserver that sent the request; none if mint is NULL. They are
 * encrypted to its key_box, except for those that it has. */
void token_fill_keys(struct token_mint *mint, const struct rpc_request *request,
                     ProtobufCBinaryData box, const uint64_t *has_ids, size_t has_count,
                     struct token_fill *ret_fill);

struct token_wanted {
    const struct rpc_conn *holder; /* will present the token; NULL: disconnected */
    const struct registry_server *at;
    enum token_right right;
    uint64_t handle;
    uint32_t version;
    uint32_t version_over;
};
/* The result points to `room`. Empty: no token is needed, or out of memory (the holder retries). */
ProtobufCBinaryData token_fill_make(struct token_mint *mint, const struct token_wanted *wanted,
                                    uint8_t room[TOKEN_BYTES]);

#endif
