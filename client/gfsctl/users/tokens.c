#include "tokens.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "accounts.h"
#include "client/lib/ca/ca.h"
#include "cluster_names.h"
#include "common/iam/iam.h"
#include "common/masters/masters.h"
#include "common/process/process.h"
#include "enrol.h"
#include "gfs.h"
#include "lost_machine.h"
#include "security.h"

#define VALID_S 86400U
#define ROW     "%-12s  %-11s  %-16s  %-9s  %-19s  %s\n"

enum ctl_exit tokens_read(const struct ctl *ctl, const char *operand, struct join_token *ret_token)
{
    char input[2 * JOIN_TOKEN_TEXT_BYTES] = "";
    const char *text = operand;
    if (strcmp(text, "-") == 0) {
        /* Mail wraps a token, so read until it is whole, or until an empty line is typed. */
        text = input;
        for (size_t used = 0; used + 1 < sizeof(input) &&
                              join_token_parse(input, ret_token) != NULL &&
                              fgets(input + used, (int)(sizeof(input) - used), stdin) != NULL;) {
            if (isatty(STDIN_FILENO) && input[used] == '\n') {
                break;
            }
            used = strlen(input);
        }
    }
    const char *why = join_token_parse(text, ret_token);
    if (why != NULL) {
        return ctl_usage(ctl, "%s", why);
    }
    if (ctl->master == NULL) {
        return CTL_OK;
    }
    if (!masters_is_valid(ctl->master) || strlen(ctl->master) >= sizeof(ret_token->masters)) {
        return ctl_usage(ctl, "--master: invalid list; write it as HOST:PORT,HOST:PORT");
    }
    snprintf(ret_token->masters, sizeof(ret_token->masters), "%s", ctl->master);
    return CTL_OK;
}

/* ---- create ---- */

static enum ctl_exit find_masters(const struct ctl *ctl, char ret_masters[AUTH_MASTERS_BYTES])
{
    struct gfs_master *masters = NULL;
    size_t count = 0;
    enum gfs_err err = gfs_masters(ctl->fs, &masters, &count);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    for (size_t i = 0; i < count && i < MASTERS_MAX; i++) {
        ret_masters = stpcpy(stpcpy(ret_masters, i > 0 ? "," : ""), masters[i].addr);
    }
    gfs_free(masters);
    return CTL_OK;
}

static enum ctl_exit send_token(const struct ctl *ctl, const struct tokens_wanted *wanted,
                                const struct auth_subject *subject, struct join_token *token)
{
    Gfs__CaTokenRequest request = GFS__CA_TOKEN_REQUEST__INIT;
    Gfs__CaStatus *status = NULL;
    uint8_t hash[AUTH_SHA256_BYTES];
    uuid_make(token->secret);
    if (!auth_sha256(token->secret, sizeof(token->secret), hash)) {
        return ctl_fail(ctl, "out of memory");
    }
    request.secret_hash = (ProtobufCBinaryData){sizeof(hash), hash};
    request.subject = auth_subject_to_wire(subject);
    request.valid_s = wanted->valid_s;
    request.uses_max = wanted->uses;
    request.masters_max = wanted->masters_max;
    request.replaces = wanted->replaces;
    enum gfs_err err = ca_call(ctl->fs, GFS_MSG_CA_TOKEN_CREATE, &request.base, &status);
    if (err == GFS_OK && status->fingerprint.len == sizeof(token->pin)) {
        memcpy(token->pin, status->fingerprint.data, sizeof(token->pin));
    }
    gfs__ca_status__free_unpacked(status, NULL);
    free(request.subject);
    return ca_report(ctl, err);
}

enum ctl_exit tokens_create(const struct ctl *ctl, const struct tokens_wanted *wanted,
                            char ret_text[JOIN_TOKEN_TEXT_BYTES])
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_subject subject = wanted->subject;
    struct join_token token = {.role = subject.role};
    enum ctl_exit result = CTL_OK;
    if (subject.role != AUTH_ROLE_USER) {
        snprintf(subject.name, sizeof(subject.name), "%s%.56s",
                 wanted->machine != NULL ? MACHINE_PREFIX : "", wanted->machine ?: "any");
    }
    if (auth_subject_check(&subject, detail) != GFS_OK) {
        return ctl_usage(ctl, "%s", detail);
    }
    if (wanted->masters == NULL) {
        result = find_masters(ctl, token.masters);
    } else if (!masters_is_valid(wanted->masters) ||
               (size_t)snprintf(token.masters, sizeof(token.masters), "%s", wanted->masters) >=
                   sizeof(token.masters)) {
        return ctl_usage(ctl, "--masters: invalid list '%s'; write it as HOST:PORT,HOST:PORT",
                         wanted->masters);
    }
    if (result == CTL_OK && subject.role == AUTH_ROLE_USER && !subject.ids.has_uid) {
        result = enrol_in_cluster(ctl, &subject);
    }
    if (result == CTL_OK) {
        result = send_token(ctl, wanted, &subject, &token);
    }
    join_token_format(&token, ret_text);
    return result;
}

