/*
 * Reads a command from each line, and answers with one line. Most answer "ok", or "no" and the
 * reason. A line begins with the time in seconds and the cluster, 0 or 1. COMMANDS has the rest.
 * A WAY is a number that the caller chooses, and an empty list is "-".
 */
#include <jose/jose.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"

#define WORDS_MAX DRIVER_WAYS_MAX

static char *provider_keys;

static enum gfs_err reset(struct cluster *cluster, char **args)
{
    cluster_reset_all((unsigned)strtoul(args[0], NULL, 10), world.now_s);
    return GFS_OK;
}

static enum gfs_err change(struct cluster *cluster, char **args)
{
    const struct signin_step step = cluster_step(cluster);
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    msg.action = args[0];
    msg.name = args[1];
    if (strcmp(msg.action, "user-link") == 0) {
        msg.provider_name = args[2];
        msg.subject = msg.name;
    } else if (args[2] != NULL) {
        msg.value = msg.document = args[2];
    }
    return signin_change(&step, &msg);
}

static enum gfs_err add_provider(struct cluster *cluster, char **args)
{
    const struct signin_step step = cluster_step(cluster);
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    Gfs__OidcProvider provider = GFS__OIDC_PROVIDER__INIT;
    Gfs__OidcDiscovery discovery = GFS__OIDC_DISCOVERY__INIT;
    const Gfs__Account *old = accounts_stored(step.accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, args[0]));
    bool has_moved = strcmp(args[1], "moved") == 0;
    msg.action = (char *)"oidc-add";
    msg.name = args[0];
    msg.value = old != NULL ? account_issuer(old) : args[0];
    msg.provider = &provider;
    discovery.keys = provider_keys;
    provider.discovery = &discovery;
    provider.client_ids = (char *[]){has_moved ? (char *)"first" : args[1]};
    provider.n_client_ids = 1;
    provider.required_group = args[2];
    provider.admin_group = args[3];
    provider.session_s = ACCOUNT_SESSION_MAX_S;
    provider.directory = (char *)"/buckets";
    provider.name_claim = (char *)"name";
    provider.groups_claim = (char *)"groups";
    provider.policy_claim = (char *)"policies";
    /* A removed provider returns at its last issuer, or it would be another one. */
    enum gfs_err err = old == NULL || old->is_removed ? signin_change(&step, &msg) : GFS_OK;
    msg.action = (char *)"oidc-move";
    msg.value = has_moved ? args[1] : args[0];
    return err == GFS_OK ? signin_change(&step, &msg) : err;
}

static size_t way_number(const char *word)
{
    size_t number = strtoul(word, NULL, 10);
    need_success(number < DRIVER_WAYS_MAX);
    return number;
}

static struct way *new_way(char **args)
{
    struct way *way = &world.ways[way_number(args[0])];
    need_success(COPY_TEXT(way->id, args[0]) && COPY_TEXT(way->user, args[1]));
    return way;
}

static enum gfs_err issue(struct cluster *cluster, char **args)
{
    return ways_issue(cluster, new_way(args), args[2]);
}

static enum gfs_err add_key(struct cluster *cluster, char **args)
{
    return ways_add_key(cluster, new_way(args));
}

static enum gfs_err sign_in(struct cluster *cluster, char **args)
{
    return ways_sign_in(cluster, new_way(args), strcmp(args[2], "web") == 0 ? WAY_WEB : WAY_LOGIN,
                        args[3], strtoll(args[4], NULL, 10), args[5], args[6]);
}

static enum gfs_err add_session(struct cluster *cluster, char **args)
{
    return ways_add_session(cluster, new_way(args), &world.ways[way_number(args[2])]);
}

static enum gfs_err add_caller(struct cluster *cluster, char **args)
{
    ways_add_caller(cluster, new_way(args), args[2]);
    return GFS_OK;
}

