/*
 * The directories that are delegated to this mount, and the log of its changes in them. Layer 5.
 * docs/internals/delegations.md.
 *
 *   wanted --> asked --> held --recalled, idle, removed--> returning --> gone
 *
 * Invariants:
 * - Changes reach the master in the order of the log, one request at a time.
 * - A directory is returned only by a request that begins when none of its changes is left.
 */
#include "table.h"

#define DELAY_MS     10U /* for which a change waits for others */
#define IDLE_MS      5000U
#define REFUSED_MS   2000U
#define FAILED_MS    10000U /* without delegations, after a loss or a master that has none */
#define RETRY_MS     100U
#define DIRS_MAX     500U   /* the master grants a session 512 */
#define GROUPS_MAX   16384U /* of all callers in a request */
#define INODES_AHEAD (2 * NODE_LOG_MAX)

/* ---- delegations ---- */

struct node_user *node_user_new(const struct gfs_caller *caller, bool is_sent)
{
    size_t group_bytes = caller->group_count * sizeof(uint32_t);
    struct node_user *user = need_memory(sizeof(*user) + group_bytes);
    *user = (struct node_user){.caller = *caller, .is_sent = is_sent};
    user->caller.groups = memcpy(user->groups, caller->groups, group_bytes);
    return user;
}

bool node_users_equal(const struct node_user *a, const struct node_user *b)
{
    return a->caller.uid == b->caller.uid && a->caller.gid == b->caller.gid &&
           a->caller.group_count == b->caller.group_count &&
           memcmp(a->groups, b->groups, a->caller.group_count * sizeof(uint32_t)) == 0;
}

static struct node_delegation *add(struct node_table *table, struct node *dir,
                                   const struct node_user *user)
{
    struct node_delegation *delegation = need_memory(sizeof(*delegation));
    *delegation = (struct node_delegation){.dir = dir,
                                           .user = node_user_new(&user->caller, user->is_sent),
                                           .id = ++table->clock,
                                           .used_ms = table->now_ms};
    assert(dir->delegation == NULL);
    dir->delegation = delegation;
    dir->refs++;
    DL_APPEND(table->log.delegations, delegation);
    table->log.delegation_count++;
    return delegation;
}

static void drop(struct node_table *table, struct node_delegation *take_delegation)
{
    struct node *dir = take_delegation->dir;
    assert(dir->logged.count == 0 && table->log.delegation_count > 0);
    /* The invalidations for this mount's changes were ignored. */
    if (take_delegation->grant.inode != 0) {
        nodes_stamp(table, dir->inode, NULL);
        node_want(table, dir, true, NODE_NO_PAGES);
    }
    DL_DELETE(table->log.delegations, take_delegation);
    table->log.delegation_count--;
    dir->delegation = NULL;
    node_listing_unref(take_delegation->listing);
    free(take_delegation->user);
    free(take_delegation);
    node_unref(table, dir);
}

static void begin_return(struct node_table *table, struct node_delegation *delegation)
{
    delegation->state = NODE_DIR_RETURNING;
    table->log.due_ms = 0;
}

void node_want_delegation(struct node_table *table, uint64_t inode, const struct node_user *user)
{
    struct node_log *log = &table->log;
    struct node *dir = node_find(table, inode);
    if (dir != NULL && log->is_enabled && dir->delegation == NULL &&
        table->now_ms >= dir->refused_until_ms && table->now_ms >= log->refused_until_ms &&
        !log->returns_all && log->bars == 0 && log->delegation_count < DIRS_MAX) {
        add(table, dir, user);
        log->due_ms = 0;
    }
}

struct node_delegation *node_held_delegation(struct node_table *table, uint64_t inode)
{
    const struct node *dir = node_find(table, inode);
    return dir != NULL && node_is_delegated(dir) ? dir->delegation : NULL;
}

struct node_delegation *node_use_delegation(struct node_table *table, uint64_t inode)
{
    struct node_delegation *held = node_held_delegation(table, inode);
    if (held != NULL) {
        held->used_ms = table->now_ms;
        DL_DELETE(table->log.delegations, held);
        DL_APPEND(table->log.delegations, held);
    }
    return held;
}

