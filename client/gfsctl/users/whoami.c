/* whoami: whom the cluster takes us for, and what somebody may do with a path. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "accounts.h"
#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "users.h"

static void print_json(const struct gfs_identity *identity, int64_t end_ms)
{
    cJSON *object = out_object();
    out_add_text(object, "name", identity->name);
    cJSON_AddBoolToObject(object, "proven", identity->is_proven);
    cJSON_AddBoolToObject(object, "admin", identity->may_all);
    cJSON_AddBoolToObject(object, "squashed", identity->is_squashed);
    out_add_text(object, "groups", identity->groups);
    out_add_u64(object, "uid", identity->uid);
    out_add_gids(object, identity->gids, identity->gid_count);
    if (end_ms != 0) {
        out_add_seconds(object, "expires", end_ms);
    }
    out_json(object);
}

static enum ctl_exit whoami_run(struct ctl *ctl)
{
    struct gfs_identity identity;
    enum gfs_err err = gfs_whoami(ctl->fs, &identity);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    int64_t end_ms = ca_is_sign_in(ctl->fs) ? gfs_credential_end_ms(ctl->fs) : 0;
    if (ctl->json) {
        print_json(&identity, end_ms);
        return CTL_OK;
    }
    if (!identity.is_proven) {
        printf("%s (this cluster requires no credentials, so permissions are not enforced)\n",
               OUT_SAFE(identity.name));
        return CTL_OK;
    }
    printf("%s uid=%u gids=", OUT_SAFE(identity.name), identity.uid);
    for (uint32_t i = 0; i < identity.gid_count; i++)
        printf("%s%u", i ? "," : "", identity.gids[i]);
    if (end_ms != 0) {
        printf(" expires=\"%s\"", OUT_TIME(end_ms));
    }
    printf(" groups=%s%s\n", OUT_SAFE(identity.groups),
           identity.may_all ? " (may do everything)"
           : identity.is_squashed
               ? " (--root-squash maps this administrator to nobody on this network)"
               : "");
    connect_warn_of_end(ctl);
    return CTL_OK;
}

COMMAND("whoami", "", "show the user and groups that the cluster sees",
        "The name and groups come from your credential. The numeric ids determine which files you "
        "own. After gfsctl login --oidc, it shows when the sign-in expires. See gfsctl help "
        "security.",
        "gfsctl whoami", (0), 0, 0, ctl_no_check, whoami_run, USERS, 6);

/* ---- access -------------------------------------------------------------------------------- */

/* Gives the user the groups of all valid credentials and keys. True: one is an administrator's. */
static bool add_listed(const struct ctl *ctl, const char *name, struct auth_ids *inout_ids)
{
    Gfs__Accounts *users = NULL;
    bool is_admin = false;
    if (account_list(ctl->fs, ACCOUNT_USER, &users) != GFS_OK) {
        return false; /* only administrators may list them, and only with a CA */
    }
    for (size_t i = 0; i < users->n_accounts; i++) {
        const Gfs__Account *user = users->accounts[i];
        if (strcmp(user->id + 1, name) == 0 && user->number == inout_ids->uid &&
            user->n_gids <= AUTH_GIDS_MAX) {
            for (inout_ids->gid_count = 0; inout_ids->gid_count < user->n_gids;
                 inout_ids->gid_count++) {
                inout_ids->gids[inout_ids->gid_count] = user->gids[inout_ids->gid_count];
            }
            is_admin = user->is_admin;
        }
    }
    gfs__accounts__free_unpacked(users, NULL);
    return is_admin;
}

/* A name, or UID[:GID,GID]. */
static enum ctl_exit find_user(const struct ctl *ctl, const char *text,
                               struct gfs_identity *ret_who)
{
    struct auth_ids ids = {0};
    char *copy = ctl_escape(text, false), *gids = strchr(copy, ':');
    enum ctl_exit result = CTL_OK;
    if (gids)
        *gids++ = '\0';
    if (!auth_uid_parse(copy, &ids))
        result = accounts_find_user(ctl, text, &ids);
    else if (gids && !auth_gids_parse(gids, &ids))
        result = ctl_usage(ctl, "invalid user '%s'; give a name or UID:GID,GID", text);
    free(copy);
    if (result != CTL_OK)
        return result;
    bool is_admin = add_listed(ctl, text, &ids);
    *ret_who =
        (struct gfs_identity){.uid = ids.uid, .gid_count = ids.gid_count, .may_all = is_admin};
    memcpy(ret_who->gids, ids.gids, ids.gid_count * sizeof ids.gids[0]);
    return CTL_OK;
}

static void print_right(const struct ctl *ctl, const struct gfs_right *right, struct out_list *list)
{
    if (!ctl->json) {
        printf("%-7s %s%s\n", right->name, right->is_allowed ? "yes" : "no, ",
               OUT_SAFE(right->why));
        return;
    }
    cJSON *object = out_object();
    out_add_text(object, "right", right->name);
    cJSON_AddBoolToObject(object, "allowed", right->is_allowed);
    out_add_text(object, "why", right->why);
    out_list_add(list, object);
}

static enum ctl_exit whoami_access(struct ctl *ctl)
{
    const char *user = ctl->arg_count > 1 ? ctl->args[1] : NULL;
    struct gfs_identity who = {0};
    struct gfs_right *rights;
    struct out_list list = {0};
    size_t count;
    enum ctl_exit result = user ? find_user(ctl, user, &who) : CTL_OK;
    if (result != CTL_OK)
        return result;
    /* Only an administrator learns that another is one, and both may do the same. */
    enum gfs_err err =
        gfs_access(ctl->fs, ctl->args[0], user && !who.may_all ? &who : NULL, &rights, &count);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    for (size_t i = 0; i < count; i++)
        print_right(ctl, &rights[i], &list);
    if (ctl->json)
        out_list_end(&list);
    gfs_free(rights);
    return CTL_OK;
}

COMMAND("access", "PATH [USER]", "explain a user's permissions on a path",
        "USER is a name as for chown, or UID:GID,GID; the default is you. Only the group admin may "
        "ask about other users.",
        "gfsctl access /films/a.mkv\n"
        "gfsctl access /films bob",
        (0), 1, 2, ctl_no_check, whoami_access, USERS, 5, .paths = CTL_PATHS_FIRST);
