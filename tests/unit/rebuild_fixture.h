/* A rebuild in a temporary directory, and the copies of records that servers send to it. */
#ifndef TESTS_REBUILD_FIXTURE_H
#define TESTS_REBUILD_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/kv/kv.h"
#include "master/chunks/lease/lease.h"
#include "master/cluster/backup/backup.h"
#include "master/cluster/rebuild/rebuild_write.h"
#include "master/fs/image/images.h"
#include "master/fs/tree/tree.h"
#include "store.pb-c.h"

#define SIZE    (1u << 20)
#define VERSION ((3u << LEASE_EPOCH_SHIFT) + 1)

static const uint8_t cluster_id[GFS_UUID_BYTES] = {7};

static uint8_t servers[3][GFS_UUID_BYTES] = {{1}, {2}, {3}};

struct rig {
    bool is_partial[3];
    char dir[64];
    struct fresh_meta fresh;
    struct rebuild_facts *facts;
    struct rebuild_chunks *chunks;
    struct rebuild_outcome outcome;
    uint16_t teller;
};

static inline void rig_init(struct rig *rig)
{
    memset(rig, 0, sizeof(*rig));
    snprintf(rig->dir, sizeof(rig->dir), "/tmp/test_rebuild_write.XXXXXX");
    assert_non_null(mkdtemp(rig->dir));
    fresh_meta_init(&rig->fresh);
    assert_int_equal(fresh_meta_open(&rig->fresh, rig->dir), GFS_OK);
    assert_int_equal(fresh_meta_begin(&rig->fresh, cluster_id), GFS_OK);
    assert_int_equal(rebuild_facts_new(rig->dir, &rig->facts), GFS_OK);
    assert_int_equal(rebuild_chunks_new(&rig->chunks), GFS_OK);
}

static inline void rig_release(struct rig *rig)
{
    char command[96];
    rebuild_chunks_free(rig->chunks);
    rebuild_facts_free(rig->facts);
    fresh_meta_release(&rig->fresh);
    snprintf(command, sizeof(command), "rm -rf %s", rig->dir);
    assert_int_equal(system(command), 0);
}

static inline void tell_bytes(struct rig *rig, const uint8_t *key, size_t key_bytes,
                              const uint8_t *value, size_t value_bytes, uint64_t stamp)
{
    Gfs__Fact fact = GFS__FACT__INIT;
    Gfs__Fact *list[1] = {&fact};
    fact.key.data = (uint8_t *)(uintptr_t)key;
    fact.key.len = key_bytes;
    fact.value.data = (uint8_t *)(uintptr_t)value;
    fact.value.len = value_bytes;
    fact.stamp = stamp;
    assert_int_equal(rebuild_facts_add(rig->facts, rig->teller, list, 1), GFS_OK);
}

static inline void tell(struct rig *rig, char kind, uint64_t id, const char *name,
                        const ProtobufCMessage *message, uint64_t stamp)
{
    uint8_t key[RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES];
    uint8_t value[512];
    size_t name_bytes = name != NULL ? strlen(name) : 0;
    key[0] = (uint8_t)kind;
    be64_put(key + 1, id);
    memcpy(key + RECORD_NAME_KEY_BYTES, name != NULL ? name : "", name_bytes);
    tell_bytes(rig, key, RECORD_NAME_KEY_BYTES + name_bytes, value,
               protobuf_c_message_pack(message, value), stamp);
}

static inline void dir(struct rig *rig, uint64_t id, uint32_t goal, uint64_t stamp)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    record.type = INODE_DIR;
    record.goal = goal;
    record.mode = 0755;
    tell(rig, 'I', id, NULL, &record.base, stamp);
}

static inline void file(struct rig *rig, uint64_t id, uint64_t length, uint64_t handle,
                        uint64_t stamp)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    record.type = INODE_FILE;
    record.goal = 2;
    record.mode = 0644;
    record.length = length;
    record.chunk_size = SIZE;
    record.first_handle = handle;
    tell(rig, 'I', id, NULL, &record.base, stamp);
}

static inline void name(struct rig *rig, uint64_t parent, const char *text, uint64_t child,
                        uint64_t stamp)
{
    Gfs__EntryRecord record = GFS__ENTRY_RECORD__INIT;
    record.inode = child;
    tell(rig, 'N', parent, text, &record.base, stamp);
}

static inline void policy(struct rig *rig, uint64_t id, enum policy_key key, uint64_t value)
{
    uint32_t number = policy_number(key);
    Gfs__PolicyRecord record = GFS__POLICY_RECORD__INIT;
    record.n_keys = 1;
    record.keys = &number;
    record.n_values = 1;
    record.values = &value;
    tell(rig, 'P', id, NULL, &record.base, 1);
}

static inline void rebuild(struct rig *rig)
{
    struct rebuild_input input = {.facts = rig->facts,
                                  .chunks = rig->chunks,
                                  .cluster_id = cluster_id,
                                  .goal = 3,
                                  .now_ms = 1000000,
                                  .servers = servers,
                                  .is_partial = rig->is_partial,
                                  .server_count = 3};
    uint32_t epoch;
    enum gfs_err err = rebuild_write(&input, &rig->fresh, &rig->outcome, &epoch);
    if (err != GFS_OK) {
        print_message("%s\n", rig->fresh.detail);
    }
    assert_int_equal(err, GFS_OK);
}

static inline bool is_written(struct rig *rig, char kind, uint64_t id)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    struct kv_value value;
    key[0] = (uint8_t)kind;
    be64_put(key + 1, id);
    enum gfs_err err = kv_get(rig->fresh.kv, key, sizeof(key), &value);
    if (err == GFS_OK) {
        kv_value_release(&value);
    }
    return err == GFS_OK;
}

static inline uint64_t length_of(struct rig *rig, uint64_t id)
{
    uint8_t key[RECORD_NAME_KEY_BYTES] = {'I'};
    struct kv_value stored;
    be64_put(key + 1, id);
    assert_int_equal(kv_get(rig->fresh.kv, key, sizeof(key), &stored), GFS_OK);
    Gfs__InodeRecord *record = gfs__inode_record__unpack(NULL, stored.len_bytes, stored.data);
    uint64_t length = record->length;
    gfs__inode_record__free_unpacked(record, NULL);
    kv_value_release(&stored);
    return length;
}

#endif
