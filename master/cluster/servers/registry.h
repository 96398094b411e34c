/*
 * registry: the chunkservers the master knows. Floor 5, pure: time is an argument.
 *
 * A server is its UUID; its address is only how to reach it now. A slot, once given, stays with
 * its UUID until the master stops, so that a replica can name its server by a 16-bit number.
 *
 *   absent --register--> UP --connection closed, or silent too long--> DOWN --register--> UP
 *
 * Beside that, what an operator wants of it (its duty), whether it is up or not.
 */
#ifndef MASTER_REGISTRY_H
#define MASTER_REGISTRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uthash.h>

#include "common/base/base.h"
#include "drain.h"
#include "gfs_err.h"
#include "gfs_limits.h"

#define REGISTRY_SERVERS_MAX       16384u
#define REGISTRY_FORGOTTEN_MAX     256u /* records kept; those of later ones are deleted */
#define REGISTRY_DOUBTS            2u
#define REGISTRY_ADDR_MAX_BYTES    64u
#define REGISTRY_HOST_MAX_BYTES    65u
#define REGISTRY_DIR_BYTES         128U
#define REGISTRY_RACK_MAX_BYTES    64u
#define REGISTRY_VERSION_MAX_BYTES 32u
#define REGISTRY_FAILING_MAX_BYTES 96u
#define REGISTRY_FAULT_MAX_BYTES   200u
#define REGISTRY_VIEWS_MAX         8u
#define REGISTRY_VIEW_MS           10000u /* how long one counts */

struct registry_load {
    uint64_t capacity_bytes;
    uint64_t used_bytes;
    uint64_t free_min_bytes; /* of its free space, so much takes no data */
    uint64_t device;         /* names its file system within its machine; 0: not told */
    uint64_t chunk_count;
    uint32_t requests; /* in flight */
    bool read_only;
    bool hangs;                         /* its disk */
    uint32_t read_us, commit_us;        /* what they took lately, on average; 0: there were none */
    uint64_t repair_rate;               /* HeartbeatRequest.repair_rate */
    bool counts;                        /* the next two are known */
    uint64_t read_bytes, written_bytes; /* since the server started */
    bool is_open;                       /* to peers without a credential */
    int64_t credential_until_s;         /* since the epoch; 0: it has none */
    bool credential_renews;
    /* Its wall clock minus our monotonic one, which no step of our wall clock changes. 0: not told.
     */
    int64_t clock_offset_ms;
    int32_t clock_ahead_h;                    /* of ours, rounded; 0: within an hour, or not told */
    bool clock_was_told;                      /* in the log */
    char failing[REGISTRY_FAILING_MAX_BYTES]; /* why its disk is no good; empty: it is good */
};

/* How long it takes to answer, as another chunkserver sees it. */
struct registry_view {
    uint64_t at_ms; /* 0: none */
    uint32_t answer_ms;
    uint16_t by;
};

/* The newest point of the mark (lineage.h) with which a server last registered. */
struct registry_mark {
    bool is_known;
    bool has_later_term;    /* than the master's */
    uint64_t run, position; /* both 0: it has none */
};

enum registry_duty {
    REGISTRY_IN_SERVICE,
    REGISTRY_DRAINING,    /* its replicas are to go elsewhere: they do not count for a goal */
    REGISTRY_MAINTENANCE, /* it will be away for a while: its replicas are waited for */
};

