/* Messages that are hashed together get the digests that libcrypto gives each alone. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#include "client/s3/base/digest.h"
#include "client/s3/base/digest_vector.h"

#define MIB      ((size_t)1 << 20)
#define MESSAGES (DIGEST_LANES + 2)
#define THREADS  ((size_t)16)
#define ROUNDS   6U

static uint8_t noise[4 * MIB];

struct message {
    enum digest_type type;
    const uint8_t *data;
    size_t len_bytes;
    uint8_t found[32];
};

/* REQUIRES: no other digest is in use. */
static void check(const struct message *message)
{
    uint8_t expected[32] = {0};
    uint64_t before = digest_vector_bytes();
    struct digest *digest = digest_new(message->type);
    digest_update(digest, message->data, message->len_bytes);
    digest_finish(digest, expected);
    digest_free(digest);
    assert_int_equal(digest_vector_bytes(), before);
    assert_memory_equal(message->found, expected, sizeof(expected));
}

/* One thread feeds all of them, so it would hang if a message waited for another. */
static void interleave(enum digest_type type, size_t count, size_t piece_bytes)
{
    struct digest *digests[MESSAGES];
    struct message messages[MESSAGES];
    uint64_t before = digest_vector_bytes();
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        digests[i] = digest_new(type);
    }
    for (; at < 3 * MIB; at += piece_bytes) {
        for (size_t i = 0; i < count; i++) {
            digest_update(digests[i], noise + i + at, piece_bytes);
        }
    }
    digest_free(digests[0]);             /* an aborted upload */
    for (size_t i = 1; i < count; i++) { /* the last ones go on after the others have left */
        messages[i] = (struct message){type, noise + i, at + i * piece_bytes, {0}};
        digest_update(digests[i], noise + i + at, i * piece_bytes);
        digest_finish(digests[i], messages[i].found);
        digest_free(digests[i]);
    }
    for (size_t i = 1; i < count; i++) {
        check(&messages[i]);
    }
    bool has_lanes = (type == DIGEST_MD5 ? digest_vector_md5() : digest_vector_sha256()) != NULL;
    size_t lanes = has_lanes ? MIN(count, DIGEST_LANES) : 0;
    assert_in_range(digest_vector_bytes() - before, lanes * 5 * MIB / 2, lanes * 4 * MIB);
}

static void interleaved_messages_share_the_work(void **state)
{
    for (enum digest_type type = DIGEST_MD5; type <= DIGEST_SHA256; type++) {
        interleave(type, MESSAGES, 30011);
        interleave(type, 3, 131072);
    }
}

static void the_length_in_bits_outgrows_a_word(void **state)
{
    static uint8_t zeros[MIB];
    struct digest *digests[] = {digest_new(DIGEST_MD5), digest_new(DIGEST_MD5)};
    for (size_t i = 0; i < 1030; i++) {
        digest_update(digests[i % 2], zeros, MIB);
    }
    for (size_t i = 0; i < 2; i++) {
        uint8_t found[16];
        digest_finish(digests[i], found);
        /* head -c 515M /dev/zero | md5sum */
        assert_memory_equal(found,
                            "\x7a\xcb\xca\xe0\xbd\x95\x47\x62\x13\x7c\x28\x2e\x6c\xb0\xe1\xd5",
                            sizeof(found));
        digest_free(digests[i]);
    }
}

static void *hash_some(void *arg)
{
    struct message *first = arg;
    struct digest *digest = digest_new(first->type);
    for (struct message *message = first; message < first + ROUNDS; message++) {
        for (size_t at = 0; at < message->len_bytes; at += 50001) {
            digest_update(digest, message->data + at, MIN(50001, message->len_bytes - at));
            sched_yield();
        }
        digest_finish(digest, message->found);
    }
    digest_free(digest);
    return NULL;
}

static void threads_take_and_leave_lanes(void **state)
{
    static struct message messages[THREADS * ROUNDS];
    pthread_t threads[THREADS];
    unsigned seed = 1;
    for (size_t i = 0; i < THREADS * ROUNDS; i++) {
        size_t from = (size_t)rand_r(&seed) % sizeof(noise);
        enum digest_type type = i / ROUNDS % 4 == 0 ? DIGEST_SHA256 : DIGEST_MD5;
        messages[i] = (struct message){type, noise + from, sizeof(noise) - from, {0}};
    }
    for (size_t i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, hash_some, &messages[i * ROUNDS]), 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    for (size_t i = 0; i < THREADS * ROUNDS; i++) {
        check(&messages[i]);
    }
}

int main(void)
{
    unsigned seed = 1;
    for (size_t i = 0; i < sizeof(noise); i++) {
        noise[i] = (uint8_t)rand_r(&seed);
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(interleaved_messages_share_the_work),
        cmocka_unit_test(the_length_in_bits_outgrows_a_word),
        cmocka_unit_test(threads_take_and_leave_lanes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
