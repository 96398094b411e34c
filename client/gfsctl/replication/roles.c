#include "roles.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/snapshots/snapshots.h"
#include "client/gfsctl/users/users.h"
#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "gfs_object.h"
#include "worker.h"

#define TOKEN_VALID_S   86400U
#define PROBE_MS        5000U
#define NAME_TRIES      100U
#define CATCH_UP_ROUNDS 3U /* a demoted primary has two snapshots to offer at most */
#define OBJECTION_BYTES 256U
#define PEER_NAME       AUTH_GROUP_PEER "-%016" PRIx64

static bool is_forced(const struct ctl *ctl)
{
    return ctl_has(ctl, CTL_OPTION_MACHINE_ANYWAY);
}

static Gfs__ReplicationChangeRequest request(Gfs__PairAction action, uint64_t pair)
{
    Gfs__ReplicationChangeRequest msg = GFS__REPLICATION_CHANGE_REQUEST__INIT;
    msg.action = action;
    msg.pair = pair;
    return msg;
}

static enum gfs_err change(const struct ctl *ctl, const char *dir,
                           Gfs__ReplicationChangeRequest msg)
{
    return archive_call_change_pair(ctl->fs, dir, &msg);
}

/* A change that makes the directory a standby, and keeps its present files in a snapshot. */
static enum gfs_err change_keeping(const struct ctl *ctl, const char *dir,
                                   Gfs__ReplicationChangeRequest msg, const char *prefix)
{
    enum gfs_err err = GFS_ERR_EXISTS;
    for (unsigned i = 1; i <= NAME_TRIES && err == GFS_ERR_EXISTS; i++) {
        msg.keep = snapshots_dated_name(prefix, i);
        err = change(ctl, dir, msg);
        if (err == GFS_OK) {
            (void)ctl_fail(ctl, "note: the snapshot %s keeps the present files until you remove it",
                           msg.keep);
        }
        free(msg.keep);
    }
    return err;
}

/* The other cluster's credential gives nothing without the pair, so a failure to revoke is none. */
static enum ctl_exit unpair(const struct ctl *ctl, const char *dir, uint64_t pair)
{
    enum ctl_exit result =
        ctl_report(ctl, change(ctl, dir, request(GFS__PAIR_ACTION__PAIR_REMOVE, pair)));
    char *name = ctl_format(PEER_NAME, pair);
    enum gfs_err ignored =
        result == CTL_OK ? ca_call_revoke(ctl->fs, GFS_MSG_CA_REVOKE, name) : GFS_OK;
    (void)ignored;
    free(name);
    return result;
}

static enum ctl_exit say_role(const struct ctl *ctl, const char *dir, const char *role,
                              const char *text)
{
    if (!ctl->json) {
        printf("%s %s\n", OUT_SAFE(dir), OUT_SAFE(text));
        return CTL_OK;
    }
    cJSON *object = out_object();
    out_add_text(object, "path", dir);
    out_add_text(object, "role", role);
    out_json(object);
    return CTL_OK;
}

/* ---- pairing ---- */

static enum ctl_exit invite(const struct ctl *ctl, uint64_t pair,
                            char ret_text[JOIN_TOKEN_TEXT_BYTES])
{
    struct tokens_wanted wanted = {
        .subject = {.role = AUTH_ROLE_USER,
                    .groups = AUTH_GROUP_PEER,
                    .ids = {.has_uid = true, .uid = AUTH_ID_NOBODY}},
        .valid_s = TOKEN_VALID_S,
        .uses = 1,
    };
    (void)snprintf(wanted.subject.name, sizeof wanted.subject.name, PEER_NAME, pair);
    return tokens_create(ctl, &wanted, ret_text);
}

struct key_search {
    const char *dir;
    bool is_found;
};

static bool consider_key(void *arg, const struct gfs_s3_key *key)
{
    struct key_search *search = arg;
    search->is_found = paths_inside(key->directory, search->dir) != NULL;
    return !search->is_found;
}

