/* Whether a drain would leave files less safe than they are. Layer 6. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "drain.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

#define CHECK_SLICE  5000U
#define POLICIES_MAX 64U

/* A walk over all files, which collects their different policies. */
struct drain_check {
    struct service_work work;
    struct op *op;
    service_last_done_fn *done;
    bool force;
    struct ns_check place;
    const struct inode *file; /* the last one of this slice */
    struct safety_policy policies[POLICIES_MAX + 1];
    uint32_t count;
};

/* The highest value of the policy `racks` anywhere; 0: none. */
static uint32_t racks_asked(const struct namespace *ns, const struct inode *root)
{
    struct policy_value value = {0};
    uint64_t below = ns_policy_highest_below(ns, root, POLICY_RACKS);
    return (uint32_t)(ns_policy(ns, root, POLICY_RACKS, &value) ? MAX(below, value.value) : below);
}

static bool holds_chunks(const struct registry *registry, const struct registry_selection *drained)
{
    const struct registry_server *server = NULL;
    for (size_t at = 0; (server = registry_next_selected(registry, drained, &at)) != NULL;) {
        if (registry_may_have_chunks(server)) {
            return true;
        }
    }
    return false;
}

/* With too few servers left, the drain waits for more and loses nothing. */
static bool is_weakened(const struct registry *registry, const struct registry *rest,
                        const struct safety_policy *policy, char *ret_text, size_t text_bytes)
{
    const struct safety_plan now = safety_plan(registry, policy);
    struct safety_plan then = safety_plan(rest, policy);
    /* Unless `racks` is set, conversion keeps a code that fits, even if it then loses a rack. */
    uint64_t label = spread_strict_label(policy->label);
    struct safety best;
    if (now.code.data != 0 && now.safety.racks > 0 && policy->racks == 0 &&
        safety_of_code(rest, now.code, label, 0, &best) &&
        !safety_of_code(rest, now.code, label, 1, &best)) {
        then.safety.racks = 0;
    }
    uint32_t needed = then.code.data != 0 ? code_parts(then.code) : then.copies;
    uint32_t labelled = 0;
    for (size_t i = 0; i < rest->count; i++) {
        labelled += registry_has_label(rest->servers[i], label);
    }
    if (labelled < needed || safety_meets(then.safety, now.safety)) {
        return false;
    }
    char before[SAFETY_TEXT_BYTES];
    char after[SAFETY_TEXT_BYTES];
    (void)snprintf(
        ret_text, text_bytes,
        "files would survive only %s, instead of %s; add a replacement first, or use --force",
        safety_format(then.safety, after), safety_format(now.safety, before));
    return true;
}

static enum gfs_err judge(struct drain_check *check, char *ret_text, size_t text_bytes)
{
    struct op *op = check->op;
    const struct namespace *ns = service_ns(op->service);
    const struct registry *registry = service_registry(op->service);
    const struct registry_selection *drained = &service_duty_of(op)->servers;
    struct registry_server **servers =
        op_alloc(op, registry->count, sizeof(struct registry_server *));
    struct inode *root = NULL;
    enum gfs_err err = servers != NULL ? ns_inode(ns, NS_ROOT_INODE, &root) : GFS_ERR_NO_MEMORY;
    if (err != GFS_OK) {
        return err;
    }
    const struct registry rest = safety_without(registry, drained, servers);
    uint32_t racks = racks_asked(ns, root);
    if (racks > 1 && safety_loses_rack(registry, &rest, racks)) {
        (void)snprintf(
            ret_text, text_bytes,
            "it is the last in its rack, and a policy asks for racks=%u; add a chunkserver "
            "there, or lower that",
            racks);
        return GFS_ERR_CANNOT_MEET;
    }
    if (check->force || !holds_chunks(registry, drained)) {
        return GFS_OK;
    }
    if (check->count == POLICIES_MAX) {
        (void)snprintf(ret_text, text_bytes,
                       "files have too many different policies to check them all; use --force");
        return GFS_ERR_UNSAFE;
    }
    check->policies[check->count++] = service_safety_policy(op->service, root); /* of new files */
    for (uint32_t i = 0; i < check->count; i++) {
        if (is_weakened(registry, &rest, &check->policies[i], ret_text, text_bytes)) {
            return GFS_ERR_UNSAFE;
        }
    }
    return GFS_OK;
}

/* The servers are judged as they are now, so a drain that began during the walk counts. */
static void finish(struct drain_check *check)
{
    char detail[sizeof(check->op->detail)] = "";
    enum gfs_err err = judge(check, detail, sizeof(detail));
    if (err != GFS_OK) {
        op_fail(check->op, err, 0, detail);
    } else {
        check->done(check->op);
    }
}

static bool note_policy(void *arg, const struct inode *file, uint32_t index,
                        const struct chunk *chunk)
{
    struct drain_check *check = arg;
    if (file == check->file || check->count == POLICIES_MAX) {
        return true;
    }
    check->file = file;
    const struct safety_policy policy = service_safety_policy(check->op->service, file);
    uint32_t at = 0;
    while (at < check->count && memcmp(&check->policies[at], &policy, sizeof(policy)) != 0) {
        at++;
    }
    check->policies[at] = policy;
    check->count += at == check->count;
    return true;
}

static void slice(struct service_work *work)
{
    struct drain_check *check = (struct drain_check *)work;
    const struct namespace *ns = service_ns(check->op->service);
    struct inode *root = NULL;
    check->file = NULL;
    if (ns_inode(ns, NS_ROOT_INODE, &root) != GFS_OK ||
        !ns_check_run(ns, &check->place, root, CHECK_SLICE, note_policy, check)) {
        service_work_end(check->op->service, work);
        finish(check);
    }
}

static void stop(struct service_work *work)
{
    struct op *op = ((struct drain_check *)work)->op;
    service_work_end(op->service, work);
    op_fail(op, GFS_ERR_STOPPING, 0, NULL);
}

void service_drain_check(struct op *take_op, bool force, service_last_done_fn *done)
{
    struct drain_check *check = op_alloc(take_op, 1, sizeof(*check));
    if (check == NULL) {
        op_fail(take_op, GFS_ERR_NO_MEMORY, 0, NULL);
        return;
    }
    *check = (struct drain_check){.work = {.slice = slice, .stop = stop},
                                  .op = take_op,
                                  .done = done,
                                  .force = force};
    if (force) {
        finish(check);
    } else {
        service_work_begin(take_op->service, &check->work);
    }
}
