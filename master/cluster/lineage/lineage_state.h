/* lineage_state: the fields behind service_lineage.h. Floor 6. */
#ifndef MASTER_SERVICE_LINEAGE_STATE_H
#define MASTER_SERVICE_LINEAGE_STATE_H

#include "master/cluster/servers/servers.h"
#include "master/core/journal/journal.h"

struct service;

/* The state "outdated" is service_is_outdated. */
struct service_lineage {
    struct service *service;
    uint32_t first_epoch; /* versions of earlier epochs came from a previous master */
    bool confirmed;
    uint64_t since_ms;    /* when the current run began */
    bool told_wait;       /* servers are missing for longer than a start takes */
    bool exports;         /* see service_may_export */
    bool partial;         /* it exports although servers are missing */
    bool deferred;        /* replicas are to be judged again after the confirmation */
    bool confirming;      /* asks the other masters whether it still leads */
    bool forked;          /* see LINEAGE_FORKED */
    bool accepting;       /* waits for the next epoch, then for the journal */
    bool committing;      /* waits for the journal */
    uint32_t seen_epoch;  /* the highest of the other history */
    uint64_t seen_handle; /* likewise */
    struct journal_wait wait;
    char witness[REGISTRY_ADDR_MAX_BYTES];   /* the first chunkserver with proof */
    char asked_for[REGISTRY_ADDR_MAX_BYTES]; /* the one whose mark began `confirming` */
    /* By handle: the versions that chunks had before a fork's version replaced them. */
    struct own_version *own_versions;
    /* By slot: the server has followed another history during this process. */
    bool diverged[REGISTRY_SERVERS_MAX];
};

#endif
