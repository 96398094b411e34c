/* streams: who reads in order is read ahead of, and nobody else. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chunkserver/server/streams.h"

#define MIB         (1u << 20)
#define CHUNK_BYTES (64 * MIB)

/* swap 1: every other request overtakes the one before. */
static void read_in_order(struct streams *streams, uint32_t swap)
{
    uint32_t ahead_end = 0, asked = 0;
    for (uint32_t i = 0; i < 64; i++) {
        uint32_t offset = (i ^ swap) * MIB;
        assert_true(i < 4 || offset + MIB <= ahead_end);
        uint32_t bytes = streams_note(streams, 7, offset, MIB, CHUNK_BYTES);
        assert_in_range(bytes, 0, STREAMS_AHEAD_MAX_BYTES);
        if (bytes > 0) {
            ahead_end = offset + MIB + bytes;
            asked++;
        }
    }
    assert_int_equal(ahead_end, CHUNK_BYTES);
    assert_in_range(asked, 8, 20);
}

static void a_reader_in_order_finds_everything_read_ahead(void **state)
{
    struct streams streams = {0};
    read_in_order(&streams, 0);
    read_in_order(&streams, 1);
}

static void a_share_of_a_stream_is_not_read_ahead(void **state)
{
    struct streams streams = {0};
    for (uint32_t replicas = 2; replicas <= 3; replicas++)
        for (uint32_t i = 0; i < 64; i += replicas)
            assert_int_equal(streams_note(&streams, replicas, i * MIB, MIB, CHUNK_BYTES), 0);
}

static void scattered_reads_are_not_read_ahead(void **state)
{
    struct streams streams = {0};
    for (uint32_t i = 0; i < 10000; i++)
        assert_int_equal(streams_note(&streams, 7, i * 389 % 1024 * 65536, 65536, CHUNK_BYTES), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reader_in_order_finds_everything_read_ahead),
        cmocka_unit_test(a_share_of_a_stream_is_not_read_ahead),
        cmocka_unit_test(scattered_reads_are_not_read_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