struct registry_server {
    uint16_t slot;
    uint16_t rack_id;    /* equal for equal rack names */
    uint32_t machine_id; /* equal for equal machine names; never 0 */
    bool up;
    bool forgotten;  /* only its slot is left: nobody is told of it, nobody waits for it */
    bool only_heard; /* seen only while following; no leader has accepted it */
    bool unsaved;    /* its record is to be written */
    bool behind;     /* ServerRecord.behind */
    bool reported;   /* a full report has ended since it registered */
    bool known;      /* one has ended since the master started: its replicas are known, up or not */
    bool met;        /* it registered since the master started: load is its own */
    bool is_reached; /* the master has connected to it since it registered */
    uint8_t probes;  /* until then: 1 from the first attempt on, plus the failures; see slow.h */
    bool slow;       /* for long: kept from new chunks, and from being primary */
    enum registry_duty duty;
    struct drain drain;          /* DRAINING */
    struct drain_count counting; /* likewise: the count under way, */
    bool drain_counting;         /* ...if it began before the count */
    uint64_t drain_open;         /* leases in which it takes part */
    uint64_t leases_to_move;     /* that it has as the primary, and another could have */
    uint64_t missed_deletions;   /* ServerRecord.missed_deletions */
    uint64_t slow_since_ms;      /* slow.c; 0: it is as it was */
    struct registry_view views[REGISTRY_VIEWS_MAX];
    uint64_t maintenance_until_ms; /* MAINTENANCE: by the clock of now_ms */
    uint64_t down_since_ms;        /* when not up; also from before the master's start */
    bool binds_producers;          /* as in its last registration */
    uint32_t newest_format;        /* likewise: of the metadata, in its release */
    bool knows_coding;             /* likewise: it has GFS_FEATURE_CODING */
    bool down_saved;               /* its record says that it is down */
    uint8_t uuid[GFS_UUID_BYTES];
    char id[37];                        /* the same as text */
    char host[REGISTRY_HOST_MAX_BYTES]; /* that its certificate names; "": it has none */
    uint32_t keeper; /* a number for the host, the same at every master; 0: it has none */
    char addr[REGISTRY_ADDR_MAX_BYTES];
    char rack[REGISTRY_RACK_MAX_BYTES];
    char machine[MACHINE_NAME_BYTES]; /* its --host, else the host part of addr */
    uint64_t labels[LABEL_LIST_MAX];  /* common/base/text/label.h */
    uint32_t label_count;
    char label_text[LABEL_LIST_BYTES];
    char data_log[16];
    char dir[REGISTRY_DIR_BYTES]; /* the start of its --data, for people */
    char version[REGISTRY_VERSION_MAX_BYTES];
    struct registry_load load;
    uint64_t heard_ms;
    int64_t credential_until_s; /* as last told, and kept in its record; 0: unknown */
    char credential_fault[REGISTRY_FAULT_MAX_BYTES]; /* why it cannot register; "": none known */
    char rival[REGISTRY_ADDR_MAX_BYTES]; /* where another server with this id was refused */
    uint64_t rival_ms;                   /* last */
    bool displaced;                      /* an empty, unknown server was refused at its address */
    uint64_t impossible_handle; /* one that it reported and cannot have (report.h); 0: none */
    uint32_t impossible_version;
    uint32_t doubts; /* heartbeats it still owes since a client saw it fail */
    uint32_t recent; /* chunks placed on it lately, an eighth less every second; in 1/256 */
    void *link;      /* the shell's: how to reach it; NULL when down */
    struct registry_mark mark;
    uint64_t reported_handle; /* how far its first report has ever come */
    UT_hash_handle by_uuid, by_link, by_addr;
};

struct registry {
    struct registry_server **servers; /* by slot */
    struct registry_server *by_uuid;
    struct registry_server *by_link, *by_addr; /* those that are up */
    size_t count, cap;
    size_t up_count;
    size_t unbound_count; /* of those, without binds_producers */
    size_t forgotten_count;
    uint16_t next_rack_id;
    uint32_t last_machine_id;
    uint64_t dead_after_ms;
    uint64_t first_registered_ms; /* of any server, also with a follower; UINT64_MAX: none has */
};

struct registry_claim {
    const uint8_t *uuid;
    const char *host; /* NULL or "": none */
    const char *addr;
    const char *rack;
    const char *machine;  /* NULL or "": the host part of addr */
    const char *labels;   /* NULL: none */
    const char *data_log; /* NULL: not told */
    const char *dir;      /* likewise */
    const char *version;
    struct registry_load load;
    struct registry_mark mark;
    void *link;
    bool binds_producers; /* RegisterRequest.binds_producers */
    uint32_t newest_format;
    bool knows_coding;
    bool rejoin; /* without it one that was forgotten is refused: FORGOTTEN */
};

void registry_init(struct registry *registry, uint64_t dead_after_ms);
void registry_release(struct registry *registry);
/* The interval of heartbeats: least_ms, or longer in a large cluster. It stays short enough for
 * extending leases and for dead_after_ms. */
uint32_t registry_heartbeat_ms(const struct registry *registry, uint64_t least_ms,
                               uint64_t lease_ms);
/* Every server that is up knows producer ids that are bound to certificates. */
bool registry_all_bind(const struct registry *registry);

/* Makes the server up. DUPLICATE_SERVER while another link of that UUID is alive, unless it is
 * silent or has the same address (then it can only be the same server, started again: *ret_old is
 * its former link, else NULL); the claim's address is its rival then. ADDRESS_HELD: see
 * registry_holder. CREDENTIAL: the id is of another host. TOO_LARGE when there are too many
 * servers. */
enum gfs_err registry_register(struct registry *registry, const struct registry_claim *claim,
                               uint64_t now_ms, struct registry_server **ret_server,
                               void **ret_old) GFS_MUST_CHECK;
/* If the claim is from an empty, unknown server: the server at that address that may have chunks;
 * else NULL. This catches a disk that is not mounted or was replaced. A known server, or one with
 * chunks, may take over another's address. */
