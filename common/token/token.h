/*
 * token: what a user may do with one chunk, for chunkservers to see without asking the master. Door
 * of common/token. Floor 3.
 *
 *   master: token_mint --CHUNKS, LEASE--> client --READ, WRITE, ...--> chunkserver: token_ring
 *               `---- its keys, with the answers to REGISTER and HEARTBEAT ----'
 *
 *   token = id of the key u64 | version_over u32 | HMAC-SHA-256 of role, right, version, handle,
 *           version_over and name, cut to 128 bits                              (little-endian)
 *
 * A token does for one user only, whom TLS has proven, for one right to one chunk at one version.
 * It ends with its key, after one to two lives of a key, so that no clocks need to agree: each side
 * counts for itself how long a key has left. Keys are never on a disk; a master that starts, or
 * leads, makes its own, and chunkservers take those of all masters that they know.
 *
 *   a mint's keys:  |--rests--|--makes tokens--|--only accepted--|        of one
 *                             |--rests--|------makes tokens------|...     of the next
 *
 * No chunkserver gets a mint's key, only HMAC(key, the host that its certificate names), and tokens
 * are made with that: what one host knows makes no token that another takes. So chunkservers need
 * tokens for each other as well, which come with the master's orders.
 *
 * A key rests at first, so that every chunkserver has it before a client comes with a token of it.
 */
#ifndef COMMON_TOKEN_H
#define COMMON_TOKEN_H

#include <stddef.h>
#include <stdint.h>

#include "common/auth/auth.h"
#include "gfs_err.h"

#define TOKEN_BYTES     28u
#define TOKEN_KEY_BYTES 32u
#define TOKEN_KEYS_MAX  3u  /* of a mint at a time */
#define TOKEN_RING_KEYS 32u /* of seven masters, and some that are gone */

enum token_right {
    TOKEN_READ = 1,
    TOKEN_WRITE = 2,
    TOKEN_ORDER = 3, /* as the primary, of a secondary */
};

struct token_scope {
    const struct auth_subject *who;
    enum token_right right;
    uint64_t handle;
    uint32_t version;
    /* Rounds that came to nothing may have left a replica at a higher version, up to this one, with
     * the bytes of `version`. 0: none counts. A check takes it from the token. */
    uint32_t version_over;
};

/* As its holder keeps one, from the master's answer to the chunkserver. */
#define TOKEN_HELD_MAX_BYTES 48u /* later releases may make longer ones */
struct token_held {
    uint8_t len_bytes; /* 0: it needs none */
    uint8_t data[TOKEN_HELD_MAX_BYTES];
};
/* What the master gives with a chunkserver's address: what to show there, and whom to expect. */
struct token_pass {
    struct token_held token;
    char host[AUTH_NAME_BYTES]; /* "": anybody */
};

struct token_key {
    uint64_t id;
    uint8_t secret[TOKEN_KEY_BYTES];
    uint64_t left_ms; /* it counts for so long */
};

/* ---- a master's: one thread ------------------------------------------------------------------
 * Times are those of a clock that never steps. */
struct token_mint;
enum gfs_err token_mint_new(uint64_t now_ms, uint64_t key_life_ms, uint64_t rest_ms,
                            struct token_mint **ret_mint) GFS_MUST_CHECK;
void token_mint_free(struct token_mint *mint); /* NULL is fine */
/* For the chunkservers of a host, which are to be told again within rest_ms. Makes new keys and
 * drops old ones. */
size_t token_mint_keys(struct token_mint *mint, const char *host, uint64_t now_ms,
                       struct token_key ret_keys[TOKEN_KEYS_MAX]);
/* One that the chunkservers of this host take. */
enum gfs_err token_make(struct token_mint *mint, const char *host, const struct token_scope *scope,
                        uint64_t now_ms, uint8_t ret_token[TOKEN_BYTES]) GFS_MUST_CHECK;

/* ---- a chunkserver's: any thread --------------------------------------------------------------
 */
struct token_ring;
enum gfs_err token_ring_new(struct token_ring **ret_ring) GFS_MUST_CHECK;
void token_ring_free(struct token_ring *ring); /* NULL is fine */
/* One that it has only gets its time anew. The ring is of fixed size: the key that ends first goes.
 */
enum gfs_err token_ring_put(struct token_ring *ring, const struct token_key *key,
                            uint64_t now_ms) GFS_MUST_CHECK;
/* If it has that key, it counts until then. */
void token_ring_keep(struct token_ring *ring, uint64_t id, uint64_t until_ms);
/* Of the keys that count. Returns how many. */
size_t token_ring_ids(struct token_ring *ring, uint64_t now_ms, uint64_t ret_ids[TOKEN_RING_KEYS]);
/* TOKEN: it is not for this, or its time is over. */
enum gfs_err token_ring_check(struct token_ring *ring, const void *token, size_t token_bytes,
                              const struct token_scope *scope, uint64_t now_ms) GFS_MUST_CHECK;
/* Of a token that has passed that check. */
uint32_t token_version_over(const uint8_t token[TOKEN_BYTES]);

#endif