static enum ctl_exit add_standby(const struct ctl *ctl, const char *dir, uint64_t pair)
{
    struct key_search search = {.dir = dir};
    if (!is_forced(ctl) &&
        ctl_report(ctl, gfs_s3_keys(ctl->fs, NULL, NULL, consider_key, &search)) != CTL_OK) {
        return CTL_FAILED;
    }
    if (search.is_found) {
        return ctl_fail(
            ctl, "%s has S3 keys; --force lets the primary's keys and files replace this cluster's",
            dir);
    }
    const Gfs__ReplicationChangeRequest msg = request(GFS__PAIR_ACTION__PAIR_ADD_STANDBY, pair);
    enum gfs_err err = change(ctl, dir, msg);
    if (err == GFS_ERR_NOT_FOUND && (err = gfs_mkdir(ctl->fs, dir, 0, true)) == GFS_OK) {
        err = change(ctl, dir, msg);
    }
    if (err == GFS_ERR_NOT_EMPTY && is_forced(ctl)) {
        err = change_keeping(ctl, dir, msg, "before-replication");
    }
    return ctl_report_with(ctl, err, GFS_ERR_NOT_EMPTY,
                           "run this in the cluster that is to be the standby; --force lets the "
                           "primary's files replace these");
}

enum ctl_exit roles_token(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    char text[JOIN_TOKEN_TEXT_BYTES];
    bool is_repeated = pair != NULL && !pair->is_joined;
    uint64_t id = is_repeated ? pair->state->id : worker_random_id();
    enum gfs_err err =
        is_repeated ? GFS_OK : change(ctl, dir, request(GFS__PAIR_ACTION__PAIR_CHECK, 0));
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return ctl_report(ctl, err);
    }
    if (invite(ctl, id, text) != CTL_OK || (!is_repeated && add_standby(ctl, dir, id) != CTL_OK)) {
        return CTL_FAILED;
    }
    if (!ctl->json) {
        puts(text);
        return CTL_OK;
    }
    cJSON *object = out_object();
    out_add_text(object, "token", text);
    out_json(object);
    return CTL_OK;
}

/* Gives the standby a credential for this cluster. */
static bool introduce(const struct ctl *ctl, const char *dir, struct peer *standby, uint64_t pair)
{
    char text[JOIN_TOKEN_TEXT_BYTES];
    struct join_token token;
    struct peer self;
    Gfs__ReplicationPullReply *reply = NULL;
    if (peer_init(&self, ctl, "") && invite(ctl, pair, text) == CTL_OK &&
        join_token_parse(text, &token) == NULL && peer_enrol(&self, &token, &pair)) {
        Gfs__PairState state = GFS__PAIR_STATE__INIT;
        Gfs__ReplicationPullRequest msg = GFS__REPLICATION_PULL_REQUEST__INIT;
        state.is_primary = true;
        msg.state = &state;
        msg.credential = peer_credential(&self);
        msg.peer = ctl_format("gfs://%s%s", token.masters, dir);
        reply = peer_call(standby, &msg);
        free(msg.credential);
        free(msg.peer);
    }
    peer_release(&self);
    bool is_done = reply != NULL;
    gfs__replication_pull_reply__free_unpacked(reply, NULL);
    return is_done;
}

static void warn_of_keys(const struct ctl *ctl, const char *dir)
{
    size_t above = 0, restricted = 0;
    char after[GFS_S3_ACCESS_KEY_MAX_BYTES + 1] = "";
    Gfs__AccessKeysReply *page = NULL;
    for (bool more = true; more && archive_call_keys(ctl->fs, after, &page) == GFS_OK;) {
        for (size_t i = 0; i < page->n_keys; i++) {
            const Gfs__AccessKey *key = page->keys[i];
            bool is_inside = paths_inside(key->directory, dir) != NULL;
            above += !is_inside && paths_inside(dir, key->directory) != NULL;
            restricted += is_inside && key->is_restricted && strcmp(dir, "/") != 0;
            COPY_TEXT(after, key->access_key);
        }
        more = page->more && page->n_keys > 0;
        gfs__access_keys_reply__free_unpacked(page, NULL);
    }
    if (above > 0) {
        (void)ctl_fail(ctl,
                       "warning: the standby does not get %s for a directory above %s; replicate "
                       "that directory, or add keys on the standby",
                       OUT_COUNT(above, "S3 key"), dir);
    }
    if (restricted > 0) {
        (void)ctl_fail(ctl,
                       "warning: the standby does not get %s of restricted users, because "
                       "accounts come only with /",
                       OUT_COUNT(restricted, "S3 key"));
    }
}

