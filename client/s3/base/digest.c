/*
 * A message that grows long takes a free lane. While other lanes are in use, its data is queued in
 * the lane's ring. A thread whose ring is full, or whose message ends, hashes one step of every
 * lane that has one queued. So no thread waits for the data of another, and a stalled client costs
 * only its lane. A message without a lane is hashed at once by libcrypto.
 *
 * While a message has a whole step queued, its context belongs to the holder of the group's lock.
 * Otherwise it belongs to the message's thread.
 */
#include "digest.h"

#define OPENSSL_SUPPRESS_DEPRECATED /* EVP hides the state between blocks */

#include <assert.h>
#include <openssl/md5.h>
#include <openssl/sha.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "digest_vector.h"

#define STEP_BYTES (128U << 10)
#define RING_STEPS 16U /* data arrives in bursts, and a shorter ring leaves lanes idle */
#define LONG_BYTES (256U << 10)

struct lane {
    struct digest *_Atomic owner; /* NULL: it is free */
    _Atomic uint64_t queued_steps, hashed_steps;
    uint8_t ring[RING_STEPS][STEP_BYTES];
};

struct group {
    digest_vector_fn *hash; /* NULL: the lanes are not used */
    pthread_mutex_t lock;
    atomic_uint used_count;
    struct lane lanes[DIGEST_LANES];
};

struct digest {
    enum digest_type type;
    union {
        MD5_CTX md5;
        SHA_CTX sha1;
        SHA256_CTX sha256;
        uint32_t words[10]; /* the state, then the low and high word of the length in bits */
    } context;
    uint64_t total_bytes;
    struct lane *lane; /* NULL: it has none */
    bool is_queuing;   /* the current step goes to the ring */
};

_Static_assert(offsetof(MD5_CTX, Nl) == MD5_DIGEST_LENGTH &&
                   offsetof(SHA256_CTX, Nl) == SHA256_DIGEST_LENGTH,
               "the length follows the state");

static struct group groups[DIGEST_SHA256 + 1];
static _Atomic uint64_t vector_bytes;

/* ---- one message ---- */

static void begin(struct digest *digest, enum digest_type type)
{
    *digest = (struct digest){.type = type};
    if (type == DIGEST_MD5) {
        MD5_Init(&digest->context.md5);
    } else if (type == DIGEST_SHA256) {
        SHA256_Init(&digest->context.sha256);
    } else {
        SHA1_Init(&digest->context.sha1);
    }
}

static void hash_alone(struct digest *digest, const uint8_t *data, size_t len_bytes)
{
    if (digest->type == DIGEST_MD5) {
        MD5_Update(&digest->context.md5, data, len_bytes);
    } else if (digest->type == DIGEST_SHA256) {
        SHA256_Update(&digest->context.sha256, data, len_bytes);
    } else {
        SHA1_Update(&digest->context.sha1, data, len_bytes);
    }
}

/* ---- lanes ---- */

static uint64_t pending_steps(const struct lane *lane)
{
    return lane->queued_steps - lane->hashed_steps;
}

static const uint8_t *oldest_step(const struct lane *lane)
{
    return lane->ring[lane->hashed_steps % RING_STEPS];
}

static void hash_together(enum digest_type type, struct lane *const *lanes, size_t count)
{
    size_t word_count = type == DIGEST_MD5 ? 4 : 8;
    struct digest_vector vector;
    for (size_t i = 0; i < DIGEST_LANES; i++) {
        const struct lane *lane = lanes[i < count ? i : 0];
        const struct digest *owner = lane->owner;
        vector.data[i] = oldest_step(lane);
        for (size_t word = 0; word < word_count; word++) {
            vector.state[word][i] = owner->context.words[word];
        }
    }
    groups[type].hash(&vector, STEP_BYTES);
    for (size_t i = 0; i < count; i++) {
        struct digest *owner = lanes[i]->owner;
        uint32_t *words = owner->context.words;
        for (size_t word = 0; word < word_count; word++) {
            words[word] = vector.state[word][i];
        }
        words[word_count] += 8 * STEP_BYTES;
        words[word_count + 1] += words[word_count] < 8 * STEP_BYTES;
    }
    vector_bytes += count * STEP_BYTES;
}

