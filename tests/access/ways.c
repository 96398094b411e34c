/* Credentials, logins, keys, web sessions and callers: how they are made, and whom they name. */
#include <stdio.h>
#include <string.h>

#include "driver.h"

static const Gfs__CaName *find_name(const struct cluster *cluster, enum account_kind kind,
                                    const char *name)
{
    return ca_find(&cluster->ca, CA_NAMES, ACCOUNT_ID(kind, name));
}

static void set_ids(const struct cluster *cluster, struct way *way, char *groups)
{
    const Gfs__CaName *user = find_name(cluster, ACCOUNT_USER, way->user);
    way->ids = account_holder_of(user->id, user->gids, groups != NULL ? 1 : user->n_gids).ids;
    for (const char *name; (name = strsep(&groups, ",")) != NULL && strcmp(name, "-") != 0;) {
        way->ids.gids[way->ids.gid_count++] = find_name(cluster, ACCOUNT_GROUP, name)->id;
    }
}

static enum gfs_err list_groups(const struct ca_step *step, struct way *way)
{
    Gfs__CaName name = GFS__CA_NAME__INIT, *list = &name;
    Gfs__CaSetNamesRequest request = GFS__CA_SET_NAMES_REQUEST__INIT;
    name.name = ACCOUNT_ID(ACCOUNT_USER, way->user);
    name.id = way->ids.uid;
    name.gids = way->ids.gids;
    name.n_gids = way->ids.gid_count;
    request.names = &list;
    request.n_names = 1;
    request.names_version = ca_state(step->ca)->names_version;
    return ca_set_names(step, &request);
}

enum gfs_err ways_issue(struct cluster *cluster, struct way *way, char *groups)
{
    struct ca_step step = cluster_step(cluster).ca;
    step.keeps_users = cluster != &world.clusters[world.primary];
    Gfs__CaSubject subject = GFS__CA_SUBJECT__INIT;
    Gfs__CaTokenRequest token = GFS__CA_TOKEN_REQUEST__INIT;
    struct ca_applicant applicant = {.subject = &subject};
    way->kind = WAY_CREDENTIAL;
    set_ids(cluster, way, groups);
    subject.role = AUTH_ROLE_USER;
    subject.name = way->user;
    subject.has_uid = true;
    subject.uid = way->ids.uid;
    subject.gids = way->ids.gids;
    subject.n_gids = way->ids.gid_count;
    COPY_TEXT(applicant.serial, way->id);
    need_success(auth_sha256(way->id, strlen(way->id), applicant.key_hash));
    token.secret_hash = (ProtobufCBinaryData){sizeof(applicant.key_hash), applicant.key_hash};
    token.subject = &subject;
    token.valid_s = 86400;
    token.uses_max = 1;
    enum gfs_err err = list_groups(&step, way);
    err = err == GFS_OK ? ca_token_create(&step, &token) : err;
    return err == GFS_OK ? ca_enrol(&step, token.secret_hash.data, &applicant, 1) : err;
}

enum gfs_err ways_add_key(struct cluster *cluster, struct way *way)
{
    if (cluster != &world.clusters[world.primary]) {
        return GFS_ERR_STANDBY;
    }
    way->kind = WAY_KEY;
    set_ids(cluster, way, NULL);
    gfs__access_key_record__init(&way->record);
    way->record.name = way->user;
    way->record.uid = way->ids.uid;
    way->record.gids = way->ids.gids;
    way->record.n_gids = way->ids.gid_count;
    cluster->has_key[way - world.ways] = true;
    return accounts_by_alias(&cluster->accounts, ACCOUNT_KEY, way->id) == NULL
               ? GFS_OK
               : accounts_note_key(&cluster->accounts, way->id, "/buckets", false,
                                   world.now_s * 1000, &cluster->journal);
}

/* The signature is taken as right. */
enum gfs_err ways_sign_in(struct cluster *cluster, struct way *way, enum way_kind kind,
                          const char *provider, int64_t issued_s, const char *groups,
                          const char *policies)
{
    const struct signin_step step = cluster_step(cluster);
    json_auto_t *claims =
        json_pack("{ssssss}", "name", way->user, "groups", groups, "policies", policies);
    const struct id_token token = {.claims = claims,
                                   .provider =
                                       accounts_by_name(step.accounts, ACCOUNT_PROVIDER, provider),
                                   .subject = way->user,
                                   .stated_ms = issued_s * 1000,
                                   .issued_s = issued_s};
    const Gfs__Account *person = NULL;
    if (token.provider == NULL || signin_person(&step, &token, &person) != GFS_OK) {
        return GFS_ERR_ACCESS;
    }
    need_success(strcmp(person->id + 1, way->user) == 0);
    way->kind = kind;
    way->ids = account_holder_of(person->number, &person->gid, 1).ids;
    way->sign_in = kind == WAY_LOGIN ? account_sign_in(person) : 0;
    way->until_s = issued_s + token.provider->provider->session_s;
    memcpy(way->salt, person->salt.data, sizeof(way->salt));
    return GFS_OK;
}

