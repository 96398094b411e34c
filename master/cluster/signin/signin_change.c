/* The commands of administrators. Each may be repeated. Layer 5. */
#include <string.h>

#include "common/iam/iam.h"
#include "gfs_object.h"
#include "signin.h"

#define INVALID(...) ca_refuse(&edit->step->ca, GFS_ERR_INVAL, __VA_ARGS__)

struct edit {
    const struct signin_step *step;
    const Gfs__AccountChangeRequest *msg;
    bool is_on; /* of two opposite actions, the one that adds */
    bool exists;
    Gfs__Account account;
    struct auth_ids ids; /* of a user's credentials */
    char id[ACCOUNT_ID_BYTES + 1];
};

/* The user for whom the keys of this name act. NULL: it is a user of its own. */
static const char *find_real_user(const struct edit *edit)
{
    const struct ca *ca = edit->step->ca.ca;
    bool has_only_keys = edit->id[0] == ACCOUNT_USER && ca_find(ca, CA_NAMES, edit->id) == NULL;
    for (size_t i = 0; has_only_keys && i < ca->tables[CA_NAMES].count; i++) {
        const Gfs__CaName *one = ca->tables[CA_NAMES].list[i];
        if (one->name[0] == ACCOUNT_USER && one->id == edit->ids.uid) {
            return one->name + 1;
        }
    }
    return NULL;
}

/* A user or group may exist without a record. */
static enum gfs_err open_account(struct edit *edit, enum account_kind kind, const char *name,
                                 bool creates)
{
    const struct signin_step *step = edit->step;
    const char *noun = account_noun(kind);
    bool has_number = kind == ACCOUNT_USER || kind == ACCOUNT_GROUP;
    if (!auth_name_is_valid(name)) {
        return INVALID("the name of a %s has up to 64 letters, digits and . _ - @ :", noun);
    }
    account_id(edit->id, kind, name);
    /* A token may have made a user with the name of the administrators' group. */
    bool is_ordinary = kind == ACCOUNT_USER && !creates && strcmp(name, AUTH_GROUP_ADMIN) == 0 &&
                       signin_find_user(step, name, &(struct auth_ids){0});
    if (has_number ? signin_is_reserved(name) && !is_ordinary : account_is_built_in(edit->id)) {
        return INVALID("the %s %s is reserved, and cannot be changed", noun, name);
    }
    edit->ids = (struct auth_ids){0};
    bool is_named = has_number && signin_find_ids(step, edit->id, &edit->ids);
    const char *real = is_named ? find_real_user(edit) : NULL;
    if (real != NULL) {
        return INVALID("the keys of %s act as %s; name that user, or remove them", name, real);
    }
    const Gfs__Account *stored =
        is_named ? accounts_by_number(step->accounts, kind, edit->ids.uid) : NULL;
    stored = stored != NULL ? stored : accounts_stored(step->accounts, edit->id);
    edit->exists = stored != NULL ? !stored->is_removed : is_named;
    /* A token may have named a group since its removal. */
    edit->exists |= kind == ACCOUNT_GROUP && is_named && !edit->exists &&
                    strcmp(edit->msg->action, "group-leave") == 0 &&
                    signin_find_member(step, edit->ids.uid) != NULL;
    edit->account = stored != NULL ? *stored : (Gfs__Account)GFS__ACCOUNT__INIT;
    edit->account.id = stored != NULL ? stored->id : edit->id;
    edit->account.is_removed = false;
    if (has_number && edit->account.claims == NULL) {
        edit->account.number = is_named ? edit->ids.uid : signin_free_number(step, edit->id);
        edit->account.gid = edit->ids.gid_count > 0 ? edit->ids.gids[0] : edit->account.number;
    }
    return edit->exists || creates ? GFS_OK : INVALID("there is no %s %s", noun, name);
}

/* A record that a standby may add, because it gives nobody anything. */
static bool is_harmless(const Gfs__Account *account)
{
    return account->id[0] == ACCOUNT_POLICY ? !account_may_have_effect(account, ACCOUNT_ALLOW)
                                            : account->alias[0] == '\0';
}

