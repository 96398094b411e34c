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

/* ---- settings: as given, or else as they are, or else the default ---- */

#define TEXT(option, field, usual)                                     \
    {                                                                  \
        CTL_OPTION_##option, offsetof(Gfs__OidcProvider, field), usual \
    }
static const struct {
    enum ctl_option option;
    size_t offset;
    const char *usual;
} TEXTS[] = {
    TEXT(NAME_CLAIM, name_claim, "preferred_username"),
    TEXT(GROUPS_CLAIM, groups_claim, "groups"),
    TEXT(POLICY_CLAIM, policy_claim, ""),
    TEXT(UID_CLAIM, uid_claim, ""),
    TEXT(ADMIN_GROUP, admin_group, ""),
    TEXT(REQUIRED_GROUP, required_group, ""),
    TEXT(SCOPES, scopes, "openid profile"),
    TEXT(ROOT, directory, "/buckets"),
    TEXT(PROXY, proxy, ACCOUNT_NO_PROXY),
    TEXT(CA_FILE, ca, ""),
};

struct draft {
    const struct ctl *ctl;
    Gfs__OidcProvider provider;
    Gfs__OidcDiscovery fixed;
    bool resets[CTL_OPTION_COUNT], keeps[CTL_OPTION_COUNT];
    char *clients[CLIENTS_MAX];
    char *client_list, *ca, *keys, *secret, *scopes, *directory; /* heap */
};

static enum ctl_exit read_resets(struct draft *draft)
{
    const struct ctl *ctl = draft->ctl;
    for (const char *at = ctl_value_or(ctl, CTL_OPTION_RESET, ""); *(at += strspn(at, ", -"));) {
        size_t len = strcspn(at, ", ");
        int i = 0;
        while (i < CTL_OPTION_COUNT &&
               !(ctl->command->options[i] && strlen(args_options[i].name) == len &&
                 strncmp(args_options[i].name, at, len) == 0)) {
            i++;
        }
        if (i == CTL_OPTION_COUNT || i == CTL_OPTION_CLIENT_ID || ctl->options[i]) {
            return ctl_usage(ctl, "--reset: '%.*s' has no default, or is given too", (int)len, at);
        }
        draft->resets[i] = true;
        at += len;
    }
    return CTL_OK;
}

static bool keep(struct draft *draft, enum ctl_option option, bool is_set)
{
    draft->keeps[option] = is_set && !ctl_has(draft->ctl, option) && !draft->resets[option];
    return draft->keeps[option];
}

/* REQUIRES: the draft has the present settings, or none. */
static void set_options(struct draft *draft)
{
    const struct ctl *ctl = draft->ctl;
    Gfs__OidcProvider *provider = &draft->provider;
    for (size_t i = 0; i < sizeof(TEXTS) / sizeof(*TEXTS); i++) {
        char **text = (char **)((char *)provider + TEXTS[i].offset);
        if (!keep(draft, TEXTS[i].option, **text != '\0' && strcmp(*text, TEXTS[i].usual) != 0)) {
            *text = (char *)ctl_value_or(ctl, TEXTS[i].option, TEXTS[i].usual);
        }
    }
    provider->ca = ctl_has(ctl, CTL_OPTION_CA_FILE) ? draft->ca : provider->ca;
    provider->directory = draft->directory = ctl_strip(provider->directory);
    provider->scopes = draft->scopes = ctl_format("%s", provider->scopes);
    for (char *comma; (comma = strchr(provider->scopes, ',')) != NULL;) {
        *comma = ' ';
    }
    if (!keep(draft, CTL_OPTION_FOR,
              provider->session_s != 0 && provider->session_s != ACCOUNT_SESSION_MAX_S)) {
        provider->session_s =
            ctl->for_ms != 0 ? (uint32_t)(ctl->for_ms / 1000) : ACCOUNT_SESSION_MAX_S;
    }
    provider->has_secret = keep(draft, CTL_OPTION_CLIENT_SECRET, provider->has_secret);
    if (!keep(draft, CTL_OPTION_KEYS_FILE, provider->has_fixed_keys)) {
        provider->has_fixed_keys = ctl_has(ctl, CTL_OPTION_KEYS_FILE);
        draft->fixed.keys = draft->keys;
        provider->discovery = &draft->fixed;
    }
}

