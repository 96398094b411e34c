/* Gets and sets directory policies. A change that cannot be met now is refused unless forced. */
#include <stdio.h>
#include <string.h>

#include "master/service/chunks/chunks.h"
#include "names.h"
#include "policy.pb-c.h"

#define POLICY_CHANGES_MAX 64u
#define POLICY_QUOTAS_MAX  256u /* in a reply, the nearest first */

/* ---- get ------------------------------------------------------------------------------------- */
static Gfs__PolicyGetReply *fill_policy(struct op *op, const struct inode *inode)
{
    Gfs__PolicyGetReply *reply = op_alloc(op, 1, sizeof(*reply));
    Gfs__PolicyValue **list = op_alloc(op, POLICY_KEYS, sizeof(*list));
    Gfs__PolicyValue *values = op_alloc(op, POLICY_KEYS, sizeof(*values));
    if (reply == NULL || list == NULL || values == NULL) {
        return NULL;
    }
    gfs__policy_get_reply__init(reply);
    for (uint32_t key = 0; key < POLICY_KEYS; key++) {
        struct policy_value value;
        if (!ns_policy(op->service->parts.ns, inode, key, &value)) {
            if (key != POLICY_TRASH_S) {
                continue;
            }
            value = (struct policy_value){op->service->parts.options->trash_s, NULL};
        }
        Gfs__PolicyValue *said = &values[reply->n_values];
        gfs__policy_value__init(said);
        said->key = policy_number(key);
        said->value = value.value;
        if (value.from != NULL) {
            said->from = service_policy_path(op, value.from);
        }
        if (key == POLICY_LABEL) {
            const char *word = ns_label_word(op->service->parts.ns, value.from);
            said->word = (char *)op_copy(op, word, strlen(word) + 1).data;
        }
        list[reply->n_values++] = said;
    }
    reply->values = list;
    op->reply = &reply->base;
    return reply;
}

/* The quotas of the directory (for a file, its parent) and of all directories above. */
static void fill_quotas(struct op *op, const struct inode *inode, Gfs__PolicyGetReply *reply)
{
    static const enum policy_key keys[] = {POLICY_QUOTA_BYTES, POLICY_QUOTA_FILES};
    const struct namespace *ns = op->service->parts.ns;
    Gfs__PolicyQuota **list = op_alloc(op, POLICY_QUOTAS_MAX, sizeof(*list));
    Gfs__PolicyQuota *quotas = op_alloc(op, POLICY_QUOTAS_MAX, sizeof(*quotas));
    struct policy_value value;
    if (list == NULL || quotas == NULL) {
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        bool found = ns_policy(ns, inode, keys[i], &value);
        while (found && reply->n_quotas < POLICY_QUOTAS_MAX) {
            uint64_t bytes, inodes;
            ns_use(ns, value.from, &bytes, &inodes);
            Gfs__PolicyQuota *quota = &quotas[reply->n_quotas];
            gfs__policy_quota__init(quota);
            quota->key = policy_number(keys[i]);
            quota->limit = value.value;
            quota->used = keys[i] == POLICY_QUOTA_BYTES ? bytes : inodes;
            quota->from = service_policy_path(op, value.from);
            list[reply->n_quotas++] = quota;
            found = ns_policy_above(ns, value.from, keys[i], &value);
        }
    }
    reply->quotas = list;
}

/* Lists the policies set on this directory that cannot be met. */
static void fill_unmet(struct op *op, const struct inode *inode, Gfs__PolicyGetReply *reply)
{
    char **list = op_alloc(op, POLICY_KEYS, sizeof(*list));
    for (uint32_t key = 0; list != NULL && key < POLICY_KEYS; key++) {
        char text[160];
        if (service_policy_fault(op->service, inode, key, text, sizeof(text))) {
            list[reply->n_unmet] = (char *)op_copy(op, text, strlen(text) + 1).data;
            reply->n_unmet += list[reply->n_unmet] != NULL;
        }
    }
    reply->unmet = list;
}

void service_policy_get(struct service *service, struct rpc_request *take_request)
{
    const Gfs__PolicyGetRequest *msg = (const void *)take_request->msg;
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    struct inode *inode;
    enum gfs_err err = ns_lookup(service->parts.ns, msg->path.data, msg->path.len, &inode);
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    Gfs__PolicyGetReply *reply = fill_policy(op, inode);
    if (reply != NULL) {
        fill_quotas(op, inode, reply);
        fill_unmet(op, inode, reply);
        ns_use(service->parts.ns, inode, &reply->used_bytes, &reply->used_files);
    }
    if (reply != NULL && msg->count) {
        service_policy_count(op, inode_id(inode));
        return;
    }
    op_finish(op);
}

