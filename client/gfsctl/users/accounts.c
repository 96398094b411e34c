#include "accounts.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster_names.h"
#include "roster.h"

bool accounts_find_local(const char *name, struct auth_ids *ret_ids)
{
    const struct passwd *entry = getpwnam(name);
    gid_t gids[AUTH_GIDS_MAX];
    int count = AUTH_GIDS_MAX;
    if (!entry)
        return false;
    (void)getgrouplist(name, entry->pw_gid, gids, &count); /* the first ones, if there are more */
    *ret_ids = (struct auth_ids){.has_uid = true, .uid = entry->pw_uid};
    for (int i = 0; i < count && i < (int)AUTH_GIDS_MAX; i++)
        ret_ids->gids[ret_ids->gid_count++] = gids[i];
    return true;
}

const Gfs__Account *accounts_pick(const Gfs__Accounts *all, const char *name)
{
    for (size_t i = 0; i < all->n_accounts; i++) {
        if (strcmp(all->accounts[i]->id + 1, name) == 0) {
            return all->accounts[i];
        }
    }
    return NULL;
}

/* ---- with the roster ----------------------------------------------------------------------- */

struct accounts_known {
    bool is_read;
    bool is_from_cluster;
    char path[AUTH_PATH_BYTES];    /* "": there is no roster */
    char wrong[AUTH_DETAIL_BYTES]; /* "": no error */
    struct roster roster;
};

static void find_roster(char ret_path[AUTH_PATH_BYTES])
{
    const char *given = getenv("GFS_NAMES"), *home = getenv("HOME");
    if (given) {
        snprintf(ret_path, AUTH_PATH_BYTES, "%s", given);
        return;
    }
    snprintf(ret_path, AUTH_PATH_BYTES, "%s/.gfs/names", home ? home : "");
    if (home && access(ret_path, F_OK) == 0)
        return;
    snprintf(ret_path, AUTH_PATH_BYTES, "/etc/gfs/names");
    if (access(ret_path, F_OK) != 0)
        ret_path[0] = '\0';
}

static const struct ctl *cluster_ctl;

void accounts_use_cluster(const struct ctl *ctl)
{
    cluster_ctl = ctl;
}

/* Operands are checked before the command connects. */
static void read_from_cluster(struct accounts_known *known)
{
    struct gfs *own = NULL;
    uint64_t version;
    enum gfs_err err = cluster_ctl->fs ? GFS_OK : connect_quietly(cluster_ctl, &own);
    if (err == GFS_OK) {
        err = cluster_names_read(own ? own : cluster_ctl->fs, &known->roster, &version);
    }
    if (err != GFS_OK) {
        snprintf(known->wrong, sizeof known->wrong, "%s", gfs_last_error());
    }
    gfs_disconnect(own);
}

static const struct accounts_known *get_known(void)
{
    static struct accounts_known known;
    if (!known.is_read) {
        const char *given = getenv("GFS_NAMES");
        known.is_read = true;
        known.is_from_cluster =
            cluster_ctl && !(given && given[0]) && connect_is_enrolled(cluster_ctl);
        if (known.is_from_cluster) {
            read_from_cluster(&known);
            return &known;
        }
        find_roster(known.path);
        if (known.path[0])
            (void)roster_read(known.path, true, &known.roster, known.wrong);
    }
    return &known;
}

static enum ctl_exit fail_unknown(const struct ctl *ctl, const char *kind, const char *name)
{
    const char *path = get_known()->path;
    if (get_known()->is_from_cluster) {
        return ctl_usage(ctl, "neither the cluster nor this machine has a %s '%s'", kind, name);
    }
    if (path[0])
        return ctl_usage(ctl,
                         "neither %s nor this machine has a %s '%s'; give a numeric id, or update "
                         "that copy of the CA's names file",
                         path, kind, name);
    return ctl_usage(
        ctl, "unknown %s '%s'; give a numeric id, or copy the CA's names file to ~/.gfs/names",
        kind, name);
}

/* The roster lacks a user whose key was made through a gateway, or by an earlier release. */
static bool find_by_key(const char *name, struct auth_ids *ret_ids)
{
    struct gfs *own = NULL;
    struct roster keys = {0};
    bool is_read = get_known()->is_from_cluster &&
                   (cluster_ctl->fs || connect_quietly(cluster_ctl, &own) == GFS_OK) &&
                   cluster_names_of_keys(own ? own : cluster_ctl->fs, &keys) == GFS_OK;
    const struct roster_entry *key = is_read ? roster_by_name(&keys, ROSTER_USER, name) : NULL;
    bool is_found = key && !cluster_names_conflict(&keys, name, key->ids.uid) &&
                    !cluster_names_conflict(&get_known()->roster, name, key->ids.uid);
    if (is_found) {
        *ret_ids = key->ids;
    }
    roster_release(&keys);
    gfs_disconnect(own);
    return is_found;
}

