/*
 * The names that the kernel may have cached. Layer 5.
 *
 *   given --> tracked --outdated, or the oldest of too many--> stale --invalidated--> gone
 *                                                                ^--- repeated <--'
 *
 * The kernel takes no lock when it renews a name, so it may handle that reply after an
 * invalidation. The invalidation of a name that was given recently is therefore repeated.
 *
 * Before Linux 6.2, an invalidation also detaches the mounts at and below the name. Then a name
 * that may still be right skips it, and stays `repeated` until the kernel's copy has expired.
 */
#include "table.h"

/* The kernel starts a name's lifetime later than the table does. */
#define LIFETIME_MS ((NODE_CACHE_S + 60U) * 1000ULL)
#define EXPIRY_MS   10000U /* names expire in batches */
#define SPARED_S    1U
#define REPEAT_MS   (5 * NODE_REPLY_MS)

struct node_name {
    struct node *dir;
    uint64_t inode; /* 0: it is missing */
    uint64_t given_ms;
    uint64_t repeat_ms; /* 0: it is not repeated again */
    struct node *lost;  /* whose lost_names count it; held */
    bool was_valid;     /* when it became stale */
    bool leads_on;      /* it is not a regular file's, so a path may pass through it */
    void *copy;
    struct node_name *prev, *next;
    UT_hash_handle hh;
    uint64_t key; /* the directory's inode; the key goes on with the name */
    char name[];
};

static struct node_name *name_new(const struct node_table *table, struct node *dir,
                                  const char *name)
{
    size_t name_bytes = strlen(name) + 1;
    struct node_name *entry = need_memory(sizeof(*entry) + name_bytes);
    *entry = (struct node_name){.dir = dir, .key = dir->inode};
    memcpy(entry->name, name, name_bytes);
    entry->copy = nodes_copy(table, SAVED_NAME, dir->inode, name);
    return entry;
}

/* NULL is fine. */
static void name_free(const struct node_table *table, struct node_name *take_entry)
{
    if (take_entry != NULL) {
        nodes_drop_copy(table, &take_entry->copy);
        free(take_entry);
    }
}

static size_t key_bytes(const struct node_name *entry)
{
    return sizeof(entry->key) + strlen(entry->name);
}

static struct node_name *untrack(struct node_table *table, struct node_name *entry)
{
    assert(table->names != NULL && entry->dir->names != NULL);
    assert((entry->hh.prev == NULL) == (entry == table->names));
    HASH_DEL(table->names, entry);
    DL_DELETE(entry->dir->names, entry);
    return entry;
}

static struct node_name *find(const struct node_table *table, const struct node *dir,
                              const char *name)
{
    char key[sizeof(dir->inode) + GFS_NAME_MAX_BYTES];
    size_t name_bytes = strlen(name);
    if (name_bytes > GFS_NAME_MAX_BYTES) {
        return NULL;
    }
    struct node_name *entry;
    memcpy(key, &dir->inode, sizeof(dir->inode));
    memcpy(key + sizeof(dir->inode), name, name_bytes);
    HASH_FIND(hh, table->names, key, sizeof(dir->inode) + name_bytes, entry);
    return entry;
}

/* NULL: it was not tracked. */
static struct node_name *take(struct node_table *table, const struct node *dir, const char *name)
{
    struct node_name *entry = find(table, dir, name);
    return entry != NULL ? untrack(table, entry) : NULL;
}

struct node *node_named(struct node_table *table, const struct node *dir, const char *name)
{
    const struct node_name *entry = find(table, dir, name);
    return entry != NULL && entry->inode != 0 ? node_find(table, entry->inode) : NULL;
}

size_t node_first_dirs(const struct node *dir, size_t names, uint64_t *ret_inodes)
{
    size_t count = 0;
    for (const struct node_name *at = dir->names; at != NULL && names > 0; at = at->next, names--) {
        if (at->leads_on) {
            ret_inodes[count++] = at->inode;
        }
    }
    return count;
}

/* Until the entry is freed, a path that leads to `lost` may be outdated. That may be NULL. */
static void note_lost(struct node_name *entry, struct node *lost)
{
    if (entry->lost == NULL && lost != NULL) {
        entry->lost = lost;
        lost->refs++;
        lost->lost_names++;
    }
}

static struct node *lost_by(struct node_table *table, const struct node_name *entry)
{
    struct node *node = node_find(table, entry->inode);
    if (node == NULL) { /* the kernel may have forgotten it after a caller passed through it */
        return entry->leads_on ? table->root : NULL;
    }
    return node_is_file(node) ? node : table->root;
}

void nodes_spare_names(struct node_table *table)
{
    table->spares_names = true;
}

