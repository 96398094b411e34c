#include "key_accounts.h"

#include <stdlib.h>

#include "key_secret.h"

const struct access_key *key_accounts_of_person(struct op *op, const Gfs__Account *person)
{
    const Gfs__Account *provider = accounts_provider_of(module_accounts(op->service), person);
    struct {
        struct access_key key;
        Gfs__AccessKeyRecord record;
        char id[GFS_S3_ACCESS_KEY_MAX_BYTES + 1];
    } *made = provider != NULL ? op_alloc(op, 1, sizeof(*made)) : NULL;
    if (made == NULL) {
        return NULL;
    }
    /* Only a gateway that has seen a token of the person knows the salt. */
    int len = snprintf(made->id, sizeof(made->id), ACCOUNT_KEY_PREFIX "%u,", person->number);
    hex_encode(person->salt.data, person->salt.len, made->id + len);
    made->key = (struct access_key){made->id, &made->record};
    gfs__access_key_record__init(&made->record);
    made->record.name = person->id + 1;
    made->record.uid = person->number;
    made->record.gids = (uint32_t *)&person->gid;
    made->record.n_gids = 1;
    made->record.directory = provider->provider->directory;
    made->record.admin = provider->provider->admin_group[0] != '\0'; /* accounts_identify decides */
    made->record.salt = person->salt;
    return key_secret_make(op, "", &made->record) == GFS_OK ? &made->key : NULL;
}

bool key_accounts_is_person(const struct access_key *key)
{
    return strncmp(key->id, ACCOUNT_KEY_PREFIX, strlen(ACCOUNT_KEY_PREFIX)) == 0;
}

const struct access_key *key_accounts_find(struct op *op, const char *id)
{
    if (!key_accounts_is_person(&(struct access_key){.id = (char *)id})) {
        return key_table_find(op->service, id);
    }
    uint32_t uid = (uint32_t)strtoul(id + strlen(ACCOUNT_KEY_PREFIX), NULL, 10);
    const Gfs__Account *user = accounts_by_number(module_accounts(op->service), ACCOUNT_USER, uid);
    const struct access_key *key = user != NULL ? key_accounts_of_person(op, user) : NULL;
    return key != NULL && strcmp(key->id, id) == 0 ? key : NULL;
}

static struct account_holder holder_of(const struct service *service,
                                       const Gfs__AccessKeyRecord *record)
{
    struct account_holder holder = account_holder_of(record->uid, record->gids, record->n_gids);
    holder.name = record->name;
    holder.is_admin = record->admin;
    holder.listed = module_keys(service)->find_name(service, record->name);
    return holder;
}

struct account_identity key_accounts_identify(const struct service *service,
                                              const Gfs__AccessKeyRecord *record)
{
    const struct account_holder holder = holder_of(service, record);
    struct account_identity identity = service_accounts_identify(service, &holder);
    if (record->expires_ms != 0 && record->expires_ms <= service_wall_ms()) {
        identity.refusal = "the access key has expired";
    }
    return identity;
}

bool key_accounts_restrict(const struct service *service, const Gfs__AccessKeyRecord *record)
{
    const struct account_holder holder = holder_of(service, record);
    return accounts_restrict(module_accounts(service), &holder);
}

enum gfs_err key_accounts_describe(struct op *op, const Gfs__AccessKeyRecord *record,
                                   Gfs__AccessKey *inout_reply)
{
    const struct account_holder holder = holder_of(op->service, record);
    const struct account_identity identity = service_accounts_identify(op->service, &holder);
    const struct account_grants grants = accounts_grants(module_accounts(op->service), &holder);
    const struct auth_ids ids = identity.ids;
    uint8_t *session_key = inout_reply->session_key.data;
    if (op->err == GFS_OK && session_key != NULL) {
        le64_put(session_key, le64_get(session_key) +
                                  accounts_session_epoch(module_accounts(op->service),
                                                         inout_reply->access_key, record->uid));
    }
    inout_reply->admin = identity.is_admin;
    if (grants.is_incomplete) {
        return op_refuse(op, GFS_ERR_NOT_FOUND,
                         "the user has more than %u policies, or one that is missing",
                         ACCOUNT_GRANTS_MAX);
    }
    inout_reply->gids = (uint32_t *)op_copy(op, ids.gids, sizeof(ids.gids)).data;
    inout_reply->n_gids = ids.gid_count;
    inout_reply->grants =
        grants.count > 0 ? op_make_list(op, &gfs__account__descriptor, grants.count) : NULL;
    for (size_t i = 0; inout_reply->grants != NULL && i < grants.count; i++) {
        Gfs__Account *copy = inout_reply->grants[inout_reply->n_grants++];
        copy->id = op_copy_text(op, grants.policies[i]->id);
        copy->document = op_copy_text(op, grants.policies[i]->document);
    }
    return op->err;
}
