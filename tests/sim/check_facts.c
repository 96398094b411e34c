/*
 * What chunkservers keep of the namespace, at the end: of each record of the master's database the
 * newest fact is its value, and of what is not there no fact is left. A master that was lost now
 * would be rebuilt as it was.
 */
#include <stdio.h>
#include <string.h>

#include "check.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/copies/service_changes.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_disk.h"

#define FACT_HEAD_BYTES 9u /* stamp, gone */

struct newest {
    uint64_t stamp;
    uint32_t count; /* servers with any fact of the key */
    const uint8_t *value;
    size_t value_bytes;
    bool gone;
};

static const struct sim_db *db_of(const struct sim_node *node, const char *name)
{
    char path[SIM_PATH_MAX];

    snprintf(path, sizeof(path), "/%s/%s", node->name, name);
    return sim_db_find(node->disk, path);
}

static const struct sim_version *value_in(const struct sim_db *db, const uint8_t *key,
                                          size_t key_bytes)
{
    struct sim_key *at = sim_key_before((struct sim_db *)(uintptr_t)db, key, key_bytes, NULL);
    const struct sim_key *found = at->next[0];

    if (!found || sim_key_order(found, key, key_bytes) != 0)
        return NULL;
    return sim_version_at(found, db->visible_number);
}

static void find_newest(const uint8_t *key, size_t key_bytes, struct newest *ret_newest)
{
    memset(ret_newest, 0, sizeof(*ret_newest));
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct sim_db *db = db_of(sim_server(i), "facts");
        const struct sim_version *version = db ? value_in(db, key, key_bytes) : NULL;
        uint64_t stamp;

        if (!version || !version->bytes || version->len_bytes < FACT_HEAD_BYTES)
            continue;
        memcpy(&stamp, version->bytes, sizeof(stamp));
        ret_newest->count++;
        if (stamp >= ret_newest->stamp) {
            ret_newest->stamp = stamp;
            ret_newest->gone = version->bytes[8];
            ret_newest->value = version->bytes + FACT_HEAD_BYTES;
            ret_newest->value_bytes = version->len_bytes - FACT_HEAD_BYTES;
        }
    }
}

/* One current copy is enough for a rebuild, but not for the loss of a server as well. */
static void check_each_copy(const struct sim_key *key, const struct sim_version *version)
{
    static uint16_t slots[EXPORT_SERVERS_MAX];
    const struct service *service = sim_service_of(sim_master());
    size_t count = export_ring_owners(export_ring(module_tell(service)->export), key->bytes,
                                      key->len_bytes, slots);

    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct registry_server *server =
            registry_find(service_registry(service), sim_server(i)->server_id);
        const struct sim_db *db = db_of(sim_server(i), "facts");
        const struct sim_version *copy = db ? value_in(db, key->bytes, key->len_bytes) : NULL;
        bool is_current =
            copy && copy->bytes && copy->len_bytes == FACT_HEAD_BYTES + version->len_bytes &&
            memcmp(copy->bytes + FACT_HEAD_BYTES, version->bytes, version->len_bytes) == 0;

        for (size_t j = 0; server && !is_current && j < count; j++) {
            if (slots[j] == server->slot && takes_copies(module_tell(service), server->slot)) {
                sim_fail("%s lacks its current copy of a record %c", sim_server(i)->name,
                         key->bytes[0]);
            }
        }
    }
}

static void check_told(const struct sim_key *key, const struct sim_version *version)
{
    struct newest newest;

    find_newest(key->bytes, key->len_bytes, &newest);
    if (newest.count == 0 || newest.gone)
        sim_fail("no chunkserver knows the record %c of %zu bytes", key->bytes[0], key->len_bytes);
    if (newest.value_bytes != version->len_bytes ||
        memcmp(newest.value, version->bytes, version->len_bytes) != 0)
        sim_fail("what chunkservers know of a record %c is old", key->bytes[0]);
    check_each_copy(key, version);
}

static void check_all_told(const struct sim_db *meta)
{
    for (const struct sim_key *key = meta->head.next[0]; key; key = key->next[0]) {
        const struct sim_version *version = sim_version_at(key, meta->visible_number);

        if (version && version->bytes && export_wants(key->bytes, key->len_bytes))
            check_told(key, version);
    }
}

/* A copy on a former owner gets no updates, and would outlive the record's tombstones. */
static void check_is_owner(const struct sim_node *node, const struct sim_key *key,
                           const struct sim_version *copy)
{
    const struct service *service = sim_service_of(sim_master());
    const struct registry_server *server =
        registry_find(service_registry(service), node->server_id);

    if (copy && copy->bytes && !copy->bytes[FACT_HEAD_BYTES - 1] && server &&
        takes_copies(module_tell(service), server->slot) &&
        !ns_origin(service_ns(service))->keeps_unknown &&
        !export_ring_is_owner(export_ring(module_tell(service)->export), server->slot, key->bytes,
                              key->len_bytes)) {
        sim_fail("%s keeps a record %c that has moved", node->name, key->bytes[0]);
    }
}

static void check_nothing_else(const struct sim_db *meta, const struct sim_node *node)
{
    const struct sim_db *db = db_of(node, "facts");
    const struct chunkmap *map = ns_chunkmap(service_ns(sim_service_of(sim_master())));

    for (const struct sim_key *key = db ? db->head.next[0] : NULL; key; key = key->next[0]) {
        const struct sim_version *known;
        struct newest newest;

        if (key->bytes[0] == 0 || tell_outlives_record(map, key->bytes, key->len_bytes))
            continue;
        check_is_owner(node, key, sim_version_at(key, db->visible_number));
        find_newest(key->bytes, key->len_bytes, &newest);
        known = value_in(meta, key->bytes, key->len_bytes);
        if (newest.count > 0 && !newest.gone && (!known || !known->bytes))
            sim_fail("%s knows a record %c that is not there any more", node->name, key->bytes[0]);
    }
}

void check_facts(void)
{
    const struct sim_db *meta = db_of(sim_master(), "meta");

    /* The last change may have been a moment ago. A server whose disk rots may say anything, and be
     * the only one of the three of a record: others were lost. */
    if (!service_tell_is_done(sim_service_of(sim_master())) || sim_disk_rots(sim_server(0)->disk))
        return;
    check_all_told(meta);
    for (uint32_t i = 0; i < sim->server_count; i++)
        check_nothing_else(meta, sim_server(i));
}
