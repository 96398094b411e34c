#include "teams.h"

#include <stdlib.h>
#include <string.h>

enum ctl_exit teams_need_format_5(const struct ctl *ctl, const char *feature)
{
    uint32_t format = 0;
    enum gfs_err err = gfs_metadata_format(ctl->fs, &format);
    if (err != GFS_OK || format >= 5) {
        return ca_report(ctl, err);
    }
    return ctl_fail(
        ctl, "%s would prevent a downgrade; when all daemons are upgraded, " GFS_UPGRADE_ADVICE,
        feature);
}

enum ctl_exit teams_change(const struct ctl *ctl, int kind)
{
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    const char *claim = ctl->values[CTL_OPTION_CLAIM];
    bool has_provider = ctl_has(ctl, CTL_OPTION_OF_PROVIDER);
    enum ctl_exit result = has_provider ? teams_need_format_5(ctl, "--provider") : CTL_OK;
    if (result != CTL_OK) {
        return result;
    }
    msg.action = ctl_format("%s-%s", kind == ACCOUNT_POLICY ? "policy" : ctl->command->name,
                            has_provider && kind == ACCOUNT_USER ? "link" : ctl->args[0]);
    msg.provider_name = (char *)ctl_value_or(ctl, CTL_OPTION_OF_PROVIDER, "");
    msg.subject = (char *)ctl_value_or(ctl, CTL_OPTION_SUBJECT, "");
    msg.name = (char *)ctl->args[1];
    for (int i = 2; i == 2 || i < ctl->arg_count; i++) {
        msg.value = (char *)(i < ctl->arg_count ? ctl->args[i] : claim != NULL ? claim : "");
        result = ca_report(ctl, account_change(ctl->fs, msg)) == CTL_OK ? result : CTL_FAILED;
    }
    if (result == CTL_OK &&
        (strcmp(ctl->args[0], "disable") == 0 || strcmp(ctl->args[0], "leave") == 0)) {
        enrol_warn_of_primary(ctl);
    }
    free(msg.action);
    return result;
}

/* An empty variable in a script must not leave the account open to a mere name. */
static enum ctl_exit add_account(const struct ctl *ctl, int kind)
{
    if (*ctl_value_or(ctl, CTL_OPTION_OF_PROVIDER, "any") == '\0' ||
        *ctl_value_or(ctl, CTL_OPTION_SUBJECT, "any") == '\0') {
        return ctl_usage(ctl, "--provider or --subject is empty");
    }
    int ways = ctl_has(ctl, CTL_OPTION_SUBJECT) + ctl_has(ctl, CTL_OPTION_CLAIM);
    if (kind == ACCOUNT_USER && ways > (ctl_has(ctl, CTL_OPTION_OF_PROVIDER) ? 1 : 0)) {
        return ctl_usage(ctl, "give --provider, with either --subject or --claim");
    }
    /* A provider's person is not the local account of the same name. */
    bool is_person = kind == ACCOUNT_USER && ctl_has(ctl, CTL_OPTION_OF_PROVIDER);
    enum roster_kind listed = kind == ACCOUNT_USER ? ROSTER_USER : ROSTER_GROUP;
    enum ctl_exit result = is_person ? CTL_OK : enrol_adopt_local(ctl, listed, ctl->args[1]);
    return result == CTL_OK ? teams_change(ctl, kind) : result;
}

/* ---- listings ---- */

static void add_names(cJSON *object, const char *key, char *const *names, size_t count)
{
    out_add_lines(object, key, (const char *const *)names, count);
}

static cJSON *json_of(const Gfs__Account *account)
{
    cJSON *object = out_object();
    const Gfs__OidcProvider *provider = account->provider;
    out_add_text(object, "name", account->id + 1);
    if (provider != NULL) {
        out_add_text(object, "issuer", account->alias);
        add_names(object, "client_ids", provider->client_ids, provider->n_client_ids);
        out_add_text(object, "name_claim", provider->name_claim);
        out_add_text(object, "groups_claim", provider->groups_claim);
        out_add_text(object, "policy_claim", provider->policy_claim);
        out_add_text(object, "uid_claim", provider->uid_claim);
        out_add_text(object, "admin_group", provider->admin_group);
        out_add_text(object, "required_group", provider->required_group);
        out_add_text(object, "scopes", provider->scopes);
        out_add_text(object, "directory", provider->directory);
        out_add_u64(object, "session_s", provider->session_s);
        out_add_text(object, "proxy", provider->proxy);
        cJSON_AddBoolToObject(object, "has_secret", provider->has_secret);
        out_add_text(object, "problem", account->problem);
    } else if (account->id[0] == ACCOUNT_USER) {
        out_add_u64(object, "uid", account->number);
        out_add_gids(object, account->gids, account->n_gids);
        add_names(object, "groups", account->groups, account->n_groups);
        add_names(object, "policies", account->all_policies, account->n_all_policies);
        out_add_text(object, "identity", account->alias);
        out_add_text(object, "provider", account->provider_name);
        out_add_text(object, "display_name", account->claims != NULL ? account->claims->name : "");
        out_add_text(object, "problem", account->problem);
    } else if (account->id[0] == ACCOUNT_GROUP) {
        out_add_u64(object, "gid", account->number);
        out_add_text(object, "claim", account->alias);
        out_add_text(object, "provider", account->provider_name);
        add_names(object, "policies", account->policies, account->n_policies);
    } else {
        out_add_text(object, "document", account->document);
    }
    return object;
}

