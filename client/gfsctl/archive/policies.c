#include "settings.h"

#include <stdlib.h>

#include "gfs_limits.h"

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

typedef bool stays_fn(enum policy_number number, const Gfs__PolicyChange *wanted,
                      const Gfs__PolicyChange *now);

/* Gives the source those of the target's policies that stay. Returns whether any differed. */
static bool keep(const struct run_pair *dir, stays_fn *stays)
{
    Gfs__ArchiveEntry *source = dir->source;
    Gfs__PolicyChange **list = NULL;
    size_t count = 0;
    bool differs = false;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        enum policy_number number = keys[i].number;
        const Gfs__PolicyChange *wanted = find(source, number), *now = find(dir->target, number);
        if (stays(number, wanted, now)) {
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

static bool is_retention(enum policy_number number, const Gfs__PolicyChange *wanted,
                         const Gfs__PolicyChange *now)
{
    return number == NUMBER_RETAIN_S || number == NUMBER_RETAIN_MODE ||
           number == NUMBER_RETAIN_AFTER_S;
}

bool policies_keep_retention(const struct run_pair *dir)
{
    return keep(dir, is_retention);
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
        number == NUMBER_RETAIN_S || number == NUMBER_RETAIN_MODE) {
        return wanted == NULL || now->value > wanted->value;
    }
    return number == NUMBER_CODE || number == NUMBER_SNAPSHOTS ||
           (number == NUMBER_LABEL && now->value == LABEL_ENCRYPTED);
}

static bool is_any(enum policy_number number, const Gfs__PolicyChange *wanted,
                   const Gfs__PolicyChange *now)
{
    return true;
}

/* A backup keeps snapshots on a schedule of its own. */
static bool is_own_schedule(enum policy_number number, const Gfs__PolicyChange *wanted,
                            const Gfs__PolicyChange *now)
{
    return number == NUMBER_SNAPSHOTS;
}

static bool is_own_of_standby(enum policy_number number, const Gfs__PolicyChange *wanted,
                              const Gfs__PolicyChange *now)
{
    return (GFS_PAIR_OWN_POLICIES >> number & 1U) != 0;
}

void policies_keep_safety(const struct run *run, const struct run_pair *dir)
{
    if (run->is_rollback && entry_is_dir(dir->target)) {
        (void)keep(dir, is_any);
    } else if (!run->is_restore) {
        (void)keep(dir, run->round != NULL ? is_own_of_standby : is_own_schedule);
    }
    /* Without --force the target is empty, and has only a new cluster's defaults. */
    if (run->is_restore && ctl_has(run->ctl, CTL_OPTION_OVERWRITE) && entry_is_dir(dir->target) &&
        keep(dir, is_safer)) {
        (void)ctl_fail(run->ctl,
                       "warning: %s keeps its present goal, racks, code, label, trash or "
                       "retention, because the backup's could be less safe; change them with "
                       "gfsctl policy set",
                       dir->to);
    }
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
        if (is_quota && !with_quotas) {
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
