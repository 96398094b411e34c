/* What an operator asks of the master of master_rig.h about all that it has: fsck, whatif, why. */
#ifndef TESTS_UNIT_MASTER_EXPLAIN_H
#define TESTS_UNIT_MASTER_EXPLAIN_H

#include "master_rig.h"

#include "explain.pb-c.h"

/* Returns how many chunks it saw. */
static inline uint64_t check_all(void)
{
    Gfs__FsckRequest msg = GFS__FSCK_REQUEST__INIT;
    Gfs__CheckPlace place = GFS__CHECK_PLACE__INIT;
    uint64_t chunks = 0;
    bool more = true;
    msg.path = rig_bytes("/");
    while (more) {
        struct rig_answer answer;
        msg.place = &place;
        assert_int_equal(rig_call(GFS_MSG_FSCK, &msg, &answer), GFS_OK);
        const Gfs__FsckReply *reply = (const void *)answer.msg;
        chunks += reply->chunks;
        more = !reply->next->done;
        place = *reply->next;
        rig_free_msg(&answer);
    }
    return chunks;
}

static inline void what_if(void)
{
    Gfs__WhatifRequest msg = GFS__WHATIF_REQUEST__INIT;
    Gfs__CheckPlace place = GFS__CHECK_PLACE__INIT;
    char down[] = "127.0.0.1:1001", *downs[] = {down};
    bool more = true;
    msg.down = downs;
    msg.n_down = 1;
    while (more) {
        struct rig_answer answer;
        msg.place = &place;
        assert_int_equal(rig_call(GFS_MSG_WHATIF, &msg, &answer), GFS_OK);
        const Gfs__WhatifReply *reply = (const void *)answer.msg;
        more = !reply->next->done;
        place = *reply->next;
        rig_free_msg(&answer);
    }
}

static inline void why(const char *what)
{
    Gfs__WhyRequest msg = GFS__WHY_REQUEST__INIT;
    msg.what = rig_bytes(what);
    assert_int_equal(rig_do(GFS_MSG_WHY, &msg), GFS_OK);
}

#endif
