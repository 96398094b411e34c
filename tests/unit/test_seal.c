/* seal: what is sealed comes back, only as it was, and shows nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/seal/seal.h"

#define LARGE 70000u

[[gnu::nonstring]] static const uint8_t key[SEAL_KEY_BYTES] = "not very secret, but for a test.";
static const struct seal_place here = {"here", 4}, there = {"there", 5};
static struct seal *seal;

static int begin(void **state)
{
    assert_int_equal(seal_new(key, &seal), GFS_OK);
    return 0;
}

static int end(void **state)
{
    seal_free(seal);
    return 0;
}

static void anew(void)
{
    seal_free(seal);
    assert_int_equal(seal_new(key, &seal), GFS_OK);
}

static void values_of_every_length_come_back_after_a_restart(void **state)
{
    uint8_t *data = malloc(LARGE), *sealed = malloc(LARGE + SEAL_EXTRA_BYTES),
            *back = malloc(LARGE);

    for (size_t i = 0; i < LARGE; i++)
        data[i] = (uint8_t)(i * 7);
    for (size_t len = 0; len < LARGE; len = len * 3 + 1) {
        assert_int_equal(seal_close(seal, &here, data, len, sealed), GFS_OK);
        if (len >= 16)
            assert_null(memmem(sealed, len + SEAL_EXTRA_BYTES, data, 16));
        anew();
        assert_int_equal(seal_open(seal, &here, sealed, len + SEAL_EXTRA_BYTES, back), GFS_OK);
        assert_memory_equal(back, data, len);
    }
    free(data);
    free(sealed);
    free(back);
}

static void the_same_value_never_looks_the_same(void **state)
{
    uint8_t one[5 + SEAL_EXTRA_BYTES], other[5 + SEAL_EXTRA_BYTES];

    assert_int_equal(seal_close(seal, &here, "hello", 5, one), GFS_OK);
    assert_int_equal(seal_close(seal, &here, "hello", 5, other), GFS_OK);
    assert_memory_not_equal(one, other, sizeof(one));
    anew(); /* the numbers begin again, under another key */
    assert_int_equal(seal_close(seal, &here, "hello", 5, other), GFS_OK);
    assert_memory_not_equal(one + 24, other + 24, 5);
}

static void what_was_changed_or_moved_does_not_open(void **state)
{
    uint8_t sealed[5 + SEAL_EXTRA_BYTES], back[5 + SEAL_EXTRA_BYTES];
    struct seal *other;

    assert_int_equal(seal_close(seal, &here, "hello", 5, sealed), GFS_OK);
    for (size_t i = 0; i < sizeof(sealed); i++) {
        sealed[i] ^= 1;
        assert_int_equal(seal_open(seal, &here, sealed, sizeof(sealed), back), GFS_ERR_CORRUPT);
        sealed[i] ^= 1;
        assert_int_equal(seal_open(seal, &here, sealed, i, back), GFS_ERR_CORRUPT);
    }
    assert_int_equal(seal_open(seal, &there, sealed, sizeof(sealed), back), GFS_ERR_CORRUPT);
    assert_int_equal(seal_new((const uint8_t *)"another key of thirty-two bytes.", &other), GFS_OK);
    assert_int_equal(seal_open(other, &here, sealed, sizeof(sealed), back), GFS_ERR_CORRUPT);
    seal_free(other);
    assert_int_equal(seal_open(seal, &here, sealed, sizeof(sealed), back), GFS_OK);
}

static void hidden_keys_can_be_found_again(void **state)
{
    uint8_t one[5 + SEAL_HIDDEN_BYTES], other[5 + SEAL_HIDDEN_BYTES], back[5];

    assert_int_equal(seal_hide(seal, &here, "diary", 5, one), GFS_OK);
    assert_null(memmem(one, sizeof(one), "diary", 5));
    anew();
    assert_int_equal(seal_hide(seal, &here, "diary", 5, other), GFS_OK);
    assert_memory_equal(one, other, sizeof(one));
    assert_int_equal(seal_show(seal, &here, one, sizeof(one), back), GFS_OK);
    assert_memory_equal(back, "diary", 5);
    assert_int_equal(seal_hide(seal, &there, "diary", 5, other), GFS_OK);
    assert_memory_not_equal(one, other, sizeof(one));
    assert_int_equal(seal_show(seal, &there, one, sizeof(one), back), GFS_ERR_CORRUPT);
    one[3] ^= 1;
    assert_int_equal(seal_show(seal, &here, one, sizeof(one), back), GFS_ERR_CORRUPT);
}

static void a_chunk_opens_with_its_own_key_only(void **state)
{
    uint8_t sealed[5 + SEAL_EXTRA_BYTES], back[5];

    assert_int_equal(seal_close_chunk(seal, 7, &here, "diary", 5, sealed), GFS_OK);
    anew();
    assert_int_equal(seal_open(seal, &here, sealed, sizeof(sealed), back), GFS_ERR_CORRUPT);
    assert_int_equal(seal_open_chunk(seal, 8, &here, sealed, sizeof(sealed), back),
                     GFS_ERR_CORRUPT);
    assert_int_equal(seal_open_chunk(seal, 7, &here, sealed, sizeof(sealed), back), GFS_OK);
    assert_memory_equal(back, "diary", 5);
    /* As chunks were written in format 1. */
    assert_int_equal(seal_close(seal, &here, "older", 5, sealed), GFS_OK);
    assert_int_equal(seal_open_chunk(seal, 7, &here, sealed, sizeof(sealed), back), GFS_OK);
    assert_memory_equal(back, "older", 5);
}

static void a_parcel_opens_in_its_box_only(void **state)
{
    static const uint8_t no_address[SEAL_ADDRESS_BYTES];
    uint8_t parcel[SEAL_PARCEL_BYTES], back[SEAL_KEY_BYTES];
    struct seal_box *box, *other;

    assert_int_equal(seal_box_new(&box), GFS_OK);
    assert_int_equal(seal_box_new(&other), GFS_OK);
    assert_int_equal(seal_box_pack(no_address, key, parcel), GFS_ERR_INVAL);
    assert_int_equal(seal_box_pack(seal_box_address(box), key, parcel), GFS_OK);
    assert_null(memmem(parcel, sizeof(parcel), key, 8));
    assert_int_equal(seal_box_unpack(other, parcel, back), GFS_ERR_CORRUPT);
    assert_int_equal(seal_box_unpack(box, parcel, back), GFS_OK);
    assert_memory_equal(back, key, sizeof(key));
    seal_box_free(box);
    seal_box_free(other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(values_of_every_length_come_back_after_a_restart),
        TEST(the_same_value_never_looks_the_same),
        TEST(what_was_changed_or_moved_does_not_open),
        TEST(hidden_keys_can_be_found_again),
        TEST(a_chunk_opens_with_its_own_key_only),
        TEST(a_parcel_opens_in_its_box_only),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
