/* gfsctl oidc: the identity providers. Layer 7. */
#include <stdlib.h>
#include <string.h>

#include "common/fetch/fetch.h"
#include "teams.h"

#define CLIENTS_MAX 8U

static enum ctl_exit print_token(const struct ctl *ctl, int kind)
{
    char text[JOIN_TOKEN_TEXT_BYTES];
    enum ctl_exit result = tokens_public(ctl, text);
    if (result == CTL_OK) {
        printf(ctl->json ? "{\"token\":\"%s\"}\n" : "%s\n", text);
    }
    return result;
}

static char *value_or(const struct ctl *ctl, enum ctl_option option, const char *usual)
{
    return (char *)ctl_value_or(ctl, option, usual);
}

static enum ctl_exit store(const struct ctl *ctl, Gfs__OidcDiscovery *discovery, char *ca)
{
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    Gfs__OidcProvider provider = GFS__OIDC_PROVIDER__INIT;
    char *clients[CLIENTS_MAX], *list = ctl_format("%s", ctl->values[CTL_OPTION_CLIENT_ID]),
                                *rest = NULL, *one = strtok_r(list, ", ", &rest);
    for (; one != NULL && provider.n_client_ids < CLIENTS_MAX; one = strtok_r(NULL, ", ", &rest)) {
        clients[provider.n_client_ids++] = one;
    }
    provider.client_ids = clients;
    provider.name_claim = value_or(ctl, CTL_OPTION_NAME_CLAIM, "preferred_username");
    provider.groups_claim = value_or(ctl, CTL_OPTION_GROUPS_CLAIM, "groups");
    provider.policy_claim = value_or(ctl, CTL_OPTION_POLICY_CLAIM, "");
    provider.uid_claim = value_or(ctl, CTL_OPTION_UID_CLAIM, "");
    provider.admin_group = value_or(ctl, CTL_OPTION_ADMIN_GROUP, "");
    provider.required_group = value_or(ctl, CTL_OPTION_REQUIRED_GROUP, "");
    provider.scopes = ctl_format("%s", value_or(ctl, CTL_OPTION_SCOPES, "openid profile"));
    for (char *comma; (comma = strchr(provider.scopes, ',')) != NULL;) {
        *comma = ' ';
    }
    provider.directory = ctl_strip(value_or(ctl, CTL_OPTION_ROOT, "/buckets"));
    provider.session_s = ctl->for_ms != 0 ? (uint32_t)(ctl->for_ms / 1000) : ACCOUNT_SESSION_MAX_S;
    provider.has_fixed_keys = ctl_has(ctl, CTL_OPTION_KEYS_FILE);
    provider.discovery = discovery;
    provider.ca = ca;
    msg.action = (char *)"oidc-add";
    msg.name = (char *)ctl->args[1];
    msg.value = (char *)ctl->args[2];
    msg.provider = &provider;
    enum ctl_exit result = one == NULL
                               ? ca_report(ctl, account_change(ctl->fs, msg))
                               : ctl_usage(ctl, "--client-id: give at most %u", CLIENTS_MAX);
    free(provider.directory);
    free(provider.scopes);
    free(list);
    return result;
}

/* The first keys are fetched here, so that a mistake shows at once. */
static enum ctl_exit add(const struct ctl *ctl, int kind)
{
    if (!ctl_has(ctl, CTL_OPTION_CLIENT_ID)) {
        return ctl_usage(ctl, "add needs --client-id");
    }
    if (*value_or(ctl, CTL_OPTION_REQUIRED_GROUP, "any") == '\0') {
        return ctl_usage(ctl, "--required-group is empty; to admit everybody, leave it out");
    }
    if (strstr(ctl->args[2], "/.well-known/") != NULL) {
        return ctl_usage(ctl, "the issuer is the part of that URL before /.well-known");
    }
    Gfs__OidcDiscovery fixed = GFS__OIDC_DISCOVERY__INIT, *found = NULL;
    char error[FETCH_ERROR_BYTES], *ca = s3_key_read_option(ctl, CTL_OPTION_CA_FILE, "--ca-file");
    fixed.keys = s3_key_read_option(ctl, CTL_OPTION_KEYS_FILE, "--keys-file");
    enum ctl_exit result = ca != NULL && fixed.keys != NULL ? CTL_OK : CTL_FAILED;
    if (result == CTL_OK && !ctl_has(ctl, CTL_OPTION_KEYS_FILE) &&
        (found = oidc_discover(ctl->args[2], ca, NULL, error)) == NULL) {
        result = ctl_fail(ctl, "%s", error);
    }
    result = result == CTL_OK ? store(ctl, found != NULL ? found : &fixed, ca) : result;
    gfs__oidc_discovery__free_unpacked(found, NULL);
    free(fixed.keys);
    free(ca);
    if (result == CTL_OK && !ctl->json) {
        printf("People can now sign in, in the console or with:\n  gfsctl login --oidc ");
    }
    return result == CTL_OK ? print_token(ctl, kind) : result;
}

static const struct ctl_action ACTIONS[] = {
    {"ls", "", 0, 0, false, ACCOUNT_PROVIDER, teams_list},
    {"add", "NAME ISSUER", 2, 2, true, ACCOUNT_PROVIDER, add},
    {"rm", "NAME", 1, 1, false, ACCOUNT_PROVIDER, teams_change},
    {"token", "", 0, 0, false, ACCOUNT_PROVIDER, print_token},
    {0},
};

CTL_ACTIONS_DEFINE(oidc, ACTIONS)

COMMAND("oidc", "[ls|add|rm|token] [NAME] [ISSUER]", "manage sign-in with OpenID Connect",
        "add lets the people of a provider sign in to the console, to S3 and with gfsctl login "
        "--oidc. Repeating it replaces all settings. A sign-in lasts 12 hours, or less with --for. "
        "token prints what a first login needs to find and verify the cluster; it is no secret. rm "
        "ends the provider's sign-ins, and keeps its people and their files.",
        "gfsctl oidc add corp https://login.example.com --client-id gfs\n"
        "gfsctl oidc ls",
        (CTL_WITH(CLIENT_ID), CTL_WITH(NAME_CLAIM), CTL_WITH(GROUPS_CLAIM), CTL_WITH(POLICY_CLAIM),
         CTL_WITH(UID_CLAIM), CTL_WITH(ADMIN_GROUP), CTL_WITH(REQUIRED_GROUP), CTL_WITH(SCOPES),
         CTL_WITH(FOR), CTL_WITH(CA_FILE), CTL_WITH(KEYS_FILE), CTL_WITH(ROOT)),
        0, 3, oidc_check, oidc_run, TEAMS, 3);