static enum ctl_exit add_primary(const struct ctl *ctl, const char *dir, struct peer *standby,
                                 const Gfs__ReplicationPullReply *reply)
{
    if (!archive_check_standby((struct archive_operand){.ctl = ctl, .path = dir},
                               (struct archive_operand){.ctl = &standby->ctl,
                                                        .path = "the standby"},
                               is_forced(ctl))) {
        (void)ctl_fail(ctl, "note: the token is used up; repeat gfsctl replication token");
        return CTL_FAILED;
    }
    Gfs__ReplicationChangeRequest msg =
        request(GFS__PAIR_ACTION__PAIR_ADD_PRIMARY, reply->state->id);
    msg.peer = ctl_format("gfs://%s%s", standby->masters, reply->path);
    msg.credential = peer_credential(standby);
    msg.allows_unencrypted = ctl_has(ctl, CTL_OPTION_UNENCRYPTED);
    msg.checks_ids = !is_forced(ctl);
    enum ctl_exit result = ctl_report(ctl, change(ctl, dir, msg));
    if (result == CTL_OK && !introduce(ctl, dir, standby, msg.pair)) {
        (void)unpair(ctl, dir, msg.pair);
        result = CTL_FAILED;
    }
    if (result == CTL_OK) {
        warn_of_keys(ctl, dir);
    }
    char *text = ctl_format("is now replicated to %s; see gfsctl replication", msg.peer);
    result = result == CTL_OK ? say_role(ctl, dir, "primary", text) : result;
    free(text);
    free(msg.peer);
    free(msg.credential);
    return result;
}

static enum ctl_exit check_private_snapshots(const struct ctl *ctl, const char *dir)
{
    struct gfs_policy *policy = NULL;
    enum ctl_exit result = ctl_report(ctl, gfs_policy_get(ctl->fs, dir, &policy));
    for (size_t i = 0; result == CTL_OK && i < policy->value_count; i++) {
        const struct gfs_policy_value *one = &policy->values[i];
        if (strcmp(one->key, "private_snapshots") == 0 && one->value != 0 &&
            strcmp(one->from, dir) != 0) {
            result = ctl_fail(ctl,
                              "only %s has private_snapshots, and it is not copied; set that on %s "
                              "itself, or add --force",
                              one->from, dir);
        }
    }
    gfs_free(policy);
    return result;
}

/* The directory is checked first, because the token works once. */
enum ctl_exit roles_start(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    struct join_token token;
    struct ctl reader = *ctl;
    reader.master = NULL; /* that is this cluster's */
    enum ctl_exit result = tokens_read(&reader, ctl->args[2], &token);
    if (result == CTL_OK) {
        result = ctl_report(ctl, change(ctl, dir, request(GFS__PAIR_ACTION__PAIR_CHECK, 0)));
    }
    if (result == CTL_OK && !is_forced(ctl)) {
        bool is_closed = archive_check_parents((struct archive_operand){.ctl = ctl, .path = dir});
        result = is_closed ? check_private_snapshots(ctl, dir) : CTL_FAILED;
    }
    if (result != CTL_OK) {
        return result;
    }
    struct peer standby;
    Gfs__ReplicationPullReply *reply = NULL;
    if (peer_init(&standby, ctl, "") && peer_enrol(&standby, &token, &(uint64_t){0})) {
        reply =
            peer_call(&standby, &(Gfs__ReplicationPullRequest)GFS__REPLICATION_PULL_REQUEST__INIT);
    }
    result = reply != NULL ? add_primary(ctl, dir, &standby, reply) : CTL_FAILED;
    gfs__replication_pull_reply__free_unpacked(reply, NULL);
    peer_release(&standby);
    return result;
}

/* ---- switching ---- */

