/* Administrators list, change and import accounts. Layer 6. */
#include <stdlib.h>

#include "common/iam/iam.h"
#include "common/process/process.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/pairs/pairs.h"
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
    err = err == GFS_OK ? service_signin_encrypt(op, msg->client_secret, &step) : err;
    err = err == GFS_OK ? signin_change(&step, msg) : err;
    if (err == GFS_OK) {
        service_event(op->service, EVENT_ACCOUNT_CHANGED, "change=%s name=%s", msg->action,
                      msg->name);
    }
    return err;
}

const struct request_type request_account_change = {.flags = REQUEST_CHANGES_USERS,
                                                    .parse = request_parse_op_id,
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
    unsigned flags = (request_is_exempt(request, EXEMPT_STANDBY) ? SIGNIN_FROM_PRIMARY : 0) |
                     (msg->only_restrictions ? SIGNIN_ONLY_RESTRICTIONS : 0);
    step.pair = msg->only_restrictions ? msg->pair : 0;
    for (size_t i = 0; err == GFS_OK && i < msg->n_accounts; i++) {
        Gfs__Account *one = msg->accounts[i];
        uuid_make(step.random);
        if (msg->only_checks
                ? signin_would_lift(&step, one)
                : (one->id[0] == ACCOUNT_KEY && !key_table_notes_removals(op->service)) ||
                      signin_merge(&step, one, flags) != GFS_OK) {
            reply->accounts[reply->n_accounts++] = one;
        }
    }
    return err;
}

const struct request_type request_accounts_import = {.flags = REQUEST_CHANGES_USERS,
                                                     .apply = apply_import};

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

static void describe_variant(struct op *op, const struct signin_variant *variant,
                             Gfs__Account *inout_user)
{
    const struct account_identity *identity = &variant->identity;
    inout_user->number = identity->ids.uid;
    inout_user->has_expired = identity->has_expired;
    inout_user->refuses_only_keys = identity->refusal == NULL && variant->grants.is_incomplete;
    inout_user->problem =
        (char *)(identity->refusal != NULL       ? identity->refusal
                 : variant->grants.is_incomplete ? "the user has too many policies"
                                                 : "");
    inout_user->gids = (uint32_t *)op_copy(op, identity->ids.gids, sizeof(identity->ids.gids)).data;
    inout_user->n_gids = inout_user->gids != NULL ? identity->ids.gid_count : 0;
    inout_user->all_policies = op_alloc(op, variant->grants.count + 1, sizeof(char *));
    inout_user->n_all_policies = inout_user->all_policies != NULL ? variant->grants.count : 0;
    for (size_t i = 0; i < inout_user->n_all_policies; i++) {
        inout_user->all_policies[i] = variant->grants.policies[i]->id + 1;
    }
}

/* Adds the groups that it does not list yet. */
static void add_groups(const struct signin_step *step, const struct auth_ids *ids,
                       Gfs__Account *user, struct auth_ids *inout_seen)
{
    for (uint32_t i = 0; i < ids->gid_count && inout_seen->gid_count < AUTH_GIDS_MAX; i++) {
        if (account_has_gid(inout_seen->gids, inout_seen->gid_count, ids->gids[i])) {
            continue;
        }
        char *name = ids->gids[i] != ids->uid ? group_name(step, ids->gids[i]) : NULL;
        inout_seen->gids[inout_seen->gid_count++] = ids->gids[i];
        user->groups[user->n_groups] = name;
        user->n_groups += name != NULL && (user->is_admin || strcmp(name, AUTH_GROUP_ADMIN) != 0);
    }
}

static Gfs__Account *describe_user(struct op *op, const struct signin_step *step, const char *id)
{
    struct signin_description found;
    signin_describe(step, id + 1, &found);
    const Gfs__Account *stored =
        accounts_by_number(step->accounts, ACCOUNT_USER, found.variants[0].identity.ids.uid);
    Gfs__Account user = stored != NULL ? *stored : (Gfs__Account)GFS__ACCOUNT__INIT;
    struct auth_ids all = {0};
    describe_variant(op, &found.variants[0], &user);
    user.id = (char *)id;
    user.is_admin = found.is_admin;
    user.n_settings = 0;
    user.groups = (char *[AUTH_GIDS_MAX]){0};
    user.n_groups = 0;
    user.variants = op_make_list(op, &gfs__account__descriptor, found.count);
    user.n_variants = user.variants != NULL && found.count > 1 ? found.count : 0;
    for (size_t i = 0; user.variants != NULL && i < found.count; i++) {
        describe_variant(op, &found.variants[i], user.variants[i]);
        add_groups(step, &found.variants[i].identity.ids, &user, &all);
    }
    user.gids = all.gids;
    user.n_gids = all.gid_count;
    return service_signin_show(op, &user);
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
        const Gfs__CaName *user = ca_find(step->ca.ca, CA_NAMES, ACCOUNT_ID(ACCOUNT_USER, id + 1));
        shown.is_removed = signin_is_reserved(id + 1) || strstr(id, "gs3-") == id ||
                           (user != NULL && user->n_gids > 0 && user->gids[0] == shown.number);
    }
    return shown.is_removed ? NULL : service_signin_show(op, &shown);
}

