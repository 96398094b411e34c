/* pack gives the bytes of protobuf-c, for random values of every message. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/pack/pack.h"
#include "common/rpc/rpc_table.h"
#include "master.pb-c.h"
#include "store.pb-c.h"

static uint64_t random_state = 1;
static _Alignas(16) char arena[1 << 18];
static size_t arena_used;
static char letters[600];

/* Of any length in bits; a third are 0. */
static uint64_t draw(void)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state % 3 == 0 ? 0 : random_state >> (random_state >> 8) % 64;
}

static size_t member_bytes(ProtobufCType type)
{
    bool is_wide = type == PROTOBUF_C_TYPE_UINT64 || type == PROTOBUF_C_TYPE_INT64 ||
                   type == PROTOBUF_C_TYPE_SINT64 || type == PROTOBUF_C_TYPE_FIXED64 ||
                   type == PROTOBUF_C_TYPE_SFIXED64 || type == PROTOBUF_C_TYPE_DOUBLE;
    return is_wide ? 8 : 4;
}

// NOLINTNEXTLINE(misc-no-recursion)
static ProtobufCMessage *make(const ProtobufCMessageDescriptor *type, unsigned depth)
{
    static uint64_t numbers[2] = {1, 2};
    char *message = arena + arena_used;
    arena_used += (type->sizeof_message + 15) / 16 * 16;
    assert_true(arena_used <= sizeof(arena));
    protobuf_c_message_init(type, message);
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        void *member = message + field->offset;
        uint64_t value = draw();
        size_t length = value % (draw() % 8 == 1 ? sizeof(letters) : 20);
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            if (field->type == PROTOBUF_C_TYPE_FIXED64 && value % 4 == 1) {
                *(size_t *)(void *)(message + field->quantifier_offset) = 2;
                *(uint64_t **)member = numbers;
            }
        } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            *(ProtobufCMessage **)member =
                value != 0 && depth < 6 ? make(field->descriptor, depth + 1) : NULL;
        } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
            *(ProtobufCBinaryData *)member = (ProtobufCBinaryData){length, (uint8_t *)letters};
        } else if (field->type == PROTOBUF_C_TYPE_STRING) {
            *(char **)member = letters + sizeof(letters) - 1 - length;
        } else {
            bool is_enum = field->type == PROTOBUF_C_TYPE_ENUM;
            value = is_enum ? value % 100 : value;
            memcpy(member, &value, member_bytes(field->type));
        }
    }
    return (ProtobufCMessage *)(void *)message;
}

/* True if it took the short way. */
static bool check(const ProtobufCMessage *message)
{
    static uint8_t ours[1 << 16], theirs[1 << 16];
    struct pack pack;
    size_t bytes = protobuf_c_message_get_packed_size(message);
    assert_true(bytes <= sizeof(ours));
    assert_int_equal(pack_init(&pack, message), bytes);
    pack_write(&pack, ours);
    protobuf_c_message_pack(message, theirs);
    assert_memory_equal(ours, theirs, bytes);
    return pack.large == NULL;
}

static unsigned check_type(const ProtobufCMessageDescriptor *type)
{
    unsigned small = 0;
    random_state = 1; /* a new message must not change the values of the others */
    for (int round = 0; round < 200; round++) {
        arena_used = 0;
        small += check(make(type, 0));
    }
    return small;
}

static void every_message_is_packed_as_by_the_library(void **state)
{
    memset(letters, 'a', sizeof(letters) - 1);
    for (unsigned number = 0; number < RPC_TABLE_SIZE; number++) {
        const struct rpc_type *row = rpc_table_find(number);
        if (row != NULL) {
            check_type(row->request);
            check_type(row->reply);
        }
    }
    assert_true(check_type(&gfs__inode_record__descriptor) > 100);
    assert_true(check_type(&gfs__lookup_reply__descriptor) > 100);
}

static void unknown_fields_are_kept(void **state)
{
    static const uint8_t packed[] = {0x08, 0x01, 0x78, 0x05};
    Gfs__EntryRecord *record = gfs__entry_record__unpack(NULL, sizeof(packed), packed);
    assert_false(check(&record->base));
    gfs__entry_record__free_unpacked(record, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_message_is_packed_as_by_the_library),
        cmocka_unit_test(unknown_fields_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