struct registry_server *registry_holder(const struct registry *registry,
                                        const struct registry_claim *claim);
bool registry_may_have_chunks(const struct registry_server *server);
/* What is kept of a server over restarts of the master. */
struct registry_record {
    const uint8_t *uuid;
    const char *host; /* NULL or "": none */
    const char *addr;
    const char *rack;
    const char *machine; /* NULL or "": the host part of addr */
    const char *labels;  /* NULL: none */
    const char *dir;     /* likewise */
    enum registry_duty duty;
    uint64_t maintenance_until_ms;
    bool down; /* it was, when the master stopped, */
    uint64_t down_since_ms;
    bool forgotten;
    bool behind;
    bool drained;
    uint64_t missed_deletions;
    int64_t credential_until_s;
};
/* At start: restores a known server, which is down until it registers. It may exist already, with
 * its slot and what it reported while this master followed. TOO_LARGE as above. */
enum gfs_err registry_restore(struct registry *registry, const struct registry_record *record,
                              uint64_t now_ms) GFS_MUST_CHECK;
/* Call when a follower becomes leader, before the records are restored: what it heard from servers
 * may miss chunks placed since. */
void registry_lead(struct registry *registry);
/* Call when a leader becomes a follower. Each server keeps its slot, its names and whether its
 * replicas are known. REQUIRES: none is up. */
void registry_follow(struct registry *registry, uint64_t dead_after_ms);
/* Whether its record must be written. Never for a server that no leader accepted: the record would
 * make the next leader accept it. */
bool registry_is_to_save(const struct registry_server *server);
/* Forgets a server that is down for good. If it does return, it is treated as new. */
void registry_forget(struct registry *registry, struct registry_server *server);
/* Without those that are forgotten. */
size_t registry_known_count(const struct registry *registry);
/* True if a server that is not forgotten has never completed a report. */
bool registry_has_unreported(const struct registry *registry);
/* Counts the machines with a server that is up, and those whose servers are all down. */
void registry_count_machines(const struct registry *registry, uint32_t *ret_up, uint32_t *ret_down);
/* UNKNOWN_SERVER when this link is not the server's own. */
enum gfs_err registry_heartbeat(struct registry *registry, const uint8_t *uuid, const void *link,
                                const struct registry_load *load, uint64_t now_ms,
                                struct registry_server **ret_server) GFS_MUST_CHECK;
/* `by` says how long the server at that address takes to answer. */
void registry_view(struct registry *registry, const struct registry_server *by, const char *addr,
                   uint32_t answer_ms, uint64_t now_ms);
/* The best recent answer time that other servers measured for it; the best, because a distant or
 * slow observer sees everyone as slow. 0: fewer than two observers. */
uint32_t registry_answer_ms(const struct registry_server *server, uint64_t now_ms);
/* The link is gone. Returns the server that is now down, NULL when the link was nobody's. */
struct registry_server *registry_disconnect(struct registry *registry, const void *link,
                                            uint64_t now_ms);
/* Next up server at or after *cursor that has been silent too long; NULL when none is left. */
struct registry_server *registry_next_silent(struct registry *registry, uint64_t now_ms,
                                             size_t *cursor);
/* Call once a second: reduces each server's `recent` by an eighth. */
void registry_decay(struct registry *registry);

/* So many more of its chunks may be unknown for a good reason. */
void registry_miss_deletions(struct registry *registry, uint16_t slot, uint64_t count);

/* A client saw it fail: nothing new is placed on it until it has sent REGISTRY_DOUBTS heartbeats.
 */
void registry_doubt(struct registry *registry, uint16_t slot);

struct registry_server *registry_find(const struct registry *registry, const uint8_t *uuid);
struct registry_server *registry_get(const struct registry *registry, uint16_t slot);
bool registry_is_up(const struct registry *registry, uint16_t slot);
/* It is up and of release ca73e0e, which closes the connection on TELL and CLONE_CHUNK. */
bool registry_is_first_release(const struct registry_server *server);
/* It is down, and has not been for longer than that. */
bool registry_may_come_back(const struct registry_server *server, uint64_t now_ms,
                            uint64_t within_ms);
/* Its disk is no good: it hangs, or the server says that it fails. */
bool registry_is_failing(const struct registry_server *server);
/* Another server under its id was refused, and tries again and again. */
bool registry_has_rival(const struct registry_server *server, uint64_t now_ms);
/* It is up and in service, its disk takes data. It may be slow. */
bool registry_takes_chunks(const struct registry_server *server);
/* Every server has label 0. */
bool registry_has_label(const struct registry_server *server, uint64_t label);
/* Whether a chunk with that label may be there at all. */
bool registry_may_hold(const struct registry_server *server, uint64_t label);

#endif
