/*
 * Tokens as a hostile client would make them: a good one of his own for another chunk is at hand,
 * and the input says what he makes of it. Byte 0: how many bytes of it he keeps; the rest follows.
 * None may do, since the key is not in his hands.
 */
#include <assert.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/token/token.h"

#define TOKEN_LIFE_MS 1000u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

static const struct auth_subject eve = {.role = AUTH_ROLE_USER, .name = "eve"};
static const struct token_scope hers = {&eve, TOKEN_READ, 7, 3, 0},
                                wanted = {&eve, TOKEN_READ, 8, 3, 0};

static void make_ring(struct token_ring **ret_ring, uint8_t ret_token[TOKEN_BYTES])
{
    struct token_key keys[TOKEN_KEYS_MAX];
    struct token_mint *mint;
    enum gfs_err err = token_mint_new(0, TOKEN_LIFE_MS, 0, &mint);

    assert(!err && !token_ring_new(ret_ring));
    for (size_t i = token_mint_keys(mint, "node1", 0, keys); i > 0; i--) {
        err = token_ring_put(*ret_ring, &keys[i - 1], 0);
        assert(!err);
    }
    err = token_make(mint, "node1", &hers, 0, ret_token);
    assert(!err && !token_ring_check(*ret_ring, ret_token, TOKEN_BYTES, &hers, 0));
    token_mint_free(mint);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    static struct token_ring *ring;
    static uint8_t token[TOKEN_BYTES];
    size_t kept, made_bytes;
    uint8_t *made;

    if (!ring)
        make_ring(&ring, token);
    if (len_bytes == 0)
        return 0;
    kept = data[0] % (TOKEN_BYTES + 1);
    made_bytes = kept + len_bytes - 1;
    made = malloc(made_bytes + 1); /* of exactly its size, but never none */
    memcpy(made, token, kept);
    memcpy(made + kept, data + 1, len_bytes - 1);
    assert(token_ring_check(ring, made, made_bytes, &wanted, 0) == GFS_ERR_TOKEN);
    free(made);
    return 0;
}