/* Advances to the next id; false: there is none. Each user and group with a record has a name. */
static bool advance(const struct signin_step *step, const Gfs__AccountsRequest *msg,
                    char inout_id[ACCOUNT_ID_BYTES + 1])
{
    enum account_kind kind = (enum account_kind)inout_id[0];
    const char *next = NULL;
    if (msg->as_stored || (kind != ACCOUNT_USER && kind != ACCOUNT_GROUP)) {
        const Gfs__Account *found = !msg->as_stored ? accounts_after(step->accounts, inout_id)
                                    : msg->for_standby
                                        ? accounts_copied_after(step->accounts, inout_id)
                                        : accounts_stored_after(step->accounts, inout_id);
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

static Gfs__Account *copy_policy(struct op *op, Gfs__Account policy)
{
    char *denials = NULL;
    if (iam_copy_denials(policy.document, &denials) != GFS_OK) {
        op->err = GFS_ERR_NO_MEMORY;
    }
    policy.document = denials != NULL ? denials : (char *)"{}";
    Gfs__Account *copy = service_signin_copy(op, &policy);
    free(denials);
    return copy;
}

/* A copied Deny would return to its origin, but is this cluster's own once its pair has ended. */
static bool passes_on(const struct op *op, const Gfs__Account *policy)
{
    uint32_t pair = 0;
    return account_may_have_effect(policy, ACCOUNT_DENY) &&
           !(signin_is_copy(policy, &pair) && service_has_pair(op->service, pair));
}

static Gfs__Account *copy_user(struct op *op, const struct signin_step *step, Gfs__Account user)
{
    struct account_holder holder = account_holder_of(user.number, &user.gid, 1);
    holder.listed = ca_find(step->ca.ca, CA_NAMES, user.id);
    const struct account_grants grants = accounts_grants(step->accounts, &holder);
    user.all_policies = (char *[ACCOUNT_GRANTS_MAX]){0};
    user.n_all_policies = 0;
    for (size_t i = 0; i < grants.count; i++) {
        if (passes_on(op, grants.policies[i])) {
            user.all_policies[user.n_all_policies++] = grants.policies[i]->id + 1;
        }
    }
    return service_signin_copy(op, &user);
}

/* top: the directory that the asking cluster replicates, or /. NULL: the record is left out. */
static Gfs__Account *copy(struct op *op, const struct signin_step *step,
                          const Gfs__AccountsRequest *msg, const char *top, Gfs__Account account)
{
    bool is_copied = !account_is_built_in(account.id);
    bool is_whole = strcmp(top, "/") == 0 && !msg->for_directory;
    if (account.id[0] == ACCOUNT_KEY) {
        is_copied = msg->for_standby && key_requests_is_inside(account.document, top);
    } else if (!is_whole && account.id[0] == ACCOUNT_USER) {
        return copy_user(op, step, account);
    } else if (!is_whole) {
        return account.id[0] == ACCOUNT_POLICY && passes_on(op, &account) ? copy_policy(op, account)
                                                                          : NULL;
    }
    return is_copied ? service_signin_copy(op, &account) : NULL;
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
    char top[GFS_PATH_MAX_BYTES + 1] = "/";
    bool is_for_peer = request->peer_dir == NS_ROOT_INODE ||
                       (request->peer_dir != 0 && msg->as_stored && msg->for_standby);
    enum gfs_err err =
        is_for_peer ? service_signin_begin(op, &step) : begin(op, msg->admin_key, &step);
    err = err == GFS_OK ? key_requests_peer_path(request, top) : err;
    if (err != GFS_OK) {
        return err;
    }
    /* Each user takes a pass over the keys and credentials. */
    size_t passed = module_keys(op->service)->count + step.ca.ca->tables[CA_CREDENTIALS].count +
                    step.ca.ca->tables[CA_TOKENS].count;
    size_t most = msg->as_stored ? PAGE_ACCOUNTS : 1 + (PAGE_ACCOUNTS - 1) / (1 + passed / 1000);
    size_t bytes = 0;
    reply->has_removed_keys = msg->for_standby && key_table_notes_removals(op->service);
    COPY_TEXT(id, msg->after);
    for (size_t count = 1; advance(&step, msg, id); count++) {
        Gfs__Account *one = msg->as_stored
                                ? copy(op, &step, msg, top, *accounts_stored(step.accounts, id))
                                : describe(op, &step, id);
        if (one != NULL) {
            reply->accounts[reply->n_accounts++] = one;
            bytes += gfs__account__get_packed_size(one);
        }
        if (count == most || bytes > PAGE_BYTES) {
            reply->next = op_copy_text(op, id);
            break;
        }
    }
    return op->err;
}

const struct request_type request_accounts = {.flags = REQUEST_STATUS, .apply = apply_list};
