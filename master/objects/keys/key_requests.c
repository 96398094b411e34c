/*
 * The requests about access keys. Layer 6.
 *
 * Administrators manage all keys. A gateway manages keys on behalf of an admin key, whose signature
 * it has verified. The master could learn nothing from that signature, since the gateway has the
 * secret. It confines the gateway instead: to keys that its credential may fetch, and that lie
 * inside the admin key's directory. So a new key never reaches further than the credential does.
 */
#include "key_requests.h"

#include <stdio.h>
#include <string.h>

#include "key_accounts.h"
#include "key_secret.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/pairs/pairs.h"

#define DEFAULT_DIRECTORY "/buckets"

static bool has_scope(const Gfs__AccessKeyRecord *record)
{
    return record->bucket[0] != '\0' || record->access != GFS_S3_READ_WRITE ||
           record->policy[0] != '\0';
}

static bool is_generated_id(const char *id)
{
    return strlen(id) == GFS_ACCESS_KEY_CHARS &&
           strspn(id, GFS_ACCESS_KEY_ALPHABET) == GFS_ACCESS_KEY_CHARS;
}

/* Older masters and gateways would ignore its scope, or use a wrong secret or id. */
static bool is_newer_kind(const struct access_key *key)
{
    return has_scope(key->record) || key->record->encrypted_secret.len > 0 ||
           !is_generated_id(key->id);
}

/* ---- permissions ---- */

/* NULL: the peer has no credential. */
static const struct auth_subject *sender(const struct op *op)
{
    return rpc_conn_subject(op->request->conn);
}

/* While a cluster switches to credentials, it serves peers without one as administrators. */
bool key_requests_is_unproven(const struct op *op)
{
    return service_options(op->service)->auth != NULL && sender(op) == NULL;
}

const char *key_requests_check_reach(const struct auth_subject *who,
                                     const Gfs__AccessKeyRecord *record)
{
    struct auth_ids ids;
    if (who == NULL) {
        return NULL;
    }
    if (!auth_allows_uid(&who->delegation, record->uid) ||
        !auth_act_for(&who->delegation, record->uid, record->gids[0], NULL, 0, &ids)) {
        return "may not act for the user of this access key";
    }
    /* With the secret, its holder could reach that directory through another gateway. */
    return ns_confine_has_path(&ids, record->directory, strlen(record->directory))
               ? NULL
               : "may not have this access key, which is for a directory outside its own";
}

static enum gfs_err refuse_credential(struct op *op, const char *why)
{
    return op_refuse(op, GFS_ERR_ACCESS, "the credential of %s %s", sender(op)->name, why);
}

bool key_requests_is_gateway(const struct op *op)
{
    return !key_requests_is_unproven(op) && (sender(op) == NULL || auth_delegates(sender(op)));
}

static enum gfs_err check_gateway(struct op *op)
{
    if (!key_requests_is_gateway(op)) {
        return op_refuse(op, GFS_ERR_ACCESS,
                         "access keys are only for a gateway credential with --caller-uids");
    }
    return GFS_OK;
}

static enum gfs_err fetch_for_gateway(struct op *op, const char *id,
                                      const struct access_key **ret_key)
{
    enum gfs_err err = check_gateway(op);
    if (err != GFS_OK) {
        return err;
    }
    const struct access_key *key = key_accounts_find(op, id);
    if (key == NULL) {
        return op_refuse(op, GFS_ERR_NOT_FOUND, "there is no such access key");
    }
    const char *why = key_requests_check_reach(sender(op), key->record);
    if (why != NULL) {
        return refuse_credential(op, why);
    }
    *ret_key = key;
    why = key_accounts_identify(op->service, key->record).refusal;
    return why != NULL ? op_refuse(op, GFS_ERR_NOT_FOUND, "%s", why) : GFS_OK;
}

enum gfs_err key_requests_authorize(struct op *op, const char *admin_key,
                                    const struct access_key **ret_admin)
{
    const struct auth_subject *who = sender(op);
    if (admin_key[0] == '\0') {
        *ret_admin = NULL;
        return who == NULL || who->role == AUTH_ROLE_MASTER ||
                       auth_is_in_group(who, AUTH_GROUP_ADMIN)
                   ? GFS_OK
                   : op_refuse(
                         op, GFS_ERR_ACCESS,
                         "managing access keys requires membership of the group " AUTH_GROUP_ADMIN);
    }
    const struct access_key *admin = NULL;
    if (fetch_for_gateway(op, admin_key, &admin) != GFS_OK ||
        !key_accounts_identify(op->service, admin->record).is_admin ||
        key_secret_open(op, admin->record, NULL) != GFS_OK) {
        return op_refuse(op, GFS_ERR_ACCESS, "that is not an admin key of this gateway");
    }
    *ret_admin = admin;
    return GFS_OK;
}