/* Refuses to make a second primary, and fetches the last changes of a demoted one. */
static bool ask_other_side(struct worker *worker, bool *ret_has_all)
{
    struct ctl *peer = &worker->peer.ctl;
    uint32_t usual_ms = peer->timeout_ms;
    peer->timeout_ms = worker->ctl.timeout_ms != 0 ? usual_ms : PROBE_MS;
    for (unsigned round = 0; round < CATCH_UP_ROUNDS; round++) {
        Gfs__ReplicationPullReply *reply = worker_greet(worker);
        if (reply == NULL) { /* its calls may still arrive here */
            if (round > 0 || !worker_refresh(worker) || worker->info->is_peer_demoted ||
                worker->info->state->peer_term > worker->info->state->term) {
                break;
            }
            if (worker->info->state->lost_history) {
                (void)ctl_fail(&worker->ctl, "this side has lost metadata, and the other may have "
                                             "the last copy; bring that back, or add --force");
                return false;
            }
            (void)ctl_fail(&worker->ctl, "warning: changes that have not arrived stay on the other "
                                         "side, where demote keeps them in a snapshot");
            return true;
        }
        const Gfs__PairState other = *reply->state, *own = worker->info->state;
        char objection[OBJECTION_BYTES];
        COPY_TEXT(objection, reply->objection);
        gfs__replication_pull_reply__free_unpacked(reply, NULL);
        if (other.is_primary) {
            (void)ctl_fail(&worker->ctl,
                           "the primary still runs; run gfsctl replication demote there "
                           "first, which loses nothing, or add --force");
            return false;
        }
        if (other.own == 0 || other.applying != 0 || (own->own != 0 && own->is_complete)) {
            if (*objection != '\0') {
                (void)ctl_fail(&worker->ctl, "%s", objection);
                return false;
            }
            *ret_has_all = other.own == 0 && other.common == own->common;
            if (own->missing_names > 0) {
                (void)ctl_fail(&worker->ctl,
                               "this side lacks %s of the other; promote that again and see gfsctl "
                               "replication, or give them up with --force",
                               OUT_COUNT(own->missing_names, "file"));
            }
            return own->missing_names == 0;
        }
        gfs_disconnect(peer->fs);
        peer->fs = NULL;
        peer->timeout_ms = usual_ms;
        if (!worker_round(worker)) {
            break;
        }
    }
    (void)ctl_fail(&worker->ctl,
                   "the last changes have not arrived; repeat the command, or add --force");
    return false;
}

static enum ctl_exit make_primary(const struct ctl *ctl, const char *dir, struct worker *worker,
                                  bool has_all)
{
    Gfs__ReplicationChangeRequest msg = request(GFS__PAIR_ACTION__PAIR_PROMOTE, worker->pair);
    msg.writer = worker->writer;
    msg.is_unforced = !is_forced(ctl);
    msg.is_forced = !has_all && worker->info->state->own == 0;
    worker_warn_of_failures(worker);
    return worker_roll_back(worker) ? ctl_report(ctl, change(ctl, dir, msg)) : CTL_FAILED;
}

enum ctl_exit roles_promote(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    if (pair->state->is_primary) {
        return say_role(ctl, dir, "primary", "is the primary already");
    }
    struct worker *worker = worker_take_over(ctl, pair->state->id);
    if (worker == NULL) {
        return CTL_FAILED;
    }
    bool has_all = false;
    bool may_promote = is_forced(ctl) || !pair->is_joined || ask_other_side(worker, &has_all);
    enum ctl_exit result = may_promote ? make_primary(ctl, dir, worker, has_all) : CTL_FAILED;
    const Gfs__PairState *state = worker->info->state;
    char *text =
        ctl_format("is now the primary, with the changes up to %s", OUT_TIME(state->synced_ms));
    if (result == CTL_OK) {
        result =
            say_role(ctl, dir, "primary", has_all || state->own != 0 ? "is now the primary" : text);
    }
    if (result == CTL_OK && worker->info->has_lost_chunks) {
        (void)ctl_fail(ctl, "warning: this cluster has lost chunks; gfsctl fsck %s names the files",
                       dir);
    }
    free(text);
    worker_free(worker);
    return result;
}

