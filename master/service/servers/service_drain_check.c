/* Whether a drain would leave files less safe than they are. Layer 6. */
#include <stdio.h>
#include <sys/param.h>

#include "master/service/chunks/chunks.h"
#include "servers.h"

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
    const struct safety_plan then = safety_plan(rest, policy);
    uint32_t needed = then.code.data != 0 ? code_parts(then.code) : then.copies;
    uint32_t labelled = 0;
    for (size_t i = 0; i < rest->count; i++) {
        labelled += registry_has_label(rest->servers[i], spread_strict_label(policy->label));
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

enum gfs_err service_drain_check(struct op *op, bool force, char *ret_text, size_t text_bytes)
{
    const struct namespace *ns = op->service->parts.ns;
    const struct registry *registry = &op->service->registry;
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
    if (force || !holds_chunks(registry, drained)) {
        return GFS_OK;
    }
    struct safety_policy policies[SERVICE_POLICIES_MAX + 1];
    uint32_t count = service_policies_in_use(op->service, policies);
    if (count == SERVICE_POLICIES_MAX) {
        (void)snprintf(ret_text, text_bytes,
                       "files have too many different policies to check them all; use --force");
        return GFS_ERR_UNSAFE;
    }
    policies[count++] =
        service_safety_policy(op->service, root); /* a walk may not have ended yet */
    for (uint32_t i = 0; i < count; i++) {
        if (is_weakened(registry, &rest, &policies[i], ret_text, text_bytes)) {
            return GFS_ERR_UNSAFE;
        }
    }
    return GFS_OK;
}