uint64_t node_delegation_id(struct node_table *table, uint64_t inode)
{
    const struct node_delegation *held = node_held_delegation(table, inode);
    return held != NULL ? held->id : 0;
}

void nodes_return_all(struct node_table *table)
{
    struct node_log *log = &table->log;
    log->returns_all = log->is_enabled;
    log->is_all_sent = false;
    for (struct node_delegation *at = log->delegations; at != NULL; at = at->next) {
        begin_return(table, at);
    }
    log->due_ms = 0;
}

void nodes_recall(struct node_table *table, uint64_t inode, bool is_certain)
{
    const struct node *node = node_find(table, inode);
    if (node != NULL && node->delegation != NULL) {
        begin_return(table, node->delegation);
    } else if (is_certain && (node == NULL || !node_is_file(node))) {
        nodes_return_all(table); /* a reply was lost, or a predecessor had it */
    }
}

/* ---- the log ---- */

uint64_t nodes_next_inode(struct node_table *table, const struct node_delegation *parent)
{
    struct node_log *log = &table->log;
    uint64_t index = log->first_number + log->count - log->inodes.first_number;
    uint64_t inode = log->inodes.first_inode + index;
    if (log->inodes.first_inode == 0 || index >= GFS_INODE_GRANT_COUNT ||
        inode < parent->grant.min_inode) {
        log->inodes.first_inode = 0;
        return 0;
    }
    return log->delegation_count < DIRS_MAX ? inode : 0;
}

static void stamp_change(struct node *node, int64_t time_ns)
{
    node->attr.ctime_s = time_ns / 1000000000;
    node->attr.ctime_ns = (uint32_t)(time_ns % 1000000000);
    node->shown_ctime = (struct node_ctime){time_ns, node->attr.change};
}

/* A file keeps the master's change counter, which is also the version of its pages. */
static void stamp_dir(struct node_table *table, struct node *dir, int64_t time_ns)
{
    stamp_change(dir, time_ns);
    dir->attr.change = max_u64(dir->attr.change + 1, (uint64_t)time_ns + 1);
    dir->attr_ticket = ++table->clock;
}

static void count_entries(struct node_table *table, struct node *dir, const struct node *entry,
                          int added, int64_t time_ns)
{
    stamp_dir(table, dir, time_ns);
    dir->attr.mtime_s = dir->attr.ctime_s;
    dir->attr.mtime_ns = dir->attr.ctime_ns;
    dir->attr.entry_count += (uint32_t)added;
    dir->attr.nlink += node_is_file(entry) ? 0 : (uint32_t)added;
}

static void count_links(struct node *node, int added, int64_t time_ns)
{
    node->attr.nlink = node_is_file(node) ? node->attr.nlink + (uint32_t)added : 0;
    node->logged.nlink = node->attr.nlink;
    stamp_change(node, time_ns);
}

static void delegate_new(struct node_table *table, const struct node_change *change)
{
    const struct node_delegation *parent = change->dir->delegation;
    struct node_delegation *made = add(table, change->target, parent->user);
    made->state = NODE_DIR_HELD;
    made->grant = parent->grant;
    made->grant.inode = change->target->inode;
    made->grant.is_removable = true;
    made->parent = change->dir->inode;
    made->made_at = table->log.appended;
    if (table->log.delegation_count > NODE_DIRS_KEPT) {
        struct node_delegation *oldest = table->log.delegations;
        while (oldest->state != NODE_DIR_HELD) {
            oldest = oldest->next;
        }
        oldest->state = NODE_DIR_RETURNING;
    }
}