bool key_requests_is_inside(const char *path, const char *directory)
{
    size_t len = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    return strncmp(path, directory, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

enum gfs_err key_requests_check_directory(struct op *op, const char *id, const struct inode *dir)
{
    const struct access_key *key = NULL;
    char path[GFS_PATH_MAX_BYTES + 1] = "";
    return fetch_for_gateway(op, id, &key) == GFS_OK &&
                   ns_path(op->ns, dir, path, sizeof(path) - 1) < sizeof(path) &&
                   key_requests_is_inside(path, key->record->directory)
               ? GFS_OK
               : GFS_ERR_ACCESS;
}

enum gfs_err key_requests_peer_path(const struct request *request,
                                    char inout_top[GFS_PATH_MAX_BYTES + 1])
{
    struct inode *paired = NULL;
    if (request->peer_dir == 0) {
        return GFS_OK;
    }
    enum gfs_err err = ns_inode(request->ns, request->peer_dir, &paired);
    return err == GFS_OK &&
                   ns_path(request->ns, paired, inout_top, GFS_PATH_MAX_BYTES) > GFS_PATH_MAX_BYTES
               ? GFS_ERR_ACCESS
               : err;
}

bool key_requests_manages(const struct op *op, const struct access_key *admin,
                          const struct access_key *key)
{
    return admin == NULL || sender(op) == NULL ||
           (key_requests_check_reach(sender(op), key->record) == NULL &&
            key_requests_is_inside(key->record->directory, admin->record->directory));
}

/* ---- replies ---- */

void key_requests_describe(struct op *op, const struct access_key *key, Gfs__AccessKey *ret_info)
{
    const Gfs__AccessKeyRecord *record = key->record;
    ret_info->usable = true;
    ret_info->access_key = op_copy_text(op, key->id);
    ret_info->name = op_copy_text(op, record->name);
    ret_info->directory = op_copy_text(op, record->directory);
    ret_info->uid = record->uid;
    ret_info->gids = (uint32_t *)op_copy(op, record->gids, record->n_gids * sizeof(uint32_t)).data;
    ret_info->n_gids = record->n_gids;
    ret_info->created_ms = record->created_ms;
    ret_info->admin = record->admin;
    ret_info->imported = record->encrypted_secret.len > 0;
    ret_info->bucket = op_copy_text(op, record->bucket);
    ret_info->prefix = op_copy_text(op, record->prefix);
    ret_info->access = record->access;
    ret_info->policy = op_copy_text(op, record->policy);
    ret_info->label = op_copy_text(op, record->label);
    ret_info->expires_ms = record->expires_ms;
}

/* Only a gateway gets an imported secret or the session key. */
static enum gfs_err reply_with_key(struct op *op, const struct access_key *key, bool is_for_gateway)
{
    struct key_secrets secrets;
    Gfs__AccessKey *reply = op->reply;
    key_requests_describe(op, key, reply);
    enum gfs_err err = key_secret_open(op, key->record, &secrets);
    if (err == GFS_OK && (is_for_gateway || !reply->imported)) {
        reply->secret_key = op_copy_text(op, secrets.secret_key);
    }
    if (err == GFS_OK && is_for_gateway) {
        reply->session_key = op_copy(op, secrets.session_key, sizeof(secrets.session_key));
        err = key_accounts_describe(op, key->record, reply);
    }
    explicit_bzero(&secrets, sizeof(secrets));
    return err;
}

/* ---- ACCESS_KEY_ADD, ACCESS_KEY_CREATE ---- */

static void parse_add(struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    request->op_id = msg->op_id;
    request->needs_format = true;
}

static enum gfs_err authorize_add(struct op *op, const Gfs__AccessKeyAddRequest *msg,
                                  const struct access_key **ret_admin)
{
    if (key_requests_is_unproven(op)) {
        return op_refuse(op, GFS_ERR_ACCESS, "adding an access key needs a credential");
    }
    if (msg->admin_key[0] != '\0' && (msg->replace || msg->secret_key[0] != '\0')) {
        return op_refuse(op, GFS_ERR_ACCESS, "only an administrator may import an access key");
    }
    return key_requests_authorize(op, msg->admin_key, ret_admin);
}

static enum gfs_err replay_add(struct op *op, struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    const struct access_key *admin = NULL, *key = key_table_find(op->service, msg->access_key);
    enum gfs_err err = authorize_add(op, msg, &admin);
    if (err != GFS_OK) {
        return err;
    }
    return key != NULL && key_requests_manages(op, admin, key)
               ? reply_with_key(op, key, false)
               : op_refuse(op, GFS_ERR_NOT_FOUND, "there is no such access key");
}

/* Only a CA in a directory names users in its revocation list, which gfsctl may not have. */
static bool is_revoked(const struct op *op, const char *name)
{
    struct auth *auth = service_options(op->service)->auth;
    struct auth_revoked_user user;
    for (size_t i = 0; auth != NULL && auth_revoked_user(auth, i, &user); i++) {
        if (strcmp(user.name, name) == 0) {
            return true;
        }
    }
    return false;
}

static enum gfs_err check_add(struct op *op, struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    const struct access_key *admin = NULL;
    enum gfs_err err = authorize_add(op, msg, &admin);
    if (err != GFS_OK) {
        return err;
    }
    const char *why = auth_check_access_key(msg->access_key);
    if (why == NULL && (msg->secret_key[0] != '\0' || msg->replace)) {
        why = auth_check_secret_key(msg->secret_key);
    }
    if (why != NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "%s", why);
    }
    if (msg->secret_key[0] != '\0' && is_revoked(op, msg->name)) {
        return op_refuse(op, GFS_ERR_PERM,
                         "the user is revoked; issue a new credential before importing a key");
    }
    if (key_table_find(op->service, msg->access_key) != NULL) {
        return msg->replace ? GFS_OK : GFS_ERR_EXISTS;
    }
    if (module_keys(op->service)->count >= KEY_TABLE_MAX) {
        return op_refuse(op, GFS_ERR_TOO_LARGE, "a cluster has at most %u access keys; %s",
                         KEY_TABLE_MAX, limit_remedy(LIMIT_ACCESS_KEYS));
    }
    return GFS_OK;
}

/* A gateway has no names file, so it gets the ids of the user's newest key, or else the listed. */
static enum gfs_err find_ids(struct op *op, const struct access_key *admin, const char *user,
                             struct auth_ids *ret_ids)
{
    const struct service_access_keys *keys = module_keys(op->service);
    const Gfs__AccessKeyRecord *newest = NULL;
    for (size_t i = 0; i < keys->count; i++) {
        const Gfs__AccessKeyRecord *record = keys->list[i].record;
        if (strcmp(record->name, user) == 0 && key_requests_manages(op, admin, &keys->list[i]) &&
            (newest == NULL || record->created_ms > newest->created_ms)) {
            newest = record;
        }
    }
    const Gfs__CaName *listed = keys->find_name(op->service, user);
    if (newest == NULL && listed == NULL && sender(op) != NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "the user has no key yet, so the new one needs a uid");
    }
    const struct auth_ids known =
        newest != NULL   ? account_holder_of(newest->uid, newest->gids, newest->n_gids).ids
        : listed != NULL ? account_holder_of(listed->id, listed->gids, listed->n_gids).ids
                         : (struct auth_ids){.uid = auth_made_up_uid(user)};
    *ret_ids = (struct auth_ids){.uid = known.uid};
    for (size_t i = 0; i < known.gid_count; i++) {
        if (sender(op) == NULL || auth_allows_gid(&sender(op)->delegation, known.gids[i])) {
            ret_ids->gids[ret_ids->gid_count++] = known.gids[i];
        }
    }
    if (ret_ids->gid_count == 0) {
        ret_ids->gids[ret_ids->gid_count++] = ret_ids->uid;
    }
    return GFS_OK;
}