enum gfs_err ways_add_session(struct cluster *cluster, struct way *way, const struct way *key)
{
    const struct account_holder holder = {.name = key->user, .ids = key->ids};
    way->kind = WAY_SESSION;
    way->key = key;
    way->ids = key->ids;
    way->epoch = accounts_session_epoch(&cluster->accounts, key->id, key->ids.uid);
    way->until_s = world.now_s + ACCOUNT_SESSION_MAX_S;
    return accounts_identify(&cluster->accounts, world.now_s, &holder).refusal == NULL
               ? GFS_OK
               : GFS_ERR_ACCESS;
}

void ways_add_caller(struct cluster *cluster, struct way *way, char *groups)
{
    static const struct auth_delegation delegation;
    way->kind = WAY_MOUNT;
    set_ids(cluster, way, groups);
    way->ids.delegation = &delegation;
}

enum gfs_err ways_revoke(struct cluster *cluster, const char *user)
{
    const struct signin_step step = cluster_step(cluster);
    bool is_person = accounts_by_name(step.accounts, ACCOUNT_USER, user)->claims != NULL;
    bool has_ended = ca_revoke(&step.ca, user, "leader") == GFS_OK || is_person;
    for (size_t i = 0; i < DRIVER_WAYS_MAX; i++) {
        if (cluster->has_key[i] && strcmp(world.ways[i].user, user) == 0) {
            cluster_remove_key(cluster, i);
            has_ended = true;
        }
    }
    if (is_person) {
        Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
        msg.action = (char *)"user-disable";
        msg.name = (char *)user;
        return signin_change(&step, &msg);
    }
    return has_ended ? GFS_OK : GFS_ERR_INVAL;
}

/* ---- what they come to ---- */

/* A policy that a history adds is shown by the Sid of its statement. */
static void print_identity(const struct cluster *cluster, const struct auth_ids *ids,
                           const struct account_grants *grants)
{
    for (size_t i = 0; i < ids->gid_count; i++) {
        const Gfs__Account *group =
            accounts_by_number(&cluster->accounts, ACCOUNT_GROUP, ids->gids[i]);
        if (group != NULL) {
            printf("%s,", group->id + 1);
        }
    }
    putchar('/');
    need_success(!grants->is_incomplete);
    for (size_t i = 0; i < grants->count; i++) {
        const char *sid = strstr(grants->policies[i]->document, "\"Sid\":\"");
        const char *name = sid != NULL ? sid + strlen("\"Sid\":\"") : grants->policies[i]->id + 1;
        printf("%.*s,", (int)strcspn(name, "\""), name);
    }
    putchar(' ');
}

/* Whether the request gets as far as the user's account. */
static bool is_authentic(const struct cluster *cluster, const struct way *way)
{
    const Gfs__CaCredential *credential = ca_find(&cluster->ca, CA_CREDENTIALS, way->id);
    const Gfs__Account *user = accounts_by_name(&cluster->accounts, ACCOUNT_USER, way->user);
    switch (way->kind) {
    case WAY_CREDENTIAL:
        return credential == NULL || credential->revoked_s == 0;
    case WAY_LOGIN:
        return world.now_s < way->until_s;
    case WAY_KEY:
        return cluster->has_key[way - world.ways];
    case WAY_SESSION:
        return world.now_s < way->until_s && cluster->has_key[way->key - world.ways] &&
               way->epoch == accounts_session_epoch(&cluster->accounts, way->key->id, way->ids.uid);
    case WAY_WEB:
        return world.now_s < way->until_s &&
               accounts_provider_of(&cluster->accounts, user) != NULL &&
               memcmp(user->salt.data, way->salt, sizeof(way->salt)) == 0;
    default:
        return way->kind == WAY_MOUNT;
    }
}

void ways_print(struct cluster *cluster, const struct way *way)
{
    const struct account_holder holder = {.name = way->kind == WAY_MOUNT ? NULL : way->user,
                                          .ids = way->ids,
                                          .sign_in = way->sign_in,
                                          .listed = find_name(cluster, ACCOUNT_USER, way->user)};
    const struct account_identity identity =
        accounts_identify(&cluster->accounts, world.now_s, &holder);
    if (is_authentic(cluster, way) && identity.refusal == NULL) {
        const struct account_grants grants = accounts_grants(&cluster->accounts, &holder);
        print_identity(cluster, &identity.ids, &grants);
    }
}

/* The identities that gfsctl readers examines. */
void ways_print_user(struct cluster *cluster, const char *user)
{
    static struct signin_description found;
    const struct signin_step step = cluster_step(cluster);
    signin_describe(&step, user, &found);
    for (const struct signin_variant *one = found.variants; one < found.variants + found.count;
         one++) {
        if (one->identity.refusal == NULL || one->identity.has_expired) {
            print_identity(cluster, &one->identity.ids, &one->grants);
        }
    }
}
