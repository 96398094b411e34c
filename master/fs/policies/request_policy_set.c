/* POLICY_SET: changes a directory's policies. What cannot be met now is refused unless forced. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/coding/coding.h"
#include "common/objects/objects.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "policy.pb-c.h"

#define POLICY_CHANGES_MAX 64U

static void parse(struct request *request)
{
    const Gfs__PolicySetRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_OWNER, REQUEST_CHANGES_INODE);
    request->op_id = msg->op_id;
    bool is_own = true;
    for (size_t i = 0; i < msg->n_changes; i++) {
        is_own &= (GFS_PAIR_OWN_POLICIES >> MIN(msg->changes[i]->key, 31U) & 1U) != 0;
    }
    request->flags |= is_own ? REQUEST_NOT_REPLICATED : 0;
}

/* The key's value after the changes. False: no directory sets it. */
static bool value_after(const struct service *service, const struct inode *dir,
                        const struct policy_change *list, size_t count, enum policy_key key,
                        uint64_t *ret_value)
{
    struct policy_value value = {0};
    bool is_said = ns_policy(service_ns(service), dir, key, &value);
    for (size_t i = 0; i < count; i++) {
        if (list[i].key != key) {
            continue;
        }
        is_said = list[i].unset ? ns_policy_above(service_ns(service), dir, key, &value) : true;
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
    bool is_said = ns_policy(service_ns(service), dir, POLICY_LABEL, &value);
    const char *word = is_said ? ns_label_word(service_ns(service), value.from) : "";
    for (size_t i = 0; i < count; i++) {
        if (list[i].key == POLICY_LABEL && !list[i].unset) {
            word = list[i].word;
        } else if (list[i].key == POLICY_LABEL) {
            is_said = ns_policy_above(service_ns(service), dir, POLICY_LABEL, &value);
            word = is_said ? ns_label_word(service_ns(service), value.from) : "";
        }
    }
    return word;
}

/* The label binds the code, and if it is `encrypted` the racks, so a change of either is checked
 * against both. A code never prevents a higher goal or more racks: files then keep replicas. */
static bool is_combination_unmet(struct op *op, const struct inode *dir,
                                 const struct policy_change *list, size_t count)
{
    bool is_set = false, sets_racks = false;
    for (size_t i = 0; i < count; i++) {
        is_set |= !list[i].unset && (list[i].key == POLICY_CODE || list[i].key == POLICY_LABEL);
        sets_racks |=
            !list[i].unset && (list[i].key == POLICY_RACKS || list[i].key == POLICY_LABEL);
    }
    const enum policy_key keys[] = {POLICY_LABEL, POLICY_CODE, POLICY_GOAL, POLICY_RACKS};
    uint64_t after[POLICY_KEYS] = {0};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (!value_after(op->service, dir, list, count, keys[i], &after[keys[i]])) {
            after[keys[i]] = 0;
        }
    }
    const struct safety_policy policy = {.label = after[POLICY_LABEL],
                                         .code = (uint32_t)after[POLICY_CODE],
                                         .goal = (uint32_t)MAX(after[POLICY_GOAL], 1),
                                         .racks = (uint32_t)after[POLICY_RACKS]};
    const struct safety_plan plan = safety_plan(service_registry(op->service), &policy);
    if (sets_racks && policy.label == LABEL_ENCRYPTED && plan.safety.racks < plan.promised.racks) {
        op_set_detail(op,
                      "label=encrypted with racks=%u, and fewer racks have encrypting chunkservers",
                      policy.racks);
        return true;
    }
    return is_set && service_code_unmet(op->service, &policy, op->detail, sizeof(op->detail));
}

/* Checks that the cluster can meet the new policy now. */
static enum gfs_err check_met(struct op *op, const struct inode *dir,
                              const struct policy_change *list, size_t count)
{
    uint64_t goal, racks;
    for (size_t i = 0; i < count; i++) {
        if (!list[i].unset && list[i].key != POLICY_LABEL && list[i].key != POLICY_CODE &&
            service_policy_unmet(op->service, dir, list[i].key, list[i].value, op->detail,
                                 sizeof(op->detail))) {
            return GFS_ERR_CANNOT_MEET;
        }
    }
    if (value_after(op->service, dir, list, count, POLICY_GOAL, &goal) &&
        value_after(op->service, dir, list, count, POLICY_RACKS, &racks) && racks > goal) {
        return op_refuse(op, GFS_ERR_CANNOT_MEET, "racks=%llu with goal=%llu",
                         (unsigned long long)racks, (unsigned long long)goal);
    }
    if (value_after(op->service, dir, list, count, POLICY_GOAL, &goal) &&
        service_label_unmet(op->service, label_after(op->service, dir, list, count), goal,
                            op->detail, sizeof(op->detail))) {
        return GFS_ERR_CANNOT_MEET;
    }
    return is_combination_unmet(op, dir, list, count) ? GFS_ERR_CANNOT_MEET : GFS_OK;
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
            return op_refuse(op, GFS_ERR_INVAL, "policy key %u is unknown here", change->key);
        }
        ret_list[i].unset = change->unset;
        ret_list[i].value = change->value;
        ret_list[i].word = change->word;
        if (ret_list[i].key == POLICY_LABEL && !change->unset &&
            !label_parse(change->word, strlen(change->word), &ret_list[i].value)) {
            return op_refuse(op, GFS_ERR_INVAL, "a label is 1 to %u of a-z, 0-9, - and _",
                             LABEL_MAX_BYTES);
        }
        if (ret_list[i].key == POLICY_CODE && !change->unset &&
            !code_policy_is_valid(change->value)) {
            return op_refuse(op, GFS_ERR_INVAL, "unsupported code; " CODE_POLICY_HINT);
        }
    }
    return GFS_OK;
}

