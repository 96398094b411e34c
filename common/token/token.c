#include "token.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/base/base.h"

#define TOKEN_OVER_AT    8u
#define TOKEN_MAC_AT     12u
#define TOKEN_MAC_BYTES  (TOKEN_BYTES - TOKEN_MAC_AT)
#define TOKEN_HOSTS_MAX  4096u /* whose keys are kept ready */
#define TOKEN_HEAD_BYTES 18u   /* of what is signed, before the name */

/* ---- keys ------------------------------------------------------------------------------------ */

uint32_t token_version_over(const uint8_t token[TOKEN_BYTES])
{
    return le32_get(token + TOKEN_OVER_AT);
}

static enum gfs_err sign(const struct auth_hmac *keyed, const struct token_scope *scope,
                         uint8_t ret_mac[TOKEN_MAC_BYTES])
{
    uint8_t text[TOKEN_HEAD_BYTES + AUTH_NAME_BYTES], mac[TOKEN_KEY_BYTES];
    size_t name_bytes = strnlen(scope->who->name, AUTH_NAME_BYTES);

    text[0] = (uint8_t)scope->who->role;
    text[1] = (uint8_t)scope->right;
    le32_put(text + 2, scope->version);
    le64_put(text + 6, scope->handle);
    le32_put(text + 14, scope->version_over);
    memcpy(text + TOKEN_HEAD_BYTES, scope->who->name, name_bytes);
    if (!auth_hmac(keyed, text, TOKEN_HEAD_BYTES + name_bytes, mac))
        return GFS_ERR_NO_MEMORY;
    memcpy(ret_mac, mac, TOKEN_MAC_BYTES);
    return GFS_OK;
}

/* ---- mint ------------------------------------------------------------------------------------ */

struct host_key {
    char host[AUTH_NAME_BYTES];
    struct auth_hmac *keyed;
    UT_hash_handle hh;
};

struct mint_key {
    struct auth_hmac *keyed; /* NULL: there is none */
    uint64_t id;
    struct host_key *hosts; /* derived from it so far */
    uint64_t from_ms;       /* makes tokens from then on */
    uint64_t until_ms;      /* accepted until then */
};

struct token_mint {
    uint64_t life_ms, rest_ms;
    struct mint_key keys[TOKEN_KEYS_MAX]; /* the newest first */
};

static void hosts_forget(struct mint_key *key)
{
    struct host_key *next = key->hosts;

    HASH_CLEAR(hh, key->hosts);
    while (next) {
        struct host_key *derived = next;

        next = derived->hh.next;
        auth_hmac_free(derived->keyed);
        free(derived);
    }
}

/* NULL: out of memory. */
static const struct auth_hmac *host_keyed(struct mint_key *key, const char *host)
{
    uint8_t secret[TOKEN_KEY_BYTES];
    struct host_key *derived;

    HASH_FIND_STR(key->hosts, host, derived);
    if (derived)
        return derived->keyed;
    if (HASH_COUNT(key->hosts) == TOKEN_HOSTS_MAX)
        hosts_forget(key);
    derived = calloc(1, sizeof(*derived));
    if (derived && auth_hmac(key->keyed, host, strlen(host), secret))
        derived->keyed = auth_hmac_new(secret);
    OPENSSL_cleanse(secret, sizeof(secret));
    if (!derived || !derived->keyed) {
        free(derived);
        return NULL;
    }
    snprintf(derived->host, sizeof(derived->host), "%s", host);
    HASH_ADD_STR(key->hosts, host, derived);
    return derived->keyed;
}

static void mint_key_release(struct mint_key *key)
{
    hosts_forget(key);
    auth_hmac_free(key->keyed);
    OPENSSL_cleanse(key, sizeof(*key));
}

/* A key is accepted for one more lifetime after its last token, so that token lasts as long. */
static enum gfs_err mint_add(struct token_mint *mint, uint64_t from_ms)
{
    struct mint_key key = {.from_ms = from_ms,
                           .until_ms = from_ms + 2 * mint->life_ms + mint->rest_ms};
    uint8_t secret[TOKEN_KEY_BYTES];

