/*
 * Notices that a program is removing a tree, and gets the delegations and listings of its next
 * directories ahead of it. Layer 5.
 */
#include "table.h"

#define RUN_REMOVALS 3U
#define RUN_GAP_MS   100U
#define NAMES_AHEAD  64U
#define ENTRIES_MAX  256U /* of a listing that is fetched ahead */

void nodes_note_name_change(struct node_table *table, bool is_removal)
{
    struct node_log *log = &table->log;
    bool goes_on = table->now_ms < log->removed_ms + RUN_GAP_MS;
    log->removals = is_removal ? (goes_on ? log->removals : 0) + 1 : 0;
    log->removed_ms = table->now_ms;
}

void node_expect_removals(struct node_table *table, uint64_t inode, uint32_t uid)
{
    const struct node_log *log = &table->log;
    if (log->removals < RUN_REMOVALS || table->now_ms >= log->removed_ms + RUN_GAP_MS ||
        log->delegations == NULL || log->delegation_count >= NODE_DIRS_KEPT) {
        return;
    }
    const struct node_user *user = log->delegations->prev->user;
    if (user->is_sent && user->caller.uid != uid) {
        return;
    }
    node_want_delegation(table, inode, user);
    const struct node *dir = node_find(table, inode);
    if (dir != NULL && node_awaits_grant(dir)) {
        dir->delegation->is_expected = true;
    }
}

void node_expect_more_removals(struct node_table *table, const struct node *parent, uint32_t uid)
{
    /* A program that walks a tree keeps its directories open, unlike the one above the tree. */
    if (parent->handles == NULL || table->log.delegations == NULL) {
        return;
    }
    uint64_t dirs[NAMES_AHEAD];
    size_t count = node_first_dirs(parent, NAMES_AHEAD, dirs), lacking = 0;
    for (size_t i = 0; i < count; i++) {
        const struct node *dir = node_find(table, dirs[i]);
        if (dir != NULL && node_is_dir(dir) && dir->delegation == NULL) {
            dirs[lacking++] = dirs[i];
        }
    }
    /* Many at once, because a grant takes a commit. */
    for (size_t i = 0; 2 * lacking >= count && i < lacking; i++) {
        node_expect_removals(table, dirs[i], uid);
    }
}

const struct node_user *node_lister_ahead(struct node_table *table, uint64_t inode)
{
    const struct node *dir = node_find(table, inode);
    if (dir == NULL || !node_is_delegated(dir) || !dir->delegation->is_expected ||
        dir->handles != NULL || dir->logged.count > 0 || dir->attr.entry_count > ENTRIES_MAX ||
        !node_has_current_attr(table, dir)) {
        return NULL;
    }
    return dir->delegation->user;
}
