/* Administrators list, change and import accounts. Layer 6. */
#include "common/process/process.h"
#include "master/cluster/format/format_module.h"
#include "service_signin.h"

#define PAGE_ACCOUNTS 256U
#define PAGE_BYTES    (GFS_MESSAGE_MAX_BYTES / 2)

/* Groups apply everywhere, so an admin key for one directory has no say in them. */
static enum gfs_err begin(struct op *op, const char *admin_key, struct signin_step *ret_step)
{
    const struct access_key *admin = NULL;
    if (key_requests_authorize(op, admin_key, &admin) != GFS_OK) {
        return op_refuse(op, GFS_ERR_ACCESS,
                         "only administrators manage users, groups and policies");
    }
    enum gfs_err err = service_signin_begin(op, ret_step);
    if (err == GFS_OK && admin != NULL && !key_accounts_is_person(admin) &&
        strcmp(admin->record->directory, "/") != 0) {
        return op_refuse(
            op, GFS_ERR_ACCESS,
            "users, groups and policies need an admin key that was made with --directory /");
    }
    return err;
}

static enum gfs_err begin_change(struct op *op, const char *admin_key, struct signin_step *ret_step)
{
    enum gfs_err err = begin(op, admin_key, ret_step);
    return err == GFS_OK ? service_upgrade_check(op->service, RECORD_FORMAT_4,
                                                 "groups, policies and providers", op->detail)
                         : err;
}

/* ---- ACCOUNT_CHANGE, ACCOUNTS_IMPORT ---- */

static enum gfs_err apply_change(struct op *op, struct request *request)
{
    const Gfs__AccountChangeRequest *msg = request->msg;
    struct signin_step step;
    enum gfs_err err = begin_change(op, msg->admin_key, &step);
    err = err == GFS_OK ? signin_change(&step, msg) : err;
    if (err == GFS_OK) {
        service_event(op->service, EVENT_ACCOUNT_CHANGED, "change=%s name=%s", msg->action,
                      msg->name);
    }
    return err;
}

const struct request_type request_account_change = {.parse = request_parse_op_id,
                                                    .apply = apply_change};

