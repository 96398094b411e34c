/* Records from a backup, from chunkservers or from another cluster. Layer 5. */
#include <string.h>

#include "signin.h"

struct merge {
    const struct signin_step *step;
    const Gfs__Account *known, *other;
    unsigned flags;
    bool lifts; /* it undoes a later change, which may have taken access away */
    struct account_draft result;
    Gfs__OidcProvider provider; /* the result's may point here */
};

static bool conflicts(const struct signin_step *step, const Gfs__Account *other,
                      const Gfs__Account *known)
{
    enum account_kind kind = (enum account_kind)other->id[0];
    const Gfs__Account *namesake = accounts_by_alias(step->accounts, kind, other->alias);
    if (namesake != NULL && namesake != known) {
        return true;
    }
    if (kind != ACCOUNT_USER && kind != ACCOUNT_GROUP) {
        return false;
    }
    const Gfs__Account *holder = accounts_by_number(step->accounts, kind, other->number);
    struct auth_ids ids;
    return (holder != NULL && holder != known) ||
           (signin_find_ids(step, other->id, &ids)
                ? ids.uid != other->number
                : signin_is_taken(step, other->number, kind == ACCOUNT_USER));
}

/* ---- settings ---- */

static bool restricts(const struct merge *merge, const Gfs__Account *account,
                      const Gfs__AccountSetting *setting)
{
    enum account_state state = account_state(account, setting);
    return (state != ACCOUNT_UNSET || account_find_setting(account, setting) != NULL) &&
           accounts_only_restricts(merge->step->accounts, setting, state);
}

/* The primary's setting may replace a later one. A backup with that must not bring it back. */
static int64_t overriding_ms(int64_t known_ms, int64_t other_ms)
{
    return other_ms > known_ms ? other_ms : known_ms + 1;
}

static bool is_of_another_pair(const struct merge *merge, const Gfs__AccountSetting *setting)
{
    const struct signin_step *step = merge->step;
    const Gfs__AccountSetting *known = account_find_setting(merge->known, setting);
    return step->pair != 0 && known != NULL && known->pair != 0 && known->pair != step->pair &&
           signin_is_imposed(step, known);
}

static void merge_setting(struct merge *merge, Gfs__AccountSetting setting)
{
    const Gfs__Account *known = merge->known, *other = merge->other;
    int64_t known_ms = account_setting_ms(known, &setting);
    int64_t other_ms = account_setting_ms(other, &setting);
    enum account_state state = account_state(other, &setting);
    bool takes = other_ms > known_ms;
    /* Each of two clusters may be the primary of a directory, and gets its own restrictions back.
     */
    const Gfs__AccountSetting *dated = account_find_setting(other, &setting);
    bool is_echo = (merge->flags & SIGNIN_ONLY_RESTRICTIONS) && dated != NULL && dated->is_copy;
    setting.is_copy = merge->flags == (SIGNIN_FROM_PRIMARY | SIGNIN_ONLY_RESTRICTIONS) &&
                      restricts(merge, other, &setting) &&
                      (!is_echo || state != account_state(known, &setting));
    setting.pair = merge->step->pair;
    if ((merge->flags & SIGNIN_FROM_PRIMARY) && !is_echo) {
        takes |= restricts(merge, other, &setting) || !restricts(merge, known, &setting);
    }
    if ((merge->flags & SIGNIN_ONLY_RESTRICTIONS) && !restricts(merge, other, &setting)) {
        takes &= restricts(merge, known, &setting) && account_find_setting(other, &setting) != NULL;
        state = ACCOUNT_UNSET;
    }
    if (!takes || setting.kind == SETTING_RECORD || is_of_another_pair(merge, &setting)) {
        return;
    }
    merge->lifts |=
        known_ms > other_ms &&
        accounts_may_widen(merge->step->accounts, &setting, account_state(known, &setting), state);
    /* Where both agree, the later time stays, or an older change would undo it. */
    if (state != account_state(known, &setting) || other_ms > known_ms) {
        account_draft_set(&merge->result, &setting, state, overriding_ms(known_ms, other_ms));
    }
}

static void merge_settings_of(struct merge *merge, const Gfs__Account *account, bool with_policies)
{
    merge_setting(merge, account_setting(SETTING_DISABLED, 0, ""));
    for (size_t i = 0; i < account->n_joined + account->n_left; i++) {
        uint32_t gid =
            i < account->n_joined ? account->joined[i] : account->left[i - account->n_joined];
        merge_setting(merge, account_setting(SETTING_GROUP, gid, ""));
    }
    for (size_t i = 0; with_policies && i < account->n_policies; i++) {
        merge_setting(merge, account_setting(SETTING_POLICY, 0, account->policies[i]));
    }
    for (size_t i = 0; i < account->n_settings; i++) {
        if (with_policies || account->settings[i]->kind != SETTING_POLICY) {
            merge_setting(merge, *account->settings[i]);
        }
    }
}

/* ---- the rest of a record ---- */

