/* The table in the leader. Layer 6. */
#include "accounts_module.h"
#include "common/process/process.h"

struct account_identity service_accounts_identify(const struct service *service,
                                                  const struct account_holder *holder)
{
    return accounts_identify(module_accounts(service), service_wall_ms() / 1000, holder);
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
    if (accounts_by_number(accounts, ACCOUNT_USER, ids->uid) == NULL &&
        accounts_by_name(accounts, ACCOUNT_USER, who->name) == NULL) {
        return op_copy_text(op, who->groups);
    }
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
    const Gfs__AccountSetting disabled = account_setting(SETTING_DISABLED, 0, "");
    struct account_draft person;
    account_draft_init(&person, found);
    account_draft_change(&person, &disabled, ACCOUNT_ON, service_wall_ms());
    return accounts_put(module_accounts(service), &person.account, service_changes(service));
}

/* False: accounts have no say. */
static bool find_holder(const struct rpc_request *request, struct account_holder *ret_holder)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    if (!auth_delegates(who)) {
        if (who == NULL || !who->ids.has_uid || service_user(request).ids == NULL) {
            return false;
        }
        *ret_holder =
            (struct account_holder){.name = who->name, .ids = who->ids, .sign_in = who->sign_in};
        return true;
    }
    const Gfs__Caller *caller = request_caller(request);
    *ret_holder = (struct account_holder){0};
    return caller != NULL && gfs_msg_right(request->type) == GFS_RIGHT_FILE &&
           auth_act_for(&who->delegation, caller->uid, caller->gid, caller->groups,
                        caller->n_groups, &ret_holder->ids);
}

static bool receive(struct service *service, struct rpc_request *request)
{
    struct account_holder holder;
    if (!find_holder(request, &holder)) {
        return true;
    }
    const struct account_identity identity = service_accounts_identify(service, &holder);
    request->caller = identity.ids;
    request->is_identified = true;
    /* A gateway has no session. It learns of refusals with its users' keys, and goes on acting as a
     * bucket's owner for others. */
    if (identity.refusal == NULL ||
        (holder.ids.delegation != NULL && request_context(request->msg)->session == 0)) {
        return true;
    }
    service_refuse(request, GFS_ERR_ACCESS, identity.refusal);
    return false;
}

static enum gfs_err load(struct service *service, const struct change *record)
{
    return accounts_load(module_accounts(service), record);
}

static void start(struct service *service)
{
    accounts_start(module_accounts(service));
}

/* A follower must know of the users that were made while it led. */
static void release(struct service *service)
{
    const struct accounts *accounts = module_accounts(service);
    for (const Gfs__Account *user = accounts_stored_after(accounts, ACCOUNT_ID(ACCOUNT_USER, ""));
         user != NULL; user = accounts_stored_after(accounts, user->id)) {
        uint8_t key[ACCOUNT_RECORD_KEY_BYTES];
        ns_note_account(service_ns(service), key, account_record_key(user, key));
    }
    accounts_release(module_accounts(service));
}

const struct master_module accounts_module = {
    .state_bytes = sizeof(struct accounts),
    .load = load,
    .start = start,
    .release = release,
    .receive = receive,
};
