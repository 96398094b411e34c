/* The checksums of the S3 API: known answers, data in pieces, and combined CRCs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "client/s3/base/checksum.h"
#include "client/s3/base/text.h"

static uint8_t noise[3000];

static struct checksum hash(enum checksum_type type, const void *data, size_t len_bytes)
{
    struct checksum checksum;
    struct hasher *hasher = hasher_new(type);
    assert_non_null(hasher);
    hasher_update(hasher, "forgotten", 9);
    hasher_finish(hasher, &checksum);
    hasher_update(hasher, data, len_bytes);
    hasher_finish(hasher, &checksum);
    hasher_free(hasher);
    return checksum;
}

static void known_answers(void **state)
{
    static const char *const answers[] = {
        [CHECKSUM_CRC32] = "cbf43926",
        [CHECKSUM_CRC32C] = "e3069283",
        [CHECKSUM_CRC64NVME] = "ae8b14860a799888",
        [CHECKSUM_SHA1] = "f7c3bc1d808e04732adf679965ccc34ca7ae3441",
        [CHECKSUM_SHA256] = "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
        [CHECKSUM_MD5] = "25f9e794323b453885f5181f1b624d0b",
    };
    for (enum checksum_type type = CHECKSUM_CRC32; type <= CHECKSUM_MD5; type++) {
        struct checksum checksum = hash(type, "123456789", 9);
        char hex[TEXT_HEX_BYTES(CHECKSUM_MAX_BYTES)];
        hex_encode(checksum.bytes, checksum_info(type)->len_bytes, hex);
        assert_string_equal(hex, answers[type]);
    }
}

/* Single bytes, words and folded blocks take different code. */
static void one_pass_equals_single_bytes(void **state)
{
    for (enum checksum_type type = CHECKSUM_CRC32; type <= CHECKSUM_MD5; type++) {
        struct hasher *hasher = hasher_new(type);
        for (size_t len = 0; len < sizeof(noise); len += len < 300 ? 1 : 331) {
            const uint8_t *data = noise + len % 7;
            for (size_t i = 0; i < len; i++) {
                hasher_update(hasher, data + i, 1);
            }
            struct checksum whole = hash(type, data, len);
            struct checksum pieces;
            hasher_finish(hasher, &pieces);
            assert_true(checksum_equal(&whole, &pieces));
        }
        hasher_free(hasher);
    }
}

static void crcs_combine(void **state)
{
    static const size_t cuts[] = {0, 1, 64, 129, 2999, 3000};
    for (enum checksum_type type = CHECKSUM_CRC32; checksum_is_crc(type); type++) {
        struct checksum whole = hash(type, noise, sizeof(noise));
        for (size_t i = 0; i < sizeof(cuts) / sizeof(cuts[0]); i++) {
            struct checksum a = hash(type, noise, cuts[i]);
            struct checksum b = hash(type, noise + cuts[i], sizeof(noise) - cuts[i]);
            checksum_combine(&a, &b, sizeof(noise) - cuts[i]);
            assert_true(checksum_equal(&a, &whole));
        }
    }
}

static void names_and_text(void **state)
{
    assert_int_equal(checksum_named("crc64nvme"), CHECKSUM_CRC64NVME);
    assert_int_equal(checksum_named("MD5"), CHECKSUM_NONE);
    assert_int_equal(checksum_of_header("X-Amz-Checksum-CRC32C"), CHECKSUM_CRC32C);
    assert_int_equal(checksum_of_header("x-amz-checksum-mode"), CHECKSUM_NONE);

    struct checksum checksum = hash(CHECKSUM_CRC32, "123456789", 9);
    struct checksum parsed;
    char text[CHECKSUM_TEXT_BYTES];
    checksum_format(&checksum, text);
    assert_string_equal(text, "y/Q5Jg==");
    assert_true(checksum_parse(CHECKSUM_CRC32, text, &parsed));
    assert_true(checksum_equal(&parsed, &checksum));
    assert_true(checksum_parse(CHECKSUM_CRC32C, text, &parsed));
    assert_false(checksum_equal(&parsed, &checksum));
    assert_false(checksum_parse(CHECKSUM_SHA1, text, &parsed));
}

int main(void)
{
    unsigned seed = 1;
    for (size_t i = 0; i < sizeof(noise); i++) {
        noise[i] = (uint8_t)rand_r(&seed);
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(known_answers),
        cmocka_unit_test(one_pass_equals_single_bytes),
        cmocka_unit_test(crcs_combine),
        cmocka_unit_test(names_and_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
