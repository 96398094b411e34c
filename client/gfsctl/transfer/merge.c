#include "merge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A directory of both trees, while its entries are merged. */
struct merge_level {
    struct copies *copies;
    const char *from, *to;
    size_t number; /* in copies->dirs */
    bool is_changing;
};

static enum ctl_exit merge_dir(struct copies *copies, const char *from, const char *to,
                               const struct side_entry *wanted, const struct side_entry *there,
                               bool inherits_setgid);

/* One side of a directory. */
struct merge_list {
    const struct side *side;
    void *dir; /* NULL: nothing is there */
    struct side_entry entry;
};

static enum ctl_exit merge_next(const struct copies *copies, struct merge_list *list)
{
    return list->dir ? list->side->next(&copies->context, list->dir, &list->entry) : CTL_OK;
}

bool merge_has_entries(const struct copies *copies, const struct side *side, const char *path)
{
    struct merge_list list = {side, side->open_dir(&copies->context, path), {0}};
    if (!list.dir) {
        return true; /* unknown */
    }
    bool has_some = merge_next(copies, &list) != CTL_OK || list.entry.name;
    side->close_dir(list.dir);
    return has_some;
}

/* Grants the owner `needed` on the target directory until copies_end sets its final mode. */
static void merge_unlock(const struct merge_level *level, uint32_t needed)
{
    struct copies *copies = level->copies;
    struct side_entry *now = &copies->dirs[level->number].now, unlocked = *now;
    if (copies->is_dry || (now->mode & needed) == needed) {
        return;
    }
    unlocked.mode |= needed;
    unlocked.uid = unlocked.gid = GFS_OWNER_KEEP;
    if (copies->to->set_attr(&copies->context, level->to, &unlocked, now) == CTL_OK) {
        now->mode = unlocked.mode;
    } else {
        copies_failed(copies);
    }
}

/* Call before an entry of the target directory is created, replaced or removed. */
static void merge_will_change(struct merge_level *level)
{
    if (!level->is_changing) {
        level->is_changing = true;
        merge_unlock(level, S_IRWXU);
        level->copies->dirs[level->number].now.mtime_ms = SIDE_TIME_UNKNOWN;
    }
}

/* For a directory that replaces another type, or the reverse. A file, or a directory that has
 * entries, gives way only with --delete. */
static bool merge_may_remove(const struct copies *copies, const char *to,
                             const struct side_entry *there)
{
    bool is_dir = there->kind == SIDE_DIR;
    if (copies->deletes || (copies->replaces && (is_dir ? !merge_has_entries(copies, copies->to, to)
                                                        : there->kind != SIDE_FILE))) {
        return true;
    }
    ctl_fail(copies->context.ctl,
             "%s: already exists, and is %s; remove it, or use gfsctl mirror --delete", to,
             is_dir ? "a directory" : "not a directory");
    return false;
}

static bool merge_remove(const struct copies *copies, const char *to, struct side_entry *there)
{
    if (copies->is_dry) {
        copies_say(copies, "remove", to);
    } else if (copies->to->remove(&copies->context, to) != CTL_OK) {
        return false;
    }
    *there = (struct side_entry){.kind = SIDE_NOTHING};
    return true;
}

/* Whether the entry can be copied. Clears the way where a rename could not replace `there`. */
static bool merge_prepare(struct merge_level *level, const char *from, const char *to,
                          const struct side_entry *entry, struct side_entry *there)
{
    const struct copies *copies = level->copies;
    if (entry->kind == SIDE_OTHER) {
        ctl_fail(copies->context.ctl,
                 "%s: left out: neither a file nor a directory; the cluster cannot store FIFOs, "
                 "sockets or devices",
                 from);
        return false;
    }
    if (entry->kind == SIDE_UNKNOWN || there->kind == SIDE_UNKNOWN) {
        return false; /* the listing reported it */
    }
    if (there->kind == SIDE_NOTHING || (entry->kind == SIDE_DIR) == (there->kind == SIDE_DIR)) {
        return true;
    }
    if (!merge_may_remove(copies, to, there)) {
        return false;
    }
    merge_will_change(level);
    return merge_remove(copies, to, there);
}

/* As in rsync, a link's target is always compared. */
static bool is_up_to_date(const struct side_entry *wanted, const struct side_entry *there)
{
    return there->kind == SIDE_FILE && wanted->kind == SIDE_FILE &&
           there->size_bytes == wanted->size_bytes && there->mtime_ms == wanted->mtime_ms &&
           there->mode == wanted->mode;
}

static void merge_entry(struct merge_level *level, const struct side_entry *entry,
                        struct side_entry there)
{
    struct copies *copies = level->copies;
    char *from = ctl_join(level->from, entry->name), *to = ctl_join(level->to, entry->name);
    bool can_copy = merge_prepare(level, from, to, entry, &there);
    const struct side_entry wanted = copies_wanted(copies, entry, &there);
    if (!can_copy) {
        copies_failed(copies);
    } else if (entry->kind == SIDE_DIR) {
        if (there.kind == SIDE_NOTHING) {
            merge_will_change(level);
        }
        merge_dir(copies, from, to, &wanted, &there,
                  copies->dirs[level->number].now.mode & S_ISGID);
    } else if (!copies->by_crc && is_up_to_date(&wanted, &there)) {
        copies_unchanged(copies, entry->size_bytes);
    } else {
        merge_will_change(level);
        copies_add(copies, from, to, &wanted, &there);
        return;
    }
    free(from);
    free(to);
}

