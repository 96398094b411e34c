/*
 * The parts of an account that change separately. Each has the time of its last change, so copies
 * are merged part by part, and a command that says nothing about a restriction cannot lift it.
 * Layer 5.
 */
#include <string.h>

#include "account_table.h"

static bool is_same(const Gfs__AccountSetting *a, const Gfs__AccountSetting *b)
{
    return a->kind == b->kind && a->gid == b->gid && strcmp(a->policy, b->policy) == 0;
}

Gfs__AccountSetting account_setting(Gfs__AccountSettingKind kind, uint32_t gid, const char *policy)
{
    Gfs__AccountSetting setting = GFS__ACCOUNT_SETTING__INIT;
    setting.kind = kind;
    setting.gid = gid;
    setting.policy = (char *)policy;
    return setting;
}

/* Release 0.5.0 changes a record without these times. */
static bool has_times(const Gfs__Account *account)
{
    return account->settings_ms == account->changed_ms;
}

const Gfs__AccountSetting *account_find_setting(const Gfs__Account *account,
                                                const Gfs__AccountSetting *setting)
{
    for (size_t i = 0; has_times(account) && i < account->n_settings; i++) {
        if (is_same(account->settings[i], setting)) {
            return account->settings[i];
        }
    }
    return NULL;
}

int64_t account_setting_ms(const Gfs__Account *account, const Gfs__AccountSetting *setting)
{
    const Gfs__AccountSetting *found = account_find_setting(account, setting);
    if (found != NULL) {
        return found->changed_ms;
    }
    return has_times(account) ? account->others_ms : account->changed_ms;
}

enum account_state account_state(const Gfs__Account *account, const Gfs__AccountSetting *setting)
{
    bool is_on = setting->kind == SETTING_DISABLED && account->is_disabled;
    for (size_t i = 0; setting->kind == SETTING_POLICY && i < account->n_policies; i++) {
        is_on |= strcmp(account->policies[i], setting->policy) == 0;
    }
    if (setting->kind != SETTING_GROUP) {
        return is_on ? ACCOUNT_ON : ACCOUNT_UNSET;
    }
    if (account_has_gid(account->left, account->n_left, setting->gid)) {
        return ACCOUNT_LEFT;
    }
    return account_has_gid(account->joined, account->n_joined, setting->gid) ? ACCOUNT_ON
                                                                             : ACCOUNT_UNSET;
}

static bool group_may_deny(const struct accounts *accounts, uint32_t gid)
{
    const Gfs__Account *group = accounts_by_number(accounts, ACCOUNT_GROUP, gid);
    for (size_t i = 0; group != NULL && i < group->n_policies; i++) {
        if (account_may_have_effect(accounts_by_name(accounts, ACCOUNT_POLICY, group->policies[i]),
                                    ACCOUNT_DENY)) {
            return true;
        }
    }
    return false;
}

bool accounts_only_restricts(const struct accounts *accounts, const Gfs__AccountSetting *setting,
                             enum account_state state)
{
    if (setting->kind == SETTING_GROUP) {
        return state == ACCOUNT_LEFT && !group_may_deny(accounts, setting->gid);
    }
    if (setting->kind == SETTING_POLICY) {
        return !account_may_have_effect(accounts_by_name(accounts, ACCOUNT_POLICY, setting->policy),
                                        state == ACCOUNT_ON ? ACCOUNT_ALLOW : ACCOUNT_DENY);
    }
    return setting->kind == SETTING_DISABLED && state == ACCOUNT_ON;
}

bool accounts_may_widen(const struct accounts *accounts, const Gfs__AccountSetting *setting,
                        enum account_state from, enum account_state to)
{
    if (setting->kind == SETTING_GROUP && from == ACCOUNT_ON) {
        to = to == ACCOUNT_UNSET ? ACCOUNT_LEFT : to; /* either may end the membership */
    }
    return from != to && !accounts_only_restricts(accounts, setting, to);
}

/* ---- drafts ---- */

