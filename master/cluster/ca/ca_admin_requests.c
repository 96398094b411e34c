/* The requests with which administrators manage the authority. */
#include <stdlib.h>
#include <string.h>

#include "common/masters/masters.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/pairs/pairs.h"
#include "master/objects/keys/keys.h"
#include "service_ca_impl.h"

#define PAGE_RECORDS 256U

/* ---- CA_IMPORT, CA_ROTATE ---- */

static enum gfs_err check_issued(struct op *op, const Gfs__CaCredential *credential)
{
    struct auth_issued issued = {0};
    size_t digits = strspn(credential->serial, "0123456789abcdef");
    if (digits == 0 || digits >= sizeof(issued.serial) || credential->serial[digits] != '\0' ||
        credential->revoked_s < 0 || credential->revoked_s > UINT32_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "the list of issued credentials is damaged");
    }
    return auth_subject_from_wire(credential->subject, &issued.subject, op->detail);
}

static enum gfs_err apply_import(struct op *op, struct request *request)
{
    const Gfs__CaImportRequest *msg = request->msg;
    Gfs__CaAuthority authority = GFS__CA_AUTHORITY__INIT;
    struct issuer_call call;
    authority.certificate = msg->certificate;
    enum gfs_err err = service_ca_begin_import(op, &call);
    for (size_t i = 0; err == GFS_OK && i < msg->n_credentials; i++) {
        err = check_issued(op, msg->credentials[i]);
    }
    if (err == GFS_OK) {
        err = auth_ca_import(service_options(op->service)->auth, msg->certificate, msg->key,
                             &authority.encrypted_key, op->detail);
    }
    if (err == GFS_OK) {
        err = request_need_format(op, request, RECORD_FORMAT_CODING);
    }
    if (err == GFS_OK) {
        err = ca_import(&call.step, &authority, msg->credentials, msg->n_credentials);
    }
    free(authority.encrypted_key.data);
    if (err != GFS_OK) {
        return err;
    }
    service_event(op->service, EVENT_CA_IMPORTED, "credentials=%zu", msg->n_credentials);
    return service_ca_configure(op->service, &call.step);
}

const struct request_type request_ca_import = {.apply = apply_import};

static enum gfs_err apply_rotate(struct op *op, struct request *request)
{
    const Gfs__CaRotateRequest *msg = request->msg;
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    return err == GFS_OK ? service_ca_rotate(op->service, &call.step, msg->force) : err;
}

const struct request_type request_ca_rotate = {.parse = request_parse_op_id, .apply = apply_rotate};

/* ---- listings ---- */

static void **page_of(const struct ca *ca, enum ca_kind kind, const char *after, size_t *ret_count,
                      char **ret_next)
{
    const struct ca_table *table = &ca->tables[kind];
    size_t at = ca_after(ca, kind, after);
    *ret_count = table->count - at;
    if (*ret_count > PAGE_RECORDS) {
        *ret_count = PAGE_RECORDS;
        *ret_next = (char *)ca_id(table->list[at + PAGE_RECORDS - 1]);
    }
    return *ret_count > 0 ? &table->list[at] : NULL;
}

/* What its user's account makes of a credential. NULL: nothing refuses it. */
static const char *identify(struct op *op, const Gfs__CaSubject *subject, char **ret_groups)
{
    struct auth_subject who = {0};
    struct account_holder holder = account_holder_of(subject->uid, subject->gids, subject->n_gids);
    holder.name = subject->name;
    holder.ids.has_uid = subject->has_uid;
    const struct account_identity identity = service_accounts_identify(op->service, &holder);
    COPY_TEXT(who.groups, subject->groups);
    *ret_groups = service_accounts_group_names(op, &who, &identity.ids);
    return identity.refusal;
}

