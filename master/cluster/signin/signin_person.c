/* From a token to a user. Issuer and subject identify a person; the name is only a label. Layer 5.
 */
#include <ctype.h>
#include <string.h>

#include "signin.h"

#define STEM_MAX_BYTES  52U /* leaves room for a number */
#define CLAIMED_UID_MIN 1000

struct draft {
    Gfs__Account person;
    Gfs__AccountClaims claims;
    bool has_required_group, has_too_many;
    char id[ACCOUNT_ID_BYTES + 1], alias[ACCOUNT_ALIAS_BYTES];
    uint32_t gids[AUTH_GIDS_MAX];
    char *policies[ACCOUNT_POLICIES_MAX];
};

/* ---- groups and policies ---- */

/* An array. One string stands for itself and for its parts between commas. */
static json_t *list_of(json_t *claim)
{
    if (!json_is_string(claim)) {
        return json_incref(claim);
    }
    json_t *list = json_pack("[O]", claim);
    for (const char *at = json_string_value(claim); *at != '\0'; at += strspn(at, ", ")) {
        size_t len = strcspn(at, ",");
        need_success(len == json_string_length(claim) ||
                     json_array_append_new(list, json_stringn(at, len)) == 0);
        at += len;
    }
    return list;
}

static void claim_group(const struct signin_step *step, const Gfs__OidcProvider *provider,
                        const char *name, struct draft *draft)
{
    const Gfs__Account *group = accounts_by_alias(step->accounts, ACCOUNT_GROUP, name);
    draft->claims.is_admin |= *name != '\0' && strcmp(name, provider->admin_group) == 0;
    draft->has_required_group |= strcmp(name, provider->required_group) == 0;
    if (group != NULL && !account_has_gid(draft->gids, draft->claims.n_gids, group->number)) {
        draft->has_too_many |= draft->claims.n_gids == AUTH_GIDS_MAX;
        if (!draft->has_too_many) {
            draft->gids[draft->claims.n_gids++] = group->number;
        }
    }
}

/* Names that the cluster does not have are ignored. */
static void read_claims(const struct signin_step *step, const struct id_token *token,
                        struct draft *draft)
{
    const Gfs__OidcProvider *provider = token->provider->provider;
    json_auto_t *groups = list_of(id_token_claim(token, provider->groups_claim));
    json_auto_t *policies = list_of(id_token_claim(token, provider->policy_claim));
    draft->claims.issued_s = token->issued_s;
    draft->claims.generation = token->provider->number;
    draft->claims.gids = draft->gids;
    draft->claims.policies = draft->policies;
    draft->has_required_group = provider->required_group[0] == '\0';
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const char *name = json_string_value(json_array_get(groups, i));
        if (name != NULL) {
            claim_group(step, provider, name, draft);
            claim_group(step, provider, name + (*name == '/'), draft); /* Keycloak sends paths */
        }
    }
    for (size_t i = 0; i < json_array_size(policies); i++) {
        const char *name = json_string_value(json_array_get(policies, i));
        const Gfs__Account *policy =
            name != NULL ? accounts_by_name(step->accounts, ACCOUNT_POLICY, name) : NULL;
        draft->has_too_many |= policy != NULL && draft->claims.n_policies == ACCOUNT_POLICIES_MAX;
        if (policy != NULL && !draft->has_too_many) {
            draft->policies[draft->claims.n_policies++] = policy->id + 1;
        }
    }
}

/* ---- the first sign-in ---- */

static void read_label(const struct id_token *token, char ret_label[STEM_MAX_BYTES + 1])
{
    const char *claim = token->provider->provider->name_claim;
    const char *text = json_string_value(id_token_claim(token, claim));
    if (text == NULL || *text == '\0' ||
        (strcmp(claim, "email") == 0 && json_is_false(id_token_claim(token, "email_verified")))) {
        text = token->subject;
    }
    size_t len = 0;
    for (const unsigned char *at = (const void *)text; *at != '\0' && len < STEM_MAX_BYTES; at++) {
        bool is_allowed = (*at < 0x80 && isalnum(*at)) || (len > 0 && strchr(".-@:", *at) != NULL);
        if ((*at & 0xc0) != 0x80) {
            ret_label[len++] = (char)(is_allowed ? *at : '_');
        }
    }
    ret_label[len] = '\0';
}

static bool is_name_free(const struct signin_step *step, const char *name)
{
    return !signin_is_reserved(name) && !signin_find_user(step, name, &(struct auth_ids){0}) &&
           !ca_has_valid(step->ca.ca, name);
}

