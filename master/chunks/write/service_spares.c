/*
 * Spares: anonymous files with a first chunk and a lease, made ahead of a run of small files. A
 * CREATE that gets one waits neither for the journal nor for a chunkserver. Decision 69.
 *
 *   CREATE, many in a row --> made --- durable, and granted ---> ready --- CREATE ---> a client's
 *                               `----------- too old, or unfit ----'--> abandoned
 *
 * A spare is an ordinary anonymous file, and only this table knows that no client has it. So a new
 * master serves one that was handed out, and deletes the others after anonymous_ttl_s.
 */
#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "write.h"

#define SPARE_POOLS   8U
#define SPARES_MAX    64U   /* of one pool */
#define SPARE_LIFE_MS 2000U /* bounds the age of a placement */
#define SPARE_RUN_MS  1000U /* a longer pause ends a run of files */

struct spare {
    uint64_t inode;
    uint64_t made_ms;
};

/* What the CREATE requests of one pool have in common. ns_create checks what a directory adds. */
struct spare_kind {
    uint32_t copies, chunk_size_bytes, mode, uid, gid, scope, encrypted;
};

struct spare_pool {
    struct spare_kind kind;
    uint64_t run;    /* requests in a row */
    uint32_t demand; /* requests, halved each second */
    uint64_t used_ms;
    uint32_t first, count; /* of the ring */
    struct spare ring[SPARES_MAX];
};

struct service_spares {
    struct spare_pool pools[SPARE_POOLS];
    uint64_t halved_ms;
};

static struct spare_kind kind_of(const struct ns_create_args *args)
{
    return (
        struct spare_kind){args->goal,  args->chunk_size_bytes, args->mode, args->uid, args->gid,
                           args->scope, args->encrypted};
}

static struct spare_pool *find_pool(struct service_spares *spares, const struct spare_kind *kind)
{
    for (uint32_t i = 0; i < SPARE_POOLS; i++) {
        if (memcmp(&spares->pools[i].kind, kind, sizeof(*kind)) == 0) {
            return &spares->pools[i];
        }
    }
    return NULL;
}

/* NULL: all pools are in use. */
static struct spare_pool *add_pool(struct service_spares *spares, const struct spare_kind *kind)
{
    for (uint32_t i = 0; i < SPARE_POOLS; i++) {
        struct spare_pool *pool = &spares->pools[i];
        if (pool->count == 0 && pool->run == 0) {
            pool->kind = *kind;
            pool->demand = 0;
            return pool;
        }
    }
    return NULL;
}

/* The i-th oldest spare; NULL if it is gone, or if a client has guessed its number and used it. */
static struct inode *spare_at(const struct service *service, const struct spare_pool *pool,
                              uint32_t i)
{
    struct inode *inode = NULL;
    struct inode_attr attr;
    if (ns_inode(service_ns(service), pool->ring[(pool->first + i) % SPARES_MAX].inode, &inode) !=
        GFS_OK) {
        return NULL;
    }
    ns_attr(service_ns(service), inode, &attr);
    return attr.anonymous && attr.length_bytes == 0 && attr.chunk_count == 1 ? inode : NULL;
}

static void pop(struct spare_pool *pool)
{
    assert(pool->count > 0);
    pool->first = (pool->first + 1) % SPARES_MAX;
    pool->count--;
}

/* Without memory the file stays until anonymous_ttl_s. */
static void abandon(struct service *service, struct inode *inode)
{
    enum gfs_err err =
        ns_abandon(service_ns(service), inode, service_wall_ms(), service_changes(service));
    (void)err;
    service_save_as(service, service_changes(service), SAVE_LAZILY, NULL);
}

static void drop_oldest(struct service *service, struct spare_pool *pool)
{
    struct inode *inode = spare_at(service, pool, 0);
    pop(pool);
    if (inode != NULL) {
        abandon(service, inode);
    }
}

static bool oldest_has_expired(const struct service *service, const struct spare_pool *pool)
{
    uint64_t life_ms = MIN(SPARE_LIFE_MS, service_options(service)->lease_ms / 4);
    return loop_now_ms() - pool->ring[pool->first].made_ms >= life_ms;
}

/* A lease is granted only once its chunk, and so the spare, is durable. */
static bool find_lease(const struct service *service, const struct inode *inode,
                       struct lease_grant *ret_grant)
{
    const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, 0);
    return lease_find_granted(service_leases(service), chunk->handle, loop_now_ms(), ret_grant);
}

