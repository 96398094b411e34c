/* Checks whether the available chunkservers can meet a policy. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "master/cluster/servers/servers_module.h"
#include "part_placement.h"
#include "placement_module.h"

ProtobufCBinaryData service_policy_path(struct op *op, const struct inode *inode)
{
    const struct namespace *ns = service_ns(op->service);
    size_t bytes = ns_path(ns, inode, NULL, 0);
    ProtobufCBinaryData path = {.len = bytes, .data = op_alloc(op, bytes, 1)};
    if (path.data == NULL) {
        path.len = 0;
    } else {
        (void)ns_path(ns, inode, path.data, bytes);
    }
    return path;
}

/* Servers that replicas may stay on. */
static bool counts(const struct registry_server *server)
{
    return server->up && server->duty != REGISTRY_DRAINING;
}

/* Label 0: any. */
static uint64_t count_labelled(const struct service *service, uint64_t label)
{
    uint64_t servers = 0;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        servers += counts(server) && registry_has_label(server, label);
    }
    return servers;
}

/* The number of racks with such servers. */
static uint64_t count_racks(const struct service *service)
{
    uint64_t racks = 0;
    uint64_t seen[(UINT16_MAX + 1) / 64] = {0};
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        uint64_t bit = 1ULL << (server->rack_id % 64);
        if (counts(server) && (seen[server->rack_id / 64] & bit) == 0) {
            seen[server->rack_id / 64] |= bit;
            racks++;
        }
    }
    return racks;
}

struct topology *service_topology(const struct service *service)
{
    return topology_refresh(&module_placement(service)->topology, service_registry(service),
                            loop_now_ms());
}

struct safety_plan service_plan(const struct service *service, const struct safety_policy *policy)
{
    return topology_plan(service_topology(service), service_registry(service), policy);
}

struct safety_policy service_safety_policy(const struct service *service, const struct inode *inode)
{
    const struct ns_placement placement = ns_placement(service_ns(service), inode);
    return (struct safety_policy){.label = placement.label,
                                  .code = placement.code,
                                  .goal = ns_goal_of(service_ns(service), inode),
                                  .nearer_goal = placement.nearer_goal,
                                  .racks = placement.racks};
}

struct safety_plan service_safety_plan(const struct service *service, const struct inode *inode)
{
    const struct safety_policy policy = service_safety_policy(service, inode);
    return service_plan(service, &policy);
}

uint32_t service_copies(const struct service *service, const struct inode *inode)
{
    const struct safety_policy policy = service_safety_policy(service, inode);
    return policy.code == CODE_NUMBER_NONE ? policy.goal : service_plan(service, &policy).copies;
}

void service_raise_goal(struct service *service, const struct inode *file, struct chunk *chunk)
{
    uint32_t copies = service_copies(service, file);
    if (chunk_copies(chunk) < copies) {
        /* If memory runs out, conversion raises it. */
        enum gfs_err err =
            ns_chunk_set_goal(service_ns(service), chunk, copies, service_changes(service));
        (void)err;
    }
}

uint64_t service_chunk_label(const struct namespace *ns, const struct chunk *chunk)
{
    if (chunk->encrypted) {
        return LABEL_ENCRYPTED;
    }
    const struct inode *owner = ns_says_label(ns) ? ns_chunk_owner(ns, chunk) : NULL;
    return owner != NULL ? ns_label(ns, owner) : 0;
}

const char *service_chunk_label_word(const struct namespace *ns, const struct chunk *chunk)
{
    if (service_chunk_label(ns, chunk) == LABEL_ENCRYPTED) {
        return LABEL_ENCRYPTED_WORD;
    }
    const struct inode *owner = ns_says_label(ns) ? ns_chunk_owner(ns, chunk) : NULL;
    struct policy_value value;
    return owner != NULL && ns_policy(ns, owner, POLICY_LABEL, &value)
               ? ns_label_word(ns, value.from)
               : "";
}

/* True if value exceeds `there`; ret_text then says so. */
static bool is_above(uint64_t value, uint64_t there, const char *what, const char *of,
                     char *ret_text, size_t text_bytes)
{
    if (value <= there) {
        return false;
    }
    snprintf(ret_text, text_bytes, "%s=%llu, and %llu %s", what, (unsigned long long)value,
             (unsigned long long)there, of);
    return true;
}