/* 0: it is missing or out of range. */
static uint32_t claimed_uid(const struct id_token *token)
{
    const json_t *claim = id_token_claim(token, token->provider->provider->uid_claim);
    struct auth_ids ids = {0};
    json_int_t uid = json_is_string(claim) && auth_uid_parse(json_string_value(claim), &ids)
                         ? ids.uid
                         : json_integer_value(claim);
    return uid >= CLAIMED_UID_MIN && uid <= INT32_MAX && uid != AUTH_ID_NOBODY ? (uint32_t)uid : 0;
}

/* With a uid claim, a person takes over the local user who has both that name and that uid. */
static bool take_over(const struct signin_step *step, struct draft *draft)
{
    const Gfs__Account *old =
        accounts_by_number(step->accounts, ACCOUNT_USER, draft->person.number);
    struct auth_ids ids;
    if (signin_is_reserved(draft->id + 1) || !signin_find_user(step, draft->id + 1, &ids) ||
        ids.uid != draft->person.number || old != accounts_stored(step->accounts, draft->id) ||
        (old != NULL && old->claims != NULL)) {
        return false;
    }
    draft->person = old != NULL ? *old : draft->person;
    draft->person.gid = ids.gid_count > 0 ? ids.gids[0] : AUTH_ID_NOBODY;
    return true;
}

static const char *make_person(const struct signin_step *step, const struct id_token *token,
                               struct draft *draft)
{
    Gfs__Account *person = &draft->person;
    char label[STEM_MAX_BYTES + 1];
    read_label(token, label);
    person->id = account_id(draft->id, ACCOUNT_USER, label);
    person->number = person->gid = signin_free_number(step, draft->alias);
    if (token->provider->provider->uid_claim[0] != '\0') {
        person->number = claimed_uid(token);
        if (person->number == 0) {
            return "its uid is missing, or below 1000";
        }
        if (signin_is_taken(step, person->number, true)) {
            return take_over(step, draft) ? NULL : "its uid belongs to another user";
        }
    }
    for (uint32_t suffix = person->number; !is_name_free(step, draft->id + 1); suffix++) {
        (void)snprintf(draft->id, sizeof(draft->id), "%c%s%s-%u", ACCOUNT_USER,
                       signin_is_reserved(label) ? "_" : "", label, suffix);
    }
    return NULL;
}

enum gfs_err signin_person(const struct signin_step *step, const struct id_token *token,
                           const Gfs__Account **ret_person)
{
    struct draft draft = {.person = GFS__ACCOUNT__INIT, .claims = GFS__ACCOUNT_CLAIMS__INIT};
    (void)snprintf(draft.alias, sizeof(draft.alias), "%s %s", token->provider->alias,
                   token->subject);
    const Gfs__Account *known = accounts_by_alias(step->accounts, ACCOUNT_USER, draft.alias);
    const char *why = NULL;
    read_claims(step, token, &draft);
    if (known != NULL) {
        draft.person = *known;
    } else {
        why = make_person(step, token, &draft);
        draft.person.alias = draft.alias;
    }
    bool begins = known == NULL || known->claims->generation != draft.claims.generation;
    if (begins) {
        draft.person.salt = (ProtobufCBinaryData){sizeof(step->random), (uint8_t *)step->random};
    }
    /* An older token does not bring back its groups. A time in the future was a wrong clock's. */
    bool is_newest = begins || known->claims->issued_s <= token->issued_s ||
                     known->claims->issued_s > step->ca.now_s;
    draft.person.claims = is_newest ? &draft.claims : known->claims;
    struct auth_ids ids = {.gid_count = 1, .gids = {draft.person.gid}};
    if (!draft.has_required_group || accounts_has_left(step->accounts, &draft.person,
                                                       token->provider->provider->required_group)) {
        why = "it lacks the group that this cluster requires";
    } else if (draft.has_too_many || !accounts_set_groups(step->accounts, &draft.person, &ids)) {
        why = "its user would have more than 32 groups or 16 policies";
    }
    draft.claims.is_excluded = why != NULL; /* which ends the person's earlier sessions */
    if (why == NULL && (draft.person.is_disabled || draft.person.claims->is_excluded)) {
        why = draft.person.is_disabled ? "its user is disabled"
                                       : "a newer token of its user was refused";
    }
    if (why == NULL && token->issued_s < draft.person.tokens_from_s) {
        return ca_refuse(&step->ca, GFS_ERR_ACCESS,
                         "the token is from before its user was disabled; sign in again");
    }
    enum gfs_err err =
        is_newest && (why == NULL || known != NULL) ? signin_put(step, &draft.person) : GFS_OK;
    if (why != NULL) {
        return ca_refuse(&step->ca, GFS_ERR_ACCESS, "the token is refused: %s", why);
    }
    *ret_person = accounts_by_alias(step->accounts, ACCOUNT_USER, draft.alias);
    return err;
}