static enum gfs_err check_delegated(struct op *op, const Gfs__AccessKeyRecord *record)
{
    const struct auth_subject *who = sender(op);
    const char *why = key_requests_check_reach(who, record);
    for (size_t i = 0; why == NULL && who != NULL && i < record->n_gids; i++) {
        if (!auth_allows_gid(&who->delegation, record->gids[i])) {
            why = "may not act for a group of this access key";
        }
    }
    return why != NULL ? refuse_credential(op, why) : GFS_OK;
}

/* The record borrows from the message and from *ret_ids. */
static enum gfs_err draft(struct op *op, const Gfs__AccessKeyAddRequest *msg,
                          struct auth_ids *ret_ids, Gfs__AccessKeyRecord *ret_record)
{
    const struct access_key *admin = key_accounts_find(op, msg->admin_key);
    gfs__access_key_record__init(ret_record);
    ret_record->name = msg->name;
    ret_record->uid = msg->uid;
    ret_record->gids = msg->gids;
    ret_record->n_gids = msg->n_gids;
    ret_record->directory = msg->directory[0] != '\0' ? msg->directory : (char *)DEFAULT_DIRECTORY;
    ret_record->created_ms = service_wall_ms();
    ret_record->admin = msg->admin;
    ret_record->bucket = msg->bucket;
    ret_record->prefix = msg->prefix;
    ret_record->access = msg->access;
    ret_record->policy = msg->policy;
    ret_record->label = msg->label;
    ret_record->expires_ms = msg->expires_ms;
    if (admin != NULL) {
        ret_record->directory = admin->record->directory;
        int64_t end_ms = msg->admin ? admin->record->expires_ms : 0;
        if (end_ms != 0 && (msg->expires_ms == 0 || msg->expires_ms > end_ms)) {
            ret_record->expires_ms = end_ms;
        }
    }
    if (admin != NULL && msg->n_gids == 0) {
        enum gfs_err err = find_ids(op, admin, msg->name, ret_ids);
        if (err != GFS_OK) {
            return err;
        }
        ret_record->uid = ret_ids->uid;
        ret_record->gids = ret_ids->gids;
        ret_record->n_gids = ret_ids->gid_count;
    }
    const char *why = key_table_check(ret_record);
    if (why != NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "%s", why);
    }
    return admin != NULL ? check_delegated(op, ret_record) : GFS_OK;
}

