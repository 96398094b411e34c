/* From a token to a user. Issuer and subject identify a person; the name is only a label. Layer 5.
 */
#include <ctype.h>
#include <string.h>

#include "signin.h"

#define STEM_MAX_BYTES  52U /* leaves room for a number */
#define LABEL_BYTES     256U
#define SHOWN_BYTES     65U /* of a name or subject in a message */
#define CLAIMED_UID_MIN 1000
#define LATIN_FIRST     0xc0U

/* The letters from U+00C0 to U+017F without their accents. */
static const char LATIN[] = "AAAAAAACEEEEIIIIDNOOOOO_OUUUUYTsaaaaaaaceeeeiiiidnooooo_ouuuuyty"
                            "AaAaAaCcCcCcCcDdDdEeEeEeEeEeGgGgGgGgHhHhIiIiIiIiIiIiJjKkkLlLlLlL"
                            "lLlNnNnNnnNnOoOoOoOoRrRrRrSsSsSsSsTtTtTtUuUuUuUuUuUuWwYyYZzZzZzs";

static const char LACKS_GROUP[] = "it lacks the group that this cluster requires; ask an "
                                  "administrator, who finds the group and its claim with gfsctl "
                                  "oidc ls";

struct draft {
    Gfs__Account person;
    Gfs__AccountClaims claims;
    bool has_required_group, has_too_many;
    char id[ACCOUNT_ID_BYTES + 1], alias[ACCOUNT_ALIAS_BYTES], label[LABEL_BYTES];
    uint32_t gids[AUTH_GIDS_MAX];
    char *policies[ACCOUNT_POLICIES_MAX];
};

/* ---- whose token it is ---- */

/* What the token calls the person. */
static const char *label_of(const struct id_token *token)
{
    const char *claim = token->provider->provider->name_claim;
    const char *text = json_string_value(id_token_claim(token, claim));
    const json_t *verified = id_token_claim(token, "email_verified");
    bool is_unverified =
        json_is_false(verified) ||
        (json_is_string(verified) && strcmp(json_string_value(verified), "false") == 0);
    return text == NULL || *text == '\0' || (strcmp(claim, "email") == 0 && is_unverified)
               ? token->subject
               : text;
}

/* Whole characters, and no control characters. REQUIRES: the text is UTF-8. */
static char *copy_printable(const char *text, char *ret_copy, size_t copy_bytes)
{
    size_t len = strnlen(text, copy_bytes - 1);
    while ((text[len] & 0xc0) == 0x80) {
        len--;
    }
    for (size_t i = 0; i < len; i++) {
        ret_copy[i] = (char)((unsigned char)text[i] < ' ' || text[i] == 0x7f ? '?' : text[i]);
    }
    ret_copy[len] = '\0';
    return ret_copy;
}

const Gfs__Account *signin_find_person(const struct signin_step *step, const struct id_token *token)
{
    char alias[ACCOUNT_ALIAS_BYTES + 1];
    if (token->subject == NULL) {
        return NULL;
    }
    (void)snprintf(alias, sizeof(alias), "%s %s", token->provider->alias, token->subject);
    const Gfs__Account *person = accounts_by_alias(step->accounts, ACCOUNT_USER, alias);
    const char *claim = token->provider->provider->name_claim;
    /* A subject that only stands in for a missing name does not claim that name. */
    if (person != NULL || label_of(token) != json_string_value(id_token_claim(token, claim))) {
        return person;
    }
    (void)snprintf(alias, sizeof(alias), "%s " ACCOUNT_AWAITED "%s", token->provider->alias,
                   label_of(token));
    return accounts_by_alias(step->accounts, ACCOUNT_USER, alias);
}

enum gfs_err signin_refuse(const struct signin_step *step, const struct id_token *token,
                           const char *why)
{
    char name[SHOWN_BYTES], subject[SHOWN_BYTES];
    if (token->subject == NULL) {
        return ca_refuse(&step->ca, GFS_ERR_ACCESS, "the token is refused: %s", why);
    }
    const Gfs__Account *person = signin_find_person(step, token);
    return ca_refuse(&step->ca, GFS_ERR_ACCESS, "the token of %s (subject %s at %s) is refused: %s",
                     person != NULL ? person->id + 1
                                    : copy_printable(label_of(token), name, sizeof(name)),
                     copy_printable(token->subject, subject, sizeof(subject)),
                     token->provider->id + 1, why);
}

/* ---- groups and policies ---- */