static void print_names(char *const *names, size_t count)
{
    int width = printf(count > 0 ? " " : " -");
    for (size_t i = 0; i < count; i++) {
        width += printf("%s%s", i > 0 ? "," : "", OUT_SAFE(names[i]));
    }
    printf("%*s", width < 21 ? 21 - width : 0, "");
}

static void print_note(const char *before, const char *text, const char *after)
{
    if (*text != '\0') {
        printf("%s%s%s", before, OUT_SAFE(text), after);
    }
}

static void print_row(const Gfs__Account *account, bool is_first)
{
    bool is_user = account->id[0] == ACCOUNT_USER;
    if (is_first && account->provider != NULL) {
        printf("%-20s %-20s %s\n", "NAME", "CLIENT ID", "ISSUER");
    } else if (is_first) {
        printf("%-20s %-10s %-20s %s\n", "NAME", is_user ? "UID" : "GID", "POLICIES",
               is_user ? "GROUPS               IDENTITY" : "CLAIM");
    }
    printf("%-20s", OUT_SAFE(account->id + 1));
    if (account->provider != NULL) {
        print_names(account->provider->client_ids, account->provider->n_client_ids);
    } else {
        printf(" %-10u", account->number);
        print_names(is_user ? account->all_policies : account->policies,
                    is_user ? account->n_all_policies : account->n_policies);
    }
    if (is_user) {
        print_names(account->groups, account->n_groups);
    }
    printf(" %s", *account->alias ? OUT_SAFE(account->alias) : is_user ? "local" : "-");
    if (account->provider != NULL) {
        print_note("; requires the group ", account->provider->required_group, "");
    } else if (!is_user) {
        print_note(" (at ", account->provider_name, ")");
    } else if (account->claims != NULL && strcmp(account->claims->name, account->id + 1) != 0) {
        print_note(" (", account->claims->name, ")");
    }
    print_note("; ", account->problem, "");
    putchar('\n');
}

static bool is_member(const Gfs__Account *user, const char *group)
{
    for (size_t i = 0; i < user->n_groups; i++) {
        if (strcmp(user->groups[i], group) == 0) {
            return true;
        }
    }
    return false;
}

/* With a name, it shows that user, the members of that group, or the text of that policy. */
enum ctl_exit teams_list(const struct ctl *ctl, int kind)
{
    const char *name = ctl->arg_count > 1 ? ctl->args[1] : NULL;
    bool lists_members = name != NULL && kind == ACCOUNT_GROUP;
    struct rows rows = {.ctl = ctl};
    Gfs__Accounts *all = NULL;
    enum gfs_err err =
        account_list(ctl->fs, lists_members ? ACCOUNT_USER : (enum account_kind)kind, &all);
    if (err != GFS_OK) {
        return ca_report(ctl, err);
    }
    for (size_t i = 0; i < all->n_accounts; i++) {
        const Gfs__Account *one = all->accounts[i];
        if (name != NULL &&
            !(lists_members ? is_member(one, name) : strcmp(one->id + 1, name) == 0)) {
            continue;
        }
        if (ctl->json) {
            out_list_add(&rows.list, json_of(one));
        } else if (kind == ACCOUNT_POLICY) {
            puts(name != NULL ? one->document : one->id + 1);
        } else {
            print_row(one, rows.count == 0);
        }
        rows.count++;
    }
    gfs__accounts__free_unpacked(all, NULL);
    if (name != NULL && rows.count == 0 && !lists_members) {
        return ctl_fail(ctl, "there is no %s %s", kind == ACCOUNT_USER ? "user" : "policy", name);
    }
    if (lists_members && rows.count == 0 &&
        accounts_find_group(ctl, name, &(uint32_t){0}) != CTL_OK) {
        return CTL_FAILED;
    }
    return rows_end(&rows, GFS_OK, "none");
}

/* ---- the commands ---- */

static const struct ctl_action USER_ACTIONS[] = {
    {"ls", "[NAME]", 0, 1, false, ACCOUNT_USER, teams_list},
    {"add", "NAME", 1, 1, true, ACCOUNT_USER, add_account},
    {"disable", "NAME", 1, 1, false, ACCOUNT_USER, teams_change},
    {"enable", "NAME", 1, 1, false, ACCOUNT_USER, teams_change},
    {"attach", "NAME POLICY...", 2, -1, false, ACCOUNT_USER, teams_change},
    {"detach", "NAME POLICY...", 2, -1, false, ACCOUNT_USER, teams_change},
    {0},
};

