/* security: the authority of a cluster and the credentials it gives out. Local files only. */
#include "security.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/gfsctl/core/core.h"
#include "common/auth/auth.h"
#include "enrol.h"
#include "roster.h"

#define DAY_S         86400
#define VALID_S       (365 * DAY_S)
#define SOON_S        (30 * DAY_S)
#define CLUSTER_NAMED "gfs"

struct security_verb {
    const char *words[2]; /* of several, one after the other */
    const char *needs;    /* what follows */
    int args_min, args_max;
    enum ctl_exit (*run)(struct ctl *ctl, const char **args, int count);
};

static int64_t now_s(void)
{
    return (int64_t)time(NULL);
}

static enum ctl_exit issue(const struct ctl *ctl, const char *dir,
                           const struct auth_subject *subject)
{
    char path[AUTH_PATH_BYTES], detail[AUTH_DETAIL_BYTES];
    int64_t for_s = ctl->for_ms ? (int64_t)(ctl->for_ms / 1000) : VALID_S;
    if (auth_issue(dir, subject, now_s() - AUTH_BACKDATE_S, now_s() + for_s, path, detail) !=
        GFS_OK)
        return ctl_fail(ctl, "%s", detail);
    puts(path);
    return CTL_OK;
}

static enum ctl_exit check_names(const struct ctl *ctl, const char **names, int count)
{
    for (int i = 0; i < count; i++)
        if (strlen(names[i]) >= AUTH_NAME_BYTES)
            return ctl_usage(ctl, "'%s': a name has %d bytes at most", names[i],
                             AUTH_NAME_BYTES - 1);
    return CTL_OK;
}

#define DELEGATION_OPTIONS \
    CTL_WITH(CALLER_UIDS), CTL_WITH(CALLER_GIDS), CTL_WITH(DIRECTORY), CTL_WITH(KEEP_ROOT)

static enum ctl_exit take_ranges(const struct ctl *ctl, const char *option, const char *text,
                                 struct auth_ranges *ret_ranges)
{
    return auth_ranges_add(text, ret_ranges)
               ? CTL_OK
               : ctl_usage(ctl, "%s: invalid ids '%s'; write up to %u ranges as in 100,1000-59999",
                           option, text, AUTH_RANGES_MAX);
}

enum ctl_exit security_take_delegation(const struct ctl *ctl, struct auth_subject *subject)
{
    const char *directory = ctl->values[CTL_OPTION_DIRECTORY];
    struct auth_delegation *delegation = &subject->delegation;
    if (!CTL_HAS_ANY(ctl, DELEGATION_OPTIONS)) {
        return CTL_OK;
    }
    if (subject->role != AUTH_ROLE_GATEWAY || !ctl->values[CTL_OPTION_CALLER_UIDS] || !directory) {
        return ctl_usage(ctl, "acting for other users needs --role gateway, --caller-uids and "
                              "--directory");
    }
    if (!auth_directory_is_valid(directory)) {
        return ctl_usage(ctl,
                         "--directory: invalid path '%s'; write it as /home/films, in at most %u "
                         "bytes of UTF-8",
                         OUT_SAFE(directory), AUTH_DIRECTORY_BYTES - 1);
    }
    snprintf(delegation->directory, sizeof delegation->directory, "%s", directory);
    delegation->keeps_root = ctl_has(ctl, CTL_OPTION_KEEP_ROOT);
    enum ctl_exit result =
        take_ranges(ctl, "--caller-uids", ctl->values[CTL_OPTION_CALLER_UIDS], &delegation->uids);
    const char *gids =
        ctl_value_or(ctl, CTL_OPTION_CALLER_GIDS, ctl->values[CTL_OPTION_CALLER_UIDS]);
    return result == CTL_OK ? take_ranges(ctl, "--caller-gids", gids, &delegation->gids) : result;
}

enum ctl_exit security_take_user(const struct ctl *ctl, const char *name,
                                 struct auth_subject *subject)
{
    const char *groups = ctl->values[CTL_OPTION_GROUPS];
    enum ctl_exit result = check_names(ctl, &name, 1);
    if (result != CTL_OK)
        return result;
    if (groups && strlen(groups) >= sizeof subject->groups)
        return ctl_usage(ctl, "--groups: at most %zu bytes", sizeof subject->groups - 1);
    snprintf(subject->name, sizeof subject->name, "%s", name);
    snprintf(subject->groups, sizeof subject->groups, "%s", groups ? groups : "");
    return CTL_OK;
}

/* object NULL: as a line of text. */
static void print_delegation(const struct auth_delegation *delegation, cJSON *object)
{
    char uids[AUTH_RANGES_TEXT_BYTES], gids[AUTH_RANGES_TEXT_BYTES];
    auth_ranges_text(&delegation->uids, uids);
    auth_ranges_text(&delegation->gids, gids);
    if (!object) {
        printf("  acts for uids %s and gids %s%s in %s\n", uids, gids,
               delegation->keeps_root ? ", and for root," : "", OUT_SAFE(delegation->directory));
        return;
    }
    out_add_text(object, "caller_uids", uids);
    out_add_text(object, "caller_gids", gids);
    out_add_text(object, "directory", delegation->directory);
    out_add(object, "root_squash", cJSON_CreateBool(!delegation->keeps_root));
}

