/*
 * The standby of a directory has its own policies, but gets the files that the primary's deny. So
 * it copies each Deny, as a policy pair:ID:NAME, and attaches that to the same users. Layer 5.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/iam/iam.h"
#include "signin.h"

#define PREFIX       "pair:"
#define PREFIX_BYTES (sizeof(PREFIX "01234567:") - 1)

/* The checksum keeps long names apart. */
static char *copy_name(const struct signin_step *step, const char *name,
                       char buffer[AUTH_NAME_BYTES])
{
    if (snprintf(buffer, AUTH_NAME_BYTES, PREFIX "%08" PRIx32 ":%s", (uint32_t)step->pair, name) >=
        (int)AUTH_NAME_BYTES) {
        (void)snprintf(buffer + AUTH_NAME_BYTES - 9, 9, "%08" PRIx32,
                       crc32c(0, name, strlen(name)));
    }
    return buffer;
}

bool signin_is_copy(const Gfs__Account *policy, uint32_t *ret_pair)
{
    const char *name = policy->id + 1;
    bool is_copy = strncmp(name, PREFIX, strlen(PREFIX)) == 0 && strlen(name) > PREFIX_BYTES &&
                   name[PREFIX_BYTES - 1] == ':';
    *ret_pair = is_copy ? (uint32_t)strtoul(name + strlen(PREFIX), NULL, 16) : 0;
    return is_copy;
}

/* The copy of a policy without a Deny is a removed record, because a missing one refuses its users.
 */
enum gfs_err signin_copy_denials(const struct signin_step *step, const Gfs__Account *policy)
{
    char name[AUTH_NAME_BYTES], *document = NULL;
    enum gfs_err err = iam_copy_denials(policy->document, &document);
    Gfs__Account copy = GFS__ACCOUNT__INIT;
    copy.id = ACCOUNT_ID(ACCOUNT_POLICY, copy_name(step, policy->id + 1, name));
    copy.document = document != NULL ? document : copy.document;
    copy.is_removed = document == NULL;
    const Gfs__Account *known = accounts_stored(step->accounts, copy.id);
    if (err == GFS_OK && (known == NULL || strcmp(known->document, copy.document) != 0)) {
        bool is_behind = known != NULL && known->changed_ms >= step->now_ms;
        copy.changed_ms = is_behind ? known->changed_ms + 1 : step->now_ms;
        err = signin_put(step, &copy);
    }
    free(document);
    return err;
}

static void change(const struct signin_step *step, struct account_draft *draft,
                   Gfs__AccountSetting setting, enum account_state state)
{
    if (account_state(&draft->account, &setting) != state) {
        setting.is_copy = setting.kind == SETTING_POLICY && state == ACCOUNT_ON;
        setting.pair = step->pair;
        account_draft_change(draft, &setting, state, step->now_ms);
    }
}

void signin_attach_denials(const struct signin_step *step, const Gfs__Account *other,
                           struct account_draft *draft, struct signin_denials *ret_denials)
{
    Gfs__Account *user = &draft->account;
    char prefix[AUTH_NAME_BYTES];
    size_t count = min_u64(other->n_all_policies, ACCOUNT_POLICIES_MAX), own = 0;
    copy_name(step, "", prefix);
    for (size_t i = 0; i < count; i++) {
        copy_name(step, other->all_policies[i], ret_denials->names[i]);
    }
    for (size_t i = user->n_policies; i-- > 0;) {
        bool stays = strncmp(user->policies[i], prefix, PREFIX_BYTES) != 0;
        own += stays;
        for (size_t k = 0; k < count; k++) {
            stays |= strcmp(user->policies[i], ret_denials->names[k]) == 0;
        }
        if (!stays) {
            change(step, draft, account_setting(SETTING_POLICY, 0, user->policies[i]),
                   ACCOUNT_UNSET);
        }
    }
    if (own + other->n_all_policies > ACCOUNT_POLICIES_MAX) {
        change(step, draft, account_setting(SETTING_DISABLED, 0, ""), ACCOUNT_ON);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        change(step, draft, account_setting(SETTING_POLICY, 0, ret_denials->names[i]), ACCOUNT_ON);
    }
}
