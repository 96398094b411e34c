/* Which clients are writing a new version of a file. See versions_impl.h. */
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "versions_impl.h"

#define WRITERS_MAX 65536U

struct writer_key {
    uint64_t inode;
    uint8_t client[GFS_UUID_BYTES];
};

/* The table iterates from the one that was set longest ago. */
struct service_version_writer {
    struct writer_key key;
    struct version_writer value;
    UT_hash_handle hh;
};

struct service_version_writers {
    struct service_version_writer *table;
};

static struct writer_key key_of(uint64_t inode, const uint8_t *client)
{
    struct writer_key key = {.inode = inode};
    memcpy(key.client, client, sizeof(key.client));
    return key;
}

/* NULL: there is none. The caller owns the result. */
static struct service_version_writer *take(struct service *service, struct writer_key key)
{
    struct service_version_writer *writer = NULL;
    HASH_FIND(hh, module_version_writers(service)->table, &key, sizeof(key), writer);
    if (writer != NULL) {
        HASH_DEL(module_version_writers(service)->table, writer);
    }
    return writer;
}

struct version_writer version_get_writer(struct service *service, uint64_t inode,
                                         const uint8_t *client)
{
    const struct writer_key key = key_of(inode, client);
    const struct service_version_writer *writer = NULL;
    HASH_FIND(hh, module_version_writers(service)->table, &key, sizeof(key), writer);
    return writer != NULL ? writer->value : (struct version_writer){0};
}

void version_remove_writer(struct service *service, uint64_t inode, const uint8_t *client)
{
    free(take(service, key_of(inode, client)));
}

void version_set_writer(struct service *service, uint64_t inode, const uint8_t *client,
                        struct version_writer value)
{
    version_remove_writer(service, inode, client);
    struct service_version_writer *writer =
        HASH_COUNT(module_version_writers(service)->table) < WRITERS_MAX
            ? malloc(sizeof(*writer))
            : take(service, module_version_writers(service)->table->key);
    if (writer != NULL) {
        writer->key = key_of(inode, client);
        writer->value = value;
        writer->value.changed_ms = loop_now_ms();
        HASH_ADD(hh, module_version_writers(service)->table, key, sizeof(writer->key), writer);
    }
}

static void service_versions_free(struct service *service)
{
    HASH_FREE_ALL(module_version_writers(service)->table);
}

const struct master_module version_writers_module = {
    .state_bytes = sizeof(struct service_version_writers),
    .release = service_versions_free,
};