enum ctl_exit tokens_public(const struct ctl *ctl, char ret_text[JOIN_TOKEN_TEXT_BYTES])
{
    const Gfs__CaListRequest request = GFS__CA_LIST_REQUEST__INIT;
    struct join_token token = {.role = AUTH_ROLE_USER};
    Gfs__CaStatus *status = NULL;
    enum gfs_err err = ca_call(ctl->fs, GFS_MSG_CA_NAMES, &request.base, &status);
    if (err == GFS_OK && status->fingerprint.len == sizeof(token.pin)) {
        memcpy(token.pin, status->fingerprint.data, sizeof(token.pin));
    }
    gfs__ca_status__free_unpacked(status, NULL);
    enum ctl_exit result = err == GFS_OK ? find_masters(ctl, token.masters) : ca_report(ctl, err);
    join_token_format(&token, ret_text);
    return result;
}

static enum ctl_exit take_wanted(const struct ctl *ctl, struct tokens_wanted *ret_wanted)
{
    const char *role = ctl->values[CTL_OPTION_TOKEN_ROLE], *uses = ctl->values[CTL_OPTION_USES];
    struct auth_subject *subject = &ret_wanted->subject;
    uint64_t count = uses == NULL;
    *ret_wanted = (struct tokens_wanted){
        .valid_s = ctl->for_ms != 0 ? (ctl->for_ms + 999) / 1000 : VALID_S,
        .masters = ctl->values[CTL_OPTION_TOKEN_MASTERS],
    };
    bool replaces = ctl_has(ctl, CTL_OPTION_LOST_MACHINE);
    if (role != NULL ? !auth_role_parse(role, &subject->role) : ctl->arg_count == 1 && !replaces) {
        return ctl_usage(ctl, "give --role master, chunkserver or gateway, or a user's name");
    }
    if (replaces && role == NULL && ctl->arg_count == 1) {
        subject->role = AUTH_ROLE_CHUNKSERVER; /* until the cluster has been asked */
    }
    if (replaces ? subject->role == AUTH_ROLE_USER
                 : CTL_HAS_ANY(ctl, CTL_WITH(KEEP_DISKS), CTL_WITH(DATA_LOST))) {
        return ctl_usage(ctl, "--keep-disks and --force need --replace, which is for machines");
    }
    if (uses != NULL && strcmp(uses, "unlimited") != 0 &&
        (!value_parse_count(uses, &count) || count == 0 || count > UINT32_MAX)) {
        return ctl_usage(ctl, "--uses: '%s' is neither a positive number nor unlimited", uses);
    }
    ret_wanted->uses = (uint32_t)count;
    enum ctl_exit result = security_take_delegation(ctl, subject);
    if (result != CTL_OK) {
        return result;
    }
    if (subject->role == AUTH_ROLE_USER) {
        return ctl->arg_count == 2 ? security_take_user(ctl, ctl->args[1], subject)
                                   : ctl_usage(ctl, "the user's name is missing");
    }
    if (ctl->arg_count == 2 || CTL_HAS_ANY(ctl, CTL_WITH(GROUPS), CTL_WITH(UID), CTL_WITH(GIDS))) {
        return ctl_usage(ctl, "only a user's token has a name, --groups, --uid or --gids");
    }
    return CTL_OK;
}

static const char *state_of(const Gfs__CaToken *token, int64_t now_s)
{
    if (token->revoked) {
        return "revoked";
    }
    if (token->uses_max != 0 && token->uses >= token->uses_max) {
        return "used";
    }
    return token->until_s <= now_s ? "expired" : "valid";
}

/* False: `other` is the same user, with other groups than those found so far. */
static bool note_groups(const Gfs__CaSubject *other, const char *name, const char **groups)
{
    if (other == NULL || other->role != AUTH_ROLE_USER || strcmp(other->name, name) != 0) {
        return true;
    }
    if (*groups == NULL) {
        *groups = other->groups;
    }
    return strcmp(*groups, other->groups) == 0;
}