/* Merges both listings in byte order. Stops if a listing fails, so that unseen entries are not
 * treated as missing. */
static enum ctl_exit merge_lists(struct merge_level *level, struct merge_list *source,
                                 struct merge_list *target)
{
    struct copies *copies = level->copies;
    const struct side_entry nothing = {.kind = SIDE_NOTHING};
    enum ctl_exit result = merge_next(copies, source);
    if (result == CTL_OK)
        result = merge_next(copies, target);
    while (result == CTL_OK && !ctl_is_over(copies->context.ctl) &&
           (source->entry.name || target->entry.name)) {
        int order = !source->entry.name   ? 1
                    : !target->entry.name ? -1
                                          : strcmp(source->entry.name, target->entry.name);
        if (order <= 0) {
            merge_entry(level, &source->entry, order == 0 ? target->entry : nothing);
        } else if (copies->deletes) {
            merge_will_change(level);
            copies_remove(copies, ctl_join(level->to, target->entry.name));
        }
        if (order <= 0)
            result = merge_next(copies, source);
        if (result == CTL_OK && order >= 0)
            result = merge_next(copies, target);
    }
    return result;
}

/* wanted: from copies_wanted. inherits_setgid: a new target may get that bit from its parent. */
static enum ctl_exit merge_dir(struct copies *copies, const char *from, const char *to,
                               const struct side_entry *wanted, const struct side_entry *there,
                               bool inherits_setgid)
{
    struct merge_list source = {copies->from, copies->from->open_dir(&copies->context, from), {0}};
    struct merge_list target = {copies->to, NULL, {0}};
    struct side_entry now = *there;
    bool is_new = there->kind == SIDE_NOTHING;
    enum ctl_exit result = source.dir ? CTL_OK : CTL_FAILED;
    if (source.dir && is_new) {
        now = (struct side_entry){.kind = SIDE_DIR,
                                  .mtime_ms = SIDE_TIME_UNKNOWN,
                                  .mode = wanted->mode | S_IRWXU};
        if (copies->is_dry) {
            copies_say(copies, "mkdir", to);
        } else {
            result = copies->to->make_dir(&copies->context, to, now.mode);
        }
        now.mode |= inherits_setgid ? S_ISGID : 0;
    }
    if (result == CTL_OK) {
        struct merge_level level = {copies, from, to, copies_note_dir(copies, to, wanted, &now),
                                    false};
        merge_unlock(&level, S_IRUSR | S_IXUSR);
        target.dir = is_new ? NULL : copies->to->open_dir(&copies->context, to);
        result = is_new || target.dir ? merge_lists(&level, &source, &target) : CTL_FAILED;
    }
    if (result != CTL_OK)
        copies_failed(copies);
    if (source.dir)
        copies->from->close_dir(source.dir);
    if (target.dir)
        copies->to->close_dir(target.dir);
    return result;
}

/* Appends the operand in single quotes, so that pasting it into a shell runs nothing. */
static char *append_operand(char *end, const struct side *side, const char *path)
{
    char *printable = ctl_escape(path, true);
    end = stpcpy(end, side == &side_cluster ? " 'gfs:" : " '");
    for (const char *c = printable; *c; c++) {
        if (*c == '\'') {
            end = stpcpy(end, "'\\'");
        }
        *end++ = *c;
    }
    free(printable);
    return stpcpy(end, "'");
}

char *merge_go_on(const struct merge *merge)
{
    char *text = ctl_alloc(4 * (strlen(merge->from) + strlen(merge->to)) + 64);
    char *end =
        append_operand(stpcpy(text, "resume with gfsctl mirror"), merge->copies->from, merge->from);
    append_operand(end, merge->copies->to, merge->to);
    return text;
}

static enum ctl_exit merge_trees(const struct merge *merge)
{
    struct copies *copies = merge->copies;
    const struct ctl *ctl = copies->context.ctl;
    struct side_entry self, there;
    if (copies->from->look(&copies->context, merge->from, &self) != CTL_OK ||
        copies->to->look(&copies->context, merge->to, &there) != CTL_OK)
        return CTL_FAILED;
    if (self.kind != SIDE_DIR)
        return ctl_fail(ctl, "%s: %s", merge->from,
                        self.kind == SIDE_NOTHING ? "no such directory" : "not a directory");
    /* Locally only a name inside the user's directory is seen as a link. */
    if (there.kind == SIDE_LINK && copies->to == &side_local &&
        !merge_remove(copies, merge->to, &there)) {
        return CTL_FAILED;
    }
    if (there.kind != SIDE_NOTHING && there.kind != SIDE_DIR)
        return ctl_fail(ctl, "%s: already exists, and is not a directory", merge->to);
    enum ctl_exit result = copies_begin(copies, merge->from, ctl_basename(merge->told));
    if (result != CTL_OK)
        return result;
    const struct side_entry wanted = copies_wanted(copies, &self, &there);
    result = merge_dir(copies, merge->from, merge->to, &wanted, &there, true);
    enum ctl_exit ended = copies_end(copies, merge->told);
    if (result == CTL_OK && ended == CTL_OK && !copies->is_dry)
        result = copies->to->finish(&copies->context, merge->to);
    return ended == CTL_OK ? result : ended;
}

enum ctl_exit merge_run(const struct merge *merge)
{
    local_root_open(merge->copies->context.root);
    enum ctl_exit result = merge_trees(merge);
    local_root_close(merge->copies->context.root);
    return result;
}
