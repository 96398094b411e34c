/* A write window and what is expected of it, for the tests of client/lib/write. */
#ifndef TESTS_UNIT_WINDOW_RIG_H
#define TESTS_UNIT_WINDOW_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "client/lib/write/write_window.h"

#define TIMEOUT_MS 30000
#define MIB        (1u << 20)

static const struct write_result ok = {.err = GFS_OK};

static inline struct write_moment at(uint64_t now_ms)
{
    return (struct write_moment){.now_ms = now_ms, .random = 7};
}

/* Servers first..first+count-1, numbered by their id's first byte; they are on port 1000 + n. */
static inline struct write_lease lease_of(uint64_t handle, uint32_t version, int first, int count)
{
    struct write_lease lease = {.handle = handle,
                                .version = version,
                                .replica_count = (uint32_t)count,
                                .expires_ms = UINT64_MAX};
    for (int i = 0; i < count; i++)
        lease.replicas[i].server[0] = (uint8_t)(first + i);
    return lease;
}

static inline struct write_mutation mutation_of(uint32_t offset_bytes, uint32_t length_bytes)
{
    return (struct write_mutation){.offset_bytes = offset_bytes, .length_bytes = length_bytes};
}

static inline struct write_effect expect(struct write_window *window, uint64_t now_ms,
                                         enum write_effect_kind kind)
{
    struct write_effect effect;
    assert_true(write_window_next(window, now_ms, &effect));
    assert_int_equal(effect.kind, kind);
    return effect;
}

static inline void expect_nothing(struct write_window *window, uint64_t now_ms)
{
    struct write_effect effect;
    assert_false(write_window_next(window, now_ms, &effect));
}

/* A window whose chunk 0 is leased at version 1 on servers 1, 2, 3, with mutations under way as
 * far as the PUSH effect. */
static inline struct write_chunk *leased(struct write_window *window,
                                         struct write_mutation *mutations, int count)
{
    write_window_init(window, 8, TIMEOUT_MS);
    for (int i = 0; i < count; i++)
        assert_int_equal(write_window_add(window, &mutations[i], 0), GFS_OK);
    struct write_chunk *chunk = expect(window, 1, WRITE_EFFECT_LEASE).chunk;
    struct write_lease lease = lease_of(9, 1, 1, 3);
    write_window_leased(window, chunk, &lease, at(2));
    for (int i = 0; i < count; i++)
        assert_ptr_equal(expect(window, 2, WRITE_EFFECT_PUSH).mutation, &mutations[i]);
    expect_nothing(window, 2);
    return chunk;
}

#endif