    if (RAND_bytes(secret, sizeof(secret)) != 1 ||
        RAND_bytes((unsigned char *)&key.id, sizeof(key.id)) != 1)
        return GFS_ERR_NO_MEMORY;
    key.keyed = auth_hmac_new(secret);
    OPENSSL_cleanse(secret, sizeof(secret));
    if (!key.keyed)
        return GFS_ERR_NO_MEMORY;
    mint_key_release(&mint->keys[TOKEN_KEYS_MAX - 1]);
    memmove(mint->keys + 1, mint->keys, (TOKEN_KEYS_MAX - 1) * sizeof(mint->keys[0]));
    mint->keys[0] = key;
    return GFS_OK;
}

enum gfs_err token_mint_new(uint64_t now_ms, uint64_t key_life_ms, uint64_t rest_ms,
                            struct token_mint **ret_mint)
{
    struct token_mint *mint = calloc(1, sizeof(*mint));
    enum gfs_err err;

    if (!mint)
        return GFS_ERR_NO_MEMORY;
    mint->life_ms = key_life_ms;
    mint->rest_ms = rest_ms;
    err = mint_add(mint, now_ms); /* nobody is registered yet who could lack it */
    if (err) {
        free(mint);
        return err;
    }
    *ret_mint = mint;
    return GFS_OK;
}

void token_mint_free(struct token_mint *mint)
{
    if (!mint)
        return;
    for (size_t i = 0; i < TOKEN_KEYS_MAX; i++)
        mint_key_release(&mint->keys[i]);
    free(mint);
}

/* Rotates keys; if that fails, a later call retries. A new key does not rest if the old one would
 * expire first: then no chunkserver has asked for a long time, and each gets the new key when it
 * does. */
static void turn(struct token_mint *mint, uint64_t now_ms)
{
    uint64_t rested_ms = now_ms + mint->rest_ms;

    if (now_ms >= mint->keys[0].from_ms + mint->life_ms)
        (void)mint_add(mint, rested_ms < mint->keys[0].until_ms ? rested_ms : now_ms);
    if (now_ms >= mint->keys[0].from_ms)
        hosts_forget(&mint->keys[1]); /* it makes no more tokens, and sheltered memory is scarce */
    for (size_t i = 1; i < TOKEN_KEYS_MAX; i++)
        if (mint->keys[i].keyed && now_ms >= mint->keys[i].until_ms)
            mint_key_release(&mint->keys[i]);
}

size_t token_mint_keys(struct token_mint *mint, const char *host, uint64_t now_ms,
                       struct token_key ret_keys[TOKEN_KEYS_MAX])
{
    size_t count = 0;

    turn(mint, now_ms);
    for (size_t i = 0; i < TOKEN_KEYS_MAX; i++) {
        const struct mint_key *key = &mint->keys[i];

        if (!key->keyed || now_ms >= key->until_ms ||
            !auth_hmac(key->keyed, host, strlen(host), ret_keys[count].secret))
            continue;
        ret_keys[count].id = key->id;
        ret_keys[count++].left_ms = key->until_ms - now_ms;
    }
    return count;
}

enum gfs_err token_make(struct token_mint *mint, const char *host, const struct token_scope *scope,
                        uint64_t now_ms, uint8_t ret_token[TOKEN_BYTES])
{
    struct mint_key *key = &mint->keys[now_ms < mint->keys[0].from_ms];
    const struct auth_hmac *keyed = host_keyed(key, host);
    uint8_t mac[TOKEN_MAC_BYTES];
    enum gfs_err err = keyed ? sign(keyed, scope, mac) : GFS_ERR_NO_MEMORY;

    if (err)
        return err;
    le64_put(ret_token, key->id);
    le32_put(ret_token + TOKEN_OVER_AT, scope->version_over);
    memcpy(ret_token + TOKEN_MAC_AT, mac, sizeof(mac));
    return GFS_OK;
}

/* ---- ring ------------------------------------------------------------------------------------ */

