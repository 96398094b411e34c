/* service_changes: the state of the export of metadata, and what feeds it. Layer 6. */
#ifndef MASTER_SERVICE_CHANGES_H
#define MASTER_SERVICE_CHANGES_H

#include "master/cluster/servers/servers_module.h"
#include "tell_reader.h"

struct service_tell {
    struct tell_job *spare;  /* for the next server with keys to send; may be NULL */
    struct tell_name *taken; /* room for TELL_BATCH_MAX names; likewise */
    struct service *service;
    struct tell *tell;
    struct tell_reader *reader;
    struct loop_timer timer;
    struct tell_mail mail; /* keys being queued */
    bool has_mail;
    bool job_under_way;
    uint64_t stamp;    /* the last stamp issued */
    uint64_t told;     /* facts sent since the start */
    uint16_t turn;     /* the slot whose turn it is */
    size_t turns_left; /* one for each server, and the last for the pass */
    uint64_t quiet_since_ms;
    uint64_t next_pass_ms;
    bool calling[TELL_SERVERS_MAX];
    bool check[TELL_SERVERS_MAX]; /* just registered: verify which pass it has */
    uint64_t next_ms[TELL_SERVERS_MAX];
    /* the pass */
    struct tell_name cursor;
    struct tell_job *scan; /* the batch being sent; NULL: read the next */
    uint16_t scan_slot;    /* the next slot to send it to, or the end */
    bool scanned;
    bool ending;
    bool has_kept_unknown; /* one has left records in place that this master lacks */
    uint32_t pass_calls;   /* under way */
    uint32_t tick_calls;   /* sent in this tick */
    uint64_t pass_next_ms;
};

static inline bool takes_copies(const struct service_tell *tell, uint16_t slot)
{
    const struct registry_server *server = registry_get(service_registry(tell->service), slot);
    return server->up && !registry_is_first_release(server);
}

/* Each tick: passes changed servers and keys on to the core. */
void service_tell_take_changes(struct service_tell *tell);

#endif