static enum ctl_exit set_clients(struct draft *draft)
{
    Gfs__OidcProvider *provider = &draft->provider;
    char *rest = draft->client_list =
        ctl_format("%s", ctl_value_or(draft->ctl, CTL_OPTION_CLIENT_ID, ""));
    if (ctl_has(draft->ctl, CTL_OPTION_CLIENT_ID)) {
        provider->client_ids = draft->clients;
        provider->n_client_ids = 0;
    }
    for (char *one; (one = strtok_r(rest, ", ", &rest)) != NULL;) {
        if (provider->n_client_ids == CLIENTS_MAX) {
            return ctl_usage(draft->ctl, "--client-id: give at most %u", CLIENTS_MAX);
        }
        draft->clients[provider->n_client_ids++] = one;
    }
    return provider->n_client_ids > 0 ? CTL_OK : ctl_usage(draft->ctl, "add needs --client-id");
}

static enum ctl_exit fill(struct draft *draft)
{
    const struct ctl *ctl = draft->ctl;
    enum ctl_exit result = read_resets(draft);
    result = result == CTL_OK ? set_clients(draft) : result;
    if (result != CTL_OK) {
        return result;
    }
    draft->ca = s3_key_read_option(ctl, CTL_OPTION_CA_FILE, "--ca-file");
    draft->keys = s3_key_read_option(ctl, CTL_OPTION_KEYS_FILE, "--keys-file");
    draft->secret = s3_key_read_option(ctl, CTL_OPTION_CLIENT_SECRET, "--client-secret-file");
    if (draft->ca == NULL || draft->keys == NULL || draft->secret == NULL) {
        return CTL_FAILED;
    }
    set_options(draft);
    bool has_proxy = strcmp(draft->provider.proxy, ACCOUNT_NO_PROXY) != 0;
    const char *why = has_proxy ? fetch_check(draft->provider.proxy, "", false) : NULL;
    if (why != NULL) {
        return ctl_usage(ctl, "--proxy: %s", why);
    }
    return has_proxy || draft->secret[0] != '\0'
               ? teams_need_format_5(ctl, has_proxy ? "a proxy" : "a client secret")
               : CTL_OK;
}

/* ---- add, move ---- */

/* The master fetches the first keys, since it will have to fetch the later ones. */
static enum ctl_exit store(struct draft *draft)
{
    const struct ctl *ctl = draft->ctl;
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    Gfs__OidcDiscoverRequest question = GFS__OIDC_DISCOVER_REQUEST__INIT;
    Gfs__OidcProvider provider = draft->provider;
    Gfs__OidcDiscovery *found = NULL;
    msg.action = (char *)(strcmp(ctl->args[0], "move") == 0 ? "oidc-move" : "oidc-add");
    msg.name = (char *)ctl->args[1];
    msg.value = question.issuer = (char *)ctl->args[2];
    msg.provider = question.provider = &provider;
    enum gfs_err err = provider.has_fixed_keys ? GFS_OK
                                               : newer_ask(ctl->fs, GFS_MSG_OIDC_DISCOVER,
                                                           &question.base, ACCOUNT_FEATURE, &found);
    if (err == GFS_ERR_UNSUPPORTED) { /* the master is of release 0.5.0 */
        char error[FETCH_ERROR_BYTES];
        provider.proxy = (char *)"";
        if ((found = oidc_discover(msg.value, &provider, NULL, error)) == NULL) {
            return ctl_fail(ctl, "%s", error);
        }
        err = GFS_OK;
    }
    provider.discovery = found != NULL ? found : provider.discovery;
    msg.client_secret = draft->secret;
    err = err == GFS_OK ? account_change(ctl->fs, msg) : err;
    gfs__oidc_discovery__free_unpacked(found, NULL);
    return ca_report(ctl, err);
}

