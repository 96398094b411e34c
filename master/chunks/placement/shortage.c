#include "shortage.h"

#include <stdio.h>
#include <string.h>

/* Why a server takes no replicas. The first that applies counts. */
enum obstacle {
    CREDENTIAL,
    DOWN,
    FAILING,
    DRAINING,
    MAINTENANCE,
    UNENCRYPTED,
    FULL,
    UNRESPONSIVE,
    USABLE
};

static const struct {
    const char *state;
    const char *remedy;
} OBSTACLES[USABLE] = {
    [CREDENTIAL] = {"with an invalid credential", "see gfsctl servers"},
    [DOWN] = {"down", "restart or replace those that are down"},
    [FAILING] = {"failing", "replace the failing disks"},
    [DRAINING] = {"draining", "add a chunkserver"},
    [MAINTENANCE] = {"in maintenance", "end the maintenance"},
    [UNENCRYPTED] = {"not encrypted", "add a chunkserver with --data-key"},
    [FULL] = {"full", "free space or add a chunkserver"},
    [UNRESPONSIVE] = {"not answering", "check their load and the network"},
};

struct census {
    uint32_t servers[USABLE + 1];
    char states[80];    /* " (1 down, 2 full)", or empty */
    const char *remedy; /* for the most common obstacle */
};

static enum obstacle obstacle_of(const struct registry_server *server, uint64_t label)
{
    if (!server->up) {
        return server->credential_fault[0] != '\0' ? CREDENTIAL : DOWN;
    }
    if (registry_is_failing(server)) {
        return FAILING;
    }
    if (server->duty != REGISTRY_IN_SERVICE) {
        return server->duty == REGISTRY_DRAINING ? DRAINING : MAINTENANCE;
    }
    if (!registry_may_hold(server, label)) {
        return UNENCRYPTED;
    }
    if (server->load.read_only) {
        return FULL;
    }
    return server->doubts > 0 ? UNRESPONSIVE : USABLE;
}

static void count_servers(const struct registry *registry, uint64_t label, const bool *assumed_down,
                          struct census *ret_census)
{
    *ret_census = (struct census){.remedy = "add a chunkserver"};
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        bool down = assumed_down != NULL && assumed_down[i];
        ret_census->servers[down ? DOWN : obstacle_of(server, label)] += !server->forgotten;
    }
}

/* Names the three most common obstacles, so that the remedy still fits in the line. */
static void describe_census(struct census *census)
{
    uint32_t left[USABLE];
    memcpy(left, census->servers, sizeof(left));
    for (uint32_t named = 0; named < 3; named++) {
        size_t most = 0;
        for (size_t i = 1; i < USABLE; i++) {
            most = left[i] > left[most] ? i : most;
        }
        if (left[most] == 0) {
            return;
        }
        size_t used = named > 0 ? strlen(census->states) - 1 : 0; /* up to the parenthesis */
        snprintf(census->states + used, sizeof(census->states) - used, "%s%u %s)",
                 named > 0 ? ", " : " (", left[most], OBSTACLES[most].state);
        census->remedy = named > 0 ? census->remedy : OBSTACLES[most].remedy;
        left[most] = 0;
    }
}

uint64_t shortage_blocked_chunks(const struct shortage_count *count)
{
    uint64_t chunks = 0;
    for (size_t i = SHORTAGE_NONE + 1; i < SHORTAGE_KINDS; i++) {
        chunks += count->chunks[i];
    }
    return chunks;
}

enum shortage shortage_worst(const struct shortage_count *count)
{
    enum shortage worst = SHORTAGE_NONE;
    uint64_t most = 0;
    for (size_t i = SHORTAGE_NONE + 1; i < SHORTAGE_KINDS; i++) {
        if (count->chunks[i] > most) {
            most = count->chunks[i];
            worst = (enum shortage)i;
        }
    }
    return worst;
}

const char *shortage_name(enum shortage shortage)
{
    static const char *const NAMES[SHORTAGE_KINDS] = {
        [SHORTAGE_NONE] = "",
        [SHORTAGE_SERVERS] = "too_few_servers",
        [SHORTAGE_SPACE] = "no_space",
        [SHORTAGE_ENCRYPTION] = "too_few_encrypted_servers",
        [SHORTAGE_PARTS] = "too_few_servers",
        [SHORTAGE_SPREAD] = "too_few_servers",
        [SHORTAGE_REBUILD] = "too_few_servers",
        [SHORTAGE_SOURCE] = "no_good_replica",
    };
    return NAMES[shortage];
}

