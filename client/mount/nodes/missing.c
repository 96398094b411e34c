/*
 * The names that a directory is known to lack. Layer 5.
 *
 * These are the last few that were looked up in vain or removed. If the directory was made or
 * listed here, they also include all that a Bloom filter of its names rules out. Invalidations and
 * this mount's own changes keep both up to date. An open must see a name whose invalidation is
 * still on its way, so they are used only under a name lease. So is the last listing, which is kept
 * here if it is delegated.
 */
#include "table.h"

#define ABSENCES_MAX 4096U   /* of about 1 KiB each */
#define LISTED_MAX   131072U /* entries of about 200 bytes */
#define OUTDATED_MAX 2U      /* each costs as much as a new listing */
#define MISSES_MAX   16U
#define FILTER_BITS  8192U /* 1,000 names leave 95 % of the others ruled out */

struct node_absence {
    struct node *dir;
    char *misses[MISSES_MAX]; /* a ring; NULL: none */
    uint32_t next_miss;
    bool is_complete; /* the filter has all names */
    uint8_t filter[FILTER_BITS / 8];
    struct node_listing *listing; /* may be NULL */
    struct node_absence *prev, *next;
};

void node_listing_unref(struct node_listing *listing)
{
    if (listing != NULL && --listing->refs == 0) {
        free(listing->entries);
        free(listing->user);
        free(listing);
    }
}

static void drop_listing(struct node_table *table, struct node_absence *absence)
{
    table->listed_count -=
        absence->listing != NULL ? gfs_listing_count(absence->listing->entries) : 0;
    node_listing_unref(absence->listing);
    absence->listing = NULL;
}

static void forget(struct node_table *table, struct node_absence *take_absence)
{
    assert(table->absence_count > 0);
    DL_DELETE(table->absences, take_absence);
    table->absence_count--;
    take_absence->dir->absence = NULL;
    drop_listing(table, take_absence);
    for (size_t i = 0; i < MISSES_MAX; i++) {
        free(take_absence->misses[i]);
    }
    free(take_absence);
}

static struct node_absence *use(struct node_table *table, struct node *dir)
{
    if (dir->absence != NULL) {
        DL_DELETE(table->absences, dir->absence);
    } else {
        if (table->absence_count == ABSENCES_MAX) {
            forget(table, table->absences);
        }
        dir->absence = need_memory(sizeof(*dir->absence));
        *dir->absence = (struct node_absence){.dir = dir};
        table->absence_count++;
    }
    DL_APPEND(table->absences, dir->absence);
    return dir->absence;
}

/* NULL: it is not among them. */
static char **find_miss(struct node_absence *absence, const char *name)
{
    for (size_t i = 0; i < MISSES_MAX; i++) {
        if (absence->misses[i] != NULL && strcmp(absence->misses[i], name) == 0) {
            return &absence->misses[i];
        }
    }
    return NULL;
}

/* Returns whether the filter had the name before. */
static bool visit_filter(struct node_absence *absence, const char *name, bool adds)
{
    unsigned hash;
    bool had = true;
    HASH_VALUE(name, strlen(name), hash);
    for (size_t i = 0; i < 2; i++, hash /= FILTER_BITS) {
        uint8_t *byte = &absence->filter[hash % FILTER_BITS / 8];
        uint8_t bit = (uint8_t)(1U << hash % 8);
        had &= (*byte & bit) != 0;
        *byte |= adds ? bit : 0;
    }
    return had;
}

static void add_name(struct node_absence *absence, const char *name)
{
    char **miss = find_miss(absence, name);
    if (miss != NULL) {
        free(*miss);
        *miss = NULL;
    }
    visit_filter(absence, name, true);
}

void node_note_present(struct node_table *table, struct node *dir, const char *name)
{
    dir->name_added_at = ++table->clock;
    if (dir->absence != NULL && name != NULL) {
        add_name(dir->absence, name);
    } else if (dir->absence != NULL) {
        forget(table, dir->absence);
    }
}

