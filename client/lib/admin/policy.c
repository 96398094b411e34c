/* Calls of gfs.h about the policies of directories. */
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "client/lib/inode/inode.h"
#include "client/lib/session/session.h"
#include "common/coding/coding.h"
#include "gfs_object.h"
#include "newer_call.h"
#include "policy.pb-c.h"

struct policy_key {
    uint32_t number;
    const char *name;
};

static const struct policy_key policy_keys[] = {
#define POLICY(NAME, name, number, type, min, max, unit, help) {number, #name},
#include "gfs_policy.tbl"
#undef POLICY
};

#define POLICY_KEYS (sizeof(policy_keys) / sizeof(policy_keys[0]))

/* ---- asked for ----------------------------------------------------------------------------- */
static const char *policy_name(uint32_t number)
{
    for (size_t i = 0; i < POLICY_KEYS; i++) {
        if (policy_keys[i].number == number)
            return policy_keys[i].name;
    }
    return NULL;
}

static char *put_text(char **inout_at, const ProtobufCBinaryData *bytes)
{
    char *text = *inout_at;
    if (bytes->len > 0)
        memcpy(text, bytes->data, bytes->len);
    text[bytes->len] = '\0';
    *inout_at += bytes->len + 1;
    return text;
}

/* What struct gfs_policy, which cannot grow, has no room for. */
struct policy_block {
    struct gfs_policy policy;
    bool goal_is_set;
};

bool policy_goal_is_set(const struct gfs_policy *policy)
{
    return ((const struct policy_block *)policy)->goal_is_set;
}

static size_t reply_bytes(const Gfs__PolicyGetReply *reply)
{
    size_t bytes = sizeof(struct policy_block) + reply->n_values * sizeof(struct gfs_policy_value) +
                   reply->n_quotas * sizeof(struct gfs_policy_quota);
    for (size_t i = 0; i < reply->n_values; i++)
        bytes += reply->values[i]->from.len + 1 + strlen(reply->values[i]->word) + 1;
    for (size_t i = 0; i < reply->n_quotas; i++)
        bytes += reply->quotas[i]->from.len + 1;
    for (size_t i = 0; i < reply->n_unmet; i++)
        bytes += sizeof(char *) + strlen(reply->unmet[i]) + 1;
    for (size_t i = 0; i < reply->n_faults; i++)
        bytes += sizeof(struct gfs_policy_fault) + reply->faults[i]->path.len + 1 +
                 strlen(reply->faults[i]->text) + 1;
    return bytes;
}

/* One block: the policy, its values, its quotas, the texts. Keys of a newer master are left out. */
static enum gfs_err policy_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__PolicyGetReply *reply = (const Gfs__PolicyGetReply *)msg;
    struct policy_block *block = malloc(reply_bytes(reply));
    if (block == NULL)
        return GFS_ERR_NO_MEMORY;
    struct gfs_policy *policy = &block->policy;
    block->goal_is_set = reply->goal_is_set;
    struct gfs_policy_value *values = (struct gfs_policy_value *)(block + 1);
    struct gfs_policy_quota *quotas = (struct gfs_policy_quota *)(values + reply->n_values);
    char **unmet = (char **)(quotas + reply->n_quotas);
    struct gfs_policy_fault *faults = (struct gfs_policy_fault *)(unmet + reply->n_unmet);
    char *texts = (char *)(faults + reply->n_faults);
    *policy = (struct gfs_policy){.values = values,
                                  .quotas = quotas,
                                  .used_bytes = reply->used_bytes,
                                  .used_files = reply->used_files,
                                  .unmet = (const char *const *)unmet,
                                  .unmet_count = reply->n_unmet,
                                  .faults = faults,
                                  .fault_count = reply->n_faults,
                                  .counted = reply->counted,
                                  .other_goal = reply->other_goal,
                                  .other_chunk_size = reply->other_chunk_size,
                                  .too_few_racks = reply->too_few_racks};
    for (size_t i = 0; i < reply->n_values; i++) {
        const Gfs__PolicyValue *value = reply->values[i];
        const char *name = policy_name(value->key);
        ProtobufCBinaryData word = call_bytes(value->word);
        if (name != NULL)
            values[policy->value_count++] =
                (struct gfs_policy_value){.key = name,
                                          .value = value->value,
                                          .word = put_text(&texts, &word),
                                          .from = put_text(&texts, &value->from)};
    }
    for (size_t i = 0; i < reply->n_quotas; i++) {
        const Gfs__PolicyQuota *quota = reply->quotas[i];
        const char *name = policy_name(quota->key);
        if (name != NULL)
            quotas[policy->quota_count++] =
                (struct gfs_policy_quota){.key = name,
                                          .limit = quota->limit,
                                          .used = quota->used,
                                          .from = put_text(&texts, &quota->from)};
    }
    for (size_t i = 0; i < reply->n_unmet; i++) {
        ProtobufCBinaryData text = call_bytes(reply->unmet[i]);
        unmet[i] = put_text(&texts, &text);
    }
    for (size_t i = 0; i < reply->n_faults; i++) {
        ProtobufCBinaryData text = call_bytes(reply->faults[i]->text);
        faults[i].path = put_text(&texts, &reply->faults[i]->path);
        faults[i].text = put_text(&texts, &text);
    }
    *(struct gfs_policy **)arg = policy;
    return GFS_OK;
}