static bool may_widen(const struct edit *edit, const Gfs__AccountSetting *setting,
                      enum account_state state)
{
    const Gfs__Account *account = &edit->account;
    const Gfs__Account *old = accounts_stored(edit->step->accounts, account->id);
    if (setting->kind != SETTING_RECORD) {
        return account_state(account, setting) != state &&
               !accounts_only_restricts(edit->step->accounts, setting, state);
    }
    if (old == NULL || old->provider == NULL || account->provider == NULL) {
        return old == NULL ? !is_harmless(account) : !account_is_same(old, account);
    }
    /* Each cluster has its own way to the provider. */
    Gfs__OidcProvider provider = *account->provider;
    Gfs__Account same = *account;
    provider.encrypted_secret = old->provider->encrypted_secret;
    provider.has_secret = old->provider->has_secret;
    provider.proxy = old->provider->proxy;
    provider.discovery = provider.has_fixed_keys ? provider.discovery : old->provider->discovery;
    same.provider = &provider;
    return !account->is_removed && !account_is_same(old, &same);
}

/* For a command that a standby accepts. If one that restricts nothing got a time, it would lift
 * what the primary has restricted meanwhile, after a switch. */
static bool only_repeats(const struct edit *edit, const Gfs__AccountSetting *setting,
                         enum account_state state)
{
    if (setting->kind != SETTING_RECORD) {
        return !accounts_only_restricts(edit->step->accounts, setting, state);
    }
    return !edit->account.is_removed &&
           accounts_stored(edit->step->accounts, edit->account.id) != NULL;
}

static enum gfs_err save_setting(struct edit *edit, Gfs__AccountSetting setting,
                                 enum account_state state)
{
    const Gfs__AccountSetting *known = account_find_setting(&edit->account, &setting);
    setting.is_copy = known != NULL && signin_is_imposed(edit->step, known);
    setting.pair = setting.is_copy ? known->pair : 0;
    if (setting.is_copy && may_widen(edit, &setting, state)) {
        return ca_refuse(&edit->step->ca, GFS_ERR_STANDBY,
                         "a standby's primary has restricted the user; run this in the primary's "
                         "cluster");
    }
    if (edit->step->is_standby && may_widen(edit, &setting, state)) {
        return ca_refuse(
            &edit->step->ca, GFS_ERR_STANDBY,
            "a standby of / only takes access away; run this in the primary's cluster");
    }
    struct account_draft draft;
    account_draft_init(&draft, &edit->account);
    if (edit->step->is_standby && only_repeats(edit, &setting, state)) {
        if (setting.kind != SETTING_RECORD) {
            return GFS_OK;
        }
    } else {
        account_draft_change(&draft, &setting, state, edit->step->now_ms);
    }
    if (setting.kind == SETTING_POLICY && !account_is_whole(&draft.account)) {
        return INVALID("a user or group has at most %u policies", ACCOUNT_POLICIES_MAX);
    }
    if (setting.kind == SETTING_GROUP &&
        (!account_is_whole(&draft.account) ||
         (state != ACCOUNT_LEFT &&
          !accounts_set_groups(edit->step->accounts, &draft.account, &edit->ids)))) {
        return INVALID("a user is in at most %u groups, and can have left %u", AUTH_GIDS_MAX,
                       ACCOUNT_LEFT_MAX);
    }
    return signin_put(edit->step, &draft.account);
}

static enum gfs_err save(struct edit *edit)
{
    return save_setting(edit, account_setting(SETTING_RECORD, 0, ""), ACCOUNT_UNSET);
}

static enum gfs_err save_draft(struct edit *edit, signin_draft_fn *draft)
{
    struct signin_parts parts;
    struct edit drafted = *edit;
    enum gfs_err err = draft(edit->step, edit->msg, &drafted.account, &parts);
    return err == GFS_OK ? save(&drafted) : err;
}

static enum gfs_err remove_account(struct edit *edit)
{
    Gfs__Account rest = GFS__ACCOUNT__INIT;
    rest.id = edit->account.id;
    rest.number = edit->account.number;
    rest.changed_ms = edit->account.changed_ms + 1; /* later than each of its settings */
    rest.is_removed = true;
    edit->account = rest;
    return save(edit);
}

