/* service_changes: the state of the export's shell, what feeds it, and its checkpoints. Layer 6. */
#ifndef MASTER_SERVICE_CHANGES_H
#define MASTER_SERVICE_CHANGES_H

#include "export_checkpoint.h"
#include "export_reader.h"
#include "master/cluster/servers/servers_module.h"

struct service_tell {
    struct service *service;
    struct export *export;
    struct export_reader *reader;
    struct loop_timer timer;
    bool job_under_way;
    uint64_t stamp; /* the last stamp issued */
    uint64_t told;  /* copies sent since the start */

    /* the log */
    struct export_entries entries; /* being noted; `last` ends the stage */
    bool is_in_stage;
    uint64_t first_head; /* when this master started */
    struct export_checkpoint checkpoint;
    uint64_t checkpoint_ms; /* the earliest time for the next */

    /* the servers */
    uint64_t look_ms; /* the next look at the registry */
    uint64_t quiet_since_ms;
    uint64_t behind_until;       /* a server that lacks this position may have deleted records */
    uint16_t turn;               /* the slot whose turn it is */
    size_t turns_left;           /* one for each server, and the last for the pass */
    bool up[EXPORT_SERVERS_MAX]; /* takes_copies, as of the last tick */
    bool is_full[EXPORT_SERVERS_MAX]; /* and other servers have its share */
    bool calling[EXPORT_SERVERS_MAX];
    bool check[EXPORT_SERVERS_MAX]; /* just registered: verify what it has */
    uint64_t next_ms[EXPORT_SERVERS_MAX];

    /* the pass */
    uint64_t next_pass_ms;
    uint64_t pass_sequence;  /* in the journal, of the checkpoint that began it */
    struct export_job *scan; /* the batch being sent; NULL: read the next */
    size_t scan_group;       /* the next to send, or the next slot to end the pass on */
    bool scanned;
    uint32_t pass_calls; /* under way */
    uint32_t tick_calls; /* sent in this tick */
    uint64_t pass_next_ms;
};

static inline bool takes_copies(const struct service_tell *tell, uint16_t slot)
{
    const struct registry_server *server = registry_get(service_registry(tell->service), slot);
    return server->up && !registry_is_first_release(server) && !tell->is_full[slot];
}

static inline bool has_unnoted_entries(const struct service_tell *tell)
{
    return tell->entries.at < tell->entries.len_bytes;
}

/* Between TELLs to one server, to batch frequent changes. */
uint64_t service_tell_gap_ms(const struct service_tell *tell);
/* Continues from the checkpoint, if it is valid. Blocks. */
enum gfs_err service_tell_resume(struct service_tell *tell) GFS_MUST_CHECK;
/* False: the journal has no room. */
bool service_tell_save_checkpoint(struct service_tell *tell);
/* Passes a slice of the entries on to the core. */
void service_tell_note(struct service_tell *tell);
/* Each tick: passes changed servers and keys on to the core. */
void service_tell_take_changes(struct service_tell *tell);
/* Call before a pass removes tombstones. Marks the servers that may lack some, and would bring
 * deleted records back in a rebuild. */
void service_tell_mark_behind(struct service_tell *tell);

struct chunkmap;
/* True: the record is deleted, but its copy is to stay until the chunk is collected. If an overlay
 * has replaced the chunk, a rebuild needs it while the copies of the file or the overlay are late.
 */
bool tell_outlives_record(const struct chunkmap *map, const uint8_t *key, size_t key_bytes);

#endif