/* The unsent files of a former primary stay in a snapshot, but its accounts are replaced. */
static bool check_accounts(const struct ctl *ctl, uint64_t pair)
{
    struct worker *worker = worker_take_over(ctl, pair);
    if (worker == NULL) {
        return false;
    }
    struct ctl *peer = &worker->peer.ctl;
    peer->timeout_ms = ctl->timeout_ms != 0 ? ctl->timeout_ms : PROBE_MS;
    Gfs__ReplicationPullReply *reply = worker_greet(worker);
    bool is_safe = reply == NULL || !reply->state->is_primary || strcmp(reply->path, "/") != 0 ||
                   archive_check_demotion((struct archive_operand){.ctl = peer, .path = "/"},
                                          (struct archive_operand){.ctl = ctl, .path = "/"});
    if (reply == NULL) {
        (void)ctl_fail(ctl, "warning: if it has been promoted, repeat there the changes of users, "
                            "groups, policies and providers that it lacks");
    }
    gfs__replication_pull_reply__free_unpacked(reply, NULL);
    worker_free(worker);
    return is_safe;
}

enum ctl_exit roles_demote(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    bool allows_unencrypted = ctl_has(ctl, CTL_OPTION_UNENCRYPTED);
    if (!pair->state->is_primary && !is_forced(ctl) && !allows_unencrypted) {
        return say_role(ctl, dir, "standby", "is a standby already");
    }
    if (!is_forced(ctl) && pair->state->is_primary && pair->is_joined && strcmp(dir, "/") == 0 &&
        !check_accounts(ctl, pair->state->id)) {
        return CTL_FAILED;
    }
    Gfs__ReplicationChangeRequest msg = request(GFS__PAIR_ACTION__PAIR_DEMOTE, pair->state->id);
    msg.is_forced = is_forced(ctl);
    msg.allows_unencrypted = allows_unencrypted;
    enum gfs_err err = pair->state->is_primary ? change_keeping(ctl, dir, msg, "before-demotion")
                                               : change(ctl, dir, msg);
    return err == GFS_OK ? say_role(ctl, dir, "standby", "is now a read-only standby")
                         : ctl_report(ctl, err);
}

/* A demoted primary still offers its last changes. */
static bool fetch_last_changes(struct worker *worker)
{
    struct ctl *peer = &worker->peer.ctl;
    uint32_t usual_ms = peer->timeout_ms;
    peer->timeout_ms = worker->ctl.timeout_ms != 0 ? usual_ms : PROBE_MS;
    Gfs__ReplicationPullReply *reply = worker->info->state->own == 0 ? worker_greet(worker) : NULL;
    bool is_demoted = reply != NULL && !reply->state->is_primary && !reply->state->lost_history;
    gfs__replication_pull_reply__free_unpacked(reply, NULL);
    gfs_disconnect(peer->fs);
    peer->fs = NULL;
    peer->timeout_ms = usual_ms;
    return !is_demoted || ask_other_side(worker, &(bool){false});
}

enum ctl_exit roles_stop(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair)
{
    enum ctl_exit result = CTL_OK;
    int64_t synced_ms = pair->state->synced_ms;
    bool is_in_round = false;
    if (!pair->state->is_primary && pair->state->is_complete && !is_forced(ctl)) {
        struct worker *worker = worker_take_over(ctl, pair->state->id);
        if (worker == NULL) {
            return CTL_FAILED;
        }
        result = fetch_last_changes(worker) ? make_primary(ctl, dir, worker, true) : CTL_FAILED;
        synced_ms = worker->info->state->synced_ms;
        worker_free(worker);
    } else if (pair->state->applying != 0) {
        is_in_round = pair->state->is_complete;
        (void)ctl_fail(ctl, "warning: %s is an incomplete copy%s", dir,
                       is_in_round ? "; files that the round was moving stay in /.gfs-partial-*"
                                   : "");
    }
    result = result == CTL_OK ? unpair(ctl, dir, pair->state->id) : result;
    if (result == CTL_OK && !pair->state->is_primary && !is_in_round) {
        archive_remove_partial_files(ctl, dir);
    }
    if (result == CTL_OK && !pair->state->is_primary && pair->state->is_complete &&
        pair->state->own == 0 && !is_in_round) {
        (void)ctl_fail(ctl, "note: %s has the primary's changes up to %s", dir,
                       OUT_TIME(synced_ms));
    }
    return result == CTL_OK ? say_role(ctl, dir, "none", "is writable, and no longer replicated")
                            : result;
}