static bool has_name(const Gfs__CaSubject *subject, const char *name)
{
    return subject != NULL && strcmp(subject->name, name) == 0;
}

static bool has_denial(const Gfs__Account *group, const Gfs__Accounts *policies)
{
    bool denies = false;
    for (size_t i = 0; !denies && i < group->n_policies; i++) {
        const Gfs__Account *policy = accounts_pick(policies, group->policies[i]);
        char *denials = NULL;
        denies = policy == NULL || iam_copy_denials(policy->document, &denials) != GFS_OK ||
                 denials != NULL;
        free(denials);
    }
    return denies;
}

/* Leaving a group with a Deny gives access, so it must not be a side effect of a new token. */
static enum ctl_exit check_dropped_groups(const struct ctl *ctl, const struct auth_subject *subject)
{
    struct auth_subject listed = *subject;
    enum ctl_exit result = enrol_take_listed_groups(ctl, &listed);
    if (result != CTL_OK || listed.groups[0] == '\0') {
        return result;
    }
    Gfs__Accounts *users = NULL, *groups = NULL, *policies = NULL;
    enum gfs_err err = account_list(ctl->fs, ACCOUNT_USER, &users);
    err = err == GFS_OK ? account_list(ctl->fs, ACCOUNT_GROUP, &groups) : err;
    err = err == GFS_OK ? account_list(ctl->fs, ACCOUNT_POLICY, &policies) : err;
    result = err == GFS_ERR_UNSUPPORTED ? CTL_OK : ca_report(ctl, err); /* it has no policies */
    const Gfs__Account *user = err == GFS_OK ? accounts_pick(users, subject->name) : NULL;
    for (size_t i = 0; user != NULL && result == CTL_OK && i < user->n_groups; i++) {
        const char *name = user->groups[i];
        const Gfs__Account *group = accounts_pick(groups, name);
        if (auth_is_in_group(&listed, name) && !auth_is_in_group(subject, name) && group != NULL &&
            has_denial(group, policies)) {
            result =
                ctl_fail(ctl, "%s would leave the group %s, and escape its Deny; give --groups",
                         subject->name, OUT_SAFE(name));
        }
    }
    gfs__accounts__free_unpacked(users, NULL);
    gfs__accounts__free_unpacked(groups, NULL);
    gfs__accounts__free_unpacked(policies, NULL);
    return result;
}

/* Takes the groups of the user's valid tokens and unrevoked credentials. A user who has never had
 * either here has come from a backup or a primary, and keeps the groups from there. */
static enum ctl_exit inherit_groups(const struct ctl *ctl, struct auth_subject *subject)
{
    Gfs__CaStatus *tokens = NULL, *issued = NULL;
    enum gfs_err err = ca_list(ctl->fs, GFS_MSG_CA_TOKENS, &tokens);
    if (err == GFS_OK) {
        err = ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &issued);
    }
    if (err != GFS_OK) {
        gfs__ca_status__free_unpacked(tokens, NULL);
        return ca_report(ctl, err);
    }
    const char *groups = NULL;
    bool agree = true, is_known = false;
    for (size_t i = 0; agree && i < tokens->n_tokens; i++) {
        is_known |= has_name(tokens->tokens[i]->subject, subject->name);
        if (strcmp(state_of(tokens->tokens[i], tokens->now_s), "valid") == 0) {
            agree = note_groups(tokens->tokens[i]->subject, subject->name, &groups);
        }
    }
    for (size_t i = 0; agree && i < issued->n_credentials; i++) {
        is_known |= has_name(issued->credentials[i]->subject, subject->name);
        if (issued->credentials[i]->revoked_s == 0) {
            agree = note_groups(issued->credentials[i]->subject, subject->name, &groups);
        }
    }
    snprintf(subject->groups, sizeof(subject->groups), "%s", groups != NULL ? groups : "");
    gfs__ca_status__free_unpacked(tokens, NULL);
    gfs__ca_status__free_unpacked(issued, NULL);
    if (!agree) {
        return ctl_fail(ctl,
                        "the credentials and tokens of %s have different groups; give --groups",
                        subject->name);
    }
    if ((is_known ? check_dropped_groups(ctl, subject) : enrol_take_listed_groups(ctl, subject)) !=
        CTL_OK) {
        return CTL_FAILED;
    }
    if (subject->groups[0] != '\0') {
        fprintf(stderr, "gfsctl: %s keeps the groups %s\n", subject->name,
                OUT_SAFE(subject->groups));
    }
    return CTL_OK;
}