/* Whether `old` is an imported key with this secret. */
static bool has_secret(struct op *op, const struct access_key *old, const char *secret)
{
    struct key_secrets secrets;
    bool is_same = old != NULL && old->record->encrypted_secret.len > 0 &&
                   key_secret_open(op, old->record, &secrets) == GFS_OK &&
                   strcmp(secrets.secret_key, secret) == 0;
    explicit_bzero(&secrets, sizeof(secrets));
    op->detail[0] = '\0';
    return is_same;
}

static enum gfs_err apply_add(struct op *op, struct request *request)
{
    const Gfs__AccessKeyAddRequest *msg = request->msg;
    const struct access_key *old = key_table_find(op->service, msg->access_key);
    struct auth_ids ids;
    Gfs__AccessKeyRecord record;
    const struct access_key key = {msg->access_key, &record};
    enum gfs_err err = draft(op, msg, &ids, &record);
    struct inode *dir = NULL;
    if (err == GFS_OK && !request_is_exempt(request, EXEMPT_STANDBY) &&
        ns_lookup(op->ns, record.directory, strlen(record.directory), &dir) == GFS_OK &&
        service_pairing(op->service, dir) >= SERVICE_STANDBY) {
        err = op_refuse(op, GFS_ERR_STANDBY, "it gets its keys from the primary");
    }
    bool keeps_secret = err == GFS_OK && has_secret(op, old, msg->secret_key);
    if (keeps_secret) {
        record.created_ms = old->record->created_ms;
        record.salt = old->record->salt;
        record.check = old->record->check;
        record.encrypted_secret = old->record->encrypted_secret;
    } else if (err == GFS_OK) {
        err = key_secret_make(op, msg->secret_key, &record);
    }
    if (err == GFS_OK && (record.expires_ms != 0 || record.label[0] != '\0')) {
        err = service_upgrade_check(op->service, RECORD_FORMAT_4, "names and expiry dates of keys",
                                    op->detail);
    }
    if (err == GFS_OK && is_newer_kind(&key)) {
        err = request_need_format(op, request, RECORD_FORMAT_CODING);
    }
    if (err == GFS_OK) {
        err = reply_with_key(op, &key, false);
    }
    /* An import ends the removal of that id, also one on a standby. */
    if (err == GFS_OK && msg->secret_key[0] != '\0' && !keeps_secret &&
        !request_is_exempt(request, EXEMPT_STANDBY) &&
        (old != NULL || accounts_by_alias(module_accounts(op->service), ACCOUNT_KEY, key.id))) {
        err = key_table_note(op->service, &key, false);
    }
    if (err == GFS_OK) {
        err = key_table_put(op->service, &key);
    }
    if (err == GFS_OK) {
        service_event(op->service, EVENT_ACCESS_KEY_ADDED, "access_key=%s user=%s uid=%u%s%s%s",
                      key.id, msg->name, record.uid, msg->admin ? " admin=1" : "",
                      msg->admin_key[0] != '\0' ? " admin_key=" : "", msg->admin_key);
    }
    return err;
}