struct ring_key {
    struct auth_hmac *keyed; /* NULL: there is none */
    uint64_t id;
    uint64_t until_ms;
};

struct token_ring {
    pthread_rwlock_t lock;
    struct ring_key keys[TOKEN_RING_KEYS];
};

enum gfs_err token_ring_new(struct token_ring **ret_ring)
{
    struct token_ring *ring = calloc(1, sizeof(*ring));

    if (!ring)
        return GFS_ERR_NO_MEMORY;
    pthread_rwlock_init(&ring->lock, NULL);
    *ret_ring = ring;
    return GFS_OK;
}

void token_ring_free(struct token_ring *ring)
{
    if (!ring)
        return;
    for (size_t i = 0; i < TOKEN_RING_KEYS; i++)
        auth_hmac_free(ring->keys[i].keyed);
    pthread_rwlock_destroy(&ring->lock);
    free(ring);
}

/* Lock held. NULL: it has none of that id. */
static struct ring_key *ring_find(struct token_ring *ring, uint64_t id)
{
    for (size_t i = 0; i < TOKEN_RING_KEYS; i++)
        if (ring->keys[i].keyed && ring->keys[i].id == id)
            return &ring->keys[i];
    return NULL;
}

static struct ring_key *ring_first_to_end(struct token_ring *ring)
{
    struct ring_key *first = &ring->keys[0];

    for (size_t i = 1; i < TOKEN_RING_KEYS; i++)
        if (ring->keys[i].until_ms < first->until_ms)
            first = &ring->keys[i];
    return first;
}

enum gfs_err token_ring_put(struct token_ring *ring, const struct token_key *key, uint64_t now_ms)
{
    struct auth_hmac *keyed = NULL;
    struct ring_key *place;

    pthread_rwlock_wrlock(&ring->lock);
    place = ring_find(ring, key->id);
    if (!place) {
        keyed = auth_hmac_new(key->secret);
        if (keyed) {
            place = ring_first_to_end(ring);
            auth_hmac_free(place->keyed);
            *place = (struct ring_key){.keyed = keyed, .id = key->id};
        }
    }
    if (place)
        place->until_ms = now_ms + key->left_ms;
    pthread_rwlock_unlock(&ring->lock);
    return place ? GFS_OK : GFS_ERR_NO_MEMORY;
}

void token_ring_keep(struct token_ring *ring, uint64_t id, uint64_t until_ms)
{
    struct ring_key *key;

    pthread_rwlock_wrlock(&ring->lock);
    key = ring_find(ring, id);
    if (key)
        key->until_ms = until_ms;
    pthread_rwlock_unlock(&ring->lock);
}

size_t token_ring_ids(struct token_ring *ring, uint64_t now_ms, uint64_t ret_ids[TOKEN_RING_KEYS])
{
    size_t count = 0;

    pthread_rwlock_rdlock(&ring->lock);
    for (size_t i = 0; i < TOKEN_RING_KEYS; i++)
        if (now_ms < ring->keys[i].until_ms)
            ret_ids[count++] = ring->keys[i].id;
    pthread_rwlock_unlock(&ring->lock);
    return count;
}

enum gfs_err token_ring_check(struct token_ring *ring, const void *token, size_t token_bytes,
                              const struct token_scope *scope, uint64_t now_ms)
{
    uint8_t mac[TOKEN_MAC_BYTES];
    struct token_scope claimed = *scope;
    const struct ring_key *key;
    enum gfs_err err = GFS_ERR_TOKEN;

    if (token_bytes != TOKEN_BYTES)
        return GFS_ERR_TOKEN;
    claimed.version_over = token_version_over(token);
    pthread_rwlock_rdlock(&ring->lock);
    key = ring_find(ring, le64_get(token));
    if (key && now_ms < key->until_ms)
        err = sign(key->keyed, &claimed, mac);
    pthread_rwlock_unlock(&ring->lock);
    if (err)
        return err;
    return CRYPTO_memcmp(mac, (const uint8_t *)token + TOKEN_MAC_AT, sizeof(mac)) == 0
               ? GFS_OK
               : GFS_ERR_TOKEN;
}