bool accounts_has_user(const char *name)
{
    return roster_by_name(&get_known()->roster, ROSTER_USER, name) || getpwnam(name);
}

bool accounts_has_unnamed_group(const char *name)
{
    const struct roster *roster = &get_known()->roster;
    const struct roster_entry *user = roster_by_name(roster, ROSTER_USER, name);
    return user != NULL && auth_has_gid(&user->ids, user->ids.uid) &&
           roster_by_name(roster, ROSTER_GROUP, name) == NULL && getgrnam(name) == NULL;
}

/* Only an administrator can find out, once the command has connected. */
static bool is_person(const struct ctl *ctl, const char *name)
{
    Gfs__Accounts *users = NULL;
    if (ctl->fs == NULL || account_list(ctl->fs, ACCOUNT_USER, &users) != GFS_OK) {
        return false;
    }
    const Gfs__Account *user = accounts_pick(users, name);
    bool signs_in = user != NULL && user->claims != NULL;
    gfs__accounts__free_unpacked(users, NULL);
    return signs_in;
}

/* With a roster that cannot be read, an account of this machine might be taken for another user. */
enum ctl_exit accounts_find_user(const struct ctl *ctl, const char *name, struct auth_ids *ret_ids)
{
    const struct accounts_known *known = get_known();
    if (known->wrong[0])
        return ctl_usage(ctl, "names of users: %s", known->wrong);
    const struct roster_entry *entry = roster_by_name(&known->roster, ROSTER_USER, name);
    const struct passwd *local = entry ? getpwnam(name) : NULL;
    uint32_t local_uid = local ? local->pw_uid : AUTH_ID_NOBODY;
    /* People may choose their names at the provider. */
    if (entry && local_uid < ACCOUNTS_SYSTEM_IDS && local_uid != entry->ids.uid &&
        is_person(ctl, name)) {
        return ctl_usage(ctl,
                         "'%s' is both a system account (uid %u) and a person who signs in (uid "
                         "%u); give the uid",
                         name, local_uid, entry->ids.uid);
    }
    if (entry)
        *ret_ids = entry->ids;
    return entry || accounts_find_local(name, ret_ids) || find_by_key(name, ret_ids)
               ? CTL_OK
               : fail_unknown(ctl, "user", name);
}

enum ctl_exit accounts_find_group(const struct ctl *ctl, const char *name, uint32_t *ret_gid)
{
    const struct accounts_known *known = get_known();
    if (known->wrong[0])
        return ctl_usage(ctl, "names of groups: %s", known->wrong);
    const struct roster_entry *entry = roster_by_name(&known->roster, ROSTER_GROUP, name);
    const struct group *local = entry ? NULL : getgrnam(name);
    if (!entry && !local)
        return fail_unknown(ctl, "group", name);
    *ret_gid = entry ? entry->ids.uid : local->gr_gid;
    return CTL_OK;
}

/* A listing is still useful without the roster, so its error is only a warning. */
static const struct roster_entry *find_id(enum roster_kind kind, uint32_t id)
{
    static bool has_warned;
    const struct accounts_known *known = get_known();
    if (known->wrong[0] && !has_warned) {
        has_warned = true;
        fprintf(stderr, "gfsctl: warning: ignoring the names file: %s\n", OUT_SAFE(known->wrong));
    }
    return roster_by_id(&known->roster, kind, id);
}

/* NULL: the cluster has given the name to another id. */
static const char *unless_hidden(enum roster_kind kind, const char *local_name)
{
    const struct roster_entry *entry = roster_by_name(&get_known()->roster, kind, local_name);
    return entry == NULL ? local_name : NULL;
}

const char *accounts_user_name(uint32_t uid)
{
    const struct roster_entry *entry = find_id(ROSTER_USER, uid);
    const struct passwd *local = entry ? NULL : getpwuid(uid);
    return entry ? entry->name : local ? unless_hidden(ROSTER_USER, local->pw_name) : NULL;
}

const char *accounts_group_name(uint32_t gid)
{
    const struct roster_entry *entry = find_id(ROSTER_GROUP, gid);
    const struct group *local = entry ? NULL : getgrgid(gid);
    return entry ? entry->name : local ? unless_hidden(ROSTER_GROUP, local->gr_name) : NULL;
}

enum ctl_exit accounts_take_options(const struct ctl *ctl, struct auth_ids *inout_ids)
{
    const char *uid = ctl->values[CTL_OPTION_UID], *gids = ctl->values[CTL_OPTION_GIDS];
    if (uid != NULL && !auth_uid_parse(uid, inout_ids)) {
        return ctl_usage(ctl, "--uid: invalid user id '%s'; write it as 1000", uid);
    }
    if (gids != NULL && !auth_gids_parse(gids, inout_ids)) {
        return ctl_usage(ctl, "--gids: invalid list '%s'; give up to %u group ids, as in 1000,50",
                         gids, AUTH_GIDS_MAX);
    }
    return CTL_OK;
}