/* People may choose their names at the provider, so a name alone must not share their account. */
static enum ctl_exit check_person(const struct ctl *ctl, const char *name)
{
    Gfs__Accounts *users = NULL;
    Gfs__CaStatus *issued = NULL;
    struct auth_ids given = {0};
    enum gfs_err err = account_list(ctl->fs, ACCOUNT_USER, &users);
    const Gfs__Account *user = err == GFS_OK ? accounts_pick(users, name) : NULL;
    bool is_meant = user == NULL || user->claims == NULL || user->claims->issued_s == 0 ||
                    (auth_uid_parse(ctl_value_or(ctl, CTL_OPTION_UID, ""), &given) &&
                     given.uid == user->number);
    err = is_meant ? err : ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &issued);
    for (size_t i = 0; issued != NULL && i < issued->n_credentials; i++) {
        const Gfs__CaSubject *subject = issued->credentials[i]->subject;
        is_meant |= has_name(subject, name) && subject->has_uid && subject->uid == user->number;
    }
    /* The CA refuses such a caller too, and says what is needed. */
    bool has_no_accounts = users == NULL && (err == GFS_ERR_UNSUPPORTED || err == GFS_ERR_ACCESS);
    enum ctl_exit result = has_no_accounts ? CTL_OK : ca_report(ctl, err);
    if (result == CTL_OK && !is_meant) {
        result = ctl_fail(ctl,
                          "%s is a person who signs in (%s); choose another name, or for that "
                          "person give --uid %u",
                          name, OUT_SAFE(user->alias), user->number);
    }
    gfs__accounts__free_unpacked(users, NULL);
    gfs__ca_status__free_unpacked(issued, NULL);
    return result;
}

static enum ctl_exit run_create(const struct ctl *ctl)
{
    char text[JOIN_TOKEN_TEXT_BYTES], id[AUTH_TOKEN_ID_CHARS + 1];
    struct tokens_wanted wanted;
    struct join_token token;
    enum ctl_exit result = take_wanted(ctl, &wanted);
    if (result == CTL_OK && wanted.subject.role == AUTH_ROLE_USER) {
        result = check_person(ctl, wanted.subject.name);
    }
    if (result == CTL_OK && wanted.subject.role == AUTH_ROLE_USER &&
        !ctl_has(ctl, CTL_OPTION_GROUPS)) {
        result = inherit_groups(ctl, &wanted.subject);
    }
    const char *lost = ctl->values[CTL_OPTION_LOST_MACHINE];
    char name[AUTH_NAME_BYTES] = "";
    if (result == CTL_OK && lost != NULL) {
        enum auth_role role = wanted.subject.role;
        result = lost_machine_remove(ctl, lost, &role, name);
        wanted.subject.role = ctl_has(ctl, CTL_OPTION_TOKEN_ROLE) ? wanted.subject.role : role;
        wanted.machine = ctl_has(ctl, CTL_OPTION_KEEP_DISKS) ? name : NULL;
    }
    if (result == CTL_OK) {
        result = tokens_create(ctl, &wanted, text);
    }
    if (result != CTL_OK) {
        return result;
    }
    if (lost != NULL) {
        /* Disks work only under their machine's name, which old ones do not record. */
        bool is_named = machine_is_word(name) || ctl_has(ctl, CTL_OPTION_KEEP_DISKS);
        ctl_fail(ctl,
                 "on the new machine, run gfsctl join --install%s%s TOKEN DIR... with this token",
                 is_named ? " --name " : "", is_named ? OUT_SAFE(name) : "");
    }
    if (!ctl->json || join_token_parse(text, &token) != NULL) {
        puts(text);
        return CTL_OK;
    }
    cJSON *object = out_object();
    join_token_id(&token, id);
    out_add_text(object, "id", id);
    out_add_text(object, "token", text);
    out_json(object);
    return CTL_OK;
}

/* ---- ls, revoke ---- */

static void print_token(const Gfs__CaToken *token, int64_t now_s, struct out_list *list)
{
    char uses[32], detail[AUTH_DETAIL_BYTES];
    struct auth_subject subject;
    if (auth_subject_from_wire(token->subject, &subject, detail) != GFS_OK) {
        return;
    }
    bool is_user = subject.role == AUTH_ROLE_USER;
    if (list == NULL) {
        snprintf(uses, sizeof(uses), token->uses_max != 0 ? "%u of %u" : "%u", token->uses,
                 token->uses_max);
        printf(ROW, OUT_SAFE(token->id), auth_role_name(subject.role), is_user ? subject.name : "-",
               uses, OUT_TIME(token->until_s * 1000), state_of(token, now_s));
        return;
    }
    cJSON *object = out_object();
    out_add_text(object, "id", token->id);
    out_add_text(object, "role", auth_role_name(subject.role));
    out_add_text(object, "user", is_user ? subject.name : "");
    out_add_u64(object, "uses", token->uses);
    out_add_u64(object, "uses_max", token->uses_max);
    out_add_seconds(object, "until", token->until_s * 1000);
    out_add_text(object, "state", state_of(token, now_s));
    out_list_add(list, object);
}