void node_note_added(struct node_table *table, struct node *dir, const char *name, bool is_pending)
{
    dir->may_gain_name |= is_pending;
    node_note_present(table, dir, is_pending ? NULL : name);
}

static bool may_learn(const struct node_table *table, const struct node_task *task,
                      const struct node *dir)
{
    return table->names_max > 0 && !node_is_file(dir) && !dir->may_gain_name &&
           dir->name_added_at <= task->ticket;
}

void node_note_missing(struct node_table *table, const struct node_task *task, const char *name)
{
    if (!may_learn(table, task, task->node)) {
        return;
    }
    struct node_absence *absence = use(table, task->node);
    if (find_miss(absence, name) == NULL) {
        char **miss = &absence->misses[absence->next_miss++ % MISSES_MAX];
        free(*miss);
        *miss = memcpy(need_memory(strlen(name) + 1), name, strlen(name) + 1);
    }
}

bool node_begin_listing(struct node_table *table, const struct node_task *task, uint64_t inode,
                        uint64_t change)
{
    struct node *dir = node_find(table, inode);
    /* The invalidation of a name in a new directory may have come before there was a node. */
    if (dir == NULL || !may_learn(table, task, dir) ||
        (dir != task->node && !nodes_is_latest(table, task->ticket, inode, change))) {
        return false;
    }
    struct node_absence *absence = use(table, dir);
    memset(absence->filter, 0, sizeof(absence->filter));
    absence->is_complete = true;
    return true;
}

void node_note_listed(const struct node_task *task, const char *name)
{
    add_name(task->node->absence, name);
}

void node_keep_listing(struct node_table *table, const struct node_task *task,
                       struct node_listing *listing)
{
    struct node_absence *absence = task->node->absence;
    drop_listing(table, absence);
    absence->listing = listing;
    listing->refs++;
    table->listed_count += gfs_listing_count(listing->entries);
    while (table->listed_count > LISTED_MAX && table->absences != absence) {
        forget(table, table->absences);
    }
}

struct node_listing *node_kept_listing(struct node_table *table, const struct node_task *task)
{
    struct node *dir = task->node;
    struct node_listing *kept = dir->absence != NULL ? use(table, dir)->listing : NULL;
    if (kept == NULL || dir->delegation != NULL || kept->change != dir->attr.change ||
        !node_has_lease(table, task)) {
        return NULL;
    }
    uint32_t outdated = 0;
    for (size_t i = 0; i < gfs_listing_count(kept->entries) && outdated <= OUTDATED_MAX; i++) {
        struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
        gfs_listing_entry(kept->entries, i, &attr);
        outdated += !nodes_is_unchanged(table, kept->ticket, attr.inode, NULL);
    }
    return outdated <= OUTDATED_MAX ? kept : NULL;
}

bool node_lacks_name(struct node_table *table, struct node *dir, const char *name)
{
    /* No listing has the directory of snapshots. */
    if (dir->absence == NULL || strlen(name) > GFS_NAME_MAX_BYTES ||
        strcmp(name, GFS_SNAPSHOTS_DIR) == 0) {
        return false;
    }
    struct node_absence *absence = use(table, dir);
    return (absence->is_complete && !visit_filter(absence, name, false)) ||
           find_miss(absence, name) != NULL;
}

void nodes_set_lease(struct node_table *table, uint64_t end_ms, const struct inode_filter *dirs)
{
    table->lease_end_ms = end_ms;
    table->leased_dirs = *dirs;
}

bool node_has_lease(const struct node_table *table, const struct node_task *task)
{
    bool is_leased = table->now_ms < table->lease_end_ms &&
                     inode_filter_has(&table->leased_dirs, task->node->inode);
    return (is_leased || node_is_delegated(task->node)) && table->names_max > 0 &&
           !task->is_retry && task->node->interrupted == 0 && !node_is_path_outdated(table, task);
}
