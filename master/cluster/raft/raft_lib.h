/*
 * raft_lib: the part of raft_core that depends on the version of libraft. Floor 5.
 *
 *   0.15 (Debian 12)  raft_lib15*.c  libraft owns the log and calls a table of I/O functions
 *   0.22 (Debian 13)  raft_lib22*.c  we own the log; raft_step takes an event and returns the work
 *
 * The files of the other version compile to nothing. tools/libraft.sh refuses any further version.
 * Both write the same log and exchange the same messages. An int result is 0 or a libraft error.
 */
#ifndef MASTER_RAFT_LIB_H
#define MASTER_RAFT_LIB_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "raft_ops.h"

struct raft_core;
struct raft_wire_head;

#ifndef RAFT_VERSION_NUMBER

#define RAFT_LIB       15
#define RAFT_LIB_TRUE  raft_tribool_true
#define RAFT_LIB_FALSE raft_tribool_false
/* libraft's PROGRESS__PROBE, PROGRESS__SNAPSHOT */
#define RAFT_LIB_PROGRESS_PROBE    0
#define RAFT_LIB_PROGRESS_SNAPSHOT 2

/* A send whose callback is deferred until libraft's call has returned. */
struct raft_lib_sent {
    struct raft_lib_sent *next;
    struct raft_io_send *req;
    raft_io_send_cb cb;
};

/* A snapshot that libraft asked for. */
struct raft_lib_get {
    struct raft_lib_get *next;
    struct raft_io_snapshot_get *req;
    raft_io_snapshot_get_cb cb;
};

struct raft_lib {
    struct raft raft;
    struct raft_io rio;
    struct raft_fsm fsm;
    raft_io_tick_cb tick;
    raft_io_recv_cb recv;
    struct raft_lib_sent *sent;
    struct raft_lib_get *gets;
    struct raft_barrier barrier;
    struct raft_apply batch;
    struct raft_change change;
    struct raft_transfer transfer;
    bool members_doubted; /* entries were taken back */
    bool members_gone;    /* libraft's configuration was truncated from the log */
};

/* NULL: this member does not lead, or has no such member. */
struct raft_progress *raft_lib_progress(const struct raft_core *core, uint64_t id);
/* With the disk idle: libraft has taken up every change that the log has. */
bool raft_lib_has_members_of_log(const struct raft_core *core);

#else

#define RAFT_LIB       22
#define RAFT_LIB_TRUE  true
#define RAFT_LIB_FALSE false

#define RAFT_IO_APPEND_ENTRIES        RAFT_APPEND_ENTRIES
#define RAFT_IO_APPEND_ENTRIES_RESULT RAFT_APPEND_ENTRIES_RESULT
#define RAFT_IO_REQUEST_VOTE          RAFT_REQUEST_VOTE
#define RAFT_IO_REQUEST_VOTE_RESULT   RAFT_REQUEST_VOTE_RESULT
#define RAFT_IO_INSTALL_SNAPSHOT      RAFT_INSTALL_SNAPSHOT
#define RAFT_IO_TIMEOUT_NOW           RAFT_TIMEOUT_NOW

/* What a leader's request is waiting for. */
enum raft_lib_wait {
    RAFT_LIB_IDLE,
    RAFT_LIB_CATCH_UP, /* the target is to get the log, and then a vote */
    RAFT_LIB_COMMIT,   /* of the last configuration */
    RAFT_LIB_MATCH,    /* the target is to get the log, and then the leadership */
    RAFT_LIB_ELECTION, /* of the target */
};

struct raft_lib {
    struct raft raft;
    bool broken; /* a step failed half-way */

    struct raft_entry *entries; /* offset + 1 to core->tail, each with raft_malloc's data */
    size_t capacity;
    uint64_t offset;
    uint64_t committed;
    bool cut_wanted;
    bool cutting;

    struct raft_configuration members; /* the last one in the log, committed or not */
    uint64_t members_index;
    uint64_t confirmed_index; /* of the last one that libraft was told is committed */