static bool is_admin(const Gfs__CaSubject *subject)
{
    struct auth_subject who = {0};
    COPY_TEXT(who.groups, subject->groups);
    return auth_is_in_group(&who, AUTH_GROUP_ADMIN);
}

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    const char *after = ((const Gfs__CaListRequest *)request->msg)->after;
    Gfs__CaStatus status = GFS__CA_STATUS__INIT;
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    if (err != GFS_OK) {
        return err;
    }
    if (op->request->type == GFS_MSG_CA_TOKENS) {
        status.tokens = (Gfs__CaToken **)page_of(call.step.ca, CA_TOKENS, after, &status.n_tokens,
                                                 &status.next);
    } else if (op->request->type == GFS_MSG_CA_NAMES) {
        status.names =
            (Gfs__CaName **)page_of(call.step.ca, CA_NAMES, after, &status.n_names, &status.next);
    } else {
        status.credentials = (Gfs__CaCredential **)page_of(call.step.ca, CA_CREDENTIALS, after,
                                                           &status.n_credentials, &status.next);
    }
    err = issuer_reply_with_status(&call, status);
    op->reply = call.reply;
    for (size_t i = 0; err == GFS_OK && i < status.n_names; i++) {
        /* Names are copied between clusters, and older masters refuse unknown fields. */
        ((const Gfs__CaStatus *)op->reply)->names[i]->changed_s = 0;
    }
    for (size_t i = 0; err == GFS_OK && i < status.n_credentials; i++) {
        Gfs__CaCredential *copy = ((const Gfs__CaStatus *)op->reply)->credentials[i];
        copy->awaited = ca_awaits(&call.step, copy);
        if (copy->subject->role == AUTH_ROLE_USER && !is_admin(copy->subject)) {
            const char *why = identify(op, copy->subject, &copy->present_groups);
            copy->is_identified = true;
            copy->problem = why != NULL ? (char *)why : copy->problem;
        }
    }
    return err;
}

const struct request_type request_ca_credentials = {.flags = REQUEST_STATUS, .apply = apply_list};
const struct request_type request_ca_tokens = {.flags = REQUEST_STATUS, .apply = apply_list};
const struct request_type request_ca_names = {.flags = REQUEST_STATUS, .apply = apply_list};

/* ---- CA_TOKEN_CREATE, CA_SET_NAMES ---- */

static enum gfs_err apply_token_create(struct op *op, struct request *request)
{
    const Gfs__CaTokenRequest *msg = request->msg;
    char id[AUTH_TOKEN_ID_CHARS + 1];
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    const Gfs__Account *user =
        msg->subject != NULL && is_admin(msg->subject)
            ? accounts_by_name(module_accounts(op->service), ACCOUNT_USER, msg->subject->name)
            : NULL;
    if (err == GFS_OK && user != NULL && user->is_disabled) {
        err = op_refuse(op, GFS_ERR_INVAL,
                        "%s is disabled, but an administrator's credential would work; first run "
                        "gfsctl user enable",
                        user->id + 1);
    }
    if (err == GFS_OK) {
        err = issuer_create_token(&call);
    }
    if (err != GFS_OK) {
        return err;
    }
    assert(msg->subject != NULL);
    ca_token_id(msg->secret_hash.data, id);
    service_event(op->service, EVENT_TOKEN_CREATED, "token=%s role=%s name=%s by=%s", id,
                  auth_role_name((enum auth_role)msg->subject->role), msg->subject->name,
                  rpc_conn_subject(op->request->conn)->name);
    op->reply = call.reply;
    return GFS_OK;
}

const struct request_type request_ca_token_create = {.apply = apply_token_create};

static enum gfs_err set_names(struct op *op, const struct request *request, struct ca_step step,
                              const Gfs__CaSetNamesRequest *msg)
{
    step.dates_names = ns_format_number(op->ns) >= RECORD_FORMAT_5;
    step.keeps_users =
        service_is_whole_standby(op->service) && !request_is_exempt(request, EXEMPT_STANDBY);
    return ca_set_names(&step, msg);
}