/* As the master will. */
static void apply(struct node_table *table, struct node_change *change)
{
    struct batch_change *what = &change->what;
    struct node *target = change->target;
    switch (what->type) {
    case GFS_MSG_MKDIR:
        what->inodes = table->log.inodes;
        delegate_new(table, change);
        count_entries(table, change->dir, target, 1, what->time_ns);
        break;
    case GFS_MSG_SETATTR:
        node_overlay(&(struct node_deferred){.which = what->which, .attr = what->attr},
                     &target->attr);
        if (target->deferred != NULL) {
            node_overlay(&(struct node_deferred){.which = what->which, .attr = what->attr},
                         &target->deferred->attr);
        }
        target->logged.which |= what->which;
        stamp_change(target, what->time_ns);
        break;
    case GFS_MSG_RENAME:
        count_entries(table, change->dir, target, -1, what->time_ns);
        count_entries(table, change->dir2, target, change->replaced == NULL, what->time_ns);
        count_links(target, 0, what->time_ns);
        if (change->replaced != NULL) {
            count_links(change->replaced, -1, what->time_ns);
        }
        break;
    default:
        count_entries(table, change->dir, target, what->type == GFS_MSG_LINK ? 1 : -1,
                      what->time_ns);
        count_links(target, what->type == GFS_MSG_LINK ? 1 : -1, what->time_ns);
    }
    if (what->type == GFS_MSG_REMOVE && target->delegation != NULL) {
        target->delegation->state = NODE_DIR_RETURNING;
    }
}

static char *copy_name(char **inout_at, const char *name)
{
    char *copy = name != NULL ? *inout_at : NULL;
    *inout_at = name != NULL ? stpcpy(copy, name) + 1 : *inout_at;
    return copy;
}

void nodes_log(struct node_table *table, const struct node_change *given)
{
    struct node_log *log = &table->log;
    const char *names[] = {given->what.name, given->what.name2};
    struct node_change *change =
        need_memory(sizeof(*change) + (names[0] != NULL ? strlen(names[0]) + 1 : 0) +
                    (names[1] != NULL ? strlen(names[1]) + 1 : 0));
    const struct node_user *user = given->dir->delegation->user;
    char *text = (char *)(change + 1);
    assert(node_is_delegated(given->dir) && log->count < NODE_LOG_MAX);
    *change = *given;
    change->position = ++log->appended;
    change->what.caller = user->is_sent ? &user->caller : NULL;
    change->what.dir = given->dir->inode;
    change->what.dir2 = given->dir2 != NULL ? given->dir2->inode : 0;
    change->what.name = copy_name(&text, names[0]);
    change->what.name2 = copy_name(&text, names[1]);
    struct node *const nodes[] = {change->dir, change->dir2, change->target, change->replaced};
    for (size_t i = 0; i < 4; i++) {
        if (nodes[i] != NULL) {
            if (nodes[i]->logged.count++ == 0) {
                nodes[i]->logged.which = 0;
                nodes[i]->logged.is_new = change->handle != NULL;
            }
            nodes[i]->logged.last = change->position;
            nodes[i]->refs++;
        }
    }
    change->target->logged.dir = change->dir2 != NULL ? change->dir2->inode : change->dir->inode;
    apply(table, change);
    DL_APPEND(log->changes, change);
    if (++log->count == 1) {
        log->due_ms = min_u64(log->due_ms, table->now_ms + DELAY_MS);
        log->copy = saved_add(table->saved, SAVED_LOST_CHANGES, &(uint64_t){0}, 8, NULL, 0);
    }
    log->due_ms = log->count >= GFS_WRITEBACK_CHANGES_MAX ? 0 : log->due_ms;
}

uint64_t node_last_change_of(const struct node_table *table, const struct node *dir,
                             const char *name)
{
    uint64_t last = 0;
    for (const struct node_change *at = table->log.changes; at != NULL && dir->logged.count > 0;
         at = at->next) {
        if ((at->dir == dir && at->what.name != NULL && strcmp(at->what.name, name) == 0) ||
            (at->dir2 == dir && strcmp(at->what.name2, name) == 0)) {
            last = at->position;
        }
    }
    return last;
}

/* It goes to the list `ended`. */
static void settle_first(struct node_table *table, bool is_lost)
{
    struct node_log *log = &table->log;
    struct node_change *change = log->changes;
    struct node *const nodes[] = {change->dir, change->dir2, change->target, change->replaced};
    for (size_t i = 0; i < 4; i++) {
        if (nodes[i] != NULL) {
            assert(nodes[i]->logged.count > 0);
            nodes[i]->logged.count--;
            nodes[i]->logged.settled_at = ++table->clock;
            node_unref(table, nodes[i]);
        }
    }
    change->is_lost = is_lost || change->what.is_cancelled;
    log->settled = change->position;
    log->first_number++;
    DL_DELETE(log->changes, change);
    DL_APPEND(log->ended, change);
    if (--log->count == 0) {
        nodes_drop_copy(table, &log->copy);
    }
}

