/*
 * placement_module: policies and the servers that can meet them, the keepers of a chunk, and a
 * server's status. Public header of master/chunks/placement. Layer 6.
 */
#ifndef MASTER_CHUNKS_PLACEMENT_MODULE_H
#define MASTER_CHUNKS_PLACEMENT_MODULE_H

#include "master/core/service/core.h"
#include "placing.h"
#include "service_keepers.h"

/* ---- service_state.c ---- */
#define SERVICE_WHY_BYTES 200u
void service_fill_server(struct op *op, const struct registry_server *server,
                         Gfs__ServerInfo *info);
/* What blocks the counted copies, in op memory. NULL: nothing does, or memory is out. assumed_down:
 * by slot, or NULL. */
Gfs__BlockedCopies *service_blocked_copies(struct op *op, const struct shortage_count *count,
                                           const bool *assumed_down);
/* Warning lines about insecure daemons, expiring credentials and wrong clocks, in op memory. */
char *service_warnings(struct op *op);
#define SERVICE_BLOCKER_BYTES (SHORTAGE_TEXT_BYTES + 32U)
/* For files with the goal of the root directory, at the replicas that they get now. */
const struct forecast *service_forecast(const struct service *service);
/* Whether a write may soon find no space. No close may then return before its data is stored. */
bool service_is_nearly_full(const struct service *service);
/* Its writable bytes are the forecast's. ret_blocker: why no file with that goal can be
 * written; "": it can. */
struct space service_space(const struct service *service, char ret_blocker[SERVICE_BLOCKER_BYTES]);
/* Adds the space and the status to the reply. */
void service_fill_status(struct op *op, Gfs__StatfsReply *reply);
#define SERVICE_NO_SLOT UINT16_MAX
/* Counts up-to-date replicas on servers that are up, except the one on but_slot. */
uint32_t service_good_replicas(const struct service *service, const struct chunk *chunk,
                               uint16_t but_slot);
/* Notes a replica. If the list is full or memory runs out, a later report supplies it. */
void service_locate(struct service *service, struct chunk *chunk, uint16_t slot,
                    enum chunk_location_state state);
/* The state that clients are shown. */
Gfs__ReplicaState service_replica_state(const struct registry *registry,
                                        const struct chunk_location *location);
/* Names of server states, the most severe first. */
#define SERVICE_STATES 7u
extern const char *const service_states[SERVICE_STATES];
/* The server's index in service_states; the most severe state if several apply. */
unsigned service_state_of(const struct registry_server *server);

/* ---- service_policy_met.c ---- */
#define CONVERT_CLAIMS (1U << 18)
/* The most that any file of a shared chunk must survive, by this census and by the last one. Chunks
 * that share an entry, and a number that wraps, only keep a chunk safer than it need be. */
struct claim {
    uint8_t census;
    bool has_last;
    struct safety current, last;
};

/* The census of chunks/coding fills the claims. */
struct service_claims {
    struct claim claims[CONVERT_CLAIMS];
    uint8_t census_number;
    struct topology *topology; /* use service_topology */
    struct forecast forecast;  /* use service_forecast */
    struct space forecast_space;
    uint64_t forecast_until_ms;
};
/* NULL in a small cluster. */
struct topology *service_topology(const struct service *service);
/* safety_plan, cached in a large cluster. */
struct safety_plan service_plan(const struct service *service, const struct safety_policy *policy);
/* The label of the chunk's owner, and the most racks that any of its files needs. */
struct spread_policy service_spread_policy(const struct service *service,
                                           const struct chunk *chunk);
/* True if the servers that are up, or current usage, cannot meet the value; ret_text says why. */
bool service_policy_unmet(const struct service *service, const struct inode *dir,
                          enum policy_key key, uint64_t value, char *ret_text, size_t text_bytes);
bool service_label_unmet(const struct service *service, const char *word, uint64_t goal,
                         char *ret_text, size_t text_bytes);
/* Also true if the code is less safe than the other policies ask. `none` and `auto` are always met.
 */
bool service_code_unmet(const struct service *service, const struct safety_policy *policy,
                        char *ret_text, size_t text_bytes);
/* True if a policy set on this very directory cannot be met now; ret_text says why. */
bool service_policy_fault(const struct service *service, const struct inode *dir,
                          enum policy_key key, char *ret_text, size_t text_bytes);
/* The inode's path, in the op's memory. */
ProtobufCBinaryData service_policy_path(struct op *op, const struct inode *inode);
/* LABEL_ENCRYPTED for an encrypted chunk, else ns_label of its file. 0 if the file is not known, as
 * can happen to a chunk shared with a snapshot. */
uint64_t service_chunk_label(const struct namespace *ns, const struct chunk *chunk);
/* That label's name; "": none. */
const char *service_chunk_label_word(const struct namespace *ns, const struct chunk *chunk);
/* For a directory, these three are about its new files. */
struct safety_policy service_safety_policy(const struct service *service,
                                           const struct inode *inode);
struct safety_plan service_safety_plan(const struct service *service, const struct inode *inode);
/* The plan's `copies`. */
uint32_t service_copies(const struct service *service, const struct inode *inode);
/* Gives a chunk of the file at least that goal. The change is left in service_changes. */
void service_raise_goal(struct service *service, const struct inode *file, struct chunk *chunk);

#endif
