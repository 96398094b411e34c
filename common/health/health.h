/*
 * health: decides whether a cluster is healthy, for gfsctl status, the status page and the metrics.
 * Public header of common/health. Layer 5, pure.
 *
 * It runs where the question is asked, so it also judges a cluster without a leader, and one of an
 * older release. Details hold the text of peers: escape them for display.
 */
#ifndef COMMON_HEALTH_H
#define COMMON_HEALTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "group.pb-c.h"
#include "master.pb-c.h"
#include "status.pb-c.h"

#define HEALTH_WAIT_METADATA "metadata" /* a reason why conversions stall, with its own advice */

#define HEALTH_PLACE_BYTES   280U
#define HEALTH_SPAN_BYTES    32U
#define HEALTH_VERSION_BYTES 48U
#define HEALTH_VERSIONS      5U

enum health_level { HEALTH_HINT, HEALTH_WARNING, HEALTH_CRITICAL };

enum health_check {
#define CHECK(NAME, ...) HEALTH_##NAME,
#include "checks.tbl"
#undef CHECK
    HEALTH_CHECKS
};

/* Each reply is NULL if it could not be had. */
struct health_input {
    const Gfs__MastersReply *masters;
    const Gfs__StatfsReply *statfs;
    const Gfs__ServersReply *servers;
    const Gfs__StatusReply *status;
    const char *failure; /* why the leader did not answer; NULL: statfs and servers are set */
};

struct health_finding {
    const char *check;
    enum health_level level;
    uint64_t count;    /* of what is affected; 0: the check passed, and the texts are empty */
    const char *cause; /* another check that explains all of it, so people need not see it */
    char summary[128];
    char detail[1024]; /* names the first few; may be empty */
    char command[160]; /* what to do next */
};

struct health {
    enum health_level level; /* the worst; hints leave a cluster healthy */
    uint32_t renewing;       /* credentials of running daemons that renew on schedule */
    int64_t first_expiry_s;  /* of their other credentials; 0: there are none */
    struct health_finding findings[HEALTH_CHECKS];
};

void health_judge(const struct health_input *input, struct health *ret_health);
/* "healthy", "warning" or "critical". */
const char *health_verdict(const struct health *health);
const char *health_level_name(enum health_level level);
const char *health_backup_name(const Gfs__BackupInfo *backup);
/* The name from gfsctl init or join, or else the host name. */
const char *health_frontend_machine(const Gfs__Frontend *frontend);
/* The IP address in `addr`, without brackets. Returns its length. */
size_t health_ip_of(const char *addr, bool has_port, const char **ret_ip);
/* The machine of the chunkservers at that IP address; "" if there are none. */
const char *health_machine_at(const struct health_input *input, const char *addr);
/* "10.0.0.1:7401 on node1", unless the address says it all. Lives until the end of the block. */
#define HEALTH_DAEMON(addr, machine) health_daemon((char[HEALTH_PLACE_BYTES]){""}, addr, machine)
const char *health_daemon(char buffer[HEALTH_PLACE_BYTES], const char *addr, const char *machine);
/* "10.0.0.1:7490 on node1", "/mnt on laptop (10.0.0.9)". Host names need not be unique. */
void health_place(const Gfs__Frontend *frontend, char ret_place[HEALTH_PLACE_BYTES]);
/* until_s 0: there is no credential. */
bool health_is_expiring(int64_t until_s, bool renews, int64_t now_s);
/* Also for a master that is too old to name it. */
const char *health_server_state(const Gfs__ServerInfo *server);
/* The bytes of files that still fit. Without input->status: of replicas. REQUIRES: statfs. */
uint64_t health_writable_bytes(const struct health_input *input);

/* ---- majority.c: whether the masters keep their majority when machines stop ---- */
/* A master goes down with the chunkservers at its IP address, if all of them do. So its outage is
 * the highest of theirs. */
enum health_outage {
    HEALTH_OUTAGE_UNKNOWN,   /* it is being drained, or there is no chunkserver */
    HEALTH_OUTAGE_ANNOUNCED, /* in maintenance */
    HEALTH_OUTAGE_NEW,       /* about to be stopped */
    HEALTH_OUTAGE_NONE,
};

struct health_majority {
    size_t masters, stopped, left;
};

/* Takes `left` and `masters`. */
#define HEALTH_MAJORITY_TEXT "only %zu of %zu masters would be up and not in maintenance"
#define HEALTH_MAJORITY_REFUSAL \
    HEALTH_MAJORITY_TEXT ", so the cluster would stop; see gfsctl masters, or pass --force"

void health_majority_add(struct health_majority *majority, enum health_outage outage, bool is_up);
bool health_majority_is_lost(const struct health_majority *majority);

enum health_role {
    HEALTH_MASTERS,
    HEALTH_CHUNKSERVERS,
    HEALTH_GATEWAYS,
    HEALTH_MOUNTS,
    HEALTH_ROLES
};

struct health_daemons {
    const char *role;
    uint32_t up, down;
    struct {
        const char *name; /* needs no escaping; may point into the input */
        uint32_t count;   /* of those that are up; 0 ends the list */
    } versions[HEALTH_VERSIONS];
};

struct health_daemons health_count(const struct health_input *input, enum health_role role);

/* "40 s", "5 min", "3 h", "12 days". Lives until the end of the block. */
#define HEALTH_SPAN(span_s) health_span((char[HEALTH_SPAN_BYTES]){""}, span_s)
const char *health_span(char buffer[HEALTH_SPAN_BYTES], int64_t span_s);

#endif