static enum gfs_err remove_key(struct cluster *cluster, char **args)
{
    if (!cluster->has_key[way_number(args[0])]) {
        return GFS_ERR_NOT_FOUND;
    }
    cluster_remove_key(cluster, way_number(args[0]));
    return GFS_OK;
}

static enum gfs_err revoke_user(struct cluster *cluster, char **args)
{
    return ways_revoke(cluster, args[0]);
}

static enum gfs_err fail_over(struct cluster *cluster, char **args)
{
    cluster_reload(cluster);
    return GFS_OK;
}

static enum gfs_err back_up(struct cluster *cluster, char **args)
{
    cluster_back_up(cluster);
    return GFS_OK;
}

static enum gfs_err restore(struct cluster *cluster, char **args)
{
    cluster_restore(cluster);
    return GFS_OK;
}

static enum gfs_err follow(struct cluster *cluster, char **args)
{
    cluster_follow(&world.clusters[1 - world.primary], &world.clusters[world.primary]);
    return GFS_OK;
}

static enum gfs_err promote(struct cluster *cluster, char **args)
{
    world.primary = 1 - world.primary;
    world.was_switched = true;
    return GFS_OK;
}

/* Each answer ends with a semicolon. */
static enum gfs_err show(struct cluster *cluster, char **args)
{
    for (; *args != NULL; args++) {
        if (**args >= '0' && **args <= '9') {
            ways_print(cluster, &world.ways[way_number(*args)]);
        } else {
            ways_print_user(cluster, *args);
        }
        putchar(';');
    }
    return GFS_OK;
}

static const struct {
    const char *name;
    enum gfs_err (*run)(struct cluster *cluster, char **args);
} COMMANDS[] = {
    {"reset", reset},           /* SEED */
    {"change", change},         /* ACTION NAME [VALUE], as in an AccountChangeRequest */
    {"provider", add_provider}, /* NAME CLIENT|moved REQUIRED_GROUP ADMIN_GROUP */
    {"credential", issue},      /* WAY USER GROUPS */
    {"key", add_key},           /* WAY USER */
    {"sign-in", sign_in},       /* WAY USER login|web PROVIDER ISSUED GROUPS POLICIES */
    {"session", add_session},   /* WAY USER KEY */
    {"caller", add_caller},     /* WAY USER GROUPS */
    {"key-rm", remove_key},     /* WAY */
    {"revoke", revoke_user},    /* USER */
    {"failover", fail_over},    {"backup", back_up},  {"restore", restore},
    {"follow", follow},         {"promote", promote}, {"show", show}, /* WAY|USER... */
};

static enum gfs_err run(char *line)
{
    char *words[WORDS_MAX + 1] = {0};
    size_t count = 0;
    line[strcspn(line, "\n")] = '\0';
    while (line != NULL && count < WORDS_MAX) {
        words[count++] = strsep(&line, " ");
    }
    need_success(count >= 3 && line == NULL);
    world.now_s = strtoll(words[0], NULL, 10);
    world.detail[0] = '\0';
    for (size_t i = 0; i < sizeof(COMMANDS) / sizeof(*COMMANDS); i++) {
        if (strcmp(COMMANDS[i].name, words[2]) == 0) {
            return COMMANDS[i].run(&world.clusters[words[1][0] == '1'], words + 3);
        }
    }
    abort();
}

int main(void)
{
    json_auto_t *key = json_pack("{ss}", "alg", "ES256");
    need_success(jose_jwk_gen(NULL, key) && jose_jwk_pub(NULL, key));
    json_auto_t *keys = json_pack("{s[O]}", "keys", key);
    provider_keys = json_dumps(keys, 0);
    for (char line[4096]; fgets(line, sizeof(line), stdin) != NULL;) {
        enum gfs_err err = run(line);
        printf("%s %s\n", err == GFS_OK ? "ok" : "no", err == GFS_OK ? "" : world.detail);
        (void)fflush(stdout);
    }
    free(provider_keys);
    return 0;
}