/* The reply has those that were left out. */
static enum gfs_err apply_import(struct op *op, struct request *request)
{
    const Gfs__Accounts *msg = request->msg;
    Gfs__Accounts *reply = op->reply;
    struct signin_step step;
    if ((reply->accounts = op_alloc(op, PAGE_ACCOUNTS, sizeof(void *))) == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err =
        msg->n_accounts <= PAGE_ACCOUNTS ? begin_change(op, "", &step) : GFS_ERR_TOO_LARGE;
    for (size_t i = 0; err == GFS_OK && i < msg->n_accounts; i++) {
        uuid_make(step.random);
        if (signin_merge(&step, msg->accounts[i]) != GFS_OK) {
            reply->accounts[reply->n_accounts++] = msg->accounts[i];
        }
    }
    return err;
}

const struct request_type request_accounts_import = {.apply = apply_import};

/* ---- ACCOUNTS ---- */

/* NULL: it has none. */
static char *group_name(const struct signin_step *step, uint32_t gid)
{
    const Gfs__Account *group = accounts_by_number(step->accounts, ACCOUNT_GROUP, gid);
    const struct ca_table *names = &step->ca.ca->tables[CA_NAMES];
    for (size_t i = 0;
         group == NULL && i < names->count && ca_id(names->list[i])[0] == ACCOUNT_GROUP; i++) {
        const Gfs__CaName *name = names->list[i];
        if (name->id == gid) {
            return name->name + 1;
        }
    }
    return group != NULL ? group->id + 1 : NULL;
}

static Gfs__Account *describe_user(struct op *op, const struct signin_step *step, const char *id)
{
    struct auth_ids ids = {0};
    char *groups[AUTH_GIDS_MAX], *policies[ACCOUNT_GRANTS_MAX];
    (void)signin_find_user(step, id + 1, &ids);
    const Gfs__Account *stored = accounts_by_number(step->accounts, ACCOUNT_USER, ids.uid);
    Gfs__Account user = stored != NULL ? *stored : (Gfs__Account)GFS__ACCOUNT__INIT;
    const char *why = accounts_admit(step->accounts, step->ca.now_s, &ids);
    const struct account_grants grants = accounts_grants(step->accounts, &ids);
    user.id = (char *)id;
    user.number = ids.uid;
    user.problem = (char *)(why != NULL            ? why
                            : grants.is_incomplete ? "the user has too many policies"
                                                   : "");
    user.gids = ids.gids;
    user.n_gids = ids.gid_count;
    user.groups = groups;
    user.n_groups = 0;
    for (uint32_t i = 0; i < ids.gid_count; i++) {
        groups[user.n_groups] = ids.gids[i] != ids.uid ? group_name(step, ids.gids[i]) : NULL;
        user.n_groups += groups[user.n_groups] != NULL;
    }
    user.all_policies = policies;
    for (user.n_all_policies = 0; user.n_all_policies < grants.count; user.n_all_policies++) {
        policies[user.n_all_policies] = grants.policies[user.n_all_policies]->id + 1;
    }
    return service_signin_copy(op, &user);
}

/* NULL: it is left out, like a user's private group. */
static Gfs__Account *describe(struct op *op, const struct signin_step *step, const char *id)
{
    const Gfs__Account *stored = accounts_stored(step->accounts, id);
    Gfs__Account shown = stored != NULL ? *stored : (Gfs__Account)GFS__ACCOUNT__INIT;
    if (id[0] == ACCOUNT_USER) {
        return describe_user(op, step, id);
    }
    if (stored == NULL) {
        shown.id = (char *)id;
        shown.number = ((const Gfs__CaName *)ca_find(step->ca.ca, CA_NAMES, id))->id;
        shown.is_removed = signin_is_reserved(id + 1) || strstr(id, "gs3-") == id ||
                           ca_find(step->ca.ca, CA_NAMES, ACCOUNT_ID(ACCOUNT_USER, id + 1)) != NULL;
    }
    shown.problem = (char *)service_signin_problem(op->service, &shown);
    return shown.is_removed ? NULL : service_signin_copy(op, &shown);
}

/* Advances to the next id; false: there is none. Each user and group with a record has a name. */
static bool advance(const struct signin_step *step, bool as_stored,
                    char inout_id[ACCOUNT_ID_BYTES + 1])
{
    enum account_kind kind = (enum account_kind)inout_id[0];
    const char *next = NULL;
    if (as_stored || (kind != ACCOUNT_USER && kind != ACCOUNT_GROUP)) {
        const Gfs__Account *found =
            (as_stored ? accounts_stored_after : accounts_after)(step->accounts, inout_id);
        return found != NULL &&
               account_id(inout_id, (enum account_kind)found->id[0], found->id + 1) != NULL;
    }
    const struct ca_table *names = &step->ca.ca->tables[CA_NAMES];
    size_t at = ca_after(step->ca.ca, CA_NAMES, inout_id);
    if (at < names->count && ca_id(names->list[at])[0] == inout_id[0]) {
        next = ca_id(names->list[at]) + 1;
    }
    const Gfs__AccessKeyRecord *key = NULL;
    for (size_t i = 0; kind == ACCOUNT_USER && (key = step->key_at(step->arg, i)) != NULL; i++) {
        if (strcmp(key->name, inout_id + 1) > 0 && (next == NULL || strcmp(key->name, next) < 0)) {
            next = key->name;
        }
    }
    return next != NULL && account_id(inout_id, kind, next) != NULL;
}

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    const Gfs__AccountsRequest *msg = request->msg;
    Gfs__Accounts *reply = op->reply;
    struct signin_step step;
    char id[ACCOUNT_ID_BYTES + 1];
    if ((reply->accounts = op_alloc(op, PAGE_ACCOUNTS, sizeof(void *))) == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = request->peer_dir == NS_ROOT_INODE ? service_signin_begin(op, &step)
                                                          : begin(op, msg->admin_key, &step);
    /* Each user takes a pass over the keys. */
    size_t most = PAGE_ACCOUNTS / (1 + module_keys(op->service)->count / 1000), bytes = 0;
    COPY_TEXT(id, msg->after);
    for (size_t count = 1; err == GFS_OK && advance(&step, msg->as_stored, id); count++) {
        Gfs__Account *one = !msg->as_stored ? describe(op, &step, id)
                            : account_is_built_in(id)
                                ? NULL
                                : service_signin_copy(op, accounts_stored(step.accounts, id));
        if (one != NULL) {
            reply->accounts[reply->n_accounts++] = one;
            bytes += gfs__account__get_packed_size(one);
        }
        if (count == most || bytes > PAGE_BYTES) {
            reply->next = op_copy_text(op, id);
            break;
        }
    }
    return err;
}

const struct request_type request_accounts = {.flags = REQUEST_STATUS, .apply = apply_list};