static void make_stale(struct node_table *table, struct node_name *take_entry, struct node *lost,
                       bool has_changed)
{
    struct node_name *entry = take_entry;
    note_lost(entry, lost);
    entry->was_valid = lost == NULL;
    entry->dir->valid_stale_count += entry->was_valid;
    uint64_t now_ms = nodes_kernel_ms(table);
    uint64_t wait_ms = REPEAT_MS + (table->spares_names ? SPARED_S * 1000 : 0);
    bool is_recent = now_ms < entry->given_ms + wait_ms;
    entry->repeat_ms = is_recent || (table->spares_names && !has_changed) ? now_ms + wait_ms : 0;
    table->stale_count++;
    if (table->spares_names && !has_changed) {
        DL_APPEND(entry->dir->repeated_names, entry);
    } else {
        DL_APPEND(entry->dir->stale_names, entry);
    }
    node_touch(table, entry->dir);
}

/* The kernel still uses a moved or evicted name until its invalidation. `name` NULL: all. */
static void outdate_stale(struct node_table *table, const struct node *dir, const char *name)
{
    struct node_name *const lists[] = {dir->stale_names, dir->repeated_names};
    for (size_t i = 0; dir->valid_stale_count > 0 && i < 2; i++) {
        for (struct node_name *entry = lists[i]; entry != NULL; entry = entry->next) {
            if (name == NULL || strcmp(entry->name, name) == 0) {
                note_lost(entry, name != NULL ? lost_by(table, entry) : table->root);
            }
        }
    }
}

void node_restore_name(struct node_table *table, struct node *dir, const char *name, void *copy)
{
    struct node_name *entry = name_new(table, dir, name);
    entry->copy = copy;
    make_stale(table, entry, table->root, false);
}

static void free_stale(struct node_table *table, struct node_name *take_entry)
{
    struct node *lost = take_entry->lost;
    if (lost != NULL) {
        assert(lost->lost_names > 0);
        lost->lost_names--;
        lost->lost_ms = nodes_kernel_ms(table);
        node_unref(table, lost);
    } else {
        table->dropped_name_ms = nodes_kernel_ms(table);
    }
    take_entry->dir->valid_stale_count -= take_entry->was_valid;
    table->stale_count--;
    name_free(table, take_entry);
}

static bool is_unchanged(const struct node_table *table, uint64_t ticket, const struct node *dir,
                         const char *name)
{
    return nodes_is_unchanged(table, ticket, dir->inode, name) &&
           nodes_is_unchanged(table, ticket, dir->inode, NODE_STAMP_NAMES);
}

bool node_is_current(const struct node_table *table, const struct node_task *task, const char *name,
                     uint64_t inode)
{
    return is_unchanged(table, task->ticket, task->node, name) &&
           nodes_is_unchanged(table, task->ticket, inode, NULL);
}

uint32_t node_give_name(struct node_table *table, const struct node_task *task, struct node *dir,
                        const char *name, const struct gfs_inode_attr *attr)
{
    if (!is_unchanged(table, task->ticket, dir, name) || table->stale_count >= table->names_max ||
        nodes_is_name_repeated(table, dir, name)) {
        return 0;
    }
    struct node_name *entry = take(table, dir, name);
    /* The reply has overtaken the invalidation, and other callers still use the earlier inode. */
    if (entry != NULL && entry->inode != 0 && (attr == NULL || attr->inode != entry->inode)) {
        make_stale(table, entry, lost_by(table, entry), true);
        entry = NULL;
    }
    if (entry == NULL) {
        entry = name_new(table, dir, name);
    }
    if (HASH_COUNT(table->names) >= table->names_max) {
        make_stale(table, untrack(table, table->names), NULL, false);
    }
    entry->inode = attr != NULL ? attr->inode : 0;
    entry->leads_on = attr != NULL && !node_mode_is_file(attr->mode);
    entry->given_ms = nodes_kernel_ms(table);
    HASH_ADD_KEYPTR(hh, table->names, &entry->key, key_bytes(entry), entry);
    DL_APPEND(dir->names, entry);
    return table->spares_names ? SPARED_S : NODE_CACHE_S;
}

/* Another mount may have replaced the file earlier, and that invalidation will find no entry. A
 * file with more names is left out, because git opens it by another one right afterwards. */
static void remove_entry(struct node_table *table, const struct node *dir, const char *name)
{
    struct node_name *entry = take(table, dir, name);
    struct node *node = entry != NULL ? node_find(table, entry->inode) : NULL;
    if (node != NULL && node_is_file(node) && node->attr.nlink <= 1) {
        node->lost_ms = nodes_kernel_ms(table);
    }
    name_free(table, entry);
}

void node_name_removed(struct node_table *table, struct node *dir, const char *name)
{
    nodes_stamp(table, dir->inode, name);
    remove_entry(table, dir, name);
}

/* The source may have been another inode than the kernel thinks, and the invalidation that says so
 * will miss the moved entry. A source that is neither tracked nor stale has no lifetime left. */