/* It refuses sign-ins or a key. */
static bool refuses(const Gfs__Account *account)
{
    return account->id[0] == ACCOUNT_PROVIDER
               ? account->is_removed
               : account->id[0] == ACCOUNT_KEY && !account->is_removed;
}

/* What an administrator has set with SETTING_RECORD. The result may point to *ret_provider. */
static Gfs__Account record_of(const Gfs__Account *account, Gfs__OidcProvider *ret_provider)
{
    Gfs__Account record = GFS__ACCOUNT__INIT;
    record.alias = account->alias;
    record.is_removed = account->is_removed;
    record.gid = account->gid;
    record.document = account->document;
    if (account->provider != NULL) {
        *ret_provider = *account->provider;
        ret_provider->encrypted_secret.len = 0;
        ret_provider->proxy = (char *)"";
        record.provider = ret_provider;
    }
    return record;
}

static bool has_same_record(const Gfs__Account *a, const Gfs__Account *b)
{
    Gfs__OidcProvider providers[2];
    const Gfs__Account records[] = {record_of(a, &providers[0]), record_of(b, &providers[1])};
    return account_is_same(&records[0], &records[1]);
}

static bool takes_record(const struct merge *merge, int64_t known_ms, int64_t other_ms)
{
    const Gfs__Account *known = merge->known, *other = merge->other;
    if (known_ms == other_ms) { /* a first sign-in changes no time */
        return other->claims != NULL &&
               (known->claims == NULL || account_is_awaited(known) > account_is_awaited(other));
    }
    return other_ms > known_ms ||
           ((merge->flags & SIGNIN_FROM_PRIMARY) && (refuses(other) || !refuses(known)) &&
            !has_same_record(known, other));
}

/* The same token may sign in again after its provider has changed. */
static bool is_later(const Gfs__AccountClaims *a, const Gfs__AccountClaims *b)
{
    int64_t a_ms = account_stated_ms(a), b_ms = account_stated_ms(b);
    return a_ms != b_ms ? a_ms > b_ms : a->generation > b->generation;
}

static void merge_record(struct merge *merge)
{
    const Gfs__Account *known = merge->known, *other = merge->other;
    const Gfs__AccountSetting setting = account_setting(SETTING_RECORD, 0, "");
    Gfs__Account *result = &merge->result.account;
    int64_t known_ms = account_setting_ms(known, &setting);
    int64_t other_ms = account_setting_ms(other, &setting);
    if (takes_record(merge, known_ms, other_ms)) {
        merge->lifts |= known_ms > other_ms && !other->is_removed;
        account_draft_take_record(&merge->result, other);
        if ((merge->flags & SIGNIN_FROM_PRIMARY) && other->provider != NULL &&
            known->provider != NULL && !known->is_removed) { /* each cluster has its own proxy */
            merge->provider = *other->provider;
            merge->provider.proxy = known->provider->proxy;
            result->provider = &merge->provider;
        }
        account_draft_set(&merge->result, &setting, ACCOUNT_UNSET,
                          other_ms == known_ms ? other_ms : overriding_ms(known_ms, other_ms));
    }
    if (known->claims != NULL && other->claims != NULL && strcmp(known->alias, other->alias) == 0) {
        result->claims = is_later(other->claims, known->claims) ? other->claims : known->claims;
    }
}

/* Whichever settings of a provider stay, the sign-ins that either side has ended stay ended. */
static void merge_generation(const struct signin_step *step, struct merge *merge)
{
    const Gfs__Account *known = merge->known, *other = merge->other;
    Gfs__Account *result = &merge->result.account;
    if (known->ended_ms == other->ended_ms) {
        result->number = merge->flags & SIGNIN_FROM_PRIMARY ? other->number : result->number;
        return;
    }
    result->number = known->number > other->number ? known->number : other->number;
    if (result->number == known->number && !known->is_removed && !result->is_removed &&
        !signin_admits_the_same(known->provider, result->provider)) {
        signin_end_generation(step, result);
    }
}

/* What the cluster knows of an account without a record. A person keeps the link to the provider,
 * or the first sign-in here would make another user. */
static Gfs__Account blank_for(const struct signin_step *step, const Gfs__Account *other)
{
    static Gfs__AccountClaims placeholder = GFS__ACCOUNT_CLAIMS__INIT;
    Gfs__Account blank = GFS__ACCOUNT__INIT;
    struct auth_ids ids;
    blank.id = other->id;
    blank.number = other->number;
    blank.gid = other->gid;
    if (signin_find_ids(step, other->id, &ids)) {
        blank.number = ids.uid;
        blank.gid = ids.gid_count > 0 ? ids.gids[0] : ids.uid;
    }
    if (other->claims != NULL && blank.number == other->number &&
        accounts_by_alias(step->accounts, ACCOUNT_USER, other->alias) == NULL) {
        placeholder.is_placeholder = true;
        blank.alias = other->alias;
        blank.claims = &placeholder;
    }
    return blank;
}

/* It stands for a user of the primary who has no record, and so no settings. */
static bool is_blank(const Gfs__Account *account)
{
    return account->id[0] == ACCOUNT_USER && account->changed_ms == 0 && account->claims == NULL;
}

