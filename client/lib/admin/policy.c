/* Calls of gfs.h about the policies of directories. */
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "client/lib/inode/inode.h"
#include "client/lib/reply/reply_module.h"
#include "common/coding/coding.h"
#include "gfs_object.h"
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
bool policy_goal_is_set(const struct gfs_policy *policy)
{
    return ((const struct reply_policy *)policy)->goal_is_set;
}

bool policy_encrypts(const struct gfs_policy *policy)
{
    for (size_t i = 0; i < policy->value_count; i++) {
        if (strcmp(policy->values[i].key, "label") == 0) {
            return policy->values[i].value == LABEL_ENCRYPTED;
        }
    }
    return false;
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
    return reply_ask(fs, GFS_MSG_POLICY_GET, &msg.base, "policy of", path, reply_policy,
                     (void *)ret_policy);
}

enum gfs_err gfs_policy_get(struct gfs *fs, const char *path, struct gfs_policy **ret_policy)
{
    return policy_ask(fs, path, false, ret_policy);
}

enum gfs_err gfs_policy_get_at(struct gfs *fs, uint64_t base, const char *path,
                               struct gfs_policy **ret_policy, const struct gfs_call *call)
{
    return inode_ask_policy(fs, base, path, reply_policy, ret_policy, call);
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
        if (strcmp(changes[i].key, "snapshots") == 0 && !changes[i].unset &&
            changes[i].word != NULL && !schedule_parse(changes[i].word, &items[i].value)) {
            return failure_set(GFS_ERR_INVAL, "set policy of %s: snapshots: " SCHEDULE_HINT, path);
        }
        if (strcmp(changes[i].key, "events") == 0 && !changes[i].unset && changes[i].word != NULL &&
            !value_parse_switch(changes[i].word, &items[i].value)) {
            return failure_set(GFS_ERR_INVAL, "set policy of %s: events is on or off", path);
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
        Gfs__PolicySetRequest msg = GFS__POLICY_SET_REQUEST__INIT;
        msg.path = call_bytes(path);
        msg.changes = list;
        msg.n_changes = count;
        msg.force = force;
        msg.op_id = fs_make_id(fs, id);
        if (admin_key != NULL) {
            msg.admin_key = (char *)admin_key;
            err = newer_request(fs, GFS_MSG_QUOTA_SET, &msg.base, "set policy of", path,
                                "admin keys", NULL);
        } else {
            err = reply_ask(fs, GFS_MSG_POLICY_SET, &msg.base, "set policy of", path, NULL, NULL);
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