/* Providers omit an empty list. Entra ID also omits one that is too long, but says so. */
static bool is_unknown(const struct id_token *token, const char *name)
{
    const json_t *claim = id_token_claim(token, name),
                 *elsewhere = json_object_get(token->claims, "_claim_names");
    bool is_unreadable = json_is_object(claim) && json_object_size(claim) > 0;
    for (size_t i = 0; i < json_array_size(claim); i++) {
        is_unreadable |=
            json_is_object(json_array_get(claim, i)) || json_is_array(json_array_get(claim, i));
    }
    return is_unreadable || json_object_get(elsewhere, name) != NULL ||
           json_object_getn(elsewhere, name, strcspn(name, ".")) != NULL ||
           (strcmp(name, "groups") == 0 && json_array_size(claim) == 0 &&
            json_is_true(json_object_get(token->claims, "hasgroups")));
}

static bool uses_groups(const struct accounts *accounts, const Gfs__Account *provider)
{
    const Gfs__Account *group = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_GROUP, ""));
    while (group != NULL && !account_counts_for(group, provider)) {
        group = accounts_after(accounts, group->id);
    }
    return group != NULL || provider->provider->required_group[0] != '\0';
}

/* A group or policy that is left out could have a Deny. */
static const char *check_complete(const struct signin_step *step, const struct id_token *token)
{
    const Gfs__OidcProvider *provider = token->provider->provider;
    if (is_unknown(token, provider->groups_claim) && uses_groups(step->accounts, token->provider)) {
        return "it does not list its groups; have the provider send only this client's groups, as "
               "a list of names";
    }
    return is_unknown(token, provider->policy_claim)
               ? "it does not list its policies; have the provider send them as a list of names"
               : NULL;
}

/* An array. One string stands for itself and for its parts between commas. */
static json_t *list_of(json_t *claim)
{
    if (!json_is_string(claim)) {
        return json_incref(claim);
    }
    json_t *list = json_pack("[O]", claim);
    for (const char *at = json_string_value(claim); *at != '\0'; at += strspn(at, ", ")) {
        size_t len = strcspn(at, ",");
        while (len > 0 && at[len - 1] == ' ' && len < json_string_length(claim)) {
            len--;
        }
        need_success(len == json_string_length(claim) ||
                     json_array_append_new(list, json_stringn(at, len)) == 0);
        at += len;
    }
    return list;
}

/* A setting is the name of one of the provider's groups, or else a claim. */
static bool is_meant(const struct accounts *accounts, const Gfs__Account *provider,
                     const char *setting, const char *claim)
{
    const Gfs__Account *named = accounts_by_name(accounts, ACCOUNT_GROUP, setting);
    bool is_name = named != NULL && account_counts_for(named, provider);
    return *setting != '\0' && strcmp(is_name ? account_claim(named) : setting, claim) == 0;
}

