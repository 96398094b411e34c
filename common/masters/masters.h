/*
 * masters: a caller's view of the masters of a cluster: their addresses, the last answer of each,
 * and the leader. Door of common/masters. Pure but for masters_parse. Floor 2.
 *
 *                     pong: "I lead", or a follower's "X leads"
 *   +---------+ -----------------------------------------------> +-------+
 *   | SEEKING |                                                  | KNOWN |  calls go to it
 *   +---------+ <----------------------------------------------- +-------+
 *     all are pinged    CONN, no answer, NOT_LEADER without a name
 *
 * Terms decide who leads: of two masters that claim to, the one with the later term does; a message
 * with an earlier term than the latest seen is from a stale leader. A follower is not believed if
 * it names a leader that failed in that term: it just has not noticed yet. The latest term falls
 * only if a master that had it follows or leads in an earlier one: its directory was exchanged.
 *
 * A list may hold unused addresses, or masters of another cluster. Our cluster is the one that most
 * answering masters belong to, in a tie the one listed first; the other masters get no calls
 * until a pong shows that they belong to our cluster, as after their disk has been mounted.
 *
 * One address alone is always KNOWN: nobody else could be asked.
 */
#ifndef COMMON_MASTERS_H
#define COMMON_MASTERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/base.h"
#include "gfs_err.h"
#include "gfs_limits.h"

#define MASTERS_MAX        9u
#define MASTERS_WHY_BYTES  96u
#define MASTERS_TEXT_BYTES 768u
#define MASTERS_NOBODY     UINT32_MAX
/* Begins the refusal to add a master that is not running; gfsctl join then tries again. */
#define MASTERS_ABSENT "no master answers there"

struct masters_one {
    char addr[ADDR_TEXT_MAX_BYTES]; /* numeric */
    bool answered;                  /* it reported its state and has not failed since */
    bool leads;                     /* it claimed to lead in that report */
    bool foreign;                   /* it is of another cluster */
    uint32_t term;                  /* from that report */
    uint32_t highest_term;          /* that it has ever reported */
    bool failed;                    /* at its last call */
    bool is_silent;                 /* it failed by a time-out, and not by a refusal */
    uint32_t failed_term;           /* the latest known term at that time */
    uint32_t names;                 /* index of the leader it names, or MASTERS_NOBODY */
    uint32_t omits;                 /* bit mask of list entries that are not in its group */
    uint8_t cluster_id[GFS_UUID_BYTES];
    char why[MASTERS_WHY_BYTES]; /* what is wrong with it; "": nothing that is known */
};

struct masters {
    struct masters_one list[MASTERS_MAX];
    uint32_t count;
    uint32_t now; /* whom to ask */
    bool known;   /* `now` is believed to be the leader */
    bool settled; /* the cluster has been chosen */
    uint32_t term;
    uint8_t cluster_id[GFS_UUID_BYTES]; /* zeros: not known */
};

/*
 * Resolves "a:7400,b,c:7400" to numeric addresses; a name may have several. Bad entries are
 * described in ret_bad (else "") and the others are used. INVAL: too many entries, or none is an
 * address; CONN: no name resolves. Blocks on the resolver.
 */
enum gfs_err masters_parse(const char *text, struct masters *ret_masters,
                           char ret_bad[MASTERS_TEXT_BYTES]) GFS_MUST_CHECK;
/* Whether it has the form of such a list. */
bool masters_is_valid(const char *text);
/* The number of its entries; 1 for "". */
uint32_t masters_count(const char *text);
/* Whether there are names in it, whose addresses may change. */
bool masters_has_names(const char *text);

/* Whom to ask. Valid until the next call. */
const char *masters_now(const struct masters *masters);
/* Without a leader, turns to a master that answers: it can say why there is none. */
void masters_prefer_answering(struct masters *masters);
/* Whether a majority is running, or may be because some are silent rather than absent. */
bool masters_may_be_slow(const struct masters *masters);
/* A master reported its state. cluster_id may be zeros; leader as in rpc_standing. */
struct masters_word {
    const char *addr;
    const uint8_t *cluster_id;
    uint32_t term;
    bool follows;
    const char *leader;
};
void masters_heard(struct masters *masters, const struct masters_word *word);
/* The same for a pong, which came with this term. Masters that it names are added to the list,
 * while there is room. */
struct Gfs__Pong;
void masters_heard_pong(struct masters *masters, const char *addr, uint32_t term,
                        const struct Gfs__Pong *pong);
/* If only one master is known, and is in this group, adds the others' numeric addresses. It may
 * have died before it could name them. False: nothing has changed. */
bool masters_add_group(struct masters *masters, const char *group);
/* addr answered a call with this term. False: it is a stale leader; ignore the answer. */
bool masters_answered(struct masters *masters, const char *addr, uint32_t term);
/* A call to addr failed because of that master, not because of the request; see masters_is_fault.
 * leader: the leader it named, or NULL. */
void masters_failed(struct masters *masters, const char *addr, enum gfs_err err, const char *detail,
                    const char *leader);
/* Whether this error calls for a new search for the leader. A timeout does not: a dead master
 * closes its connections, or is detected by pings. */
bool masters_is_fault(enum gfs_err err);
/* Whether master `at` claims to lead in a term older than the latest leader's. */
bool masters_is_old(const struct masters *masters, uint32_t at);
/* Whether the cluster can be chosen without waiting longer: all masters have answered or failed, or
 * a majority belongs to one cluster. */
bool masters_is_enough(const struct masters *masters);
void masters_settle(struct masters *masters);
/* "10.0.0.1:7400 (refused), 10.0.0.2:7400 (follows)": those that may be asked. */
void masters_text(const struct masters *masters, char ret_text[MASTERS_TEXT_BYTES]);
/* Likewise for masters of another cluster; "": none. */
void masters_foreign_text(const struct masters *masters, char ret_text[MASTERS_TEXT_BYTES]);
/* Appends the masters that failed and are not in the leader's group. */
void masters_add_strays(const struct masters *masters, char inout_text[MASTERS_TEXT_BYTES]);

/* Merges a fresh lookup of the list's names. New addresses replace those that no name has any more,
 * if they failed or were the only entry. False: nothing has changed. */
bool masters_renew(struct masters *masters, const struct masters *fresh);

#endif