static enum ctl_exit run_list(const struct ctl *ctl)
{
    Gfs__CaStatus *status = NULL;
    struct out_list list = {0};
    enum gfs_err err = ca_list(ctl->fs, GFS_MSG_CA_TOKENS, &status);
    if (err != GFS_OK) {
        return ca_report(ctl, err);
    }
    if (!ctl->json) {
        printf(ROW, "ID", "ROLE", "USER", "USES", "UNTIL", "STATE");
    }
    for (size_t i = 0; i < status->n_tokens; i++) {
        print_token(status->tokens[i], status->now_s, ctl->json ? &list : NULL);
    }
    if (ctl->json) {
        out_list_end(&list);
    }
    gfs__ca_status__free_unpacked(status, NULL);
    return CTL_OK;
}

static enum ctl_exit run_revoke(const struct ctl *ctl)
{
    char id[AUTH_TOKEN_ID_CHARS + 1];
    const char *given = ctl->args[1];
    if (strlen(given) > AUTH_TOKEN_ID_CHARS) { /* a secret must not reach the audit log */
        struct join_token token;
        const char *why = join_token_parse(given, &token);
        if (why != NULL) {
            return ctl_usage(ctl, "%s", why);
        }
        join_token_id(&token, id);
        given = id;
    }
    return ca_report(ctl, ca_call_revoke(ctl->fs, GFS_MSG_CA_TOKEN_REVOKE, given));
}

static enum ctl_exit tokens_check(struct ctl *ctl)
{
    const char *verb = ctl->args[0];
    struct tokens_wanted wanted;
    if (strcmp(verb, "create") == 0) {
        return take_wanted(ctl, &wanted);
    }
    bool is_known = ctl->arg_count == 2 ? strcmp(verb, "revoke") == 0
                                        : strcmp(verb, "ls") == 0 || strcmp(verb, "list") == 0;
    if (!is_known) {
        return ctl_usage(ctl, "use token create, token ls or token revoke ID");
    }
    return !ctl_options_overlap(ctl->options, ctl->command->options)
               ? CTL_OK
               : ctl_usage(ctl, "only token create takes options");
}

static enum ctl_exit tokens_run(struct ctl *ctl)
{
    if (strcmp(ctl->args[0], "create") == 0) {
        return run_create(ctl);
    }
    return ctl->arg_count == 2 ? run_revoke(ctl) : run_list(ctl);
}

COMMAND("token", "create [USER]|ls|revoke ID", "manage the tokens that admit machines and users",
        "create prints a token for gfsctl join or gfsctl login. It is valid for one day and one "
        "machine, unless --for and --uses say otherwise. Keep it secret until it is used.\n\n"
        "The role master gives the credentials of a master, a chunkserver and gateways, and with "
        "them control of the cluster. A gateway may act for any user, unless --caller-uids and "
        "--directory limit its token. A user's ids are chosen as by gfsctl security user add.\n\n"
        "--replace first removes a lost machine's master and chunkservers, and revokes its "
        "credentials. It refuses while the machine runs, or if data would be lost. The token has "
        "that machine's role.\n\n"
        "revoke takes an id from ls, or the token. It does not revoke credentials; see gfsctl ca.",
        "gfsctl token create ann --groups staff\n"
        "gfsctl token create --role chunkserver --uses 10 --for 2h\n"
        "gfsctl token ls",
        (CTL_WITH(TOKEN_ROLE), CTL_WITH(FOR), CTL_WITH(USES), CTL_WITH(TOKEN_MASTERS),
         CTL_WITH(GROUPS), CTL_WITH(UID), CTL_WITH(GIDS), CTL_WITH(CALLER_UIDS),
         CTL_WITH(CALLER_GIDS), CTL_WITH(DIRECTORY), CTL_WITH(KEEP_ROOT), CTL_WITH(LOST_MACHINE),
         CTL_WITH(KEEP_DISKS), CTL_WITH(DATA_LOST)),
        1, 2, tokens_check, tokens_run, USERS, 8);
