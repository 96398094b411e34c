/* policy: a directory's settings for its files. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "common/base/base.h"
#include "common/coding/coding.h"
#include "files.h"
#include "gfs_limits.h"

enum policy_type {
    POLICY_COUNT,
    POLICY_POWER,
    POLICY_WORD,
    POLICY_CODE,
    POLICY_MODE,
    POLICY_SCHEDULE,
    POLICY_SWITCH,
};

struct policy_key {
    const char *name;
    enum policy_type type;
    uint64_t min, max;
    const char *unit;
};

static const struct policy_key policy_keys[] = {
#define POLICY(NAME, name, number, type, min, max, unit, help) \
    {#name, POLICY_##type, min, max, unit},
#include "gfs_policy.tbl"
#undef POLICY
};

#define POLICY_KEYS (sizeof policy_keys / sizeof *policy_keys)

static const char policy_names[] =
#define POLICY(NAME, name, number, type, min, max, unit, help) " " #name
#include "gfs_policy.tbl"
#undef POLICY
    ;

#define POLICY(NAME, name, number, type, min, max, unit, help) " " #name " (" help ")"
static const char policy_help[] =
    "Keys that a directory does not set are inherited from the nearest parent that does. A policy "
    "applies to new files; existing files keep what they have (setgoal -R changes their goal). "
    "A change of code or label also converts or moves existing files, in the background. "
    "get shows the keys set on PATH itself; explain shows everything that applies to new files "
    "there, and where it is set. KEY= without a value, or KEY=inherit, removes a key from PATH. A "
    "policy that the cluster cannot satisfy now is refused without --force. Keys:"
#include "gfs_policy.tbl"
    ".";
#undef POLICY

/* ---- the command line ---------------------------------------------------------------------- */
static const struct policy_key *policy_find(const char *name, size_t len)
{
    for (size_t i = 0; i < POLICY_KEYS; i++)
        if (strlen(policy_keys[i].name) == len && !strncasecmp(policy_keys[i].name, name, len))
            return &policy_keys[i];
    return NULL;
}

static enum ctl_exit policy_seconds(const struct ctl *ctl, const struct policy_key *key,
                                    const char *text, uint64_t *ret_s)
{
    uint64_t ms;
    if (strpbrk(text, "Kk") && value_parse_count(text, ret_s)) { /* "64K" seconds */
        return number_count(ctl, key->name, text, key->min, key->max, ret_s);
    }
    if (number_duration(ctl, key->name, text, 1000, key->min * 1000, key->max * 1000, &ms) !=
        CTL_OK) {
        return CTL_USAGE;
    }
    if (ms % 1000 != 0) {
        return ctl_usage(ctl, "%s: '%s' is not a whole number of seconds", key->name, text);
    }
    *ret_s = ms / 1000;
    return CTL_OK;
}

/* The key's unit selects the parser. */
static enum ctl_exit policy_number(const struct ctl *ctl, const struct policy_key *key,
                                   const char *text, uint64_t *ret_value)
{
    if (key->type == POLICY_CODE) {
        return code_policy_parse(text, ret_value)
                   ? CTL_OK
                   : ctl_usage(ctl, "unsupported code '%s'; " CODE_POLICY_HINT, text);
    }
    if (key->type == POLICY_MODE) {
        return retention_mode_parse(text, ret_value)
                   ? CTL_OK
                   : ctl_usage(ctl, "%s: '%s' is not governance or compliance", key->name, text);
    }
    if (key->type == POLICY_SWITCH) {
        return value_parse_switch(text, ret_value)
                   ? CTL_OK
                   : ctl_usage(ctl, "%s: '%s' is not on or off", key->name, text);
    }
    if (key->type == POLICY_SCHEDULE) {
        return schedule_parse(text, ret_value)
                   ? CTL_OK
                   : ctl_usage(ctl, "invalid schedule '%s'; " SCHEDULE_HINT, text);
    }
    if (key->type == POLICY_POWER) {
        return number_chunk_size(ctl, key->name, text, ret_value);
    }
    if (!strcmp(key->unit, "bytes")) {
        return number_size(ctl, key->name, text, key->max, ret_value);
    }
    if (!strcmp(key->unit, "seconds")) {
        return policy_seconds(ctl, key, text, ret_value);
    }
    return number_count(ctl, key->name, text, key->min, key->max, ret_value);
}