static bool is_by(const struct node_change *change, uint32_t uid)
{
    return change->what.caller == NULL || change->what.caller->uid == uid;
}

void nodes_note_loss_of(struct node_table *table, uint32_t uid)
{
    for (struct node_change *at = table->log.changes; at != NULL; at = at->next) {
        at->follows_loss |= is_by(at, uid);
    }
}

uint32_t nodes_cancel_changes(struct node_table *table)
{
    uint32_t count = 0;
    for (const struct node_change *cause = table->log.changes; cause != NULL; cause = cause->next) {
        if (cause->what.is_cancelled || !(cause->follows_loss || cause->target->has_loss)) {
            continue;
        }
        for (struct node_change *at = table->log.changes; at != NULL; at = at->next) {
            if (!at->what.is_cancelled && is_by(at, cause->dir->delegation->user->caller.uid)) {
                at->what.is_cancelled = table->log.has_cancelled = true;
                count++;
            }
        }
    }
    return count;
}

bool nodes_has_cancelled(const struct node_table *table, uint32_t uid)
{
    const struct node_change *at = table->log.changes;
    while (at != NULL && !(at->what.is_cancelled && is_by(at, uid))) {
        at = at->next;
    }
    return at != NULL;
}

bool nodes_lose_log(struct node_table *table)
{
    struct node_log *log = &table->log;
    bool has_lost = log->count > 0 || log->has_cancelled;
    while (log->count > 0) {
        settle_first(table, true);
    }
    while (log->delegations != NULL) {
        drop(table, log->delegations);
    }
    log->session = log->inodes.first_inode = 0;
    log->failed_at = 0; /* those who wait go on */
    log->is_sending = false;
    log->has_cancelled = false;
    if (has_lost) {
        log->refused_until_ms = table->now_ms + FAILED_MS;
    }
    return has_lost;
}

/* ---- requests ---- */

bool nodes_next_batch(struct node_table *table, struct node_effect *ret_effect)
{
    struct node_log *log = &table->log;
    if (log->is_sending || (log->delegations == NULL && !log->returns_all)) {
        return false;
    }
    for (struct node_delegation *at = log->delegations;
         at != NULL && nodes_is_due(table, at->used_ms + IDLE_MS); at = at->next) {
        begin_return(table, at);
    }
    if (log->due_ms == UINT64_MAX || !nodes_is_due(table, max_u64(log->due_ms, log->retry_ms))) {
        return false;
    }
    log->is_sending = true;
    log->due_ms = UINT64_MAX;
    *ret_effect = (struct node_effect){.kind = NODE_WRITE_BACK, .node = table->root};
    return true;
}

static void add_to_batch(struct node_delegation *delegation, const struct node_user **inout_asker,
                         struct inode_batch *inout_batch)
{
    struct inode_batch *batch = inout_batch;
    delegation->is_in_request = false;
    if (delegation->state == NODE_DIR_RETURNING && delegation->dir->logged.count == 0) {
        delegation->is_in_request =
            batch->returns_all || batch->returned_count < GFS_WRITEBACK_CHANGES_MAX;
        if (delegation->is_in_request && !batch->returns_all) {
            batch->returned[batch->returned_count++] = delegation->dir->inode;
        }
    } else if (delegation->state <= NODE_DIR_ASKED &&
               batch->wanted_count < GFS_WRITEBACK_CHANGES_MAX &&
               (*inout_asker == NULL || node_users_equal(*inout_asker, delegation->user))) {
        *inout_asker = delegation->user;
        delegation->state = NODE_DIR_ASKED;
        batch->wanted[batch->wanted_count++] = delegation->dir->inode;
    }
}