static void claim_group(const struct signin_step *step, const Gfs__Account *provider,
                        const char *name, struct draft *draft)
{
    const Gfs__Account *group = accounts_group_of_claim(step->accounts, provider, name);
    draft->claims.is_admin |=
        is_meant(step->accounts, provider, provider->provider->admin_group, name);
    draft->has_required_group |=
        is_meant(step->accounts, provider, provider->provider->required_group, name);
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
    draft->claims.stated_ms = token->stated_ms;
    draft->claims.name = copy_printable(label_of(token), draft->label, sizeof(draft->label));
    draft->claims.generation = token->provider->number;
    draft->claims.required_group = provider->required_group;
    draft->claims.gids = draft->gids;
    draft->claims.policies = draft->policies;
    draft->has_required_group = provider->required_group[0] == '\0';
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *item = json_array_get(groups, i);
        char number[24];
        (void)snprintf(number, sizeof(number), "%lld", json_integer_value(item));
        const char *name = json_is_integer(item) ? number : json_string_value(item);
        if (name != NULL) {
            claim_group(step, token->provider, name, draft);
        }
        /* Keycloak sends paths. */
        if (name != NULL && *name == '/' &&
            accounts_group_of_claim(step->accounts, token->provider, name) == NULL) {
            claim_group(step, token->provider, name + 1, draft);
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

/* The start of a name for a label that cannot be the name itself. REQUIRES: it is UTF-8. */
static void make_stem(const char *label, char ret_stem[STEM_MAX_BYTES + 1])
{
    size_t len = 0;
    for (const unsigned char *at = (const void *)label; *at != '\0' && len < STEM_MAX_BYTES; at++) {
        bool is_allowed = (*at < 0x80 && isalnum(*at)) || (len > 0 && strchr(".-@:", *at) != NULL);
        size_t latin =
            (*at & 0xe0) == 0xc0 ? ((*at & 0x1fU) << 6 | (at[1] & 0x3fU)) - LATIN_FIRST : SIZE_MAX;
        if ((*at & 0xc0) != 0x80) {
            ret_stem[len++] = (char)(is_allowed ? *at : latin < strlen(LATIN) ? LATIN[latin] : '_');
        }
    }
    ret_stem[len] = '\0';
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

/* A name is exactly the token's, or ends with a number. So no spelling gets another's name. */
static const char *make_person(const struct signin_step *step, const struct id_token *token,
                               struct draft *draft)
{
    Gfs__Account *person = &draft->person;
    char stem[STEM_MAX_BYTES + 1];
    const char *label = label_of(token);
    make_stem(label, stem);
    person->id = account_id(draft->id, ACCOUNT_USER, auth_name_is_valid(label) ? label : "");
    person->number = person->gid = signin_free_number(step, draft->alias);
    if (token->provider->provider->uid_claim[0] != '\0') {
        person->number = claimed_uid(token);
        if (person->number == 0) {
            return "its uid is missing, or below 1000; correct it at the provider";
        }
        if (signin_is_taken(step, person->number, true)) {
            return take_over(step, draft) ? NULL
                                          : "its uid belongs to another user; an administrator can "
                                            "link the two with gfsctl user add";
        }
    }
    for (uint32_t suffix = person->number; !is_name_free(step, draft->id + 1); suffix++) {
        (void)snprintf(draft->id, sizeof(draft->id), "%c%s%s-%u", ACCOUNT_USER,
                       signin_is_reserved(stem) ? "_" : "", stem, suffix);
    }
    return NULL;
}

/* By the provider's clock. A time beyond the allowed skew was a wrong clock's. */
static bool is_superseded(const struct signin_step *step, const struct id_token *token,
                          const Gfs__AccountClaims *known)
{
    int64_t known_ms = account_stated_ms(known);
    return token->stated_ms < known_ms && known_ms / 1000 <= step->ca.now_s + ID_TOKEN_CLOCK_SKEW_S;
}

/* Why the token's groups keep its person out; NULL: they do not. */
static const char *check_groups(const struct signin_step *step, const struct draft *draft)
{
    struct auth_ids ids = {.gid_count = 1, .gids = {draft->person.gid}};
    if (!draft->has_required_group) {
        return LACKS_GROUP;
    }
    return draft->has_too_many || !accounts_set_groups(step->accounts, &draft->person, &ids)
               ? "its user would have more than 32 groups or 16 policies; ask an administrator"
               : NULL;
}

enum gfs_err signin_person(const struct signin_step *step, const struct id_token *token,
                           const Gfs__Account **ret_person)
{
    struct draft draft = {.person = GFS__ACCOUNT__INIT, .claims = GFS__ACCOUNT_CLAIMS__INIT};
    (void)snprintf(draft.alias, sizeof(draft.alias), "%s %s", token->provider->alias,
                   token->subject);
    const Gfs__Account *known = signin_find_person(step, token);
    bool begins = known == NULL || known->claims->generation != token->provider->number;
    /* An older token does not bring back its groups. */
    bool is_newest = known == NULL || !is_superseded(step, token, known->claims);
    const char *why = begins && !is_newest ? "its user has had a newer one; sign in again"
                                           : check_complete(step, token);
    if (why != NULL) {
        return signin_refuse(step, token, why);
    }
    read_claims(step, token, &draft);
    if (known != NULL) {
        draft.person = *known;
    } else {
        why = make_person(step, token, &draft);
    }
    draft.person.alias = draft.alias;
    draft.person.was_token_admin |= draft.claims.is_admin || (known && known->claims->is_admin);
    if (begins) {
        draft.person.salt = (ProtobufCBinaryData){sizeof(step->random), (uint8_t *)step->random};
    }
    draft.person.claims = is_newest ? &draft.claims : known->claims;
    why = why != NULL ? why : check_groups(step, &draft);
    draft.claims.is_excluded = why != NULL; /* which ends the person's earlier sessions */
    /* Leaving is the account's state, not the token's, and ends with the next join. */
    if (why == NULL && accounts_has_left(step->accounts, &draft.person,
                                         token->provider->provider->required_group)) {
        why = LACKS_GROUP;
    }
    if (why == NULL && (draft.person.is_disabled || draft.person.claims->is_excluded)) {
        why = draft.person.is_disabled ? "its user is disabled; ask an administrator"
                                       : "a newer token of its user was refused; sign in again";
    }
    if (token->issued_s < draft.person.tokens_from_s) { /* it must not renew the sign-in either */
        return signin_refuse(step, token,
                             why != NULL
                                 ? why
                                 : "it is from before its user was disabled; sign in again");
    }
    /* An outsider's token must not take a prepared account. */
    bool is_theirs = known != NULL && !(account_is_awaited(known) && draft.claims.is_excluded);
    enum gfs_err err =
        is_newest && (why == NULL || is_theirs) ? signin_put(step, &draft.person) : GFS_OK;
    if (why != NULL) {
        return signin_refuse(step, token, why);
    }
    *ret_person = accounts_by_alias(step->accounts, ACCOUNT_USER, draft.alias);
    return err;
}