/* REQUIRES: the group's lock is held, and the digest has a step queued. */
static void hash_step(struct digest *digest)
{
    struct lane *ready[DIGEST_LANES] = {digest->lane};
    size_t count = 1;
    for (size_t i = 0; i < DIGEST_LANES; i++) {
        struct lane *lane = &groups[digest->type].lanes[i];
        if (lane != digest->lane && pending_steps(lane) > 0) {
            ready[count++] = lane;
        }
    }
    if (count == 1) {
        hash_alone(digest, oldest_step(digest->lane), STEP_BYTES);
    } else {
        hash_together(digest->type, ready, count);
    }
    for (size_t i = 0; i < count; i++) {
        ready[i]->hashed_steps++;
    }
}

static void drain(struct digest *digest, uint64_t kept_steps)
{
    struct group *group = &groups[digest->type];
    while (pending_steps(digest->lane) > kept_steps) {
        pthread_mutex_lock(&group->lock);
        if (pending_steps(digest->lane) > kept_steps) {
            hash_step(digest);
        }
        pthread_mutex_unlock(&group->lock);
    }
}

static void init_groups(void)
{
    groups[DIGEST_MD5].hash = digest_vector_md5();
    groups[DIGEST_SHA256].hash = digest_vector_sha256();
    pthread_mutex_init(&groups[DIGEST_MD5].lock, NULL);
    pthread_mutex_init(&groups[DIGEST_SHA256].lock, NULL);
}

/* Decides where the next step of a long message goes, and makes room for it. */
static void begin_step(struct digest *digest)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, init_groups);
    struct group *group = &groups[digest->type];
    for (size_t i = 0; group->hash != NULL && digest->lane == NULL && i < DIGEST_LANES; i++) {
        struct digest *none = NULL;
        if (atomic_compare_exchange_strong(&group->lanes[i].owner, &none, digest)) {
            digest->lane = &group->lanes[i];
            group->used_count++;
            assert(pending_steps(digest->lane) == 0);
        }
    }
    if (digest->lane != NULL) {
        digest->is_queuing = group->used_count > 1;
        drain(digest, digest->is_queuing ? RING_STEPS - 1 : 0);
    }
}

static void leave_lane(struct digest *digest)
{
    if (digest->lane == NULL) {
        return;
    }
    drain(digest, 0);
    if (digest->is_queuing) {
        hash_alone(digest, oldest_step(digest->lane), digest->total_bytes % STEP_BYTES);
    }
    groups[digest->type].used_count--;
    digest->lane->owner = NULL;
}

/* ---- the interface ---- */

struct digest *digest_new(enum digest_type type)
{
    struct digest *digest = malloc(sizeof(*digest));
    if (digest != NULL) {
        begin(digest, type);
    }
    return digest;
}

void digest_update(struct digest *digest, const uint8_t *data, size_t len_bytes)
{
    while (len_bytes > 0) {
        size_t at = digest->total_bytes % STEP_BYTES;
        size_t taken_bytes = MIN(len_bytes, STEP_BYTES - at);
        if (at == 0 && digest->total_bytes >= LONG_BYTES && digest->type != DIGEST_SHA1) {
            begin_step(digest);
        }
        if (digest->is_queuing) {
            struct lane *lane = digest->lane;
            memcpy(lane->ring[lane->queued_steps % RING_STEPS] + at, data, taken_bytes);
            lane->queued_steps += at + taken_bytes == STEP_BYTES;
        } else {
            hash_alone(digest, data, taken_bytes);
        }
        digest->total_bytes += taken_bytes;
        data += taken_bytes;
        len_bytes -= taken_bytes;
    }
}

void digest_finish(struct digest *digest, uint8_t *ret_bytes)
{
    leave_lane(digest);
    if (digest->type == DIGEST_MD5) {
        MD5_Final(ret_bytes, &digest->context.md5);
    } else if (digest->type == DIGEST_SHA256) {
        SHA256_Final(ret_bytes, &digest->context.sha256);
    } else {
        SHA1_Final(ret_bytes, &digest->context.sha1);
    }
    begin(digest, digest->type);
}

void digest_free(struct digest *digest)
{
    if (digest != NULL) {
        leave_lane(digest);
    }
    free(digest);
}

uint64_t digest_vector_bytes(void)
{
    return vector_bytes;
}