/* "goal=2", "goal=", "goal=inherit" */
static enum ctl_exit policy_parse(struct ctl *ctl, const char *word,
                                  struct gfs_policy_change *ret_change)
{
    const char *equals = strchr(word, '=');
    if (!equals)
        return ctl_usage(ctl, "'%s' is not KEY=VALUE; keys:%s", word, policy_names);
    const struct policy_key *key = policy_find(word, (size_t)(equals - word));
    if (!key)
        return ctl_usage(ctl, "unknown key '%.*s'; keys:%s", (int)(equals - word), word,
                         policy_names);
    const char *text = equals + 1;
    uint64_t value = 0;
    bool unset = !*text || !strcasecmp(text, "inherit");
    if (key->type == POLICY_WORD && !unset && !label_parse(text, strlen(text), &value))
        return ctl_usage(ctl, "%s: '%s' is not 1 to %u of a-z, 0-9, - and _", key->name, text,
                         LABEL_MAX_BYTES);
    if (!unset && key->type != POLICY_WORD && policy_number(ctl, key, text, &value) != CTL_OK)
        return CTL_USAGE;
    *ret_change = (struct gfs_policy_change){
        .key = key->name,
        .unset = unset,
        .value = value,
        .word = key->type == POLICY_WORD && !unset ? text : NULL,
    };
    return CTL_OK;
}

static bool policy_is_word(const struct gfs_policy_value *value)
{
    const struct policy_key *key = policy_find(value->key, strlen(value->key));
    return key && key->type != POLICY_COUNT && key->type != POLICY_POWER;
}

static void policy_add_value(cJSON *object, const char *member,
                             const struct gfs_policy_value *value)
{
    if (policy_is_word(value))
        out_add_text(object, member, value->word);
    else
        out_add_u64(object, member, value->value);
}

static void policy_print_value(const struct gfs_policy_value *value)
{
    if (policy_is_word(value))
        printf("%s=%s", OUT_SAFE(value->key), OUT_SAFE(value->word));
    else
        printf("%s=%" PRIu64, OUT_SAFE(value->key), value->value);
}

static bool policy_verb(const struct ctl *ctl, const char *verb)
{
    return !strcmp(ctl->args[0], verb);
}

static enum ctl_exit policy_check(struct ctl *ctl)
{
    struct gfs_policy_change change;
    enum ctl_exit result = CTL_OK;
    if (policy_verb(ctl, "get") || policy_verb(ctl, "explain")) {
        if (ctl->arg_count > 2 || ctl_has(ctl, CTL_OPTION_ANYWAY))
            return ctl_usage(ctl, "%s takes a PATH only", ctl->args[0]);
        return CTL_OK;
    }
    if (!policy_verb(ctl, "set"))
        return ctl_usage(ctl, "unknown action '%s'; use get, set or explain", ctl->args[0]);
    if (ctl->arg_count < 3)
        return ctl_usage(ctl, "set needs KEY=VALUE; keys:%s", policy_names);
    for (int i = 2; i < ctl->arg_count && result == CTL_OK; i++)
        result = policy_parse(ctl, ctl->args[i], &change);
    return result;
}

/* ---- the three verbs ----------------------------------------------------------------------- */
struct survival {
    char text[80]; /* "": the master does not say */
    unsigned long servers, machines, racks;
};

