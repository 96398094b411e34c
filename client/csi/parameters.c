#include "parameters.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/coding/coding.h"
#include "volume.h"

#define RESERVED_PREFIX "csi.storage.k8s.io/"

enum key_type {
    KEY_COUNT,
    KEY_POWER,
    KEY_WORD,
    KEY_CODE,
    KEY_MODE,
    KEY_SCHEDULE,
    KEY_SWITCH,
    KEY_OCTAL
};

static const struct key {
    const char *name;
    uint64_t min, max;
    const char *unit, *help;
    enum key_type type;
    uint32_t attribute; /* 0: it is a policy */
} KEYS[] = {
    {"mode", 0, 07777, "", "octal permissions, such as 0770", KEY_OCTAL, GFS_SET_MODE},
    {"uid", 0, UINT32_MAX - 1, "", "a numeric user id", KEY_COUNT, GFS_SET_UID},
    {"gid", 0, UINT32_MAX - 1, "", "a numeric group id", KEY_COUNT, GFS_SET_GID},
#define POLICY(NAME, name, number, type, min, max, unit, help) \
    {#name, min, max, unit, help, KEY_##type, 0},
#include "gfs_policy.tbl"
#undef POLICY
};

static bool parse_value(const struct key *key, const char *text, uint64_t *ret_value)
{
    switch (key->type) {
    case KEY_WORD:
        return label_parse(text, strlen(text), ret_value);
    case KEY_CODE:
        return code_policy_parse(text, ret_value);
    case KEY_MODE:
        return retention_mode_parse(text, ret_value);
    case KEY_SWITCH:
        return value_parse_switch(text, ret_value);
    case KEY_OCTAL:
        *ret_value = strtoull(text, NULL, 8);
        return text[0] != '\0' && text[strspn(text, "01234567")] == '\0';
    case KEY_POWER:
        return value_parse_size(text, ret_value) && (*ret_value & (*ret_value - 1)) == 0;
    default:
        break;
    }
    if (strcmp(key->unit, "seconds") != 0) {
        return value_parse_count(text, ret_value);
    }
    uint64_t ns;
    if (!value_parse_duration(text, VALUE_SECOND_NS, &ns) || ns % VALUE_SECOND_NS != 0) {
        return false;
    }
    *ret_value = ns / VALUE_SECOND_NS;
    return true;
}

static const struct key *find_key(struct csi_call *call, const char *name)
{
    const char *names = "";
    for (size_t i = 0; i < sizeof(KEYS) / sizeof(KEYS[0]); i++) {
        if (strcmp(KEYS[i].name, "quota_bytes") == 0) {
            continue; /* it is the volume's size */
        }
        if (KEYS[i].type == KEY_SCHEDULE) {
            continue; /* a volume with snapshots could not be deleted */
        }
        if (strcmp(KEYS[i].name, name) == 0) {
            return &KEYS[i];
        }
        names = call_format(call, "%s %s", names, KEYS[i].name);
    }
    call_fail(call, GRPC_INVALID_ARGUMENT, "unknown parameter '%.100s'; parameters:%s", name,
              names);
    return NULL;
}

static bool add(struct csi_call *call, const Csi__Pair *pair, struct parameters *parameters)
{
    const struct key *key = find_key(call, pair->key);
    uint64_t value;
    if (key == NULL) {
        return false;
    }
    if (!parse_value(key, pair->value, &value) || value < key->min || value > key->max) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "invalid value '%.100s' for %s (%s)",
                         pair->value, key->name, key->help);
    }
    parameters->which |= key->attribute;
    if (key->attribute == GFS_SET_MODE) {
        parameters->attr.mode = (uint32_t)value;
    } else if (key->attribute == GFS_SET_UID) {
        parameters->attr.uid = (uint32_t)value;
    } else if (key->attribute == GFS_SET_GID) {
        parameters->attr.gid = (uint32_t)value;
    } else {
        parameters->policy[parameters->policy_count++] = (struct gfs_policy_change){
            .key = key->name,
            .value = value,
            .word = key->type == KEY_WORD ? pair->value : NULL,
        };
    }
    return true;
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp((*(Csi__Pair *const *)a)->key, (*(Csi__Pair *const *)b)->key);
}

bool parameters_is_reserved(const char *key)
{
    return strncmp(key, RESERVED_PREFIX, strlen(RESERVED_PREFIX)) == 0;
}

bool parameters_parse(struct csi_call *call, Csi__Pair **pairs, size_t count,
                      struct parameters *ret_parameters)
{
    if (count > PARAMETERS_MAX) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "more than %d parameters", PARAMETERS_MAX);
    }
    if (count > 0) {
        qsort((void *)pairs, count, sizeof(void *), compare_keys);
    }
    struct parameters parameters = {.attr.struct_size = sizeof(parameters.attr)};
    const char *text = "";
    for (size_t i = 0; i < count; i++) {
        if (parameters_is_reserved(pairs[i]->key)) {
            continue;
        }
        if (!add(call, pairs[i], &parameters)) {
            return false;
        }
        text = call_format(call, "%s%s=%s\n", text, pairs[i]->key, pairs[i]->value);
    }
    parameters.digest = volume_digest(call, text);
    *ret_parameters = parameters;
    return parameters.digest != NULL;
}