static void print_kept(const struct draft *draft)
{
    unsigned count = 0;
    for (int i = 0; i < CTL_OPTION_COUNT; i++) {
        if (draft->keeps[i]) {
            (void)fprintf(stderr, "%s --%s", count++ == 0 ? "gfsctl: kept" : ",",
                          args_options[i].name);
        }
    }
    if (count > 0) {
        (void)fputs("; --reset OPTION removes a setting\n", stderr);
    }
}

static enum ctl_exit add(const struct ctl *ctl, int kind)
{
    if (*ctl_value_or(ctl, CTL_OPTION_REQUIRED_GROUP, "any") == '\0') {
        return ctl_usage(ctl, "--required-group is empty; to admit everybody, give --reset "
                              "required-group instead");
    }
    if (strstr(ctl->args[2], "/.well-known/") != NULL) {
        return ctl_usage(ctl, "the issuer is the part of that URL before /.well-known");
    }
    struct draft draft = {.ctl = ctl,
                          .provider = GFS__OIDC_PROVIDER__INIT,
                          .fixed = GFS__OIDC_DISCOVERY__INIT};
    Gfs__Accounts *all = NULL;
    enum ctl_exit result = ca_report(ctl, account_list(ctl->fs, ACCOUNT_PROVIDER, &all));
    for (size_t i = 0; result == CTL_OK && i < all->n_accounts; i++) {
        if (strcmp(all->accounts[i]->id + 1, ctl->args[1]) == 0) {
            draft.provider = *all->accounts[i]->provider;
        }
    }
    if (result == CTL_OK && draft.provider.discovery == NULL && strcmp(ctl->args[0], "move") == 0) {
        result = ctl_fail(ctl, "there is no provider %s", ctl->args[1]);
    }
    result = result == CTL_OK ? fill(&draft) : result;
    result = result == CTL_OK ? store(&draft) : result;
    if (result == CTL_OK && !ctl->json) {
        print_kept(&draft);
        printf("People can now sign in, in the console or with:\n  gfsctl login --oidc ");
    }
    gfs__accounts__free_unpacked(all, NULL);
    free(draft.client_list);
    free(draft.ca);
    free(draft.keys);
    free(draft.secret);
    free(draft.scopes);
    free(draft.directory);
    return result == CTL_OK ? print_token(ctl, kind) : result;
}

static const struct ctl_action ACTIONS[] = {
    {"ls", "", 0, 0, false, ACCOUNT_PROVIDER, teams_list},
    {"add", "NAME ISSUER", 2, 2, true, ACCOUNT_PROVIDER, add},
    {"move", "NAME ISSUER", 2, 2, true, ACCOUNT_PROVIDER, add},
    {"rm", "NAME", 1, 1, false, ACCOUNT_PROVIDER, teams_change},
    {"token", "", 0, 0, false, ACCOUNT_PROVIDER, print_token},
    {0},
};

CTL_ACTIONS_DEFINE(oidc, ACTIONS)

COMMAND("oidc", "[ls|add|move|rm|token] [NAME] [ISSUER]", "manage sign-in with OpenID Connect",
        "add lets the people of a provider sign in to the console, to S3 and with gfsctl login "
        "--oidc. Repeating it changes the given settings, and keeps the others. A sign-in lasts 12 "
        "hours, or less with --for. move changes the issuer, and keeps the people and groups. "
        "token prints what a first login needs to find and verify the cluster; it is no secret. rm "
        "ends the provider's sign-ins, and keeps its people and their files.",
        "gfsctl oidc add corp https://login.example.com --client-id gfs\n"
        "gfsctl oidc ls",
        (CTL_WITH(CLIENT_ID), CTL_WITH(NAME_CLAIM), CTL_WITH(GROUPS_CLAIM), CTL_WITH(POLICY_CLAIM),
         CTL_WITH(UID_CLAIM), CTL_WITH(ADMIN_GROUP), CTL_WITH(REQUIRED_GROUP), CTL_WITH(SCOPES),
         CTL_WITH(FOR), CTL_WITH(CA_FILE), CTL_WITH(KEYS_FILE), CTL_WITH(ROOT),
         CTL_WITH(CLIENT_SECRET), CTL_WITH(PROXY), CTL_WITH(RESET)),
        0, 3, oidc_check, oidc_run, TEAMS, 3);