/* What the directory's new files must survive. */
static struct survival policy_survival(const struct ctl *ctl, const char *path)
{
    struct survival survival = {0};
    struct gfs_why *why = NULL;
    if (gfs_why(ctl->fs, path, &why) != GFS_OK) {
        return survival;
    }
    for (size_t i = 0; i < why->fact_count; i++) {
        if (strcmp(why->facts[i].name, "must_survive") == 0) {
            (void)snprintf(survival.text, sizeof(survival.text), "%s", why->facts[i].value);
        }
    }
    gfs_free(why);
    unsigned long *const numbers[] = {&survival.servers, &survival.machines, &survival.racks};
    char *at = survival.text;
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        *numbers[i] = strtoul(at + strcspn(at, "0123456789"), &at, 10);
    }
    return survival;
}

static enum ctl_exit policy_set(struct ctl *ctl)
{
    size_t count = (size_t)ctl->arg_count - 2;
    struct gfs_policy_change *changes = ctl_alloc(count * sizeof *changes);
    bool may_weaken = false; /* although the operator has named no number of copies or racks */
    bool schedules = false;
    for (size_t i = 0; i < count; i++) {
        (void)policy_parse(ctl, ctl->args[i + 2], &changes[i]); /* checked before */
        schedules |= strcmp(changes[i].key, "snapshots") == 0 && !changes[i].unset;
        may_weaken |= strcmp(changes[i].key, "code") == 0 || strcmp(changes[i].key, "label") == 0;
    }
    const struct survival was =
        may_weaken ? policy_survival(ctl, ctl->args[1]) : (struct survival){0};
    enum gfs_err err =
        gfs_policy_set(ctl->fs, ctl->args[1], changes, count, ctl_has(ctl, CTL_OPTION_ANYWAY));
    free(changes);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    err = schedules ? snapshots_call_create(ctl->fs, ctl->args[1], NULL) : GFS_OK;
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, "the policy is set, and the master keeps trying");
    }
    const struct survival is = may_weaken ? policy_survival(ctl, ctl->args[1]) : was;
    if (is.text[0] != '\0' &&
        (is.servers < was.servers || is.machines < was.machines || is.racks < was.racks)) {
        fprintf(stderr, "gfsctl: note: files here now survive the loss of %s, instead of %s\n",
                OUT_SAFE(is.text), OUT_SAFE(was.text));
    }
    return CTL_OK;
}

static bool policy_is_quota(const char *key)
{
    return !strncmp(key, "quota_", 6);
}

/* Prints the keys set on the directory itself. */
static void policy_get(const struct ctl *ctl, const struct gfs_policy *policy, const char *path)
{
    cJSON *object = ctl->json ? out_object() : NULL;
    for (size_t i = 0; i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        if (strcmp(value->from, path))
            continue;
        if (object) {
            policy_add_value(object, value->key, value);
        } else {
            policy_print_value(value);
            putchar('\n');
        }
    }
    if (object)
        out_json(object);
}

static void policy_explain_human(const struct ctl *ctl, const struct gfs_policy *policy)
{
    for (size_t i = 0; i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        if (policy_is_quota(value->key))
            continue;
        policy_print_value(value);
        fputs(*value->from ? " from " : " by default", stdout);
        out_name_line(ctl, value->from);
    }
    for (size_t i = 0; i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        printf("%s=%" PRIu64 " from ", OUT_SAFE(quota->key), quota->limit);
        out_name(ctl, quota->from);
        printf(", of which %" PRIu64 " %s used%s\n", quota->used, quota->used == 1 ? "is" : "are",
               quota->used > quota->limit ? ": over quota" : "");
    }
    for (size_t i = 0; i < policy->unmet_count; i++)
        printf("cannot be met now: %s\n", OUT_SAFE(policy->unmet[i]));
    for (size_t i = policy->unmet_count; i < policy->fault_count; i++) {
        out_name(ctl, policy->faults[i].path);
        printf(": cannot be met now: %s\n", OUT_SAFE(policy->faults[i].text));
    }
    printf("below it: %s, %" PRIu64 " %s\n", OUT_COUNT(policy->used_bytes, "byte"),
           policy->used_files,
           policy->used_files == 1 ? "file or directory" : "files and directories");
    if (policy->other_goal)
        printf("%s with another goal; change it with gfsctl setgoal\n",
               OUT_COUNT(policy->other_goal, "file"));
    if (policy->other_chunk_size)
        printf("%s with another chunk size, which cannot be changed\n",
               OUT_COUNT(policy->other_chunk_size, "file"));
    if (policy->too_few_racks)
        printf("%s on too few racks\n", OUT_COUNT(policy->too_few_racks, "chunk"));
    if (!policy->counted)
        puts("not all files were checked; raise --timeout");
}

