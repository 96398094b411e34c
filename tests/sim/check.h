/*
 * check: the promises of docs/guide/guarantees.md that can be looked at from outside of the
 * history: while a cluster runs (check.c, check_lease.c, check_heal.c) and when all is quiet at the
 * end (check_end.c, check_tree.c). What clients saw is judged in work_final.c. All calls sim_fail.
 */
#ifndef TESTS_SIM_CHECK_H
#define TESTS_SIM_CHECK_H

#include <uthash.h>

#include "sim.h"

struct namespace;
struct service;

/* What is known of a chunk over the whole run. */
struct check_chunk {
    uint64_t handle;
    bool there[SIM_SERVERS_MAX];
    uint32_t versions[SIM_SERVERS_MAX];  /* on that server's disk, as last seen */
    uint32_t deletable[SIM_SERVERS_MAX]; /* up to this version, by an order under way */
    bool corrupt[SIM_SERVERS_MAX];       /* or a copy in the making */
    uint32_t old_goal[SIM_SERVERS_MAX];  /* when its deletion was decided; 0: it was not */
    bool empty[SIM_SERVERS_MAX];
    bool incoming[SIM_SERVERS_MAX]; /* a copy in the making, which may begin anew */
    bool unjoined[SIM_SERVERS_MAX]; /* a rebuilt part: complete, but in no round yet */
    bool is_blindly_rebuilt;        /* of a first part: see check_coding.c */
    bool was_good;                  /* on some server */
    uint32_t looks[SIM_SERVERS_MAX];
    uint32_t led[SIM_SERVERS_MAX]; /* version of the lease that the server can use; 0: none */
    uint32_t used_version;         /* highest that anybody led */
    uint32_t master_version;
    uint32_t master_life;
    uint64_t trash_tick;   /* of the master, + 1: since then it is in the trash and leased */
    uint32_t live_version; /* the last one that was led while it was in a file with a name */
    uint64_t orphan_us;    /* when a master first took it for an orphan; 0: none did */
    /* A conversion has replaced the replicas at this version, by that entry of that master. */
    uint32_t replaced_version, replaced_life;
    uint64_t replaced_sequence;
    uint64_t replaced_slots; /* of the servers whose replicas counted until then */
    UT_hash_handle hh;
};

struct check {
    struct check_chunk *chunks;
    uint64_t looks;
    uint32_t served[SIM_MASTERS_MAX]; /* the last life in which that master served, + 1 */
};

struct check_chunk *check_chunk_of(uint64_t handle);
/* Brings what is known of the servers' disks up to date. False: a server is down. */
bool check_all_stores(void);
/* A master tells that server to delete its replica, up to that version. */
void check_note_deletion(const uint8_t *server_id, uint64_t handle, uint32_t version);
/* Server i has just run. */
void check_leases(uint32_t i);
/* The leader has just run. */
void check_safety(const struct sim_node *leader);
/* A master has just run. */
void check_group(const struct sim_node *node);
void check_clocks(const struct sim_node *node);
void check_group_at_end(void);
/* Of a master's namespace in memory and in its journal, also of one that follows: the same. */
void check_namespace(void);
/* For a leader that has become a follower. */
void check_demoted(const struct sim_node *master, struct namespace *ns);
/* Each read-only snapshot equals the full copy that was made when it was taken. */
void check_snapshots(struct namespace *ns);
/* What chunkservers were told is what the master's database has. */
void check_facts(void);
/* What is used below each directory, counted anew. */
void check_use(struct namespace *ns);
/* The same of the directory with quotas, and that these hold. */
void check_quotas(struct namespace *ns);
/* No empty server was taken in the place of one that has chunks and was not forgotten. */
void check_lost(const struct service *service);
/* The same names, attributes, policies and chunks. */
void check_same_tree(struct namespace *one, struct namespace *other);

struct service;
void check_totals(const struct service *service);

#endif