static enum gfs_err apply_set_names(struct op *op, struct request *request)
{
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    return err == GFS_OK ? set_names(op, request, call.step, request->msg) : err;
}

const struct request_type request_ca_set_names = {.parse = request_parse_op_id,
                                                  .apply = apply_set_names};

/* ---- CA_REVOKE, CA_TOKEN_REVOKE ---- */

/* A machine may have the name of a user who has only S3 keys. */
static bool is_user(const struct ca *ca, const char *name)
{
    const struct ca_table *credentials = &ca->tables[CA_CREDENTIALS];
    const struct ca_table *tokens = &ca->tables[CA_TOKENS];
    for (size_t i = 0; i < credentials->count + tokens->count; i++) {
        const Gfs__CaSubject *subject =
            i < credentials->count
                ? ((const Gfs__CaCredential *)credentials->list[i])->subject
                : ((const Gfs__CaToken *)tokens->list[i - credentials->count])->subject;
        if (subject->role == AUTH_ROLE_USER && strcmp(subject->name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether a credential, token or key of the user has the group, or leaving would end a Deny. */
static bool keeps_group(const struct op *op, const struct ca *ca, const char *name, uint32_t gid)
{
    const struct accounts *accounts = module_accounts(op->service);
    const struct service_access_keys *keys = module_keys(op->service);
    const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, gid);
    bool keeps = false;
    for (size_t i = 0; group != NULL && i < group->n_policies; i++) {
        keeps |=
            account_may_have_effect(accounts_by_name(accounts, ACCOUNT_POLICY, group->policies[i]),
                                    ACCOUNT_DENY);
    }
    for (size_t i = 0; i < ca->tables[CA_CREDENTIALS].count; i++) {
        const Gfs__CaCredential *one = ca->tables[CA_CREDENTIALS].list[i];
        keeps |= one->revoked_s == 0 && strcmp(one->subject->name, name) == 0 &&
                 account_has_gid(one->subject->gids, one->subject->n_gids, gid);
    }
    for (size_t i = 0; i < ca->tables[CA_TOKENS].count; i++) {
        const Gfs__CaToken *one = ca->tables[CA_TOKENS].list[i];
        keeps |= !one->revoked && strcmp(one->subject->name, name) == 0 &&
                 account_has_gid(one->subject->gids, one->subject->n_gids, gid);
    }
    for (size_t i = 0; i < keys->count; i++) {
        const Gfs__AccessKeyRecord *one = keys->list[i].record;
        keeps |= strcmp(one->name, name) == 0 && account_has_gid(one->gids, one->n_gids, gid);
    }
    return keeps;
}

/* The groups of a user's newest token apply to all keys, so those of a revoked one must go. */
static enum gfs_err withdraw_groups(struct op *op, const struct request *request,
                                    const struct ca_step *step, const Gfs__CaToken *token)
{
    const char *name = token->subject->name;
    const Gfs__CaName *listed = ca_find(step->ca, CA_NAMES, ACCOUNT_ID(ACCOUNT_USER, name));
    if (token->subject->role != AUTH_ROLE_USER || token->uses > 0 || listed == NULL) {
        return GFS_OK;
    }
    char groups[AUTH_GROUPS_BYTES], *rest = groups;
    struct auth_ids withdrawn = {0};
    COPY_TEXT(groups, token->subject->groups);
    for (const char *one; withdrawn.gid_count < AUTH_GIDS_MAX && (one = strsep(&rest, ","));) {
        const Gfs__CaName *group = ca_find(step->ca, CA_NAMES, ACCOUNT_ID(ACCOUNT_GROUP, one));
        if (group != NULL && !keeps_group(op, step->ca, name, group->id)) {
            withdrawn.gids[withdrawn.gid_count++] = group->id;
        }
    }
    Gfs__CaName user = *listed, *list = &user;
    user.gids = (uint32_t[AUTH_GIDS_MAX]){0};
    user.n_gids = 0;
    for (size_t i = 0; i < listed->n_gids && i < AUTH_GIDS_MAX; i++) {
        if (i == 0 || !account_has_gid(withdrawn.gids, withdrawn.gid_count, listed->gids[i])) {
            user.gids[user.n_gids++] = listed->gids[i];
        }
    }
    Gfs__CaSetNamesRequest msg = GFS__CA_SET_NAMES_REQUEST__INIT;
    msg.names = &list;
    msg.n_names = 1;
    msg.names_version = ca_state(step->ca)->names_version;
    return user.n_gids < listed->n_gids ? set_names(op, request, *step, &msg) : GFS_OK;
}

/* The masters that are up and accepted, with the leader. */
struct quorum {
    const struct ca *ca;
    const char *revoked;
    uint32_t before, after;
};

static void count_peer(void *arg, const char *name)
{
    struct quorum *quorum = arg;
    quorum->before += ca_accepts_master(quorum->ca, name, "");
    quorum->after += ca_accepts_master(quorum->ca, name, quorum->revoked);
}

/* A revoked master cannot vote, and only a leader can issue the credential for its return. */
static enum gfs_err check_majority(struct op *op, const struct ca *ca, const char *revoked)
{
    const struct service_group *group = &service_parts(op->service)->group;
    struct quorum quorum = {ca, revoked, 1, 1};
    char masters[AUTH_MASTERS_BYTES];
    auth_get_group(service_options(op->service)->auth, masters);
    if (group->visit_peers != NULL) {
        group->visit_peers(group->arg, count_peer, &quorum);
    }
    if (quorum.after < quorum.before && quorum.after <= masters_count(masters) / 2) {
        return op_refuse(op, GFS_ERR_INVAL,
                         "without its master, no majority of masters would be up; first "
                         "bring back the others, or run gfsctl masters remove");
    }
    return GFS_OK;
}

static enum gfs_err apply_revoke(struct op *op, struct request *request)
{
    const Gfs__CaRevokeRequest *msg = request->msg;
    bool is_token = op->request->type == GFS_MSG_CA_TOKEN_REVOKE;
    struct auth_subject leader = {0};
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    if (err == GFS_OK && !is_token) {
        err = check_majority(op, call.step.ca, msg->name);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (service_options(op->service)->auth != NULL) {
        auth_get_subject(service_options(op->service)->auth, &leader);
    }
    const Gfs__Account *user =
        accounts_by_name(module_accounts(op->service), ACCOUNT_USER, msg->name);
    if (!is_token && (key_table_count_of_user(op->service, msg->name) > 0 ||
                      (user != NULL && user->claims != NULL))) {
        struct auth_issued issued;
        auth_make_serial(issued.serial);
        err = ca_add_key_user(&call.step, msg->name, issued.serial);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = is_token ? ca_token_revoke(&call.step, msg->name)
                   : ca_revoke(&call.step, msg->name, leader.name);
    if (err == GFS_OK && is_token) {
        err = withdraw_groups(op, request, &call.step, ca_find(call.step.ca, CA_TOKENS, msg->name));
    }
    if (err == GFS_OK && !is_token && is_user(call.step.ca, msg->name)) {
        err = key_table_revoke(op->service, msg->name, INT64_MAX);
        err = err == GFS_OK ? service_accounts_disable_person(op->service, msg->name) : err;
    }
    if (err == GFS_OK) {
        service_event(op->service, is_token ? EVENT_TOKEN_REVOKED : EVENT_CREDENTIAL_REVOKED,
                      "%s=%s by=%s", is_token ? "token" : "name", msg->name,
                      rpc_conn_subject(op->request->conn)->name);
    }
    return err;
}

const struct request_type request_ca_revoke = {.flags = REQUEST_CHANGES_USERS,
                                               .parse = request_parse_op_id,
                                               .apply = apply_revoke};
const struct request_type request_ca_token_revoke = {.parse = request_parse_op_id,
                                                     .apply = apply_revoke};
