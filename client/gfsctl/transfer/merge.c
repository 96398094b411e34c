#include "merge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static enum ctl_exit merge_dir(struct copies *copies, const char *from, const char *to,
                               const struct side_entry *self, const struct side_entry *there);

/* One side of a directory. */
struct merge_list {
    const struct side *side;
    void *dir; /* NULL: nothing is there */
    struct side_entry entry;
};

static enum ctl_exit merge_next(const struct copies *copies, struct merge_list *list)
{
    return list->dir ? list->side->next(copies->ctl, list->dir, &list->entry) : CTL_OK;
}

/* What stands in the way is removed with --delete, else it is an error. */
static bool merge_make_way(struct copies *copies, const char *to, struct side_entry *there)
{
    const char *what = there->kind == SIDE_DIR ? "a directory" : "no directory";
    if (!copies->deletes) {
        ctl_fail(copies->ctl, "%s: already exists, and is %s", to, what);
        copies_failed(copies);
        return false;
    }
    if (copies->is_dry)
        copies_say(copies, "remove", to);
    else if (copies->to->remove(copies->ctl, to) != CTL_OK) {
        copies_failed(copies);
        return false;
    }
    *there = (struct side_entry){.kind = SIDE_NOTHING};
    return true;
}

/* Handles one source entry. Returns whether the target directory will change. */
static bool merge_entry(struct copies *copies, char *take_from, char *take_to,
                        const struct side_entry *entry, struct side_entry there)
{
    bool is_dir = entry->kind == SIDE_DIR, changes = false;
    if (entry->kind == SIDE_OTHER || entry->kind == SIDE_UNKNOWN) {
        if (entry->kind == SIDE_OTHER)
            ctl_fail(copies->ctl, "%s: left out: neither a file nor a directory", take_from);
        copies_failed(copies);
    } else if (there.kind == SIDE_LINK && entry->kind != SIDE_LINK &&
               copies->to->look(copies->ctl, take_to, &there) != CTL_OK) {
        copies_failed(copies);
    } else if (there.kind != SIDE_NOTHING && is_dir != (there.kind == SIDE_DIR) &&
               !merge_make_way(copies, take_to, &there)) {
        /* already reported */
    } else if (is_dir) {
        changes = there.kind == SIDE_NOTHING;
        merge_dir(copies, take_from, take_to, entry, &there);
    } else if (!copies->by_crc && there.kind == entry->kind &&
               there.size_bytes == entry->size_bytes && there.mtime_ms == entry->mtime_ms &&
               there.mode == entry->mode) {
        copies_unchanged(copies, entry->size_bytes);
    } else {
        copies_add(copies, take_from, take_to, entry, &there);
        return true;
    }
    free(take_from);
    free(take_to);
    return changes;
}

/* Merges both listings in byte order. *ret_changes: the target directory will change. Stops if a
 * listing fails, so that unseen entries are not treated as missing. */
static enum ctl_exit merge_lists(struct copies *copies, const char *from, const char *to,
                                 struct merge_list *source, struct merge_list *target,
                                 bool *ret_changes)
{
    const struct side_entry nothing = {.kind = SIDE_NOTHING};
    enum ctl_exit result = merge_next(copies, source);
    if (result == CTL_OK)
        result = merge_next(copies, target);
    while (result == CTL_OK && !ctl_is_over(copies->ctl) &&
           (source->entry.name || target->entry.name)) {
        int order = !source->entry.name   ? 1
                    : !target->entry.name ? -1
                                          : strcmp(source->entry.name, target->entry.name);
        if (order <= 0)
            *ret_changes |= merge_entry(copies, ctl_join(from, source->entry.name),
                                        ctl_join(to, source->entry.name), &source->entry,
                                        order == 0 ? target->entry : nothing);
        else if (copies->deletes) {
            copies_remove(copies, ctl_join(to, target->entry.name));
            *ret_changes = true;
        }
        if (order <= 0)
            result = merge_next(copies, source);
        if (result == CTL_OK && order >= 0)
            result = merge_next(copies, target);
    }
    return result;
}

static enum ctl_exit merge_make_dir(struct copies *copies, const char *to,
                                    const struct side_entry *self, struct side_entry *ret_now)
{
    if (!copies->is_dry)
        return copies->to->make_dir(copies->ctl, to, self->mode, &ret_now->mode);
    copies_say(copies, "mkdir", to);
    return CTL_OK;
}

/* self: the source's directory, there: the target's. */
static enum ctl_exit merge_dir(struct copies *copies, const char *from, const char *to,
                               const struct side_entry *self, const struct side_entry *there)
{
    struct merge_list source = {copies->from, copies->from->open_dir(copies->ctl, from), {0}};
    struct merge_list target = {copies->to, NULL, {0}};
    struct side_entry now = *there;
    bool is_new = there->kind == SIDE_NOTHING, changes = is_new;
    enum ctl_exit result = source.dir ? CTL_OK : CTL_FAILED;
    if (source.dir && is_new)
        result = merge_make_dir(copies, to, self, &now);
    if (source.dir && !is_new && !(target.dir = copies->to->open_dir(copies->ctl, to)))
        result = CTL_FAILED;
    if (result == CTL_OK) {
        size_t number = copies_note_dir(copies, to, self);
        result = merge_lists(copies, from, to, &source, &target, &changes);
        if (changes)
            now.mtime_ms = SIDE_TIME_UNKNOWN;
        copies->dirs[number].now = now;
    }
    if (result != CTL_OK)
        copies_failed(copies);
    if (source.dir)
        copies->from->close_dir(source.dir);
    if (target.dir)
        copies->to->close_dir(target.dir);
    return result;
}

char *merge_go_on(const struct merge *merge)
{
    const char *from = merge->copies->from == &side_cluster ? "gfs:" : "";
    const char *to = merge->copies->to == &side_cluster ? "gfs:" : "";
    size_t size = strlen(merge->from) + strlen(merge->to) + 64;
    char *text = ctl_alloc(size);
    snprintf(text, size, "go on with gfsctl mirror '%s%s' '%s%s'", from, merge->from, to,
             merge->to);
    return text;
}

enum ctl_exit merge_run(const struct merge *merge)
{
    struct copies *copies = merge->copies;
    struct side_entry self, there;
    if (copies->from->look(copies->ctl, merge->from, &self) != CTL_OK ||
        copies->to->look(copies->ctl, merge->to, &there) != CTL_OK)
        return CTL_FAILED;
    if (self.kind != SIDE_DIR)
        return ctl_fail(copies->ctl, "%s: %s", merge->from,
                        self.kind == SIDE_NOTHING ? "no such directory" : "not a directory");
    if (there.kind != SIDE_NOTHING && there.kind != SIDE_DIR)
        return ctl_fail(copies->ctl, "%s: is a file", merge->to);
    enum ctl_exit result = copies_begin(copies, merge->from, ctl_basename(merge->told));
    if (result != CTL_OK)
        return result;
    result = merge_dir(copies, merge->from, merge->to, &self, &there);
    enum ctl_exit ended = copies_end(copies, merge->told);
    if (result == CTL_OK && ended == CTL_OK && !copies->is_dry)
        result = copies->to->finish(copies->ctl, merge->to);
    return ended == CTL_OK ? result : ended;
}
