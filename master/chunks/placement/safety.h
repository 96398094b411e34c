/*
 * safety: how many failures a file must survive, and a layout that does. Layer 5, pure.
 *
 * This is the only place that combines the policies goal, code, racks and label with the cluster's
 * machines and racks. docs/reference/safety.md has the rules.
 *
 * Servers that are down count until they are forgotten, so an outage changes no plan. Those that
 * are being drained do not count.
 */
#ifndef MASTER_SAFETY_H
#define MASTER_SAFETY_H

#include "common/coding/coding.h"
#include "master/cluster/servers/servers.h"
#include "spread.h"

#define SAFETY_TEXT_BYTES 64U

/* Numbers of failures at once, of each kind alone. */
struct safety {
    uint8_t servers, machines, racks;
};

bool safety_meets(struct safety has, struct safety wanted);
struct safety safety_least(struct safety one, struct safety other);
struct safety safety_most(struct safety one, struct safety other);
/* Of replicas or parts on these servers, of which `spare` may be lost. */
struct safety safety_of(const struct spread *servers, uint32_t spare);
/* "2 chunkservers, 2 machines or 1 rack". Returns ret_text. */
const char *safety_format(struct safety safety, char ret_text[SAFETY_TEXT_BYTES]);

struct safety_policy {
    uint64_t label;
    uint32_t code;        /* a value of the policy `code` */
    uint32_t goal;        /* the file's */
    uint32_t nearer_goal; /* set below the directory that sets the code; 0: none */
    uint32_t racks;       /* 0: not set */
};

/* Why the policy's code is not used. */
enum safety_refusal {
    SAFETY_ACCEPTED,
    SAFETY_BELOW_GOAL,
    SAFETY_BELOW_RACKS,
    SAFETY_FEW_MACHINES, /* for `auto` */
};

struct safety_plan {
    struct safety safety; /* of every chunk */
    uint32_t copies;      /* replicas of an overlay, and of a chunk that is not coded */
    struct code code;     /* zeroed: replicas */
    enum safety_refusal refusal;
    /* As `safety`, but with all the racks that the policy names, though there are fewer. */
    struct safety promised;
};
struct safety_plan safety_plan(const struct registry *registry, const struct safety_policy *policy);
/* What the code survives at best with servers of this label, if it is to survive so many racks.
 * False: they cannot hold it. */
bool safety_of_code(const struct registry *registry, struct code code, uint64_t label,
                    uint32_t racks, struct safety *ret_safety);
/* The servers that would count after a drain, only for the functions here. ret_servers has room for
 * all of the registry's. */
struct registry safety_without(const struct registry *registry,
                               const struct registry_selection *drained,
                               struct registry_server **ret_servers);
/* Whether `rest` lacks a rack of the registry, and has fewer than `racks`. */
bool safety_loses_rack(const struct registry *registry, const struct registry *rest,
                       uint32_t racks);
/* The reason for plan->refusal, with the remedy. */
void safety_describe_refusal(const struct safety_policy *policy, const struct safety_plan *plan,
                             char *ret_text, size_t text_bytes);

/* Keeps the last plan, for a walk over many files in one turn of the loop. Zeroed at first. */
struct safety_cache {
    struct safety_policy policy;
    struct safety_plan plan;
};
const struct safety_plan *safety_plan_cached(struct safety_cache *cache,
                                             const struct registry *registry,
                                             const struct safety_policy *policy);

#endif
