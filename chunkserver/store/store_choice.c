#include "store_choice.h"

#define STORE_SHARE_EASY     0.5   /* live share up to which a rewrite always pays */
#define STORE_SHARE_HARD     0.9   /* worth it when space is short, or nobody is kept waiting */
#define STORE_GAIN_PARTS     1024u /* even a full disk rewrites at most this much for each byte won */
#define STORE_GAIN_MIN_BYTES 65536u
#define STORE_LOW_WEIGHT     16u /* of dead bytes against writable ones, when space is short */

uint64_t store_choice_live(const struct store_choice_db *db)
{
    int64_t live = db->live_bytes - db->shared_bytes;
    if (live < 0)
        return 0;
    return (uint64_t)live > db->total_bytes ? db->total_bytes : (uint64_t)live;
}

/* More dead bytes than there need be. */
static bool is_loose(const struct store_choice *choice)
{
    uint64_t live = 0;
    uint64_t total = 0;
    for (size_t i = 0; i < choice->count; i++) {
        if (choice->dbs[i].aside)
            continue;
        live += store_choice_live(&choice->dbs[i]);
        total += choice->dbs[i].total_bytes;
    }
    return total > live + live / 5 + STORE_CHOICE_SLACK_BYTES;
}

/* What a rewrite frees; 0 if that is next to nothing. */
static uint64_t gain_bytes(const struct store_choice_db *db)
{
    uint64_t kept = store_choice_live(db) + db->overhead_bytes;
    uint64_t gain = db->total_bytes > kept ? db->total_bytes - kept : 0;
    return gain >= STORE_GAIN_MIN_BYTES && gain >= db->total_bytes / STORE_GAIN_PARTS ? gain : 0;
}

/* Writers would soon be refused for space that is only dead. */
static bool is_scarce(const struct store_choice *choice)
{
    uint64_t gain = 0;
    for (size_t i = 0; i < choice->count; i++) {
        gain += choice->dbs[i].aside ? 0 : gain_bytes(&choice->dbs[i]);
    }
    return (choice->quiet || choice->writable_bytes == 0) &&
           gain * (choice->low ? STORE_LOW_WEIGHT : 1) > choice->writable_bytes;
}

enum store_choice_what store_choose(const struct store_choice *choice, size_t *ret_at)
{
    bool scarce = is_scarce(choice);
    bool thorough = scarce || choice->low || (choice->quiet && is_loose(choice));
    double max_share = thorough ? STORE_SHARE_HARD : STORE_SHARE_EASY;
    double best_share = 1;
    enum store_choice_what what = STORE_CHOICE_NONE;
    for (size_t i = 0; i < choice->count; i++) {
        const struct store_choice_db *db = &choice->dbs[i];
        bool last = i + 1 == choice->count;
        uint64_t live = store_choice_live(db);
        double share = db->total_bytes > 0 ? (double)live / (double)db->total_bytes : 0;
        bool pays = share <= max_share || (scarce && gain_bytes(db) > 0);
        if (db->aside || !pays || share > best_share)
            continue;
        if (last && (!thorough || db->total_bytes < STORE_CHOICE_SLACK_BYTES))
            continue;
        what = last ? STORE_CHOICE_CLOSE : STORE_CHOICE_EMPTY;
        *ret_at = i;
        best_share = share;
    }
    return what;
}
