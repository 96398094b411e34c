#include "replication.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/archive/archive_calls.h"
#include "common/health/health.h"
#include "roles.h"
#include "service.h"
#include "upkeep.h"

static const char replication_help[] =
    "A standby is a read-only copy of a directory, or of /, in a second cluster. It follows its "
    "primary within seconds. Without an action, this command lists them with their lag.\n\ntoken "
    "makes PATH a standby, and prints a token; --force accepts a PATH that has files. start pairs "
    "PATH with that standby; TOKEN - is read from standard input, and --force skips its checks of "
    "access. promote makes a standby writable, as of its last complete round; --force does so "
    "while the primary runs. demote makes a primary the standby, and keeps its present files in a "
    "snapshot; --force lets an earlier primary replace its changes. stop ends the pairing on this "
    "side; --force leaves an unfinished round as it is. verify, on the standby, compares it with "
    "its primary by digest, and lists the files, S3 keys, users and webhooks that a promotion "
    "would lack. redirect gives this side the other's new MASTERS. "
    "serve does the copying; gfsctl init and join run it beside every master. See "
    "docs/reference/replication.md.";

/* ---- listing ---- */

static const struct condition {
    const char *name, *text;
} WAITING = {"waiting", "waiting for gfsctl replication start"},
  TWO_PRIMARIES = {"two_primaries",
                   "both sides are primaries; run gfsctl replication demote on one"},
  UNSERVED = {"unserved", "waiting for gfsctl replication serve"}, FAILING = {"failing", NULL},
  COMPARING = {"comparing", "its snapshots were dropped, so all files will be compared"},
  FIRST_COPY = {"first_copy", "the first copy is not complete"}, FOLLOWING = {"ok", ""};

static const struct condition *condition_of(const Gfs__PairInfo *pair)
{
    const Gfs__PairState *state = pair->state;
    if (!pair->is_joined || state->has_two_primaries) {
        return pair->is_joined ? &TWO_PRIMARIES : &WAITING;
    }
    if (!pair->is_served && !state->is_primary) {
        return &UNSERVED;
    }
    if (state->has_dropped_snapshots || pair->error[0] != '\0') {
        return state->has_dropped_snapshots ? &COMPARING : &FAILING;
    }
    return state->common == 0 ? &FIRST_COPY : &FOLLOWING;
}

static uint64_t locked_names(const Gfs__PairState *state)
{
    return state->locked_names - MIN(state->failed_names, state->locked_names);
}

void replication_print(const Gfs__PairInfo *pair)
{
    const char *text = condition_of(pair)->text != NULL ? condition_of(pair)->text : pair->error;
    printf("%s%s%s", OUT_SAFE(pair->path), *pair->path ? ": " : "",
           pair->state->is_primary ? "primary" : "standby");
    if (pair->is_joined) {
        printf("%s%s, lag %s", *pair->peer ? " of " : "", OUT_SAFE(pair->peer),
               HEALTH_SPAN((int64_t)pair->lag_s));
    }
    if (locked_names(pair->state) > 0) {
        printf(", %s kept by a retention", OUT_COUNT(locked_names(pair->state), "name"));
    }
    printf("%s%s\n", *text ? "; " : "", OUT_SAFE(text));
}

cJSON *replication_json(Gfs__PairInfo *const *pairs, size_t count)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < count; i++) {
        const Gfs__PairInfo *pair = pairs[i];
        cJSON *object = out_append_object(array);
        out_add_text(object, "path", pair->path);
        out_add_text(object, "role", pair->state->is_primary ? "primary" : "standby");
        out_add_text(object, "peer", pair->peer);
        out_add_text(object, "state", condition_of(pair)->name);
        out_add_text(object, "error", pair->error);
        out_add_u64(object, "lag_s", pair->lag_s);
        out_add_seconds(object, "synced", pair->state->synced_ms);
        out_add(object, "copying",
                cJSON_CreateBool(pair->state->applying != 0 || pair->state->next != 0));
        out_add_u64(object, "locked_names", locked_names(pair->state));
        out_add_u64(object, "missing_names", pair->state->missing_names);
    }
    return array;
}

