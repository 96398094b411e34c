/* What the short cut takes, it reads as protobuf-c does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/pack/pack.h"
#include "common/rpc/msg_arena.h"
#include "control.pb-c.h"
#include "store.pb-c.h"

#define BYTES_MAX 256u

static bool is_taken(const ProtobufCMessageDescriptor *type, const uint8_t *bytes, size_t len)
{
    alignas(16) uint8_t ours[1024];
    alignas(16) uint8_t lists[1024];
    uint8_t packed[2][BYTES_MAX];
    struct msg_arena arena;
    uint8_t *exact = memcpy(malloc(len + 1), bytes, len); /* for the sanitizer */
    msg_arena_init(&arena, lists, sizeof(lists), 1 << 16);
    bool is_taken = unpack_numbers(type, &arena.allocator, exact, len, ours);
    if (is_taken) {
        ProtobufCMessage *theirs = protobuf_c_message_unpack(type, &arena.allocator, len, bytes);
        assert_non_null(theirs);
        size_t packed_bytes = protobuf_c_message_pack(theirs, packed[0]);
        assert_int_equal(protobuf_c_message_pack((void *)ours, packed[1]), packed_bytes);
        assert_memory_equal(packed[0], packed[1], packed_bytes);
    }
    msg_arena_release(&arena);
    free(exact);
    return is_taken;
}

static void check_all_changes(const ProtobufCMessage *message)
{
    uint8_t bytes[BYTES_MAX];
    size_t len = protobuf_c_message_pack(message, bytes);
    assert_true(is_taken(message->descriptor, bytes, len));
    for (size_t at = 0; at < len; at++) {
        for (unsigned i = 0; i < 256; i++) {
            bytes[at]++;
            for (size_t cut = at; cut <= len; cut++) {
                (void)is_taken(message->descriptor, bytes, cut);
            }
        }
    }
}

static void every_changed_byte_and_every_cut_reads_alike(void **state)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    uint8_t bytes[BYTES_MAX];
    record.type = 1;
    record.length = 1ull << 62;
    record.uid = UINT32_MAX;
    record.mtime_ms = -1700000000000;
    record.ctime_ms = record.since_ms = 1700000000000;
    record.trash = true;
    record.first_handle = 0x8877665544332211u;
    check_all_changes(&record.base);
    record.acl = &record.length;
    record.n_acl = 1;
    assert_false(is_taken(record.base.descriptor, bytes, gfs__inode_record__pack(&record, bytes)));
}

static void so_do_lists(void **state)
{
    Gfs__ChunkRecord record = GFS__CHUNK_RECORD__INIT;
    record.version = record.uncommitted_end = 300;
    record.keepers = (uint32_t[]){1, UINT32_MAX, 0x12345678};
    record.n_keepers = 3;
    check_all_changes(&record.base);

    Gfs__ChunkReportRequest report = GFS__CHUNK_REPORT_REQUEST__INIT;
    Gfs__ChunkState one = GFS__CHUNK_STATE__INIT;
    Gfs__ChunkState other = GFS__CHUNK_STATE__INIT;
    one.handle = report.first = 1ULL << 60;
    one.version = other.length = 4097;
    other.corrupt = true;
    report.last = UINT64_MAX;
    report.chunks = (Gfs__ChunkState *[]){&one, &other, &one};
    report.n_chunks = 3;
    report.kind = GFS__REPORT_KIND__REPORT_KIND_ROLLING;
    check_all_changes(&report.base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_changed_byte_and_every_cut_reads_alike),
        cmocka_unit_test(so_do_lists),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