void nodes_begin_batch(struct node_table *table, struct inode_batch *ret_batch)
{
    struct node_log *log = &table->log;
    struct inode_batch *batch = ret_batch;
    const struct node_user *asker = NULL;
    assert(log->is_sending);
    *batch = (struct inode_batch){.session = log->session,
                                  .first_number = log->first_number,
                                  .returns_all = log->returns_all && log->count == 0};
    size_t groups = 0;
    for (const struct node_change *at = log->changes;
         at != NULL && batch->change_count < GFS_WRITEBACK_CHANGES_MAX && groups < GROUPS_MAX;
         at = at->next) {
        groups += at->dir->delegation->user->caller.group_count;
        batch->changes[batch->change_count++] = &at->what;
    }
    for (struct node_delegation *at = log->delegations; at != NULL; at = at->next) {
        add_to_batch(at, &asker, batch);
    }
    batch->caller = asker != NULL && asker->is_sent ? &asker->caller : NULL;
    batch->wants_inodes =
        log->inodes.first_inode == 0 || log->first_number + log->count + INODES_AHEAD >
                                            log->inodes.first_number + GFS_INODE_GRANT_COUNT;
    log->is_all_sent = batch->returns_all;
}

static void take_grants(struct node_table *table, const struct inode_batch *batch)
{
    for (size_t i = 0; i < batch->granted_count; i++) {
        const struct node *dir = node_find(table, batch->granted[i].inode);
        if (dir != NULL && dir->delegation != NULL && dir->delegation->state == NODE_DIR_ASKED) {
            dir->delegation->state = NODE_DIR_HELD;
            dir->delegation->grant = batch->granted[i];
            nodes_stamp_version(table, dir->inode, batch->granted[i].change);
            if (batch->granted[i].min_inode > table->log.inodes.first_inode) {
                table->log.inodes.first_inode = 0;
                table->log.due_ms = 0;
            }
        }
    }
}

/* The changes have raised the file's counter, but have left its data alone. */
static void take_attr(struct node_table *table, const struct node_task *task,
                      const struct gfs_inode_attr *attr)
{
    struct node *file = node_find(table, attr->inode);
    if (file == NULL || attr->change < file->attr.change) {
        return;
    }
    if (file->logged.is_new && file->cache.page_change >= file->attr.change &&
        !file->sync.is_running) {
        file->cache.page_change = attr->change;
    }
    if (file->logged.is_new) {
        file->shown_ctime.change = attr->change;
    }
    file->logged.is_new &= file->logged.count > 0;
    if (!file->sync.is_running) {
        node_changed_to(table, task, file, attr);
    }
}

void nodes_end_batch(struct node_table *table, const struct node_task *task,
                     const struct inode_batch *batch)
{
    struct node_log *log = &table->log;
    log->is_sending = false;
    log->session = batch->session;
    while (log->count > 0 && log->first_number <= batch->number) {
        settle_first(table, false);
    }
    log->first_number = batch->number + 1;
    for (size_t i = 0; i < batch->file_count; i++) {
        take_attr(table, task, &batch->files[i]);
    }
    take_grants(table, batch);
    log->inodes = batch->inodes.first_inode != 0 ? batch->inodes : log->inodes;
    log->returns_all &= !log->is_all_sent;
    bool has_more = log->returns_all, has_removed = false;
    for (struct node_delegation *at = log->delegations, *next; at != NULL; at = next) {
        next = at->next;
        if (at->state == NODE_DIR_ASKED) {
            at->dir->refused_until_ms = table->now_ms + REFUSED_MS;
        }
        if (at->state == NODE_DIR_ASKED || at->is_in_request) {
            drop(table, at);
        } else if (at->dir->attr.nlink == 0) {
            has_removed = true;
        } else {
            has_more |= at->state != NODE_DIR_HELD;
        }
    }
    if (has_more || log->count >= GFS_WRITEBACK_CHANGES_MAX || log->awaited > log->settled) {
        log->due_ms = 0;
    } else if (log->count > 0 || has_removed) {
        log->due_ms = min_u64(log->due_ms, table->now_ms + DELAY_MS);
    }
}

void nodes_fail_batch(struct node_table *table, bool is_refused)
{
    struct node_log *log = &table->log;
    log->is_sending = false;
    log->retry_ms = table->now_ms + RETRY_MS;
    log->due_ms = 0;
    if (!is_refused) {
        log->failed_at = ++table->clock;
        return;
    }
    log->refused_until_ms = table->now_ms + FAILED_MS;
    for (struct node_delegation *at = log->delegations, *next; at != NULL; at = next) {
        next = at->next;
        if (at->state == NODE_DIR_ASKED) {
            drop(table, at);
        }
    }
}