static bool needs_format_3(const struct policy_change *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!list[i].unset && policy_needs_format_3(list[i].key)) {
            return true;
        }
    }
    return false;
}

/* A directory has one label, so another would end the encryption that it has or inherits. */
static enum gfs_err check_encryption(struct op *op, const struct inode *dir,
                                     const struct policy_change *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].key == POLICY_LABEL && !list[i].unset && list[i].value != LABEL_ENCRYPTED &&
            ns_label(op->ns, dir) == LABEL_ENCRYPTED) {
            return op_refuse(op, GFS_ERR_CANNOT_MEET,
                             "another label would let new files here be stored unencrypted");
        }
    }
    return GFS_OK;
}

/* Snapshots count against no quota, and protect a directory from its owner's mistakes. */
static enum gfs_err check_snapshots(struct op *op, const struct request *request,
                                    const struct policy_change *list, size_t count)
{
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        bool closes = list[i].key == POLICY_PRIVATE_SNAPSHOTS;
        if (!closes && list[i].key != POLICY_SNAPSHOTS) {
            continue;
        }
        if (!request_is_privileged(request)) {
            return op_refuse(op, GFS_ERR_ACCESS, "only administrators %s snapshots",
                             closes ? "close or open" : "schedule");
        }
        err =
            service_upgrade_check(op->service, closes ? RECORD_FORMAT_5 : RECORD_FORMAT_4,
                                  closes ? "private snapshots" : "read-only snapshots", op->detail);
    }
    return err;
}

static enum gfs_err check_events(struct op *op, const struct request *request,
                                 const struct policy_change *change)
{
    static const struct ns_bytes name = {(const uint8_t *)BUCKET_NOTIFICATION_XATTR,
                                         sizeof(BUCKET_NOTIFICATION_XATTR) - 1};
    const Gfs__PolicySetRequest *msg = request->msg;
    struct ns_bytes rules;
    if ((change->unset || change->value == 0) && !msg->force &&
        !request_is_exempt(request, EXEMPT_CAUTION) &&
        xattr_list_find(ns_rare(op->ns, request->paths[0].at.inode)->xattrs, name, &rules) &&
        rules.len_bytes > 0) {
        return op_refuse(op, GFS_ERR_INVAL,
                         "the bucket's notifications would stop; remove its rules, or add --force");
    }
    return change->unset
               ? GFS_OK
               : service_upgrade_check(op->service, RECORD_FORMAT_4, "events", op->detail);
}

static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__PolicySetRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    struct policy_change list[POLICY_CHANGES_MAX];
    enum gfs_err err = at->err == GFS_OK ? read_changes(op, msg, list) : at->err;
    if (err == GFS_OK) {
        err = check_snapshots(op, request, list, msg->n_changes);
    }
    for (size_t i = 0; err == GFS_OK && i < msg->n_changes; i++) {
        err = list[i].key == POLICY_EVENTS ? check_events(op, request, &list[i]) : GFS_OK;
    }
    if (err == GFS_OK && needs_format_3(list, msg->n_changes)) {
        err = request_need_format(op, request,
                                  RECORD_FORMAT_CODING); /* older masters cannot load these keys */
    }
    if (err == GFS_OK && !msg->force) {
        err = check_encryption(op, at->inode, list, msg->n_changes);
    }
    return err == GFS_OK && !msg->force ? check_met(op, at->inode, list, msg->n_changes) : err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PolicySetRequest *msg = request->msg;
    struct policy_change list[POLICY_CHANGES_MAX];
    enum gfs_err err = read_changes(op, msg, list);
    for (size_t i = 0; err == GFS_OK && i < msg->n_changes; i++) {
        if (policy_is_about_safety(list[i].key)) {
            service_convert_policies_changed(op->service);
        }
    }
    return err != GFS_OK
               ? err
               : ns_policy_set(request->ns, request->paths[0].at.inode, list, msg->n_changes,
                               service_wall_ms(), service_changes(op->service));
}

const struct request_type request_policy_set = {.parse = parse, .check = check, .apply = apply};
