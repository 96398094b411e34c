/*
 * form: how a group is founded. Floor 5, pure.
 *
 * Each master tells the others its id, the list it was started with, and whether it is in a group.
 * The first master of the list founds the group, and only after all on the list have said that they
 * are new: so a wiped majority cannot found a group over a survivor. A new master that learns of a
 * group containing its id joins it. The id is created with the data directory, so a wiped master is
 * not mistaken for its former self.
 *
 * A master that is not on its own list (--join) founds nothing: it waits to be added
 * (group_change.c).
 */
#ifndef MASTER_GROUP_FORM_H
#define MASTER_GROUP_FORM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "members.h"

#define FORM_FRESH_MS 2000u /* how long a peer's hello is valid */

/* A peer's last hello. */
struct form_said {
    uint64_t at_ms;   /* 0: nothing yet */
    char problem[96]; /* why it did not answer, although it is there; "": none */
    uint64_t id;
    uint64_t group; /* 0: it is new */
    bool leads;     /* for certain */
    bool same_list;
    uint64_t applied_index;
    uint32_t reported_servers;
    uint32_t member_count; /* of its group */
    uint64_t member_id[MEMBERS_MAX];
    char member_addr[MEMBERS_MAX][ADDR_TEXT_MAX_BYTES];
};

struct form {
    struct members members;
    uint64_t self_id;
    struct form_said said[MEMBERS_MAX]; /* by place in the list; our own is not used */
};

enum form_verdict {
    FORM_WAIT,   /* for a silent peer, or for the first of the list */
    FORM_FOUND,  /* all are new: a new group, with members as they are in the list */
    FORM_JOIN,   /* the group of said[by] has us */
    FORM_REFUSE, /* there is a group and it does not have us, or the lists differ */
};
struct form_plan {
    enum form_verdict verdict;
    uint32_t by;
    char words[MEMBERS_DETAIL_BYTES]; /* what is waited for, or why not */
};
/* For a master that is new. */
void form_decide(const struct form *form, uint64_t now_ms, struct form_plan *ret_plan);
/* For a member of `group`: the list index of a leader of that group whose members do not include
 * this master; members.count if there is none. */
uint32_t form_left_out_by(const struct form *form, uint64_t group, uint64_t now_ms);
/* True if another follower knows the replicas of clearly more than so many chunkservers. */
bool form_has_warmer(const struct form *form, uint32_t reported_servers, uint64_t now_ms);

#endif