/* ---- verbs --------------------------------------------------------------------------------- */

static enum ctl_exit run_init(struct ctl *ctl, const char **args, int count)
{
    char detail[AUTH_DETAIL_BYTES];
    if (auth_authority_make(args[0], count > 1 ? args[1] : CLUSTER_NAMED, detail) != GFS_OK)
        return ctl_fail(ctl, "%s", detail);
    printf("%s/authority.pem\n", args[0]);
    return CTL_OK;
}

static enum ctl_exit run_issue(struct ctl *ctl, const char **args, int count)
{
    const char *role = ctl->values[CTL_OPTION_ROLE];
    struct auth_subject subject = {0};
    if (!role)
        return ctl_usage(ctl, "issue: --role master, chunkserver or gateway is missing");
    if (!auth_role_parse(role, &subject.role) || subject.role == AUTH_ROLE_USER)
        return ctl_usage(ctl, "--role: '%s' is not master, chunkserver or gateway", role);
    enum ctl_exit result = check_names(ctl, args + 1, count - 1);
    if (result == CTL_OK) {
        result = security_take_delegation(ctl, &subject);
    }
    for (int i = 1; i < count && result == CTL_OK; i++) {
        snprintf(subject.name, sizeof subject.name, "%s", args[i]);
        result = issue(ctl, args[0], &subject);
    }
    return result;
}

static enum ctl_exit run_user_add(struct ctl *ctl, const char **args, int count)
{
    struct auth_subject subject = {.role = AUTH_ROLE_USER};
    enum ctl_exit result = security_take_user(ctl, args[1], &subject);
    return result == CTL_OK ? enrol_user(ctl, args[0], &subject, issue) : result;
}

static const char *state_of(const struct auth_issued *issued)
{
    return issued->revoked_s                     ? "revoked"
           : issued->until_s <= now_s()          ? "expired"
           : issued->until_s <= now_s() + SOON_S ? "ends soon"
                                                 : "ok";
}

static void print_issued(const struct ctl *ctl, const struct auth_issued *issued,
                         struct out_list *list)
{
    const struct auth_subject *subject = &issued->subject;
    char uid[16] = "-", gids[ROSTER_GIDS_TEXT_BYTES];
    if (!ctl->json) {
        if (subject->ids.has_uid)
            snprintf(uid, sizeof uid, "%u", subject->ids.uid);
        roster_gids_text(&subject->ids, gids);
        printf("%-24s %-12s %-20s %-7s %-20s %s  %s\n", OUT_SAFE(subject->name),
               auth_role_name(subject->role), subject->groups[0] ? OUT_SAFE(subject->groups) : "-",
               uid, gids, OUT_TIME(issued->until_s * 1000), state_of(issued));
        if (auth_delegates(subject)) {
            print_delegation(&subject->delegation, NULL);
        }
        return;
    }
    cJSON *object = out_object();
    out_add_text(object, "name", subject->name);
    out_add_text(object, "role", auth_role_name(subject->role));
    out_add_text(object, "groups", subject->groups);
    if (subject->ids.has_uid) {
        out_add_u64(object, "uid", subject->ids.uid);
        out_add_gids(object, subject->ids.gids, subject->ids.gid_count);
    }
    if (auth_delegates(subject)) {
        print_delegation(&subject->delegation, object);
    }
    out_add_text(object, "cluster", subject->cluster);
    out_add_text(object, "serial", issued->serial);
    out_add_seconds(object, "until", issued->until_s * 1000);
    out_add_text(object, "state", state_of(issued));
    out_list_add(list, object);
}

static enum ctl_exit run_list(struct ctl *ctl, const char **args, int count)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_issued *issued;
    struct out_list list = {0};
    size_t issued_count;
    if (auth_list(args[0], &issued, &issued_count, detail) != GFS_OK)
        return ctl_fail(ctl, "%s", detail);
    if (!ctl->json)
        printf("%-24s %-12s %-20s %-7s %-20s %-19s  %s\n", "NAME", "ROLE", "GROUPS", "UID", "GIDS",
               "UNTIL", "STATE");
    for (size_t i = 0; i < issued_count; i++)
        print_issued(ctl, &issued[i], &list);
    if (ctl->json)
        out_list_end(&list);
    free(issued);
    return CTL_OK;
}

static enum ctl_exit run_revoke(struct ctl *ctl, const char **args, int count)
{
    char detail[AUTH_DETAIL_BYTES];
    size_t revoked;
    if (auth_revoke(args[0], args[1], &revoked, detail) != GFS_OK)
        return ctl_fail(ctl, "%s", detail);
    fprintf(stderr,
            "gfsctl: revoked: %zu; copy the credentials of masters and chunkservers in %s to them "
            "again\n",
            revoked, args[0]);
    return CTL_OK;
}

