/* control_inner: what control_part.c puts together. Private to the room. Floor 6. */
#ifndef CHUNKSERVER_CONTROL_INNER_H
#define CHUNKSERVER_CONTROL_INNER_H

#include "chunkserver/mutation/mutation.h"
#include "chunkserver/store/store.h"
#include "chunkserver/write/write.h"
#include "control.h"
#include "control.pb-c.h"

/* cs_master.c */
enum gfs_err cs_master_init(struct chunkserver *cs) GFS_MUST_CHECK;
void cs_master_go(struct chunkserver *cs);
void cs_master_release(struct chunkserver *cs);
/* cs_stamp.c: writes the STAMP file on a storage thread, then calls `then`. False: try later. A
 * failed write ends the process. */
bool cs_stamp_begin(struct chunkserver *cs, void (*then)(struct chunkserver *cs)) GFS_MUST_CHECK;
/* cs_masters.c */
enum gfs_err cs_masters_init(struct chunkserver *cs,
                             void (*leads)(struct chunkserver *cs,
                                           const char *addr)) GFS_MUST_CHECK;
/* True: there is only one master, so the caller may register at once. */
bool cs_masters_go(struct chunkserver *cs);
void cs_masters_release(struct chunkserver *cs);
/* Pings the masters that we are not registered with, now and periodically. */
void cs_masters_look(struct chunkserver *cs);
/* Logs, once until the next registration, that no master belongs to this directory's cluster. */
void cs_masters_all_foreign(struct chunkserver *cs);
/* A call to the master at addr ended in err. */
void cs_masters_failed(struct chunkserver *cs, const char *addr, const struct rpc_answer *answer,
                       enum gfs_err err);
/* cs_names.c */
enum gfs_err cs_names_init(struct chunkserver *cs) GFS_MUST_CHECK;
void cs_names_go(struct chunkserver *cs);
void cs_names_release(struct chunkserver *cs);
/* Resolves the masters' names again: an unreachable one may have moved. Calls `changed` if the list
 * changed; was_one: it had a single entry before. */
void cs_names_look_up(struct chunkserver *cs,
                      void (*changed)(struct chunkserver *cs, bool was_one));
/* cs_words.c: fills messages for any master. They must be initialized (gfs__..._init), and are
 * valid only as long as the data they point to. */
void cs_register_fill(struct chunkserver *cs, uint64_t key_ids[TOKEN_RING_KEYS],
                      Gfs__RegisterRequest *msg);
/* Identifies the data directory's file system on this machine; 0: not known. Blocks. */
uint64_t cs_data_device(const struct chunkserver *cs);
struct cs_changes {
    uint64_t marked[CS_HEARTBEAT_CHANGES_MAX];
    uint64_t gone[CS_HEARTBEAT_CHANGES_MAX];
    Gfs__ChunkState states[CS_HEARTBEAT_CHANGES_MAX];
    Gfs__ChunkState *changed[CS_HEARTBEAT_CHANGES_MAX];
    uint64_t key_ids[TOKEN_RING_KEYS];
};
/* Fills in the changed chunks, taken from the delta, and the server's disk usage. */
void cs_heartbeat_fill(struct chunkserver *cs, struct delta *delta, struct cs_changes *changes,
                       Gfs__HeartbeatRequest *msg);
struct cs_report {
    Gfs__ChunkReportRequest msg;
    Gfs__ChunkState *states;
    Gfs__ChunkState **pointers;
};
/* turn: from the master's reply, here and below; may be NULL. */
void cs_report_begin(struct cs_report_cursor *cursor, const Gfs__ReportTurn *turn);
/* The master has the part that was under way. */
void cs_report_advance(const struct chunkserver *cs, struct cs_report_cursor *cursor,
                       const Gfs__ReportTurn *turn);
/* The next part of the chunk report. False: no memory. */
bool cs_report_init(struct chunkserver *cs, struct cs_report_cursor *cursor,
                    struct cs_report *ret_report);
void cs_report_release(struct cs_report *report);
/* cs_keys.c: stores the token keys that any known master sent. */
void cs_keys_take(struct chunkserver *cs, Gfs__TokenKey *const *keys, size_t count);
/* The address that masters encrypt token keys to. Empty without a credential. */
ProtobufCBinaryData cs_keys_box(const struct chunkserver *cs);
/* cs_shadow.c */
enum gfs_err cs_shadow_init(struct chunkserver *cs) GFS_MUST_CHECK;
void cs_shadow_go(struct chunkserver *cs);
void cs_shadow_release(struct chunkserver *cs);
void cs_shadow_drop(struct chunkserver *cs);
/* cs_throttle.c */
void cs_throttle_tick(struct chunkserver *cs);
/* For a heartbeat to the leader: HeartbeatRequest.repair_rate. */
uint64_t cs_throttle_report(struct chunkserver *cs);
void cs_throttle_take(struct chunkserver *cs, const Gfs__HeartbeatReply *reply);
/* grant.c */
void grant_serve(struct chunkserver *cs, struct rpc_request *take_request);
/* orders.c */
void set_version_serve(struct chunkserver *cs, struct rpc_request *take_request);
void delete_chunks_serve(struct chunkserver *cs, struct rpc_request *take_request);
/* A lease counted from from_ms, less the margin for clocks and messages on their way. */
uint64_t cs_lease_expiry_ms(uint64_t from_ms, uint32_t lease_ms, uint32_t margin_ms);

#endif
