/*
 * masters: the masters of a cluster as one who needs them knows them: a list of addresses, what
 * each said last, and who of them leads. Door of common/masters. Pure but for masters_parse.
 * Floor 2.
 *
 *                     pong: "I lead", or a follower's "X leads"
 *   +---------+ -----------------------------------------------> +-------+
 *   | SEEKING |                                                  | KNOWN |  calls go to it
 *   +---------+ <----------------------------------------------- +-------+
 *     all are pinged    CONN, no answer, NOT_LEADER without a name
 *
 * Who leads is told by terms: of two that say they lead, the one of the later term does; what comes
 * with an earlier term than was heard of is from a leader of the past. A follower's word is not
 * taken for one that failed in that term: it only has not noticed yet.
 *
 * A list may hold addresses that are nobody's, or of masters of another cluster. The cluster is the
 * one that most of those who answer belong to, of two alike the one named first; the others are not
 * asked any more.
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

struct masters_one {
    char addr[ADDR_TEXT_MAX_BYTES]; /* numeric */
    bool answered;                  /* it said how it stands, and did not fail since */
    bool leads;                     /* then it said so */
    bool foreign;                   /* it is of another cluster */
    uint32_t term;                  /* then, of that */
    bool failed;                    /* at its last call */
    uint32_t failed_term;           /* the latest heard of at that time */
    uint32_t names;                 /* whom it takes for the leader; MASTERS_NOBODY */
    uint32_t omits;                 /* those of the list that are not of its group, a bit each */
    uint8_t cluster_id[GFS_UUID_BYTES];
    char why[MASTERS_WHY_BYTES]; /* what is wrong with it; "": nothing that is known */
};

struct masters {
    struct masters_one list[MASTERS_MAX];
    uint32_t count;
    uint32_t now; /* whom to ask */
    bool known;   /* it is taken for the leader */
    bool settled; /* the cluster is */
    uint32_t term;
    uint8_t cluster_id[GFS_UUID_BYTES]; /* zeros: not known */
};

/*
 * "a:7400,b,c:7400" into numeric addresses; a name may stand for several. What is wrong with single
 * ones of several is said in ret_bad ("" else), once, and the others are taken. INVAL: there are
 * too many, or not one is an address; CONN: not one name is known. Asks the resolver and waits.
 */
enum gfs_err masters_parse(const char *text, struct masters *ret_masters,
                           char ret_bad[MASTERS_TEXT_BYTES]) GFS_MUST_CHECK;
/* Whether it has the form of such a list. */
bool masters_is_valid(const char *text);
/* Whether there are names in it, whose addresses may change. */
bool masters_has_names(const char *text);

/* Whom to ask. Valid until the next call. */
const char *masters_now(const struct masters *masters);
/* A master said how it stands. cluster_id may be zeros; leader as in rpc_standing. */
struct masters_word {
    const char *addr;
    const uint8_t *cluster_id;
    uint32_t term;
    bool follows;
    const char *leader;
};
void masters_heard(struct masters *masters, const struct masters_word *word);
/* The same, of the answer to a ping, which came with this term. It may name masters that are not of
 * the list: they are from now on, while there is room. */
struct Gfs__Pong;
void masters_heard_pong(struct masters *masters, const char *addr, uint32_t term,
                        const struct Gfs__Pong *pong);
/* It answered a call with this term. False: that of a leader of the past, the answer is void. */
bool masters_answered(struct masters *masters, const char *addr, uint32_t term);
/* A call to it ended in err, for a reason that has to do with it and not with what was asked; see
 * masters_is_fault. leader: whom it named, or NULL. */
void masters_failed(struct masters *masters, const char *addr, enum gfs_err err, const char *detail,
                    const char *leader);
/* Whether an answer with that error means to look who leads now. That it took long does not: one
 * that is dead ends its connections, or is found silent. */
bool masters_is_fault(enum gfs_err err);
/* That one says that it leads, in an earlier term than one that led since. */
bool masters_is_old(const struct masters *masters, uint32_t at);
/* All have answered or failed, or enough of one cluster: it is settled. More ones than that need
 * not be waited for. */
bool masters_is_enough(const struct masters *masters);
void masters_settle(struct masters *masters);
/* "10.0.0.1:7400 (refused), 10.0.0.2:7400 (follows)": those that may be asked. */
void masters_text(const struct masters *masters, char ret_text[MASTERS_TEXT_BYTES]);
/* Those of another cluster, likewise; "": none. */
void masters_foreign_text(const struct masters *masters, char ret_text[MASTERS_TEXT_BYTES]);
/* Adds to such a text those that failed and that the leader does not have in its group. */
void masters_add_strays(const struct masters *masters, char inout_text[MASTERS_TEXT_BYTES]);

/* The names of the list were looked up again. Addresses that are new take the place of those that
 * failed and are no name's any more; of one that was alone, too. False: nothing has changed. */
bool masters_renew(struct masters *masters, const struct masters *fresh);

#endif
