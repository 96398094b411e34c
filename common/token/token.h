/*
 * token: a user's right to one chunk, which chunkservers can check without asking the master.
 * Door of common/token. Floor 3.
 *
 *   master: token_mint --CHUNKS, LEASE--> client --READ, WRITE, ...--> chunkserver: token_ring
 *               `---- its keys, with the answers to REGISTER and HEARTBEAT ----'
 *
 *   token = id of the key u64 | version_over u32 | HMAC-SHA-256 of role, right, version, handle,
 *           version_over and name, cut to 128 bits                              (little-endian)
 *
 * A token is valid for one user, authenticated by TLS, and one right to one chunk at one version.
 * It expires with its key, after one to two key lifetimes. Clocks need not agree: each side counts
 * down a key's remaining time itself. Keys are never stored on disk; a master that starts, or
 * becomes leader, makes its own, and chunkservers accept the keys of all masters that they know.
 *
 *   a mint's keys:  |--rests--|--makes tokens--|--only accepted--|        of one
 *                             |--rests--|------makes tokens------|...     of the next
 *
 * No chunkserver gets a mint's key, only HMAC(key, the host that its certificate names), and tokens
 * are made with that: one host cannot forge a token that another accepts. So chunkservers need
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
#define TOKEN_KEYS_MAX  3u  /* per mint at a time */
#define TOKEN_RING_KEYS 32u /* for seven masters, and some former ones */

enum token_right {
    TOKEN_READ = 1,
    TOKEN_WRITE = 2,
    TOKEN_ORDER = 3, /* a primary's orders to a secondary */
};

struct token_scope {
    const struct auth_subject *who;
    enum token_right right;
    uint64_t handle;
    uint32_t version;
    /* Failed version changes may have left a replica at a higher version, up to this one, with the
     * data of `version`. 0: accept no higher version. A check takes it from the token. */
    uint32_t version_over;
};

/* A token as its holder stores it, between the master's reply and the request to a chunkserver. */
#define TOKEN_HELD_MAX_BYTES 48u /* later releases may make longer ones */
struct token_held {
    uint8_t len_bytes; /* 0: it needs none */
    uint8_t data[TOKEN_HELD_MAX_BYTES];
};
/* Comes with a chunkserver's address: the token to present, and the host name to expect. */
struct token_pass {
    struct token_held token;
    char host[AUTH_NAME_BYTES]; /* "": anybody */
};

struct token_key {
    uint64_t id;
    uint8_t secret[TOKEN_KEY_BYTES];
    uint64_t left_ms; /* remaining validity */
};

/* ---- a master's: one thread ------------------------------------------------------------------
 * Times are those of a clock that never steps. */
struct token_mint;
enum gfs_err token_mint_new(uint64_t now_ms, uint64_t key_life_ms, uint64_t rest_ms,
                            struct token_mint **ret_mint) GFS_MUST_CHECK;
void token_mint_free(struct token_mint *mint); /* NULL is fine */
/* The keys for a host's chunkservers, which must get them again within rest_ms. Also makes new keys
 * and drops old ones. */
size_t token_mint_keys(struct token_mint *mint, const char *host, uint64_t now_ms,
                       struct token_key ret_keys[TOKEN_KEYS_MAX]);
/* Makes a token that the chunkservers of this host accept. */
enum gfs_err token_make(struct token_mint *mint, const char *host, const struct token_scope *scope,
                        uint64_t now_ms, uint8_t ret_token[TOKEN_BYTES]) GFS_MUST_CHECK;

/* ---- a chunkserver's: any thread --------------------------------------------------------------
 */
struct token_ring;
enum gfs_err token_ring_new(struct token_ring **ret_ring) GFS_MUST_CHECK;
void token_ring_free(struct token_ring *ring); /* NULL is fine */
/* A known key only gets a new expiry. If the ring is full, the key that expires first is
 * dropped. */
enum gfs_err token_ring_put(struct token_ring *ring, const struct token_key *key,
                            uint64_t now_ms) GFS_MUST_CHECK;
/* Sets the expiry of that key, if the ring has it. */
void token_ring_keep(struct token_ring *ring, uint64_t id, uint64_t until_ms);
/* The ids of the unexpired keys. Returns how many. */
size_t token_ring_ids(struct token_ring *ring, uint64_t now_ms, uint64_t ret_ids[TOKEN_RING_KEYS]);
/* TOKEN: the token does not match the scope, or has expired. */
enum gfs_err token_ring_check(struct token_ring *ring, const void *token, size_t token_bytes,
                              const struct token_scope *scope, uint64_t now_ms) GFS_MUST_CHECK;
/* The token must have passed token_ring_check. */
uint32_t token_version_over(const uint8_t token[TOKEN_BYTES]);

#endif