static struct node_name *moved_name(struct node_table *table, const struct node *from_dir,
                                    const char *from, struct node *to_dir, const char *to)
{
    struct node_name *entry = name_new(table, to_dir, to);
    struct node_name *const lists[] = {from_dir->repeated_names, from_dir->stale_names};
    for (size_t i = 0; i < 2; i++) {
        for (const struct node_name *stale = lists[i]; stale != NULL; stale = stale->next) {
            if (strcmp(stale->name, from) == 0) {
                entry->inode = stale->inode;
                entry->leads_on = stale->leads_on;
                entry->given_ms = max_u64(entry->given_ms, stale->given_ms);
                note_lost(entry, stale->lost != NULL ? table->root : NULL);
            }
        }
    }
    struct node_name *source = take(table, from_dir, from);
    if (source != NULL) {
        entry->inode = source->inode;
        entry->leads_on = source->leads_on;
        entry->given_ms = source->given_ms;
    }
    name_free(table, source);
    return entry;
}

void node_name_moved(struct node_table *table, struct node *from_dir, const char *from,
                     struct node *to_dir, const char *to, bool swaps)
{
    nodes_stamp(table, from_dir->inode, from);
    nodes_stamp(table, to_dir->inode, to);
    if (table->names_max == 0) {
        return;
    }
    struct node_name *entry = moved_name(table, from_dir, from, to_dir, to);
    if (swaps) {
        struct node_name *other = moved_name(table, to_dir, to, from_dir, from);
        make_stale(table, other, other->lost, false);
    } else {
        remove_entry(table, to_dir, to);
    }
    make_stale(table, entry, entry->lost, false);
}

void node_invalidate_name(struct node_table *table, struct node *dir, const char *name)
{
    struct node_name *entry = take(table, dir, name);
    node_note_present(table, dir, name);
    outdate_stale(table, dir, name);
    if (entry == NULL) {
        table->doubted_ms = table->dropped_name_ms; /* a waiting caller may have used it before */
        return;
    }
    /* The master does not report the inode when its last name goes to the trash. */
    struct node *node = node_find(table, entry->inode);
    if (node != NULL) {
        nodes_stamp(table, node->inode, NULL);
        node_want(table, node, true, NODE_NO_PAGES);
    }
    make_stale(table, entry, lost_by(table, entry), true);
}

void node_invalidate_names(struct node_table *table, struct node *dir)
{
    node_note_present(table, dir, NULL);
    outdate_stale(table, dir, NULL);
    table->doubted_ms = node_is_file(dir) ? table->doubted_ms : table->dropped_name_ms;
    while (dir->names != NULL) {
        make_stale(table, untrack(table, dir->names), table->root, false);
    }
}

bool node_next_name(struct node_table *table, struct node *dir, struct node_effect *ret_effect)
{
    struct node_name *entry = dir->repeated_names;
    if (entry != NULL && node_is_kernel_due(table, dir, entry->repeat_ms)) {
        DL_DELETE(dir->repeated_names, entry);
        entry->repeat_ms = 0;
        if (table->spares_names) {
            free_stale(table, entry);
        } else {
            DL_APPEND(dir->stale_names, entry);
        }
        node_touch(table, dir);
    }
    if (dir->is_invalidating_name || dir->stale_names == NULL) {
        return false;
    }
    dir->is_invalidating_name = true;
    *ret_effect = (struct node_effect){.kind = NODE_INVALIDATE_NAME,
                                       .node = dir,
                                       .name = dir->stale_names->name};
    return true;
}

void node_name_invalidated(struct node_table *table, struct node *dir)
{
    struct node_name *entry = dir->stale_names;
    assert(dir->is_invalidating_name && entry != NULL);
    dir->is_invalidating_name = false;
    DL_DELETE(dir->stale_names, entry);
    if (entry->repeat_ms != 0) {
        DL_APPEND(dir->repeated_names, entry);
    } else {
        free_stale(table, entry);
    }
    node_touch(table, dir);
}

void node_free_names(struct node_table *table, struct node *dir)
{
    struct node_name *entry, *next;
    assert(!dir->is_invalidating_name);
    node_note_present(table, dir, NULL);
    DL_FOREACH_SAFE (dir->names, entry, next) {
        name_free(table, untrack(table, entry));
    }
    DL_CONCAT(dir->stale_names, dir->repeated_names);
    DL_FOREACH_SAFE (dir->stale_names, entry, next) {
        free_stale(table, entry);
    }
    dir->stale_names = dir->repeated_names = NULL;
}

void nodes_expire_names(struct node_table *table)
{
    if (table->names == NULL ||
        !nodes_is_kernel_due(table, table->names->given_ms + LIFETIME_MS + EXPIRY_MS)) {
        return;
    }
    struct node_name *entry, *next;
    HASH_ITER (hh, table->names, entry, next) {
        if (entry->given_ms + LIFETIME_MS > nodes_kernel_ms(table)) {
            break;
        }
        name_free(table, untrack(table, entry));
    }
}