/* ---- users ---- */

/* A person whose provider is gone becomes a local user. */
static enum gfs_err add_user(struct edit *edit)
{
    if (accounts_provider_of(edit->step->accounts, &edit->account) != NULL) {
        return INVALID("%s exists, and signs in with a provider", edit->msg->name);
    }
    edit->account.claims = NULL;
    edit->account.alias = (char *)"";
    return save(edit);
}

/* An administrator's credential is never refused, so that nobody can lock all of them out. */
static enum gfs_err enable_user(struct edit *edit)
{
    struct signin_description user;
    signin_describe(edit->step, edit->msg->name, &user);
    if (!edit->is_on && user.is_admin) {
        return INVALID("%s has an administrator's credential; run gfsctl ca revoke", user.name);
    }
    return save_setting(edit, account_setting(SETTING_DISABLED, 0, ""),
                        edit->is_on ? ACCOUNT_UNSET : ACCOUNT_ON);
}

/* ---- groups ---- */

static bool keeps_out(const struct accounts *accounts, const Gfs__Account *group,
                      const Gfs__Account *user)
{
    const Gfs__Account *provider = accounts_provider_of(accounts, user);
    return provider != NULL && group->id[0] != '\0' &&
           account_has_gid(user->left, user->n_left, group->number) &&
           (account_is_meant(group, provider, provider->provider->admin_group) ||
            account_is_meant(group, provider, provider->provider->required_group));
}

/* Leaving a provider's admin group or required group must not stop counting as a side effect. */
static enum gfs_err check_leavers(const struct edit *edit, const Gfs__Account *before,
                                  const Gfs__Account *after)
{
    const struct accounts *accounts = edit->step->accounts;
    for (const Gfs__Account *user = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_USER, ""));
         user != NULL; user = accounts_after(accounts, user->id)) {
        if (keeps_out(accounts, before, user) && !keeps_out(accounts, after, user)) {
            return INVALID("a provider names the group, and %s has left it, which would end",
                           user->id + 1);
        }
    }
    return GFS_OK;
}

/* Members by a claim that no longer counts must not stay, so their provider's sign-ins end. */
static enum gfs_err add_group(struct edit *edit)
{
    const struct accounts *accounts = edit->step->accounts;
    struct signin_parts parts;
    struct edit group = *edit, ended = *edit;
    struct auth_ids namesake;
    if (edit->account.alias[0] == '\0' &&
        signin_find_user(edit->step, edit->msg->name, &namesake) &&
        auth_has_gid(&namesake, edit->account.number) &&
        (namesake.uid == edit->account.number || namesake.gids[0] == edit->account.number)) {
        /* It gets no claim, so that no token leads into it. */
        return edit->msg->value[0] == '\0' && edit->msg->provider_name[0] == '\0'
                   ? save(edit)
                   : INVALID("%s is the private group of that user; choose another name",
                             edit->msg->name);
    }
    enum gfs_err err = signin_add_group(edit->step, edit->msg, &group.account, &parts);
    err = err == GFS_OK ? check_leavers(edit, &edit->account, &group.account) : err;
    const Gfs__Account *provider = NULL;
    account_id(ended.id, ACCOUNT_PROVIDER, "");
    while (err == GFS_OK && (provider = accounts_after(accounts, ended.id)) != NULL) {
        COPY_TEXT(ended.id, provider->id);
        ended.account = *provider;
        signin_end_generation(edit->step, &ended.account);
        err = signin_has_stale_members(edit->step, provider, &group.account) ? save(&ended) : err;
    }
    return err == GFS_OK ? save(&group) : err;
}

/* Whether one more group would get a credential or key of the user refused. */
static bool lacks_room(const struct signin_step *step, const char *name, uint32_t gid)
{
    struct signin_description user;
    bool lacks = false;
    signin_describe(step, name, &user);
    for (size_t i = 0; i < user.count; i++) {
        const struct auth_ids *ids = &user.variants[i].identity.ids;
        lacks |= ids->gid_count == AUTH_GIDS_MAX && !auth_has_gid(ids, gid);
    }
    return lacks;
}