CTL_ACTIONS_DEFINE(user, USER_ACTIONS)

COMMAND(
    "user", "[ls|add|disable|enable|attach|detach] [NAME] [POLICY...]", "manage users",
    "ls lists the users, with their present groups and named policies. add makes a user, for "
    "gfsctl s3 key add or gfsctl token create. disable refuses a user's credentials, keys and "
    "sign-ins, and keeps the files. attach grants a named policy in S3; see gfsctl s3 policy "
    "ls.\n\n"
    "With --provider, add prepares a person before the first sign-in, or links an existing user. "
    "The account goes to the token with that --subject, or else to the first one with its name.",
    "gfsctl user add eve\n"
    "gfsctl user attach eve readonly\n"
    "gfsctl user disable eve\n"
    "gfsctl user ls",
    (CTL_WITH(OF_PROVIDER), CTL_WITH(SUBJECT), CTL_WITH(CLAIM)), 0, -1, user_check, user_run, TEAMS,
    1);

static const struct ctl_action GROUP_ACTIONS[] = {
    {"ls", "[NAME]", 0, 1, false, ACCOUNT_GROUP, teams_list},
    {"add", "NAME", 1, 1, true, ACCOUNT_GROUP, add_account},
    {"rm", "NAME", 1, 1, false, ACCOUNT_GROUP, teams_change},
    {"join", "NAME USER...", 2, -1, false, ACCOUNT_GROUP, teams_change},
    {"leave", "NAME USER...", 2, -1, false, ACCOUNT_GROUP, teams_change},
    {"attach", "NAME POLICY...", 2, -1, false, ACCOUNT_GROUP, teams_change},
    {"detach", "NAME POLICY...", 2, -1, false, ACCOUNT_GROUP, teams_change},
    {0},
};

CTL_ACTIONS_DEFINE(group, GROUP_ACTIONS)

COMMAND("group", "[ls|add|rm|join|leave|attach|detach] [NAME] [USER|POLICY...]", "manage groups",
        "join and leave change the members, who need no new credentials. People who sign in with "
        "the group's provider are also members if their token names the group. ls NAME lists the "
        "members. "
        "attach grants them a named policy in S3.",
        "gfsctl group add editors\n"
        "gfsctl group join editors ann bob\n"
        "gfsctl group attach editors readwrite\n"
        "gfsctl group ls editors",
        (CTL_WITH(CLAIM), CTL_WITH(OF_PROVIDER)), 0, -1, group_check, group_run, TEAMS, 2);

static enum ctl_exit add_policy(const struct ctl *ctl, int kind)
{
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    msg.action = (char *)"policy-add";
    msg.name = (char *)ctl->args[1];
    msg.document = NULL;
    enum ctl_exit result = s3_key_read_policy(ctl, ctl->args[2], &msg.document);
    result = result == CTL_OK ? ca_report(ctl, account_change(ctl->fs, msg)) : result;
    free(msg.document);
    return result;
}

static const struct ctl_action POLICY_ACTIONS[] = {
    {"ls", "", 0, 0, false, ACCOUNT_POLICY, teams_list},
    {"show", "NAME", 1, 1, false, ACCOUNT_POLICY, teams_list},
    {"add", "NAME FILE", 2, 2, false, ACCOUNT_POLICY, add_policy},
    {"rm", "NAME", 1, 1, false, ACCOUNT_POLICY, teams_change},
    {0},
};

static enum ctl_exit policy(struct ctl ctl, bool only_checks)
{
    ctl.args++;
    ctl.arg_count--;
    const struct ctl_action *action = ctl_action_find(&ctl, POLICY_ACTIONS);
    return action == NULL ? CTL_USAGE : only_checks ? CTL_OK : action->run(&ctl, action->argument);
}

/* gfsctl s3, with the action policy. */
static enum ctl_exit teams_s3_check(struct ctl *ctl)
{
    return strcmp(ctl->args[0], "policy") == 0 ? policy(*ctl, true) : s3_keys_check(ctl);
}

static enum ctl_exit teams_s3_run(struct ctl *ctl)
{
    return strcmp(ctl->args[0], "policy") == 0 ? policy(*ctl, false) : s3_keys_run(ctl);
}

COMMAND("s3", "key add|ls|rm [NAME] | policy add|ls|show|rm | share DIR",
        "manage S3 keys and policies, and share buckets", s3_keys_help,
        "gfsctl s3 key add ann\n"
        "gfsctl s3 key add backup --uid 1200 --gids 1200,34\n"
        "gfsctl s3 key add ann --bucket photos --prefix 2026/ --read-only\n"
        "gfsctl s3 key add app --access-key app --secret-key-file app.secret\n"
        "gfsctl s3 key ls\n"
        "gfsctl s3 key rm ann\n"
        "gfsctl s3 share /buckets/photos",
        (S3_KEYS_ADD_OPTIONS, CTL_WITH(ACCESS_KEY)), 2, 4, teams_s3_check, teams_s3_run, USERS, 11);