static enum ctl_exit print_list(const struct ctl *ctl, const Gfs__ReplicationListReply *list)
{
    if (ctl->json) {
        out_json(replication_json(list->pairs, list->n_pairs));
    } else if (list->n_pairs == 0) {
        puts("nothing is replicated");
    }
    for (size_t i = 0; !ctl->json && i < list->n_pairs; i++) {
        replication_print(list->pairs[i]);
    }
    return CTL_OK;
}

/* ---- the command line ---- */

static const struct action {
    const char *name;
    const char *operands;
    int count;
    roles_fn *run;
} ACTIONS[] = {
    {"list", "no operand", 0, NULL},
    {"status", "no operand", 0, NULL},
    {"serve", "no operand", 0, NULL},
    {"token", "[--force] PATH", 1, roles_token},
    {"start", "[--force] [--unencrypted] PATH TOKEN", 2, roles_start},
    {"promote", "[--force] PATH", 1, roles_promote},
    {"demote", "[--force] [--unencrypted] PATH", 1, roles_demote},
    {"stop", "[--force] PATH", 1, roles_stop},
    {"verify", "PATH", 1, upkeep_verify},
    {"redirect", "PATH MASTERS", 2, upkeep_redirect},
};

static const struct action *find_action(const struct ctl *ctl)
{
    for (size_t i = 0; i < sizeof ACTIONS / sizeof *ACTIONS; i++) {
        if (ctl->arg_count == 0 || strcmp(ACTIONS[i].name, ctl->args[0]) == 0) {
            return &ACTIONS[i];
        }
    }
    return NULL;
}

static enum ctl_exit replication_check(struct ctl *ctl)
{
    const struct action *action = find_action(ctl);
    if (action == NULL) {
        return ctl_usage(ctl,
                         "unknown action '%s'; use token, start, promote, demote, stop, verify, "
                         "redirect or serve",
                         ctl->args[0]);
    }
    if ((ctl->arg_count > 0 && ctl->arg_count - 1 != action->count) ||
        (ctl_has(ctl, CTL_OPTION_MACHINE_ANYWAY) && !strstr(action->operands, "--force")) ||
        (ctl_has(ctl, CTL_OPTION_UNENCRYPTED) && !strstr(action->operands, "--unencrypted"))) {
        return ctl_usage(ctl, "%s takes %s", action->name, action->operands);
    }
    return CTL_OK;
}

static enum ctl_exit run_action(const struct ctl *ctl, roles_fn *run,
                                const Gfs__ReplicationListReply *list)
{
    const Gfs__PairInfo *pair = NULL;
    char *dir = ctl_strip(ctl->args[1]);
    paths_squeeze(dir);
    for (size_t i = 0; i < list->n_pairs; i++) {
        pair = strcmp(list->pairs[i]->path, dir) == 0 ? list->pairs[i] : pair;
    }
    enum ctl_exit result =
        pair != NULL || run == roles_token || run == roles_start
            ? run(ctl, dir, pair)
            : ctl_fail(ctl, "%s is not the top of a replicated directory; see gfsctl replication",
                       dir);
    free(dir);
    return result;
}

static enum ctl_exit replication_run(struct ctl *ctl)
{
    const struct action *action = find_action(ctl);
    const Gfs__ReplicationListRequest msg = GFS__REPLICATION_LIST_REQUEST__INIT;
    Gfs__ReplicationListReply *list = NULL;
    if (action == NULL) {
        return CTL_USAGE;
    }
    bool serves = strcmp(action->name, "serve") == 0;
    enum ctl_exit result = serves ? service_run(ctl) : connect_open(ctl);
    if (result == CTL_OK && !serves) {
        result = ctl_report(ctl, archive_call_pair(ctl->fs, GFS_MSG_REPLICATION_LIST, &msg.base,
                                                   NULL, &list));
    }
    if (list != NULL) {
        ctl->go_on = "repeat the command";
        result = action->run != NULL ? run_action(ctl, action->run, list) : print_list(ctl, list);
    }
    gfs__replication_list_reply__free_unpacked(list, NULL);
    return result;
}

COMMAND("replication", "[token|start|promote|demote|stop|verify|redirect PATH [ARG] | serve]",
        "keep a standby in a second cluster", replication_help, "gfsctl replication",
        (CTL_WITH(LOCAL), CTL_WITH(MACHINE_ANYWAY), CTL_WITH(UNENCRYPTED)), 0, 3, replication_check,
        replication_run, BACK_UP, 1, .paths = CTL_PATHS_SECOND);
