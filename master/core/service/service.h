/*
 * service: the master's requests and timers. Floor 6.
 *
 *   net threads: frames, protobuf --loop_post--> the metadata loop: pipeline/pipeline.h
 *                                                 |  changes          |  lease effects
 *                                                 v                   v
 *                                              journal           chunkservers, on the
 *                                                 | durable       connections they opened
 *   net threads: reply <-------- op_finish <------+-------------------+
 *
 * Everything here runs on the metadata loop, without locks, except service_on_request and
 * service_on_close, which only hand over. A reply leaves when the changes that it depends on are
 * durable, so nobody sees what a crash could take back (op/service_reads.h).
 */
#ifndef MASTER_SERVICE_H
#define MASTER_SERVICE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "common/loop/loop.h"
#include "common/process/process.h"
#include "common/rpc/rpc.h"
#include "master/core/events/events.h"
#include "master/core/journal/journal.h"
#include "master/fs/tree/tree.h"

struct master_options {
#define OPT(name, type, default_text, min, max, unit, help) CONFIG_FIELD_##type name;
#include "master_options.tbl"
#undef OPT
    struct auth *auth; /* what --credential names; NULL: none */
    bool net_threads_derived;
    uint64_t ram_bytes; /* that `auto` was derived from; 0: none was */
};

/* The table above as config_parse takes it. */
extern const struct config_program master_options_program;
/* What `auto` stands for with so many usable cores. */
uint64_t master_options_net_threads(unsigned cores);
/* Replaces `auto` in metadata_memory and xattr_memory, for a master with so much memory. */
void master_options_fit_memory(struct master_options *options, uint64_t ram_bytes);

struct foreign;
struct kv;
struct lineage;
struct registry;
struct export_log;
struct token_mint;

/* One of several masters that keep the metadata together. Zeroed: the only one. */
struct service_group {
    void *arg;
    /* True if no other master can have become leader, so replies from memory are safe. */
    bool (*leads)(const void *arg);
    /* Asks the other masters the same; done runs later on the metadata loop. Used when the option
     * leader_lease is off. */
    void (*confirm)(void *arg, void (*done)(void *arg, bool leads), void *done_arg);
    enum gfs_err (*epoch_next)(void *arg, uint32_t least, uint32_t *ret_epoch); /* blocks */
    /* See group_format_readers. */
    enum gfs_err (*format_readers)(void *arg, uint32_t format, struct ns_readers *inout_readers,
                                   char ret_detail[RPC_DETAIL_MAX_BYTES]);
    bool (*allows_many_links)(void *arg);
    /* See group_visit_peers. */
    void (*visit_peers)(void *arg, void (*visit)(void *arg, const char *name), void *visit_arg);
    /* See group_visit_members. */
    void (*visit_members)(void *arg, void (*visit)(void *arg, const char *addr, bool is_up),
                          void *visit_arg);
};

/* The service's dependencies; the caller owns them all, and they outlive it. */
struct service_parts {
    struct master_options *options; /* live options change: read them at each use */
    struct loop *loop;
    struct namespace *ns;
    struct opwindow *window;
    struct journal *journal;
    uint8_t cluster_id[GFS_UUID_BYTES];
    uint64_t random_seed;
    uint32_t epoch;          /* of this start: see lease.h */
    uint32_t version_offset; /* likewise */
    const char *data_dir;    /* where epochs are kept */
    struct kv *kv; /* what the journal writes to: for service_new and backups; may be NULL */
    struct export_log *export_log; /* filled by the journal; NULL: chunkservers get no records */
    struct lineage *lineage;       /* its run has begun; NULL: chunkservers get no marks */
    struct token_mint *mint;       /* makes tokens for chunkserver access; NULL: no credentials */
    struct rpc_slow *slow;         /* set by the option slow_request_ms; may be NULL */
    struct audit *audit;           /* set by the option audit; may be NULL */
    struct foreign *foreign;       /* chunkservers of another cluster; may be NULL */
    struct service_group group;
    /* Chunkservers known from this master's time as a follower, until service_free; may be NULL. */
    struct registry *registry;
};

struct service;

/* On the loop's thread, before it runs. */
enum gfs_err service_new(const struct service_parts *parts,
                         struct service **ret_service) GFS_MUST_CHECK;
/* Call after service_join, when no loop's mailbox holds a task of the service. Options and uptime
 * are then as a follower has them. NULL is fine. */
void service_free(struct service *service);
/* Answers STOPPING to new requests and to those waiting for leases; stops the timers. */
void service_stop(struct service *service);
/* After service_stop: closes the chunkservers' connections, which ends the calls to them. True:
 * all are closed, and the journal has committed every change in memory. */
bool service_wind_down(struct service *service);
/* After service_stop: joins threads that may still use the disk and post to the loop. NULL is
 * fine. */
void service_join(struct service *service);
#define SERVICE_WARNING_BYTES 160u
/* True while the journal is stalled; ret_text then says why and what to do, and is empty otherwise.
 * The loop's thread. */
bool service_journal_warning(const struct service *service, char ret_text[SERVICE_WARNING_BYTES]);
/* Changes the startup value of a live option. False: it did not take effect, and ret_why says why.
 * Call on the loop's thread. */
bool service_option_reload(struct service *service, const char *name, const char *text,
                           char ret_why[CONFIG_REASON_BYTES]);
/* Authorizes a request of the status page for `user`, who owns nothing: a report that is otherwise
 * for a file's owner needs read permission. ns NULL: no metadata is loaded. The loop's thread. */
enum gfs_err service_authorize_public(struct namespace *ns, const struct ns_user *user,
                                      enum gfs_msg type,
                                      const ProtobufCMessage *msg) GFS_MUST_CHECK;
/* No request waits for anything any more. */
bool service_is_idle(const struct service *service);
/* rpc_events; arg is the service, and may be NULL for service_on_close. */
void service_on_request(void *arg, struct rpc_request *take_request);
void service_on_close(void *arg, struct rpc_conn *conn);

#endif
