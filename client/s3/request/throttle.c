#include "throttle.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "client/lib/session/session.h"
#include "common/auth/auth.h"

#define QUEUE_MAX_MS 20000U /* well below the time after which clients give up and retry */

struct throttle {
    struct tenant tenants[TENANT_KINDS]; /* by kind; an empty name: the request has none */
    uint64_t block_bytes;
    bool is_listed; /* in gateway->limited */
    struct throttle *prev, *next;
};

void throttle_init(struct gateway *gateway)
{
    pthread_mutex_init(&gateway->limited_lock, NULL);
    meter_exempt_calls(gateway->fs->meter);
}

/* Lock held. */
static bool has_thread_for(const struct gateway *gateway, const struct tenant *tenant)
{
    uint64_t all = 0, own = 0;
    for (const struct throttle *each = gateway->limited; each != NULL; each = each->next) {
        all++;
        own += strcmp(each->tenants[tenant->kind].name, tenant->name) == 0;
    }
    /* Other limited tenants cannot shut one out. */
    return own == 0 || (own < gateway->options.conn_max / 4 && all < gateway->options.conn_max / 2);
}

/* False: the queue of a limited tenant is full. A request that `is_running` enters anyway. */
static bool enter(struct gateway *gateway, struct throttle *self, bool is_running)
{
    bool is_limited = false, has_room = true;
    pthread_mutex_lock(&gateway->limited_lock);
    for (size_t kind = 0; kind < GFS_TENANT_BUCKET; kind++) {
        struct rate_queue queues[RATE_UNITS];
        if (!meter_limits(gateway->fs->meter, &self->tenants[kind], queues)) {
            continue;
        }
        is_limited = true;
        has_room &= has_thread_for(gateway, &self->tenants[kind]);
        for (size_t unit = 0; unit < RATE_UNITS; unit++) {
            has_room &= rate_queue_wait_ms(&queues[unit], UINT64_MAX, loop_now_ms()) < QUEUE_MAX_MS;
        }
        if (queues[RATE_BYTES].per_s != 0) {
            self->block_bytes = MIN(self->block_bytes, rate_slice(queues[RATE_BYTES].per_s));
        }
    }
    if (is_limited && (has_room || is_running)) {
        DL_APPEND(gateway->limited, self);
        self->is_listed = true;
    }
    pthread_mutex_unlock(&gateway->limited_lock);
    return has_room;
}

/* The key comes first, so that its backlog does not queue before the user's other keys. */
static enum s3_err pay(struct request *request, enum tenant_counter counter, uint64_t amount)
{
    static const enum gfs_tenant_kind KINDS[] = {GFS_TENANT_KEY, GFS_TENANT_USER};
    struct meter *meter = request->gateway->fs->meter;
    for (size_t i = 0; i < sizeof(KINDS) / sizeof(KINDS[0]); i++) {
        const struct tenant *tenant = &request->throttle->tenants[KINDS[i]];
        if (tenant->name[0] == '\0') {
            continue;
        }
        const struct meter_ticket ticket = meter_add(meter, tenant, counter, amount);
        if (ticket.position != 0 && !request->throttle->is_listed) {
            enter(request->gateway, request->throttle, true); /* the limit is newer than it */
        }
        uint32_t pause_ms;
        while ((pause_ms = meter_pause_ms(meter, tenant, ticket)) > 0) {
            if (request->gateway->is_stopping) {
                return S3_ERR_SLOW_DOWN;
            }
            call_sleep_ms(pause_ms);
        }
    }
    return S3_OK;
}

/* Only a bucket that exists is counted, since anybody can make up names. */
static void count_for_bucket(struct request *request, enum tenant_counter counter, uint64_t amount)
{
    struct tenant *bucket = &request->throttle->tenants[GFS_TENANT_BUCKET];
    if (request->bucket != NULL && bucket->name[0] != '\0') {
        meter_add(request->gateway->fs->meter, bucket, counter, amount);
    }
}

static void set_tenant(struct throttle *self, enum gfs_tenant_kind kind, const char *name)
{
    if (name == NULL || !tenant_init(&self->tenants[kind], kind, name)) {
        self->tenants[kind].name[0] = '\0';
    }
}

enum s3_err throttle_admit(struct request *request)
{
    const struct principal *who = &request->principal;
    const char *root = request->gateway->options.root;
    struct throttle *self = request_alloc(request, sizeof(*self));
    assert(request->throttle == NULL);
    self->block_bytes = UINT64_MAX;
    tenant_init_user(&self->tenants[GFS_TENANT_USER],
                     who->key != NULL ? who->caller.uid : AUTH_ID_NOBODY);
    set_tenant(self, GFS_TENANT_KEY, who->access_key);
    if (request->bucket_name != NULL) {
        const char *slash = root[strlen(root) - 1] == '/' ? "" : "/";
        set_tenant(self, GFS_TENANT_BUCKET,
                   request_printf(request, "%s%s%s", root, slash, request->bucket_name));
    }
    if (!enter(request->gateway, self, false)) {
        request->ends_connection = true;
        response_header(request, "Retry-After", "1");
        return request_fail(request, S3_ERR_SLOW_DOWN,
                            "Too many requests are waiting for the rate limit of this access key "
                            "or its user.");
    }
    request->throttle = self;
    return pay(request, TENANT_REQUESTS, 1);
}

enum s3_err throttle_bytes(struct request *request, enum tenant_counter counter, size_t len_bytes)
{
    if (request->throttle == NULL) {
        return S3_OK;
    }
    count_for_bucket(request, counter, len_bytes);
    return pay(request, counter, len_bytes);
}

size_t throttle_block_bytes(const struct request *request, size_t max_bytes)
{
    return request->throttle != NULL ? MIN(max_bytes, request->throttle->block_bytes) : max_bytes;
}

void throttle_end(struct request *request)
{
    struct gateway *gateway = request->gateway;
    if (request->throttle == NULL) {
        return;
    }
    count_for_bucket(request, TENANT_REQUESTS, 1);
    if (request->throttle->is_listed) {
        pthread_mutex_lock(&gateway->limited_lock);
        DL_DELETE(gateway->limited, request->throttle);
        pthread_mutex_unlock(&gateway->limited_lock);
    }
    request->throttle = NULL;
}
