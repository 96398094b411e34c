/* The table in the leader. Layer 6. */
#include "accounts_module.h"
#include "common/process/process.h"

const char *service_accounts_admit(const struct service *service, struct auth_ids *inout_ids)
{
    return accounts_admit(module_accounts(service), service_wall_ms() / 1000, inout_ids);
}

static void add_name(char names[AUTH_GROUPS_BYTES], const char *name)
{
    size_t used = strlen(names);
    if (used + 1 + strlen(name) < AUTH_GROUPS_BYTES) {
        stpcpy(stpcpy(names + used, used > 0 ? "," : ""), name);
    }
}

char *service_accounts_group_names(struct op *op, const struct auth_subject *who,
                                   const struct auth_ids *ids)
{
    const struct accounts *accounts = module_accounts(op->service);
    char names[AUTH_GROUPS_BYTES] = "", own[AUTH_GROUPS_BYTES], *rest = own;
    COPY_TEXT(own, who->groups);
    for (const char *name; (name = strsep(&rest, ",")) != NULL;) {
        if (accounts_stored(accounts, ACCOUNT_ID(ACCOUNT_GROUP, name)) == NULL) {
            add_name(names, name);
        }
    }
    for (uint32_t i = 0; i < ids->gid_count; i++) {
        const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, ids->gids[i]);
        if (group != NULL) {
            add_name(names, group->id + 1);
        }
    }
    return op_copy_text(op, names);
}

enum gfs_err service_accounts_disable_person(struct service *service, const char *name)
{
    const Gfs__Account *found = accounts_by_name(module_accounts(service), ACCOUNT_USER, name);
    if (found == NULL || found->claims == NULL) {
        return GFS_OK;
    }
    Gfs__Account person = *found;
    person.is_disabled = true;
    person.changed_ms =
        (int64_t)max_u64((uint64_t)person.changed_ms + 1, (uint64_t)service_wall_ms());
    return accounts_put(module_accounts(service), &person, service_changes(service));
}

/* The users of a shared mount have their machine's groups. A gateway learns of a refusal with the
 * key, and goes on acting as a bucket's owner for others. */
static const char *check_caller(const struct accounts *accounts, const struct rpc_request *request)
{
    const Gfs__Context *context = request_context(request->msg);
    if (context == NULL || context->caller == NULL || context->session == 0 ||
        gfs_msg_right(request->type) != GFS_RIGHT_FILE) {
        return NULL;
    }
    const Gfs__Account *user = accounts_by_number(accounts, ACCOUNT_USER, context->caller->uid);
    return user != NULL && user->is_disabled ? "the user is disabled" : NULL;
}

static bool receive(struct service *service, struct rpc_request *request)
{
    const struct accounts *accounts = module_accounts(service);
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    const char *why = NULL;
    if (auth_delegates(who)) {
        why = check_caller(accounts, request);
    } else if (who != NULL && who->ids.has_uid &&
               accounts_by_number(accounts, ACCOUNT_USER, who->ids.uid) != NULL &&
               service_user(request).ids != NULL) {
        request->caller = who->ids;
        why = service_accounts_admit(service, &request->caller);
    }
    if (why != NULL) {
        service_refuse(request, GFS_ERR_ACCESS, why);
    }
    return why == NULL;
}

static enum gfs_err load(struct service *service, const struct change *record)
{
    return accounts_load(module_accounts(service), record);
}

static void start(struct service *service)
{
    accounts_start(module_accounts(service));
}

static void release(struct service *service)
{
    accounts_release(module_accounts(service));
}

const struct master_module accounts_module = {
    .state_bytes = sizeof(struct accounts),
    .load = load,
    .start = start,
    .release = release,
    .receive = receive,
};