static enum gfs_err join_group(struct edit *edit)
{
    struct edit member = {.step = edit->step};
    const Gfs__Account *user = &member.account;
    const Gfs__AccountSetting setting = account_setting(SETTING_GROUP, edit->account.number, "");
    enum gfs_err err = open_account(&member, ACCOUNT_USER, edit->msg->value, false);
    if (err == GFS_OK && edit->is_on && lacks_room(edit->step, edit->msg->value, setting.gid)) {
        return INVALID("a user is in at most %u groups", AUTH_GIDS_MAX);
    }
    if (err == GFS_OK && accounts_stored(edit->step->accounts, edit->account.id) == NULL) {
        err = save(edit);
    }
    if (err != GFS_OK) {
        return err;
    }
    /* A member by the token returns to that, and so still leaves at the provider. */
    bool only_returns = user->claims != NULL && account_state(user, &setting) == ACCOUNT_LEFT &&
                        account_has_gid(user->claims->gids, user->claims->n_gids, setting.gid);
    return save_setting(&member, setting,
                        !edit->is_on   ? ACCOUNT_LEFT
                        : only_returns ? ACCOUNT_UNSET
                                       : ACCOUNT_ON);
}

/* Those who are members by their tokens leave with it. */
static enum gfs_err remove_group(struct edit *edit)
{
    const struct accounts *accounts = edit->step->accounts;
    const Gfs__Account none = GFS__ACCOUNT__INIT, *group = &edit->account;
    const char *member = signin_find_member(edit->step, group->number);
    if (member != NULL) {
        return INVALID("the group still has members, such as %s", member);
    }
    for (const Gfs__Account *one = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
         one != NULL; one = accounts_after(accounts, one->id)) {
        if (account_counts_for(group, one) && strcmp(account_claim(group), group->id + 1) != 0 &&
            (strcmp(one->provider->admin_group, group->id + 1) == 0 ||
             strcmp(one->provider->required_group, group->id + 1) == 0)) {
            return INVALID("the provider %s names the group; change that first", one->id + 1);
        }
    }
    enum gfs_err err = check_leavers(edit, &edit->account, &none);
    return err == GFS_OK ? remove_account(edit) : err;
}

/* ---- policies ---- */

