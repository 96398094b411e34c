/* A user in listings: what accounts_identify says for each valid credential, token and key of that
 * name. Layer 5. */
#include <string.h>

#include "signin.h"

static void add_variant(const struct signin_step *step, struct account_holder holder,
                        struct signin_description *user)
{
    holder.name = user->name;
    holder.listed = ca_find(step->ca.ca, CA_NAMES, ACCOUNT_ID(ACCOUNT_USER, user->name));
    const struct account_identity identity =
        accounts_identify(step->accounts, step->ca.now_s, &holder);
    for (size_t i = 0; i < user->count; i++) {
        const struct auth_ids *ids = &user->variants[i].identity.ids;
        if (ids->uid == identity.ids.uid && ids->gid_count == identity.ids.gid_count &&
            memcmp(ids->gids, identity.ids.gids, ids->gid_count * sizeof(*ids->gids)) == 0) {
            return;
        }
    }
    if (user->count < SIGNIN_VARIANTS_MAX) {
        user->variants[user->count++] =
            (struct signin_variant){identity, accounts_grants(step->accounts, &holder)};
    }
}

static const Gfs__CaSubject *valid_subject(const struct ca_step *step, size_t index)
{
    const struct ca_table *credentials = &step->ca->tables[CA_CREDENTIALS];
    if (index < credentials->count) {
        const Gfs__CaCredential *credential = credentials->list[index];
        return credential->revoked_s == 0 ? credential->subject : NULL;
    }
    const Gfs__CaToken *token = step->ca->tables[CA_TOKENS].list[index - credentials->count];
    bool is_used_up = token->uses_max != 0 && token->uses >= token->uses_max;
    return token->revoked || is_used_up || token->until_s <= step->now_s ? NULL : token->subject;
}

static bool is_member(const struct signin_step *step, const char *name,
                      struct account_holder holder, uint32_t gid)
{
    const Gfs__Account *user = accounts_by_number(step->accounts, ACCOUNT_USER, holder.ids.uid);
    user = user != NULL ? user : accounts_by_name(step->accounts, ACCOUNT_USER, name);
    return (user != NULL && account_has_gid(user->joined, user->n_joined, gid)) ||
           (account_has_gid(holder.ids.gids, holder.ids.gid_count, gid) &&
            (user == NULL || !account_has_gid(user->left, user->n_left, gid)));
}

const char *signin_find_member(const struct signin_step *step, uint32_t gid)
{
    const struct ca_table *tables = step->ca.ca->tables;
    const Gfs__AccessKeyRecord *key = NULL;
    for (size_t i = 0; i < tables[CA_NAMES].count; i++) {
        const Gfs__CaName *one = tables[CA_NAMES].list[i];
        if (one->name[0] == ACCOUNT_USER &&
            is_member(step, one->name + 1, account_holder_of(one->id, one->gids, one->n_gids),
                      gid)) {
            return one->name + 1;
        }
    }
    for (size_t i = 0; i < tables[CA_CREDENTIALS].count + tables[CA_TOKENS].count; i++) {
        const Gfs__CaSubject *one = valid_subject(&step->ca, i);
        if (one != NULL && one->role == AUTH_ROLE_USER &&
            is_member(step, one->name, account_holder_of(one->uid, one->gids, one->n_gids), gid)) {
            return one->name;
        }
    }
    for (size_t i = 0; (key = step->key_at(step->arg, i)) != NULL; i++) {
        if (is_member(step, key->name, account_holder_of(key->uid, key->gids, key->n_gids), gid)) {
            return key->name;
        }
    }
    return NULL;
}

void signin_describe(const struct signin_step *step, const char *name,
                     struct signin_description *ret_user)
{
    const struct ca_table *tables = step->ca.ca->tables;
    const Gfs__AccessKeyRecord *key = NULL;
    struct account_holder holder = {0};
    ret_user->name = name;
    ret_user->count = 0;
    ret_user->is_admin = false;
    (void)signin_find_user(step, name, &holder.ids);
    add_variant(step, holder, ret_user);
    for (size_t i = 0; i < tables[CA_CREDENTIALS].count + tables[CA_TOKENS].count; i++) {
        const Gfs__CaSubject *subject = valid_subject(&step->ca, i);
        struct auth_subject who;
        if (subject == NULL || subject->role != AUTH_ROLE_USER ||
            (strcmp(subject->name, name) != 0 &&
             !(holder.ids.has_uid && subject->has_uid && subject->uid == holder.ids.uid))) {
            continue;
        }
        COPY_TEXT(who.groups, subject->groups);
        ret_user->is_admin |= auth_is_in_group(&who, AUTH_GROUP_ADMIN);
        if (subject->has_uid) {
            add_variant(step, account_holder_of(subject->uid, subject->gids, subject->n_gids),
                        ret_user);
        }
    }
    for (size_t i = 0; (key = step->key_at(step->arg, i)) != NULL; i++) {
        if (strcmp(key->name, name) == 0 &&
            (key->expires_ms == 0 || key->expires_ms > step->now_ms)) {
            add_variant(step, account_holder_of(key->uid, key->gids, key->n_gids), ret_user);
        }
    }
}
