#include "settings.h"

#include <stdlib.h>

#include "gfs_limits.h"

#define BIT(number) (UINT64_C(1) << (number))

enum policy_number {
#define POLICY(NAME, name, number, type, min, max, unit, help) NUMBER_##NAME = (number),
#include "gfs_policy.tbl"
#undef POLICY
};

static const struct {
    const char *name;
    enum policy_number number;
} keys[] = {
#define POLICY(NAME, name, number, type, min, max, unit, help) {#name, NUMBER_##NAME},
#include "gfs_policy.tbl"
#undef POLICY
};

static const Gfs__PolicyChange *find(const Gfs__ArchiveEntry *dir, enum policy_number number)
{
    for (size_t i = 0; dir != NULL && i < dir->n_policy; i++) {
        if (dir->policy[i]->key == number) {
            return dir->policy[i];
        }
    }
    return NULL;
}

bool policies_retain(const Gfs__ArchiveEntry *dir)
{
    return find(dir, NUMBER_RETAIN_S) != NULL;
}

/* Gives the source those of the target's policies whose bits are set. Returns whether any differed.
 */
static bool keep(const struct run_pair *dir, uint64_t staying)
{
    Gfs__ArchiveEntry *source = dir->source;
    Gfs__PolicyChange **list = NULL;
    size_t count = 0;
    bool differs = false;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        enum policy_number number = keys[i].number;
        const Gfs__PolicyChange *wanted = find(source, number), *now = find(dir->target, number);
        if ((staying & BIT(number)) != 0) {
            differs |= wanted != NULL && now != NULL ? wanted->value != now->value : wanted != now;
            wanted = now;
        }
        if (wanted != NULL) {
            MEMORY_APPEND(list, count, entry_clone(wanted));
        }
    }
    for (size_t i = 0; i < source->n_policy; i++) {
        entry_free(source->policy[i]);
    }
    free(source->policy);
    source->policy = list;
    source->n_policy = count;
    return differs;
}

bool policies_keep_retention(const struct run_pair *dir)
{
    return keep(dir, BIT(NUMBER_RETAIN_S) | BIT(NUMBER_RETAIN_MODE) | BIT(NUMBER_RETAIN_AFTER_S));
}

/* Codes cannot be compared without the servers, so the present one stays. */
static bool is_safer(enum policy_number number, const Gfs__PolicyChange *wanted,
                     const Gfs__PolicyChange *now)
{
    if (now == NULL) {
        return false;
    }
    if (number == NUMBER_RETAIN_AFTER_S) {
        return wanted == NULL || now->value < wanted->value;
    }
    if (number == NUMBER_GOAL || number == NUMBER_RACKS || number == NUMBER_TRASH_S ||
        number == NUMBER_RETAIN_S || number == NUMBER_RETAIN_MODE ||
        number == NUMBER_PRIVATE_SNAPSHOTS) {
        return wanted == NULL || now->value > wanted->value;
    }
    return number == NUMBER_CODE || number == NUMBER_SNAPSHOTS ||
           (number == NUMBER_LABEL && now->value == LABEL_ENCRYPTED);
}

static uint64_t safer_in_target(const struct run_pair *dir)
{
    uint64_t safer = 0;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        enum policy_number number = keys[i].number;
        if (is_safer(number, find(dir->source, number), find(dir->target, number))) {
            safer |= BIT(number);
        }
    }
    return safer;
}

void policies_keep_safety(const struct run *run, const struct run_pair *dir)
{
    if (run->update != NULL) {
        return;
    }
    if (!run->is_restore) {
        /* A backup keeps snapshots on a schedule of its own. */
        (void)keep(dir, run->round != NULL ? GFS_PAIR_OWN_POLICIES : BIT(NUMBER_SNAPSHOTS));
    }
    /* Any other target is empty, and has only a new cluster's defaults. */
    if (run_restores_in_place(run) && entry_is_dir(dir->target) &&
        keep(dir, safer_in_target(dir))) {
        (void)ctl_fail(run->ctl,
                       "warning: %s keeps its present goal, racks, code, label, trash or "
                       "retention, because the backup's could be less safe; change them with "
                       "gfsctl policy set",
                       dir->to);
    }
}

bool policies_merge(const struct run_pair *dir)
{
    uint64_t staying = safer_in_target(dir);
    bool differs = false;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        enum policy_number number = keys[i].number;
        const Gfs__PolicyChange *copied = find(dir->source, number);
        const Gfs__PolicyChange *own = find(dir->target, number);
        differs |= copied != NULL && own != NULL ? copied->value != own->value : copied != own;
        if (own != NULL && !is_safer(number, own, copied)) {
            staying |= BIT(number);
        }
    }
    (void)keep(dir, staying);
    return differs;
}

void policies_keep_own(const struct run_pair *dir)
{
    (void)keep(dir, GFS_PAIR_OWN_POLICIES);
}

bool policies_copy(const struct ctl *ctl, const struct run_pair *dir, bool with_quotas)
{
    struct gfs_policy_change changes[sizeof keys / sizeof *keys];
    size_t count = 0;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        enum policy_number number = keys[i].number;
        bool is_quota = number == NUMBER_QUOTA_BYTES || number == NUMBER_QUOTA_FILES;
        const Gfs__PolicyChange *wanted = find(dir->source, number);
        const Gfs__PolicyChange *now = find(dir->target, number);
        if ((is_quota && !with_quotas) || (number == NUMBER_SNAPSHOTS && now == NULL)) {
            wanted = NULL;
        }
        if (wanted == NULL && now != NULL) {
            changes[count++] = (struct gfs_policy_change){.key = keys[i].name, .unset = true};
        } else if (wanted != NULL && (now == NULL || now->value != wanted->value)) {
            changes[count++] = (struct gfs_policy_change){
                .key = keys[i].name,
                .value = wanted->value,
                .word = number == NUMBER_LABEL ? wanted->word : NULL,
            };
        }
    }
    return count == 0 || data_check(ctl, gfs_policy_set(ctl->fs, dir->to, changes, count, true));
}

bool policies_start_schedule(const struct ctl *ctl, const struct run_pair *dir)
{
    const Gfs__PolicyChange *wanted = find(dir->source, NUMBER_SNAPSHOTS);
    if (wanted == NULL || find(dir->target, NUMBER_SNAPSHOTS) != NULL) {
        return true;
    }
    const struct gfs_policy_change change = {.key = "snapshots", .value = wanted->value};
    return data_check(ctl, gfs_policy_set(ctl->fs, dir->to, &change, 1, true));
}