static enum gfs_err add_policy(struct edit *edit)
{
    char message[IAM_MESSAGE_BYTES], text[GFS_S3_POLICY_MAX_BYTES + 1];
    if (!COPY_TEXT(text, edit->msg->document)) {
        return INVALID("a policy has at most %u bytes", GFS_S3_POLICY_MAX_BYTES);
    }
    enum gfs_err err = iam_compact_identity(text, message);
    if (err == GFS_ERR_INVAL || (err == GFS_OK && message[0] != '\0')) {
        return INVALID("%s", message);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct edit added = *edit;
    added.account.document = text;
    return save(&added);
}

static enum gfs_err remove_policy(struct edit *edit)
{
    const struct accounts *accounts = edit->step->accounts;
    for (size_t i = 0; i < accounts->count; i++) {
        const Gfs__Account *holder = accounts->sorted[ACCOUNTS_BY_ID][i];
        bool is_signed_in =
            holder->claims != NULL &&
            holder->claims->issued_s > edit->step->ca.now_s - (int64_t)ACCOUNT_SESSION_MAX_S;
        for (size_t j = 0; is_signed_in && j < holder->claims->n_policies; j++) {
            if (strcmp(holder->claims->policies[j], edit->msg->name) == 0) {
                return INVALID("the token of %s still names the policy", holder->id + 1);
            }
        }
        for (size_t j = 0; j < holder->n_policies; j++) {
            if (strcmp(holder->policies[j], edit->msg->name) == 0) {
                return INVALID("the policy is still attached to the %s %s",
                               holder->id[0] == ACCOUNT_USER ? "user" : "group", holder->id + 1);
            }
        }
    }
    return remove_account(edit);
}

static enum gfs_err attach_policy(struct edit *edit)
{
    const char *name = edit->msg->value;
    const Gfs__AccountSetting setting = account_setting(SETTING_POLICY, 0, name);
    if (edit->is_on && accounts_by_name(edit->step->accounts, ACCOUNT_POLICY, name) == NULL) {
        return INVALID("there is no policy %.64s", name);
    }
    if (!edit->is_on && account_state(&edit->account, &setting) == ACCOUNT_UNSET) {
        return INVALID("the policy %.64s is not attached to %s itself; if only a standby has it, "
                       "attach and detach it here",
                       name, edit->msg->name);
    }
    return save_setting(edit, setting, edit->is_on ? ACCOUNT_ON : ACCOUNT_UNSET);
}

/* ---- providers ---- */

static enum gfs_err add_provider(struct edit *edit)
{
    return save_draft(edit, signin_add_provider);
}

static enum gfs_err remove_provider(struct edit *edit)
{
    return save_draft(edit, signin_remove_provider);
}

static enum gfs_err link_user(struct edit *edit)
{
    struct signin_description user;
    signin_describe(edit->step, edit->msg->name, &user);
    if (user.is_admin) {
        return INVALID("%s has an administrator's credential, which must not depend on a provider",
                       edit->msg->name);
    }
    /* A sign-in has no groups of its own, so those of the user's newest token become joins. */
    const struct auth_ids ids = edit->account.claims == NULL ? edit->ids : (struct auth_ids){0};
    enum gfs_err err = save_draft(edit, signin_link_person);
    for (uint32_t i = 1; err == GFS_OK && i < ids.gid_count; i++) {
        const Gfs__AccountSetting group = account_setting(SETTING_GROUP, ids.gids[i], "");
        err = open_account(edit, ACCOUNT_USER, edit->msg->name, false);
        if (err == GFS_OK && account_state(&edit->account, &group) == ACCOUNT_UNSET) {
            err = save_setting(edit, group, ACCOUNT_ON);
        }
    }
    return err;
}

static const struct {
    const char *name;
    enum account_kind kind;
    bool creates, is_on;
    enum gfs_err (*apply)(struct edit *edit);
} ACTIONS[] = {
    {"user-add", ACCOUNT_USER, true, true, add_user},
    {"user-enable", ACCOUNT_USER, false, true, enable_user},
    {"user-disable", ACCOUNT_USER, false, false, enable_user},
    {"user-attach", ACCOUNT_USER, false, true, attach_policy},
    {"user-detach", ACCOUNT_USER, false, false, attach_policy},
    {"group-add", ACCOUNT_GROUP, true, true, add_group},
    {"group-rm", ACCOUNT_GROUP, false, false, remove_group},
    {"group-join", ACCOUNT_GROUP, false, true, join_group},
    {"group-leave", ACCOUNT_GROUP, false, false, join_group},
    {"group-attach", ACCOUNT_GROUP, false, true, attach_policy},
    {"group-detach", ACCOUNT_GROUP, false, false, attach_policy},
    {"policy-add", ACCOUNT_POLICY, true, true, add_policy},
    {"policy-rm", ACCOUNT_POLICY, false, false, remove_policy},
    {"oidc-add", ACCOUNT_PROVIDER, true, true, add_provider},
    {"oidc-move", ACCOUNT_PROVIDER, false, true, add_provider},
    {"oidc-rm", ACCOUNT_PROVIDER, false, false, remove_provider},
    {"user-link", ACCOUNT_USER, true, true, link_user},
};

enum gfs_err signin_change(const struct signin_step *step, const Gfs__AccountChangeRequest *msg)
{
    for (size_t i = 0; i < sizeof(ACTIONS) / sizeof(*ACTIONS); i++) {
        if (strcmp(ACTIONS[i].name, msg->action) != 0) {
            continue;
        }
        if (ACTIONS[i].kind == ACCOUNT_PROVIDER && msg->admin_key[0] != '\0') {
            return ca_refuse(&step->ca, GFS_ERR_ACCESS, "a gateway cannot change providers");
        }
        struct edit edit = {.step = step, .msg = msg, .is_on = ACTIONS[i].is_on};
        enum gfs_err err = open_account(&edit, ACTIONS[i].kind, msg->name, ACTIONS[i].creates);
        return err == GFS_OK ? ACTIONS[i].apply(&edit) : err;
    }
    return ca_refuse(&step->ca, GFS_ERR_INVAL, "there is no such change");
}