/* A copy has no salt. */
static bool is_valid(const struct signin_step *step, const Gfs__Account *other)
{
    Gfs__Account checked = *other;
    checked.salt.len = sizeof(step->random);
    return account_is_whole(&checked);
}

static enum gfs_err store(const struct signin_step *step, const Gfs__Account *known,
                          Gfs__Account merged)
{
    const ProtobufCBinaryData fresh = {sizeof(step->random), (uint8_t *)step->random};
    merged.salt = known != NULL && known->claims != NULL ? known->salt : fresh;
    merged.salt.len = merged.claims != NULL ? merged.salt.len : 0;
    merged.n_policies = merged.is_removed ? 0 : merged.n_policies;
    if (!account_is_whole(&merged)) {
        return GFS_ERR_EXISTS;
    }
    return known != NULL && account_is_same(known, &merged) ? GFS_OK : signin_put(step, &merged);
}

static void merge_parts(struct merge *merge, bool with_policies)
{
    account_draft_init(&merge->result, merge->known);
    if (!(merge->flags & SIGNIN_ONLY_RESTRICTIONS) && !is_blank(merge->other)) {
        merge_record(merge);
    }
    merge_settings_of(merge, merge->other, with_policies);
    merge_settings_of(merge, merge->known, with_policies);
}

bool signin_would_lift(const struct signin_step *step, const Gfs__Account *other)
{
    struct merge merge = {.step = step,
                          .known = accounts_stored(step->accounts, other->id),
                          .other = other,
                          .flags = SIGNIN_FROM_PRIMARY};
    if (merge.known != NULL && is_valid(step, other) && !conflicts(step, other, merge.known)) {
        merge_parts(&merge, true);
    }
    return merge.lifts;
}

static enum gfs_err merge_into(const struct signin_step *step, const Gfs__Account *other,
                               unsigned flags, bool with_policies)
{
    const Gfs__Account *stored = accounts_stored(step->accounts, other->id);
    const Gfs__Account known = stored != NULL ? *stored : blank_for(step, other);
    struct merge merge = {.step = step, .known = &known, .other = other, .flags = flags};
    Gfs__Account *result = &merge.result.account;
    struct signin_denials denials;
    merge_parts(&merge, with_policies);
    if (step->pair != 0 && other->id[0] == ACCOUNT_USER) {
        signin_attach_denials(step, other, &merge.result, &denials);
    }
    result->ended_ms = other->ended_ms > known.ended_ms ? other->ended_ms : known.ended_ms;
    result->tokens_from_s =
        other->tokens_from_s > known.tokens_from_s ? other->tokens_from_s : known.tokens_from_s;
    if (stored != NULL && stored->id[0] == ACCOUNT_PROVIDER &&
        !(flags & SIGNIN_ONLY_RESTRICTIONS)) {
        merge_generation(step, &merge);
    }
    bool is_needed = stored != NULL || result->is_disabled ||
                     result->n_left + result->n_policies > 0 || result->claims != NULL;
    return is_needed ? store(step, stored, *result) : GFS_OK;
}

enum gfs_err signin_merge(const struct signin_step *step, const Gfs__Account *other, unsigned flags)
{
    if (!is_valid(step, other)) {
        return GFS_ERR_EXISTS;
    }
    if (step->pair != 0 && other->id[0] == ACCOUNT_POLICY) {
        return signin_copy_denials(step, other);
    }
    const Gfs__Account *known = accounts_stored(step->accounts, other->id);
    if (known == NULL && is_blank(other)) {
        return GFS_OK;
    }
    if (conflicts(step, other, known)) {
        const Gfs__Account *same_person =
            other->claims != NULL ? accounts_by_alias(step->accounts, ACCOUNT_USER, other->alias)
                                  : NULL;
        if (same_person != NULL && (flags & SIGNIN_ONLY_RESTRICTIONS)) {
            char id[ACCOUNT_ID_BYTES + 1];
            Gfs__Account renamed = *other;
            renamed.id = account_id(id, ACCOUNT_USER, same_person->id + 1);
            return merge_into(step, &renamed, flags, false);
        }
        /* In a copy of a whole cluster, the restrictions of a name apply to its namesake. */
        if (!(flags & SIGNIN_ONLY_RESTRICTIONS) &&
            signin_find_ids(step, other->id, &(struct auth_ids){0})) {
            enum gfs_err ignored = merge_into(step, other, flags | SIGNIN_ONLY_RESTRICTIONS, true);
            (void)ignored;
        }
        return GFS_ERR_EXISTS;
    }
    if ((flags & SIGNIN_ONLY_RESTRICTIONS) && other->id[0] != ACCOUNT_KEY) {
        return other->id[0] == ACCOUNT_USER ? merge_into(step, other, flags, false) : GFS_OK;
    }
    flags &= SIGNIN_FROM_PRIMARY;
    return known != NULL ? merge_into(step, other, flags, true) : store(step, NULL, *other);
}
