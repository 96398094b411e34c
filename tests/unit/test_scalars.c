/* What the short cut takes, it reads as protobuf-c does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "master/fs/image/scalars.h"
#include "store.pb-c.h"

#define BYTES_MAX 256u

static bool is_taken(const uint8_t *bytes, size_t len)
{
    Gfs__InodeRecord ours;
    uint8_t packed[2][BYTES_MAX];
    if (!scalars_unpack(&gfs__inode_record__descriptor, bytes, len, &ours)) {
        return false;
    }
    Gfs__InodeRecord *theirs = gfs__inode_record__unpack(NULL, len, bytes);
    assert_non_null(theirs);
    size_t packed_bytes = gfs__inode_record__pack(theirs, packed[0]);
    assert_int_equal(gfs__inode_record__pack(&ours, packed[1]), packed_bytes);
    assert_memory_equal(packed[0], packed[1], packed_bytes);
    gfs__inode_record__free_unpacked(theirs, NULL);
    return true;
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
    size_t len = gfs__inode_record__pack(&record, bytes);
    assert_true(is_taken(bytes, len));
    for (size_t at = 0; at < len; at++) {
        for (unsigned i = 0; i < 256; i++) {
            bytes[at]++;
            for (size_t cut = at; cut <= len; cut++) {
                (void)is_taken(bytes, cut);
            }
        }
    }
    record.acl = &record.length;
    record.n_acl = 1;
    assert_false(is_taken(bytes, gfs__inode_record__pack(&record, bytes)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_changed_byte_and_every_cut_reads_alike),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
