/* POLICY_GET: the policies and quotas that apply to a path. */

#include "common/coding/coding.h"
#include "master/chunks/placement/placement_module.h"
#include "policies.h"
#include "policy.pb-c.h"

#define POLICY_QUOTAS_MAX 256U /* in a reply, the nearest first */

static void parse(struct request *request)
{
    const Gfs__PolicyGetRequest *msg = request->msg;
    request->flags |= REQUEST_READS_POLICIES;
    request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_READ,
                        REQUEST_READS);
}

static Gfs__PolicyGetReply *fill_policy(struct op *op, const struct inode *inode)
{
    Gfs__PolicyGetReply *reply = op->reply;
    Gfs__PolicyValue **values = op_make_list(op, &gfs__policy_value__descriptor, POLICY_KEYS);
    if (values == NULL) {
        return NULL;
    }
    for (uint32_t key = 0; key < POLICY_KEYS; key++) {
        struct policy_value value;
        if (!ns_policy(service_ns(op->service), inode, key, &value)) {
            if (key != POLICY_TRASH_S) {
                continue;
            }
            value = (struct policy_value){service_options(op->service)->trash_s, NULL};
        }
        Gfs__PolicyValue *said = values[reply->n_values++];
        said->key = policy_number(key);
        said->value = value.value;
        if (value.from != NULL) {
            said->from = service_policy_path(op, value.from);
        }
        if (key == POLICY_LABEL) {
            const char *word = ns_label_word(service_ns(op->service), value.from);
            said->word = op_copy_text(op, word);
        } else if (key == POLICY_CODE) {
            char word[CODE_TEXT_BYTES];
            code_policy_format(value.value, word);
            said->word = op_copy_text(op, word);
        } else if (key == POLICY_SNAPSHOTS) {
            char word[SCHEDULE_TEXT_BYTES];
            said->word = op_copy_text(op, schedule_format(value.value, word));
        } else if (key == POLICY_EVENTS || key == POLICY_PRIVATE_SNAPSHOTS) {
            said->word = (char *)(value.value != 0 ? "on" : "off");
        } else if (key == POLICY_RETAIN_MODE) {
            said->word = (char *)retention_mode_name(value.value);
        }
    }
    reply->values = values;
    return reply;
}

/* The quotas of the directory (for a file, its parent) and of all directories above. */
static void fill_quotas(struct op *op, const struct inode *inode, Gfs__PolicyGetReply *reply)
{
    static const enum policy_key keys[] = {POLICY_QUOTA_BYTES, POLICY_QUOTA_FILES};
    const struct namespace *ns = service_ns(op->service);
    Gfs__PolicyQuota **quotas = op_make_list(op, &gfs__policy_quota__descriptor, POLICY_QUOTAS_MAX);
    struct policy_value value;
    if (quotas == NULL) {
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        bool found = ns_policy(ns, inode, keys[i], &value);
        while (found && reply->n_quotas < POLICY_QUOTAS_MAX) {
            uint64_t bytes, inodes;
            ns_use(ns, value.from, &bytes, &inodes);
            Gfs__PolicyQuota *quota = quotas[reply->n_quotas++];
            quota->key = policy_number(keys[i]);
            quota->limit = value.value;
            quota->used = keys[i] == POLICY_QUOTA_BYTES ? bytes : inodes;
            quota->from = service_policy_path(op, value.from);
            found = ns_policy_above(ns, value.from, keys[i], &value);
        }
    }
    reply->quotas = quotas;
}

/* Lists the policies set on this directory that cannot be met. */
static void fill_unmet(struct op *op, const struct inode *inode, Gfs__PolicyGetReply *reply)
{
    char **list = op_alloc(op, POLICY_KEYS, sizeof(*list));
    for (uint32_t key = 0; list != NULL && key < POLICY_KEYS; key++) {
        char text[160];
        if (service_policy_fault(op->service, inode, key, text, sizeof(text))) {
            list[reply->n_unmet] = op_copy_text(op, text);
            reply->n_unmet += list[reply->n_unmet] != NULL;
        }
    }
    reply->unmet = list;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__PolicyGetRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    Gfs__PolicyGetReply *reply = at->err == GFS_OK ? fill_policy(op, at->inode) : NULL;
    if (reply != NULL) {
        fill_quotas(op, at->inode, reply);
        fill_unmet(op, at->inode, reply);
        reply->code = code_number(service_safety_plan(op->service, at->inode).code);
        struct inode_attr attr;
        ns_attr(request->ns, at->inode, &attr);
        reply->goal_is_set = attr.goal_is_set && attr.type != INODE_DIR;
        ns_use(request->ns, at->inode, &reply->used_bytes, &reply->used_files);
        request->then = msg->count && !ns_is_view(at->inode) ? service_policy_count : NULL;
    }
    return at->err;
}

static void depends(struct read_deps *deps)
{
    if (deps->inode != NULL) {
        read_require(deps, ns_pending_policy(deps->ns, deps->inode));
    }
}

const struct request_type request_policy_get = {
    .flags = REQUEST_STATUS | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
    .depends = depends,
};