void account_draft_init(struct account_draft *ret_draft, const Gfs__Account *from)
{
    Gfs__Account *account = &ret_draft->account;
    *account = *from;
    account->policies = ret_draft->policies;
    account->joined = ret_draft->joined;
    account->left = ret_draft->left;
    account->settings = ret_draft->setting_list;
    account->n_settings = has_times(from) ? from->n_settings : 0;
    account->others_ms = has_times(from) ? from->others_ms : from->changed_ms;
    account->settings_ms = from->changed_ms;
    for (size_t i = 0; i < from->n_policies; i++) {
        account->policies[i] = from->policies[i];
    }
    for (size_t i = 0; i < from->n_joined; i++) {
        account->joined[i] = from->joined[i];
    }
    for (size_t i = 0; i < from->n_left; i++) {
        account->left[i] = from->left[i];
    }
    for (size_t i = 0; i < ACCOUNT_SETTINGS_MAX; i++) {
        account->settings[i] = &ret_draft->settings[i];
    }
    for (size_t i = 0; i < account->n_settings; i++) {
        ret_draft->settings[i] = *from->settings[i];
    }
}

static void set_member(uint32_t *gids, size_t *inout_count, uint32_t gid, bool is_member)
{
    if (is_member && account_has_gid(gids, *inout_count, gid)) {
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < *inout_count; i++) {
        gids[kept] = gids[i];
        kept += gids[i] != gid;
    }
    gids[kept] = gid;
    *inout_count = kept + is_member;
}

/* In a full list, it replaces the oldest. */
static void note_time(Gfs__Account *account, const Gfs__AccountSetting *setting, int64_t ms)
{
    Gfs__AccountSetting *slot = (Gfs__AccountSetting *)account_find_setting(account, setting);
    if (slot == NULL && account->n_settings < ACCOUNT_SETTINGS_MAX) {
        slot = account->settings[account->n_settings++];
    } else if (slot == NULL) {
        slot = account->settings[0];
        for (size_t i = 1; i < account->n_settings; i++) {
            slot =
                account->settings[i]->changed_ms < slot->changed_ms ? account->settings[i] : slot;
        }
    }
    *slot = account_setting(setting->kind, setting->gid, setting->policy);
    slot->changed_ms = ms;
    slot->is_copy = setting->is_copy;
    slot->pair = setting->is_copy ? setting->pair : 0;
    account->changed_ms = account->settings_ms =
        ms > account->changed_ms ? ms : account->changed_ms;
}

void account_draft_set(struct account_draft *draft, const Gfs__AccountSetting *setting,
                       enum account_state state, int64_t ms)
{
    Gfs__Account *account = &draft->account;
    if (setting->kind == SETTING_DISABLED) {
        account->is_disabled = state == ACCOUNT_ON;
    } else if (setting->kind == SETTING_GROUP) {
        set_member(account->joined, &account->n_joined, setting->gid, state == ACCOUNT_ON);
        set_member(account->left, &account->n_left, setting->gid, state == ACCOUNT_LEFT);
    } else if (setting->kind == SETTING_POLICY && account_state(account, setting) != state) {
        size_t kept = 0;
        for (size_t i = 0; i < account->n_policies; i++) {
            account->policies[kept] = account->policies[i];
            kept += strcmp(account->policies[i], setting->policy) != 0;
        }
        account->policies[kept] = setting->policy;
        account->n_policies = kept + (state == ACCOUNT_ON);
    }
    note_time(account, setting, ms);
}

void account_draft_change(struct account_draft *draft, const Gfs__AccountSetting *setting,
                          enum account_state state, int64_t now_ms)
{
    Gfs__Account *account = &draft->account;
    account_draft_set(draft, setting, state,
                      now_ms > account->changed_ms ? now_ms : account->changed_ms + 1);
    if (setting->kind == SETTING_DISABLED && state == ACCOUNT_ON && account->claims != NULL) {
        int64_t after_last_s = account->claims->issued_s + 1;
        account->tokens_from_s = now_ms / 1000 > after_last_s ? now_ms / 1000 : after_last_s;
    }
}

void account_draft_take_record(struct account_draft *draft, const Gfs__Account *from)
{
    const Gfs__Account own = draft->account;
    Gfs__Account *account = &draft->account;
    *account = *from;
    account->is_disabled = own.is_disabled;
    account->was_token_admin |= own.was_token_admin;
    account->policies = own.policies;
    account->n_policies = own.n_policies;
    account->joined = own.joined;
    account->n_joined = own.n_joined;
    account->left = own.left;
    account->n_left = own.n_left;
    account->settings = own.settings;
    account->n_settings = own.n_settings;
    account->others_ms = own.others_ms;
    account->changed_ms = account->settings_ms = own.changed_ms + 1;
}