    uint64_t leader_heard_ms; /* the last append of a current leader */
    uint64_t heartbeat_ms;    /* when the next ones are due */
    /* Members that lack entries which were cut, in this term; 0: a free slot. */
    uint64_t behind[RAFT_NODE_MEMBERS_MAX];

    enum raft_lib_wait wait;
    uint64_t target;
    uint64_t wait_term;
    uint64_t wait_began_ms;
};

/* A follower no longer believes in a leader that it has not heard for two election times. */
bool raft_lib_leader_is_silent(const struct raft_core *core);
void raft_lib_set_behind(struct raft_core *core, uint64_t id, bool is_behind);
/* Returns the result of raft_step, and queues the writes and messages that follow. */
int raft_lib_step(struct raft_core *core, struct raft_event *event);
/* Tells libraft that the last configuration is committed. */
void raft_lib_confirm_members(struct raft_core *core);
/* Starts a cut that raft_lib_cut asked for, if it is possible now. */
void raft_lib_poll_cut(struct raft_core *core);

#endif

/* ---- state --------------------------------------------------------------------------------- */
int raft_lib_state(const struct raft_core *core);
uint64_t raft_lib_term(const struct raft_core *core);
/* Never falls. */
uint64_t raft_lib_committed(const struct raft_core *core);
/* Valid until the next event or request. */
const struct raft_configuration *raft_lib_members(const struct raft_core *core);
/* Is that configuration uncommitted? */
bool raft_lib_is_changing(const struct raft_core *core);
bool raft_lib_is_transferring(const struct raft_core *core);
void raft_lib_leader(struct raft_core *core, raft_id *ret_id, const char **ret_address);
/* The last index that a member is known to have; 0 unless we lead. */
uint64_t raft_lib_match(const struct raft_core *core, uint64_t id);
/* Does this member lack entries that are not in our log any more? While we lead. */
bool raft_lib_is_behind(struct raft_core *core, uint64_t id);
/* The index before the first entry in memory. */
uint64_t raft_lib_offset(const struct raft_core *core);
/* Index and term of libraft's last snapshot, without members. */
struct raft_point raft_lib_snapshot(const struct raft_core *core);
/* NULL: not in memory. */
const struct raft_entry *raft_core_entry(const struct raft_core *core, uint64_t index);

/* ---- life ---------------------------------------------------------------------------------- */
int raft_lib_init(struct raft_core *core);
/* Takes the entries of core->loaded. */
int raft_lib_start(struct raft_core *core);
/* Frees the operations that are not done. */
void raft_lib_close(struct raft_core *core);
/* CORRUPT: libraft has given up. STOPPING: it has to be restarted. */
enum gfs_err raft_lib_check(struct raft_core *core);

/* ---- events -------------------------------------------------------------------------------- */
bool raft_lib_must_wait(const struct raft_core *core, const struct raft_message *message);
/* Takes the message's entries. */
void raft_lib_receive(struct raft_core *core, const struct raft_wire_head *head,
                      struct raft_message *message);
void raft_lib_enter_term(struct raft_core *core, uint64_t term);
/* Called at every tick. False: a follower must not start an election now. */
bool raft_lib_before_tick(struct raft_core *core);
void raft_lib_tick(struct raft_core *core);
void raft_lib_persisted(struct raft_core *core, const struct raft_op *op);
/* Does what could not be done within a call of libraft. */
void raft_lib_poll(struct raft_core *core);
/* Cuts the log before core->first, soon. */
void raft_lib_cut(struct raft_core *core);

/* ---- requests of a leader ------------------------------------------------------------------ */
/* Afterwards the last entry is a no-op of this term. */
int raft_lib_barrier(struct raft_core *core);
/* Takes the buffers on success. */
int raft_lib_submit(struct raft_core *core, const struct raft_buffer *bufs, unsigned count);
/* On success, raft_core_changed follows. A member is added without a vote. */
int raft_lib_add(struct raft_core *core, uint64_t id, const char *address);
int raft_lib_promote(struct raft_core *core, uint64_t id);
int raft_lib_remove(struct raft_core *core, uint64_t id);
/* On success, raft_core_transferred follows. */
int raft_lib_transfer(struct raft_core *core, uint64_t id);

#endif