static void policy_add_from(cJSON *item, const char *from)
{
    if (*from)
        out_add_text(item, "from", from);
    else
        out_add(item, "from", cJSON_CreateNull());
}

static void policy_explain_json(const struct gfs_policy *policy)
{
    cJSON *object = out_object();
    for (size_t i = 0; i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        if (policy_is_quota(value->key))
            continue;
        cJSON *item = out_add_object(object, value->key);
        policy_add_value(item, "value", value);
        policy_add_from(item, value->from);
    }
    cJSON *quotas = out_add_array(object, "quotas");
    for (size_t i = 0; i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        cJSON *item = out_append_object(quotas);
        out_add(item, "key", cJSON_CreateString(quota->key));
        out_add_u64(item, "limit", quota->limit);
        out_add_u64(item, "used", quota->used);
        policy_add_from(item, quota->from);
    }
    out_add_u64(object, "used_bytes", policy->used_bytes);
    out_add_u64(object, "used_files", policy->used_files);
    out_add_lines(object, "unmet", policy->unmet, policy->unmet_count);
    out_add_faults(object, "faults", policy);
    out_add(object, "counted", cJSON_CreateBool(policy->counted));
    out_add_u64(object, "other_goal", policy->other_goal);
    out_add_u64(object, "other_chunk_size", policy->other_chunk_size);
    out_add_u64(object, "too_few_racks", policy->too_few_racks);
    out_json(object);
}

static enum ctl_exit policy_show(struct ctl *ctl)
{
    struct gfs_policy *policy;
    enum gfs_err err = policy_verb(ctl, "get") ? gfs_policy_get(ctl->fs, ctl->args[1], &policy)
                                               : gfs_policy_explain(ctl->fs, ctl->args[1], &policy);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (policy_verb(ctl, "get")) {
        char *path = ctl_escape(ctl->args[1], false);
        paths_squeeze(path); /* as the master writes it */
        policy_get(ctl, policy, path);
        free(path);
    } else if (ctl->json) {
        policy_explain_json(policy);
    } else {
        policy_explain_human(ctl, policy);
    }
    gfs_free(policy);
    return CTL_OK;
}

static enum ctl_exit policy_run(struct ctl *ctl)
{
    return policy_verb(ctl, "set") ? policy_set(ctl) : policy_show(ctl);
}

COMMAND("policy", "get|set|explain PATH [KEY=VALUE...]",
        "show or set a directory's replication, placement and quota policy", policy_help,
        "gfsctl policy set /scratch goal=2 chunk_size=4M trash_s=12h\n"
        "gfsctl policy set /scratch chunk_size=\n"
        "gfsctl policy set /scratch quota_bytes=1.5TiB\n"
        "gfsctl policy set /db label=ssd racks=2\n"
        "gfsctl policy set /archive code=auto code_after_s=1d\n"
        "gfsctl policy get /scratch\n"
        "gfsctl policy explain /scratch/a",
        (CTL_WITH(ANYWAY)), 2, -1, policy_check, policy_run, POLICIES, 2,
        .paths = CTL_PATHS_SECOND);