static bool is_same(const struct auth_subject *a, const struct auth_subject *b)
{
    return a->role == b->role && strcmp(a->name, b->name) == 0;
}

/* Renew each name once, from its latest credential. */
static bool is_to_renew(const struct auth_issued *list, size_t count, size_t i, const char *name)
{
    if (list[i].revoked_s || (name && strcmp(name, list[i].subject.name) != 0))
        return false;
    for (size_t later = i + 1; later < count; later++)
        if (is_same(&list[later].subject, &list[i].subject))
            return false;
    return true;
}

static enum ctl_exit run_renew(struct ctl *ctl, const char **args, int count)
{
    const char *name = count > 1 ? args[1] : NULL;
    char detail[AUTH_DETAIL_BYTES];
    enum ctl_exit result = CTL_OK;
    struct auth_issued *list;
    size_t list_count, renewed = 0;
    if (auth_list(args[0], &list, &list_count, detail) != GFS_OK)
        return ctl_fail(ctl, "%s", detail);
    for (size_t i = 0; i < list_count && result == CTL_OK; i++) {
        if (!is_to_renew(list, list_count, i, name))
            continue;
        result = issue(ctl, args[0], &list[i].subject);
        renewed++;
    }
    free(list);
    if (result == CTL_OK && renewed == 0)
        return ctl_fail(ctl, "%s: nothing to renew", name ? name : args[0]);
    return result;
}

/* ---- the command line ---------------------------------------------------------------------- */

static const struct security_verb verbs[] = {
    {{"init"}, "DIR [CLUSTER]", 1, 2, run_init},
    {{"issue"}, "DIR --role ROLE HOST...", 2, 64, run_issue},
    {{"user", "add"}, "DIR NAME [--groups A,B] [--uid N] [--gids N,N]", 2, 2, run_user_add},
    {{"list"}, "DIR", 1, 1, run_list},
    {{"revoke"}, "DIR NAME", 2, 2, run_revoke},
    {{"renew"}, "DIR [NAME]", 1, 2, run_renew},
};

static enum ctl_exit security_run(struct ctl *ctl)
{
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) {
        const struct security_verb *verb = &verbs[i];
        int words = verb->words[1] ? 2 : 1, count = ctl->arg_count - words;
        if (strcmp(verb->words[0], ctl->args[0]) != 0)
            continue;
        if (count < verb->args_min || count > verb->args_max ||
            (words == 2 && strcmp(verb->words[1], ctl->args[1]) != 0))
            return ctl_usage(ctl, "usage: gfsctl security %s%s%s %s", verb->words[0],
                             words == 2 ? " " : "", words == 2 ? verb->words[1] : "", verb->needs);
        if (verb->run != run_issue && CTL_HAS_ANY(ctl, DELEGATION_OPTIONS)) {
            return ctl_usage(ctl,
                             "only issue --role gateway makes credentials that act for others");
        }
        return verb->run(ctl, ctl->args + words, count);
    }
    return ctl_usage(ctl, "unknown action '%s'; use init, issue, user, list, revoke or renew",
                     ctl->args[0]);
}

COMMAND("security", "init|issue|user|list|revoke|renew DIR [NAME...]",
        "create and manage credentials",
        "DIR holds the cluster's certificate authority (CA). Anyone who can read it can "
        "impersonate any user or server, so keep it off the cluster's machines.\n\n"
        "init DIR [CLUSTER] creates the CA. issue DIR --role ROLE HOST... writes "
        "DIR/ROLE-HOST.cred, and user add DIR NAME writes DIR/NAME.cred; both print the path. A "
        "credential is valid for a year, or as long as --for says.\n\n"
        "--uid and --gids set a user's numeric ids. They default to those of the account NAME on "
        "this machine, or else to unused numbers. Each of --groups adds that group's id. DIR/names "
        "lists all names and ids, and is not secret.\n\n"
        "With --caller-uids and --directory, issue --role gateway writes a credential for a mount "
        "or gateway that acts for other users inside that directory.\n\n"
        "renew reissues all credentials, or those of NAME. revoke DIR NAME revokes the credentials "
        "of NAME. It records that in the credentials of the masters and chunkservers, which you "
        "must then copy to them again. If the masters hold the CA, as after gfsctl init, use "
        "gfsctl token and gfsctl ca instead. See gfsctl help security.",
        "gfsctl security init authority films\n"
        "gfsctl security issue authority --role chunkserver node1 node2 node3\n"
        "gfsctl security user add authority ann --groups admin\n"
        "gfsctl security list authority\n"
        "gfsctl security revoke authority ann",
        (CTL_WITH(ROLE), CTL_WITH(GROUPS), CTL_WITH(UID), CTL_WITH(GIDS), CTL_WITH(CALLER_UIDS),
         CTL_WITH(CALLER_GIDS), CTL_WITH(DIRECTORY), CTL_WITH(KEEP_ROOT), CTL_WITH(FOR),
         CTL_WITH(LOCAL)),
        2, -1, ctl_no_check, security_run, USERS, 10);