bool service_label_unmet(const struct service *service, const char *word, uint64_t goal,
                         char *ret_text, size_t text_bytes)
{
    uint64_t label = 0;
    uint64_t servers =
        label_parse(word, strlen(word), &label) ? count_labelled(service, label) : goal;
    if (servers >= goal) {
        return false;
    }
    snprintf(ret_text, text_bytes, "label=%s with goal=%llu, and %llu %s up", word,
             (unsigned long long)goal, (unsigned long long)servers,
             servers == 1 ? "chunkserver with it is" : "chunkservers with it are");
    return true;
}

bool service_code_unmet(const struct service *service, const struct safety_policy *policy,
                        char *ret_text, size_t text_bytes)
{
    struct code code;
    if (!code_from_number(policy->code, &code)) {
        return false;
    }
    if (part_placement_unmet(service_registry(service), code, policy->label, ret_text,
                             text_bytes)) {
        return true;
    }
    const struct safety_plan plan = service_plan(service, policy);
    if (plan.refusal != SAFETY_ACCEPTED) {
        safety_describe_refusal(policy, &plan, ret_text, text_bytes);
    }
    return plan.refusal != SAFETY_ACCEPTED;
}

bool service_policy_unmet(const struct service *service, const struct inode *dir,
                          enum policy_key key, uint64_t value, char *ret_text, size_t text_bytes)
{
    uint64_t bytes, inodes;
    struct policy_value goal = {0};
    ns_use(service_ns(service), dir, &bytes, &inodes);
    switch (key) {
    case POLICY_GOAL:
        return is_above(value, count_labelled(service, 0), "goal", "chunkservers are up", ret_text,
                        text_bytes);
    case POLICY_RACKS:
        return is_above(value, count_racks(service), "racks", "racks have chunkservers that are up",
                        ret_text, text_bytes);
    case POLICY_LABEL:
        return ns_policy(service_ns(service), dir, POLICY_GOAL, &goal) &&
               service_label_unmet(service, ns_label_word(service_ns(service), dir), goal.value,
                                   ret_text, text_bytes);
    case POLICY_CODE: {
        const struct safety_policy policy = service_safety_policy(service, dir);
        return service_code_unmet(service, &policy, ret_text, text_bytes);
    }
    case POLICY_QUOTA_BYTES:
    case POLICY_QUOTA_FILES:
        break;
    default:
        return false;
    }
    uint64_t used = key == POLICY_QUOTA_BYTES ? bytes : inodes;
    if (used <= value) {
        return false;
    }
    snprintf(ret_text, text_bytes, "quota_%s=%llu, and %llu are used",
             key == POLICY_QUOTA_BYTES ? "bytes" : "files", (unsigned long long)value,
             (unsigned long long)used);
    return true;
}

bool service_policy_fault(const struct service *service, const struct inode *dir,
                          enum policy_key key, char *ret_text, size_t text_bytes)
{
    struct policy_value value;
    if (!ns_policy(service_ns(service), dir, key, &value) || value.from != dir) {
        return false;
    }
    /* The root's default goal is no fault: nobody set it. */
    if (key == POLICY_GOAL && inode_id(dir) == NS_ROOT_INODE &&
        value.value == service_options(service)->goal) {
        return false;
    }
    return service_policy_unmet(service, dir, key, value.value, ret_text, text_bytes);
}

struct spread_policy service_spread_policy(const struct service *service, const struct chunk *chunk)
{
    const struct namespace *ns = service_ns(service);
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct spread_policy policy = {.label = service_chunk_label(ns, chunk)};
    bool needs_racks = ns_says_racks(ns) || policy.label != spread_strict_label(policy.label);
    const struct inode *owner = needs_racks ? ns_chunk_owner(ns, chunk) : NULL;
    if (owner == NULL) {
        return policy;
    }
    policy.racks = ns_placement(ns, owner).racks;
    uint32_t ref =
        chunk_is_part(chunk) ? chunk_stripe_set(map, chunk)->holder : chunkmap_ref(map, chunk);
    if (chunkmap_at(map, ref)->references > 1) {
        const struct claim *claim = &module_placement(service)->claims[ref % CONVERT_CLAIMS];
        bool is_recent = (uint8_t)(module_placement(service)->census_number - claim->census) <= 1;
        uint32_t claimed = MAX(claim->current.racks, claim->has_last ? claim->last.racks : 0) + 1U;
        policy.racks = MAX(policy.racks != 0 ? policy.racks : 2, is_recent ? claimed : 2);
    }
    return policy;
}

static void release(struct service *service)
{
    topology_free(module_placement(service)->topology);
}

const struct master_module placement_module = {
    .state_bytes = sizeof(struct service_claims),
    .release = release,
};