static enum gfs_err policy_ask(struct gfs *fs, const char *path, bool count,
                               struct gfs_policy **ret_policy)
{
    enum gfs_err err = call_check_path("policy of", path);
    if (err != GFS_OK)
        return err;
    Gfs__PolicyGetRequest msg = GFS__POLICY_GET_REQUEST__INIT;
    msg.path = call_bytes(path);
    msg.count = count;
    struct gfs_policy *policy = NULL;
    struct call call = {.type = GFS_MSG_POLICY_GET,
                        .msg = &msg.base,
                        .take = policy_take,
                        .arg = &policy,
                        .what = "policy of",
                        .path = path};
    err = call_master(fs, &call);
    if (err == GFS_OK)
        *ret_policy = policy;
    else
        free(policy);
    return err;
}

enum gfs_err gfs_policy_get(struct gfs *fs, const char *path, struct gfs_policy **ret_policy)
{
    return policy_ask(fs, path, false, ret_policy);
}

enum gfs_err gfs_policy_get_at(struct gfs *fs, uint64_t base, const char *path,
                               struct gfs_policy **ret_policy, const struct gfs_call *call)
{
    return inode_ask_policy(fs, base, path, policy_take, ret_policy, call);
}

enum gfs_err gfs_policy_explain(struct gfs *fs, const char *path, struct gfs_policy **ret_policy)
{
    return policy_ask(fs, path, true, ret_policy);
}

/* ---- set ----------------------------------------------------------------------------------- */
static enum gfs_err policy_fill(const char *path, const struct gfs_policy_change *changes,
                                size_t count, Gfs__PolicyChange *items, Gfs__PolicyChange **list)
{
    for (size_t i = 0; i < count; i++) {
        size_t key = 0;
        while (key < POLICY_KEYS && strcmp(policy_keys[key].name, changes[i].key) != 0)
            key++;
        if (key == POLICY_KEYS)
            return failure_set(GFS_ERR_INVAL, "set policy of %s: unknown key %s", path,
                               changes[i].key);
        gfs__policy_change__init(&items[i]);
        items[i].key = policy_keys[key].number;
        items[i].unset = changes[i].unset;
        items[i].value = changes[i].value;
        if (changes[i].word != NULL)
            items[i].word = (char *)changes[i].word;
        if (strcmp(changes[i].key, "code") == 0 && !changes[i].unset && changes[i].word != NULL &&
            !code_policy_parse(changes[i].word, &items[i].value)) {
            return failure_set(GFS_ERR_INVAL, "set policy of %s: unsupported code '%s'; %s", path,
                               changes[i].word, CODE_POLICY_HINT);
        }
        if (strcmp(changes[i].key, "retain_mode") == 0 && !changes[i].unset &&
            changes[i].word != NULL && !retention_mode_parse(changes[i].word, &items[i].value)) {
            return failure_set(GFS_ERR_INVAL,
                               "set policy of %s: retain_mode is governance or compliance", path);
        }
        list[i] = &items[i];
    }
    return GFS_OK;
}

/* admin_key: NULL for an administrator's request. */
static enum gfs_err policy_set(struct gfs *fs, const char *admin_key, const char *path,
                               const struct gfs_policy_change *changes, size_t count, bool force)
{
    enum gfs_err err = call_check_path("set policy of", path);
    if (err != GFS_OK)
        return err;
    Gfs__PolicyChange *items = calloc(count + 1, sizeof(*items));
    Gfs__PolicyChange **list = calloc(count + 1, sizeof(Gfs__PolicyChange *));
    if (items == NULL || list == NULL)
        err = failure_set(GFS_ERR_NO_MEMORY, "set policy of %s: out of memory", path);
    else
        err = policy_fill(path, changes, count, items, list);
    if (err == GFS_OK) {
        uint8_t id[FS_ID_BYTES];
        fs_make_id(fs, id);
        Gfs__PolicySetRequest msg = GFS__POLICY_SET_REQUEST__INIT;
        msg.path = call_bytes(path);
        msg.changes = list;
        msg.n_changes = count;
        msg.force = force;
        msg.op_id = (ProtobufCBinaryData){.len = sizeof(id), .data = id};
        struct call call = {.type = GFS_MSG_POLICY_SET,
                            .msg = &msg.base,
                            .what = "set policy of",
                            .path = path};
        if (admin_key != NULL) {
            msg.admin_key = (char *)admin_key;
            call.type = GFS_MSG_QUOTA_SET;
            err = newer_call(fs, &call, "admin keys");
        } else {
            err = call_master(fs, &call);
        }
    }
    free(items);
    free(list);
    return err;
}

enum gfs_err gfs_policy_set(struct gfs *fs, const char *path,
                            const struct gfs_policy_change *changes, size_t count, bool force)
{
    return policy_set(fs, NULL, path, changes, count, force);
}

enum gfs_err gfs_s3_quota_set(struct gfs *fs, const char *admin_key, const char *path,
                              const struct gfs_policy_change *changes, size_t count)
{
    return policy_set(fs, admin_key != NULL ? admin_key : "", path, changes, count, true);
}