static void describe_too_few(const struct registry *registry, const bool *assumed_down,
                             bool for_parts, char ret_text[SHORTAGE_TEXT_BYTES])
{
    struct census census;
    count_servers(registry, 0, assumed_down, &census);
    /* Repair does not avoid a server that a client has seen fail. */
    uint32_t usable = census.servers[USABLE] + census.servers[UNRESPONSIVE];
    census.servers[UNRESPONSIVE] = 0;
    describe_census(&census);
    snprintf(ret_text, SHORTAGE_TEXT_BYTES, "too few %s: %u usable%s; %s%s",
             for_parts ? "machines or chunkservers for the code" : "chunkservers for the goal",
             usable, census.states, assumed_down != NULL ? "add a chunkserver" : census.remedy,
             for_parts ? ", or recode and purge trash" : ", or lower the goal");
    static const char note[] = " (trash and snapshots keep theirs)";
    size_t len = strlen(ret_text);
    if (!for_parts && census.servers[DRAINING] > 0 && len + sizeof(note) <= SHORTAGE_TEXT_BYTES) {
        memcpy(ret_text + len, note, sizeof(note));
    }
}

void shortage_describe(enum shortage shortage, const struct registry *registry,
                       const bool *assumed_down, char ret_text[SHORTAGE_TEXT_BYTES])
{
    switch (shortage) {
    case SHORTAGE_NONE:
        ret_text[0] = '\0';
        break;
    case SHORTAGE_SERVERS:
    case SHORTAGE_PARTS:
        describe_too_few(registry, assumed_down, shortage == SHORTAGE_PARTS, ret_text);
        break;
    case SHORTAGE_SPREAD:
        snprintf(ret_text, SHORTAGE_TEXT_BYTES,
                 "the other machines or racks are full, down or in maintenance; restore, forget or "
                 "drain their chunkservers, or add one");
        break;
    case SHORTAGE_REBUILD:
        snprintf(ret_text, SHORTAGE_TEXT_BYTES,
                 "other parts are missing, and must return or be rebuilt first; see gfsctl repair");
        break;
    case SHORTAGE_SOURCE:
        snprintf(ret_text, SHORTAGE_TEXT_BYTES,
                 "no good replica is left; find the files with gfsctl fsck, copy them with gfsctl "
                 "salvage, and remove them with gfsctl rm --now");
        break;
    case SHORTAGE_SPACE:
        snprintf(ret_text, SHORTAGE_TEXT_BYTES,
                 "too little free space on the other chunkservers; add a chunkserver, or remove "
                 "files and purge the trash");
        break;
    case SHORTAGE_ENCRYPTION:
        snprintf(ret_text, SHORTAGE_TEXT_BYTES,
                 "too few chunkservers have the label \"" LABEL_ENCRYPTED_WORD
                 "\"; add one with --data-key, or lower the goal");
        break;
    }
}

void shortage_describe_placement(const struct registry *registry, const struct placement_want *want,
                                 char ret_text[SHORTAGE_TEXT_BYTES])
{
    struct census census;
    count_servers(registry, want->label, NULL, &census);
    describe_census(&census);
    uint32_t usable = census.servers[USABLE];
    if (registry_known_count(registry) == 0) {
        snprintf(ret_text, SHORTAGE_TEXT_BYTES, "none has registered; start a gfs-chunkserver");
    } else if (usable >= want->least) {
        snprintf(ret_text, SHORTAGE_TEXT_BYTES, "waiting for more chunkservers: %u usable%s",
                 usable, census.states);
    } else if (usable == 0) {
        snprintf(ret_text, SHORTAGE_TEXT_BYTES, "none is usable%s; %s", census.states,
                 census.remedy);
    } else {
        snprintf(ret_text, SHORTAGE_TEXT_BYTES,
                 "min_replicas requires %u, and %u %s usable%s; %s, or write with --goal %u",
                 want->least, usable, usable == 1 ? "is" : "are", census.states, census.remedy,
                 usable);
    }
}