const struct request_type request_access_key_add = {
    .parse = parse_add,
    .replay = replay_add,
    .check = check_add,
    .apply = apply_add,
};

const struct request_type request_access_key_create = {
    .parse = parse_add,
    .replay = replay_add,
    .check = check_add,
    .apply = apply_add,
};

/* ---- ACCESS_KEY_REMOVE, ACCESS_KEY_DELETE ---- */

static enum gfs_err remove_keys(struct op *op, const struct request *request, const char *name,
                                bool is_id, const char *admin_key)
{
    size_t count = is_id ? 1 : key_table_count_of_user(op->service, name);
    if (count == 0) {
        return GFS_ERR_NOT_FOUND;
    }
    enum gfs_err err =
        key_table_remove(op->service, name,
                         (is_id ? KEY_BY_ID : 0) |
                             (request_is_exempt(request, EXEMPT_STANDBY) ? KEY_AS_COPY : 0));
    if (err == GFS_OK) {
        service_event(op->service, EVENT_ACCESS_KEY_REMOVED, "%s=%s count=%zu%s%s",
                      is_id ? "access_key" : "user", name, count,
                      admin_key[0] != '\0' ? " admin_key=" : "", admin_key);
    }
    return err;
}

/* Imported keys are often named like their users. */
static enum gfs_err apply_remove(struct op *op, struct request *request)
{
    const Gfs__AccessKeyRemoveRequest *msg = request->msg;
    const struct access_key *key = key_table_find(op->service, msg->name);
    if (key != NULL && key_table_count_of_user(op->service, msg->name) >
                           (strcmp(key->record->name, msg->name) == 0 ? 1U : 0U)) {
        return op_refuse(
            op, GFS_ERR_INVAL,
            "that is both an access key and the user of other keys; remove them one by "
            "one with gfsctl s3 key rm --access-key KEY");
    }
    return remove_keys(op, request, msg->name, key != NULL, "");
}

const struct request_type request_access_key_remove = {
    .parse = request_parse_op_id,
    .apply = apply_remove,
};

static enum gfs_err apply_delete(struct op *op, struct request *request)
{
    const Gfs__AccessKeyDeleteRequest *msg = request->msg;
    const struct access_key *admin = NULL, *key = key_table_find(op->service, msg->access_key);
    enum gfs_err err = key_requests_authorize(op, msg->admin_key, &admin);
    if (err != GFS_OK) {
        return err;
    }
    if (key == NULL || !key_requests_manages(op, admin, key)) {
        return GFS_ERR_NOT_FOUND;
    }
    err = module_keys(op->service)->reserve_ids(op, key->record);
    return err == GFS_OK ? remove_keys(op, request, msg->access_key, true, msg->admin_key) : err;
}

const struct request_type request_access_key_delete = {
    .parse = request_parse_op_id,
    .apply = apply_delete,
};

/* ---- ACCESS_KEY_GET ---- */

static enum gfs_err apply_get(struct op *op, struct request *request)
{
    const Gfs__AccessKeyGetRequest *msg = request->msg;
    const struct access_key *key = NULL;
    /* 0.3.0 ignores a Deny. It sends no heartbeats, by which status refuses 0.4.0. */
    if (service_peer_format(op->request->conn) < RECORD_FORMAT_CODING &&
        ns_format_number(request->ns) >= RECORD_FORMAT_4) {
        return op_refuse(
            op, GFS_ERR_UNSUPPORTED,
            "this gateway is too old to enforce the cluster's access rules; upgrade it");
    }
    enum gfs_err err = fetch_for_gateway(op, msg->access_key, &key);
    if (err != GFS_OK) {
        return err;
    }
    if (service_peer_format(op->request->conn) < RECORD_FORMAT) {
        struct service_access_keys *keys = module_keys(op->service);
        snprintf(keys->older_gateway, sizeof(keys->older_gateway), "%s",
                 rpc_conn_peer_addr(op->request->conn));
        keys->older_gateway_ms = loop_now_ms();
    }
    if (!msg->knows_scopes && is_newer_kind(key)) {
        return op_refuse(op, GFS_ERR_NOT_FOUND,
                         "the access key is imported or has a scope, so it needs a newer gateway");
    }
    if (!msg->knows_grants && key_accounts_restrict(op->service, key->record)) {
        return op_refuse(op, GFS_ERR_NOT_FOUND, "the user's account needs a newer gateway");
    }
    return reply_with_key(op, key, true);
}

const struct request_type request_access_key_get = {.flags = REQUEST_READ_ONLY, .apply = apply_get};