/* Whether the oldest spare is ready, or will be, and is placed as well as a new chunk would be. */
static bool oldest_is_fit(const struct service *service, const struct spare_pool *pool)
{
    const struct inode *inode = spare_at(service, pool, 0);
    struct lease_grant grant;
    if (inode == NULL || oldest_has_expired(service, pool)) {
        return false;
    }
    const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, 0);
    if (!find_lease(service, inode, &grant)) {
        return lease_is_moving(service_leases(service), chunk->handle);
    }
    for (uint8_t i = 0; i < grant.count; i++) {
        const struct registry_server *server =
            registry_get(service_registry(service), grant.members[i]);
        if (!registry_takes_chunks(server) || server->slow || server->doubts > 0) {
            return false;
        }
    }
    return grant.count >= MIN(chunk_copies(chunk), service_registry(service)->up_count);
}

static bool make_one(struct service *service, struct spare_pool *pool, const struct ns_resolved *at,
                     const struct ns_create_args *args)
{
    struct inode *inode = NULL;
    struct fresh *fresh = NULL;
    bool created = false;
    if (ns_create(service_ns(service), at, args, service_wall_ms(), service_changes(service),
                  &inode, &created) != GFS_OK) {
        return false;
    }
    ns_anonymous_touch(service_ns(service), inode, ns_uptime_ms(service_ns(service)));
    if (service_fresh_prepare(service, NULL, inode, 0, NULL, 0, &fresh) != GFS_OK) {
        abandon(service, inode);
        pool->run = 0;
        return false;
    }
    assert(pool->count < SPARES_MAX);
    pool->ring[(pool->first + pool->count++) % SPARES_MAX] =
        (struct spare){inode_id(inode), loop_now_ms()};
    service_fresh_begin_lazily(service, fresh);
    return true;
}

void service_spares_restock(struct service *service, const struct ns_resolved *at,
                            const struct ns_create_args *args)
{
    assert(args->anonymous && args->spare == NULL && changes_empty(service_changes(service)));
    uint64_t after = service_options(service)->spares_after;
    const struct spare_kind kind = kind_of(args);
    struct spare_pool *pool = find_pool(module_spares(service), &kind);
    pool = pool != NULL ? pool : add_pool(module_spares(service), &kind);
    if (pool == NULL) {
        return;
    }
    pool->run++;
    pool->demand++;
    pool->used_ms = loop_now_ms();
    while (pool->count > 0 && !oldest_is_fit(service, pool)) {
        drop_oldest(service, pool);
    }
    /* Many at once: they share a commit, and the grants for one server share a system call. */
    uint32_t wanted = MIN(SPARES_MAX, 2 + pool->demand / 4);
    bool makes = after > 0 && pool->run >= after && pool->count <= wanted / 2;
    while (makes && pool->count < wanted) {
        makes = make_one(service, pool, at, args);
    }
}

struct inode *service_spare_find(struct service *service, const struct ns_create_args *args,
                                 struct lease_grant *ret_grant)
{
    const struct spare_kind kind = kind_of(args);
    const struct spare_pool *pool = find_pool(module_spares(service), &kind);
    struct inode *inode = pool != NULL && pool->count > 0 ? spare_at(service, pool, 0) : NULL;
    return inode != NULL && find_lease(service, inode, ret_grant) ? inode : NULL;
}

void service_spare_offered(struct service *service, const struct ns_create_args *args, bool taken)
{
    const struct spare_kind kind = kind_of(args);
    struct spare_pool *pool = find_pool(module_spares(service), &kind);
    assert(pool != NULL && spare_at(service, pool, 0) == args->spare);
    if (taken) {
        pop(pool);
    } else {
        pool->run = 0; /* its directory has other policies */
    }
}

uint64_t service_spare_count(const struct service *service)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < SPARE_POOLS; i++) {
        const struct spare_pool *pool = &module_spares(service)->pools[i];
        for (uint32_t k = 0; k < pool->count; k++) {
            count += spare_at(service, pool, k) != NULL;
        }
    }
    return count;
}

/* Drops old spares; all of them when the service stops. */
static void service_spares_tick(struct service *service)
{
    struct service_spares *spares = module_spares(service);
    if (journal_full(service_journal(service))) {
        return;
    }
    uint64_t now_ms = loop_now_ms();
    bool halves = now_ms - spares->halved_ms >= 1000;
    spares->halved_ms = halves ? now_ms : spares->halved_ms;
    for (uint32_t i = 0; i < SPARE_POOLS; i++) {
        struct spare_pool *pool = &spares->pools[i];
        pool->demand >>= halves;
        pool->run = now_ms - pool->used_ms < SPARE_RUN_MS ? pool->run : 0;
        while (pool->count > 0 &&
               (service_is_stopping(service) || oldest_has_expired(service, pool))) {
            drop_oldest(service, pool);
        }
    }
}

static void stop(struct service *service)
{
    if (service_may_flush(service)) {
        service_spares_tick(service);
    }
}

const struct master_module spares_module = {
    .state_bytes = sizeof(struct service_spares),
    .maintain = service_spares_tick,
    .stop = stop,
};
