#include "banner.h"

#include <string.h>

#include "common/masters/masters.h"
#include "credentials.h"

static void add_if_set(cJSON *object, const char *key, const char *text)
{
    if (text != NULL && text[0] != '\0') {
        out_add_text(object, key, text);
    }
}

static void print_json(const struct banner *banner)
{
    const struct daemons *daemons = banner->daemons;
    const struct plan *plan = daemons->plan;
    cJSON *object = out_object();
    out_add_text(object, "listen", plan_get(plan, SETTING_LISTEN));
    out_add_text(object, "master", banner->masters);
    out_add_text(object, "state", plan->layout.home);
    out_add_u64(object, "servers", (uint64_t)daemons->server_count);
    add_if_set(object, "http", daemons->page);
    add_if_set(object, "credential", daemons->page != NULL ? plan->credentials[PLAN_ADMIN] : NULL);
    add_if_set(object, "s3", plan_get(plan, SETTING_S3));
    add_if_set(object, "mount", plan_get(plan, SETTING_MOUNT));
    add_if_set(object, "token", banner->token);
    out_json(object);
}

static void print_export(const char *credential)
{
    fputs("To administer this cluster from here:\n  export GFS_CREDENTIAL='", stdout);
    for (const char *at = credential; *at != '\0'; at++) {
        if (*at == '\'') {
            fputs("'\\'", stdout);
        }
        putchar(*at);
    }
    puts("'");
}

static void print_text(const struct banner *banner)
{
    const struct daemons *daemons = banner->daemons;
    const struct plan *plan = daemons->plan;
    printf("This machine runs %s%s, %s.\n", daemons->page != NULL ? "a master and " : "",
           OUT_COUNT(daemons->server_count, "chunkserver"),
           plan->installs ? "under systemd" : "until Ctrl-C");
    printf("masters: %s\n", OUT_SAFE(banner->masters));
    if (daemons->page != NULL) {
        printf("status page: http://%s/\n", daemons->page);
    }
    if (plan_get(plan, SETTING_MOUNT) != NULL) {
        printf("mounted on %s\n", plan_get(plan, SETTING_MOUNT));
    }
    if (plan_get(plan, SETTING_S3) != NULL) {
        printf("S3 gateway: %s (get a key with: gfsctl s3 key add NAME)\n",
               plan_get(plan, SETTING_S3));
    }
    if (daemons->page != NULL && !banner->is_default_credential) {
        print_export(plan->credentials[PLAN_ADMIN]);
    }
    if (daemons->page == NULL) {
        puts("To use gfsctl on this machine, run gfsctl login with a user's token.");
    }
    if (plan->is_new && banner->token[0] != '\0' && daemons->server_count < 2) {
        puts("Files can be written once the cluster has two chunkservers.");
    }
    if (masters_count(banner->masters) == 2) {
        puts("Both masters must stay up until a third one has joined.");
    }
    if (banner->token[0] != '\0') {
        printf("On each further machine, with one DIR for each disk (the token is secret, and "
               "lasts a day):\n  gfsctl join %s%s DIR...\n",
               plan->installs ? "--install " : "", banner->token);
    }
}

void banner_print(const struct banner *banner)
{
    if (banner->daemons->plan->ctl->json) {
        print_json(banner);
    } else {
        print_text(banner);
    }
    fflush(stdout);
}
