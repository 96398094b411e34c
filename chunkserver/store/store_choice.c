#include "store_choice.h"

#define STORE_SHARE_EASY 0.5 /* live share up to which a rewrite always pays */
#define STORE_SHARE_HARD 0.9 /* worth it when space is short, or nobody is kept waiting */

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

enum store_choice_what store_choose(const struct store_choice *choice, size_t *ret_at)
{
    bool thorough = choice->low || (choice->quiet && is_loose(choice));
    double best_share = thorough ? STORE_SHARE_HARD : STORE_SHARE_EASY;
    enum store_choice_what what = STORE_CHOICE_NONE;
    for (size_t i = 0; i < choice->count; i++) {
        const struct store_choice_db *db = &choice->dbs[i];
        bool last = i + 1 == choice->count;
        uint64_t live = store_choice_live(db);
        double share = db->total_bytes > 0 ? (double)live / (double)db->total_bytes : 0;
        if (db->aside || share > best_share || (live > 0 && live > choice->free_bytes))
            continue;
        if (last && (!thorough || db->total_bytes < STORE_CHOICE_SLACK_BYTES))
            continue;
        what = last ? STORE_CHOICE_CLOSE : STORE_CHOICE_EMPTY;
        *ret_at = i;
        best_share = share;
    }
    return what;
}