/* ---- set ----------------------------------------------------------------------------------- */
/* The key's value after the changes. False: no directory sets it. */
static bool value_after(const struct service *service, const struct inode *dir,
                        const struct policy_change *list, size_t count, enum policy_key key,
                        uint64_t *ret_value)
{
    struct policy_value value = {0};
    bool is_said = ns_policy(service->parts.ns, dir, key, &value);
    for (size_t i = 0; i < count; i++) {
        if (list[i].key != key) {
            continue;
        }
        is_said = list[i].unset ? ns_policy_above(service->parts.ns, dir, key, &value) : true;
        value.value = list[i].unset ? value.value : list[i].value;
    }
    *ret_value = value.value;
    return is_said;
}

/* The label that files will have after the changes; "": none. */
static const char *label_after(const struct service *service, const struct inode *dir,
                               const struct policy_change *list, size_t count)
{
    struct policy_value value;
    bool is_said = ns_policy(service->parts.ns, dir, POLICY_LABEL, &value);
    const char *word = is_said ? ns_label_word(service->parts.ns, value.from) : "";
    for (size_t i = 0; i < count; i++) {
        if (list[i].key == POLICY_LABEL && !list[i].unset) {
            word = list[i].word;
        } else if (list[i].key == POLICY_LABEL) {
            is_said = ns_policy_above(service->parts.ns, dir, POLICY_LABEL, &value);
            word = is_said ? ns_label_word(service->parts.ns, value.from) : "";
        }
    }
    return word;
}

/* Checks that the cluster can meet the new policy now. */
static enum gfs_err check_met(struct op *op, const struct inode *dir,
                              const struct policy_change *list, size_t count)
{
    uint64_t goal, racks;
    for (size_t i = 0; i < count; i++) {
        if (!list[i].unset && list[i].key != POLICY_LABEL &&
            service_policy_unmet(op->service, dir, list[i].key, list[i].value, op->detail,
                                 sizeof(op->detail))) {
            return GFS_ERR_CANNOT_MEET;
        }
    }
    if (value_after(op->service, dir, list, count, POLICY_GOAL, &goal) &&
        value_after(op->service, dir, list, count, POLICY_RACKS, &racks) && racks > goal) {
        snprintf(op->detail, sizeof(op->detail), "racks=%llu with goal=%llu",
                 (unsigned long long)racks, (unsigned long long)goal);
        return GFS_ERR_CANNOT_MEET;
    }
    if (value_after(op->service, dir, list, count, POLICY_GOAL, &goal) &&
        service_label_unmet(op->service, label_after(op->service, dir, list, count), goal,
                            op->detail, sizeof(op->detail))) {
        return GFS_ERR_CANNOT_MEET;
    }
    return GFS_OK;
}

static enum gfs_err read_changes(struct op *op, const Gfs__PolicySetRequest *msg,
                                 struct policy_change ret_list[POLICY_CHANGES_MAX])
{
    if (msg->n_changes > POLICY_CHANGES_MAX) {
        return GFS_ERR_INVAL;
    }
    for (size_t i = 0; i < msg->n_changes; i++) {
        const Gfs__PolicyChange *change = msg->changes[i];
        if (!policy_find_key(change->key, &ret_list[i].key)) {
            snprintf(op->detail, sizeof(op->detail), "policy key %u is unknown here", change->key);
            return GFS_ERR_INVAL;
        }
        ret_list[i].unset = change->unset;
        ret_list[i].value = change->value;
        ret_list[i].word = change->word;
        if (ret_list[i].key == POLICY_LABEL && !change->unset &&
            !label_parse(change->word, strlen(change->word), &ret_list[i].value)) {
            snprintf(op->detail, sizeof(op->detail), "a label is 1 to %u of a-z, 0-9, - and _",
                     LABEL_MAX_BYTES);
            return GFS_ERR_INVAL;
        }
    }
    return GFS_OK;
}

static enum gfs_err set_policy(struct op *op, const Gfs__PolicySetRequest *msg)
{
    struct service *service = op->service;
    struct policy_change list[POLICY_CHANGES_MAX];
    struct inode *dir;
    enum gfs_err err = ns_lookup(service->parts.ns, msg->path.data, msg->path.len, &dir);
    if (err == GFS_OK) {
        err = read_changes(op, msg, list);
    }
    if (err == GFS_OK && !msg->force) {
        err = check_met(op, dir, list, msg->n_changes);
    }
    if (err == GFS_OK) {
        err = service_snapshot_touch(service, dir);
    }
    if (err == GFS_OK) {
        err = opwindow_reserve(&service->changes);
    }
    return err == GFS_OK ? ns_policy_set(service->parts.ns, dir, list, msg->n_changes,
                                         service_wall_ms(), &service->changes)
                         : err;
}

void service_policy_set(struct service *service, struct rpc_request *take_request)
{
    const Gfs__PolicySetRequest *msg = (const void *)take_request->msg;
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    op_answer_empty(op);
    struct opwindow_result result = {.kind = take_request->type};
    if (op_find_done(op, msg->op_id, &result)) {
        op_finish(op);
        return;
    }
    enum gfs_err err = set_policy(op, msg);
    if (err != GFS_OK) {
        changes_clear(&service->changes);
        op_fail(op, err, 0, op->detail);
        return;
    }
    op_record_done(op, msg->op_id, &result);
    op_commit(op);
}
