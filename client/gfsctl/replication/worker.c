#include "worker.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "client/gfsctl/snapshots/snapshots.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "gfs_limits.h"
#include "refresher.h"

#define VISIT_ALL_PAUSE 100U /* times as long as such a round has taken */
#define VISIT_ALL_RETRY 10U
#define RETRY_STEP_US   1000000U
#define RETRY_MAX_US    30000000U /* unless the tree is large */

uint64_t worker_random_id(void)
{
    uint8_t bytes[GFS_UUID_BYTES];
    uuid_make(bytes);
    return le64_get(bytes) | 1;
}

/* ---- the claim ---- */

static enum gfs_err call(struct worker *worker, Gfs__PairStep step, Gfs__ReplicationStepRequest msg,
                         Gfs__PairInfo **ret_info)
{
    msg.pair = worker->pair;
    msg.writer = worker->writer;
    msg.step = step;
    enum gfs_err err =
        archive_call_pair(worker->fs, GFS_MSG_REPLICATION_STEP, &msg.base, NULL, ret_info);
    if (err == GFS_ERR_PERM) {
        worker->is_over = true;
        worker->given_up = true;
    }
    return err;
}

static const Gfs__ReplicationStepRequest EMPTY = GFS__REPLICATION_STEP_REQUEST__INIT;

static bool take_step(struct worker *worker, Gfs__PairStep step, Gfs__ReplicationStepRequest msg)
{
    Gfs__PairInfo *info = NULL;
    if (call(worker, step, msg, &info) != GFS_OK) {
        (void)ctl_fail(&worker->ctl, "%s",
                       worker->is_over ? "this process no longer works on the pair"
                                       : gfs_last_error());
        return false;
    }
    gfs__pair_info__free_unpacked(worker->info, NULL);
    worker->info = info;
    return true;
}

bool worker_refresh(struct worker *worker)
{
    return take_step(worker, GFS__PAIR_STEP__STEP_RENEW, EMPTY);
}

static void *renew(void *arg)
{
    struct worker *worker = arg;
    for (struct timespec until; !worker->is_over;) {
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec++;
        if (sem_clockwait(&worker->stop, CLOCK_MONOTONIC, &until) == 0) {
            break;
        }
        (void)call(worker, GFS__PAIR_STEP__STEP_RENEW, EMPTY, NULL);
    }
    return NULL;
}

struct worker *worker_new(const struct ctl *ctl, uint64_t pair, Gfs__PairStep step)
{
    struct worker *worker = ctl_alloc(sizeof *worker);
    *worker =
        (struct worker){.fs = ctl->fs, .pair = pair, .writer = worker_random_id(), .ctl = *ctl};
    if (call(worker, step, EMPTY, &worker->info) != GFS_OK) {
        free(worker);
        return NULL;
    }
    worker->ctl.fs = NULL;
    worker->ctl.given_up = &worker->given_up;
    worker->ctl.failure = &worker->failure;
    worker->credential = ctl_escape(worker->info->credential, false);
    (void)peer_init(&worker->peer, &worker->ctl, worker->credential);
    memory_check(sem_init(&worker->stop, 0, 0) == 0 &&
                 pthread_create(&worker->renewer, NULL, renew, worker) == 0);
    return worker;
}

struct worker *worker_take_over(const struct ctl *ctl, uint64_t pair)
{
    interrupt_install();
    struct worker *worker = worker_new(ctl, pair, GFS__PAIR_STEP__STEP_TAKE_OVER);
    if (worker == NULL) {
        (void)ctl_fail_gfs(ctl, GFS_OK, NULL);
    }
    return worker;
}

void worker_free(struct worker *worker)
{
    sem_post(&worker->stop);
    pthread_join(worker->renewer, NULL);
    peer_release(&worker->peer);
    gfs_disconnect(worker->ctl.fs);
    archive_accounts_release(&worker->accounts);
    gfs__pair_info__free_unpacked(worker->info, NULL);
    gfs__replication_pull_reply__free_unpacked(worker->pulled, NULL);
    free(worker->credential);
    free(worker);
}

/* ---- rounds ---- */

static bool connect_writer(struct worker *worker)
{
    struct ctl *ctl = &worker->ctl;
    return ctl->fs != NULL ||
           ctl_report(ctl, connect_as_writer(ctl, worker->writer, &ctl->fs)) == CTL_OK;
}

/* The directory's number in one of this side's snapshots. */
static bool find_snapshot(struct worker *worker, uint64_t snapshot, uint64_t *ret_inode)
{
    struct gfs_attr attr = {0};
    char *name = ctl_format(GFS_SNAPSHOTS_DIR "/" GFS_PAIR_SNAPSHOT_PREFIX "%016" PRIx64, snapshot);
    char *path = ctl_join(worker->info->path, name);
    enum gfs_err err = gfs_stat(worker->ctl.fs, path, &attr);
    free(path);
    free(name);
    *ret_inode = attr.inode;
    return ctl_report(&worker->ctl, err) == CTL_OK;
}

/* Tells the master, and finds the target's side of the round. */
static bool begin(struct worker *worker, Gfs__PairOffer *offer, struct archive_round *round)
{
    Gfs__ReplicationStepRequest msg = EMPTY;
    msg.offer = offer;
    if (!take_step(worker, GFS__PAIR_STEP__STEP_BEGIN, msg) || !connect_writer(worker)) {
        return false;
    }
    round->first_inode = worker->info->state->first_inode;
    return offer->snapshot == 0 || offer->common == 0 ||
           find_snapshot(worker, offer->common, &round->common[1]);
}

/* Returns the standby to one of the pair's snapshots. prefix: as for snapshots_roll_back. */
static bool roll_back(struct worker *worker, uint64_t snapshot, const char *prefix)
{
    Gfs__PairOffer offer = GFS__PAIR_OFFER__INIT;
    offer.snapshot = offer.common = snapshot;
    if (!begin(worker, &offer, &(struct archive_round){0})) {
        return false;
    }
    /* What a round has set aside there would count as moved out, and would come back as a copy. */
    archive_remove_partial_files(&worker->ctl, worker->info->path);
    char *name = ctl_format(GFS_PAIR_SNAPSHOT_PREFIX "%016" PRIx64, snapshot);
    bool is_done = snapshots_roll_back(&worker->ctl, worker->info->path, name, prefix);
    free(name);
    return is_done;
}

/* A demoted primary first discards its unsent changes, which needs neither space nor data. */
static bool discard_own_changes(struct worker *worker, const Gfs__PairOffer *offer)
{
    const Gfs__PairState *state = worker->info->state;
    bool has_some = state->own != 0 && state->is_complete && offer->common != 0 &&
                    offer->common != state->own && offer->snapshot != 0 &&
                    state->applying != offer->snapshot;
    return !has_some || roll_back(worker, offer->common, NULL);
}

static bool copy(struct worker *worker, const char *from, struct archive_round *round)
{
    const struct archive_operand source = {.ctl = &worker->peer.ctl, .path = from};
    const struct archive_operand target = {.ctl = &worker->ctl, .path = worker->info->path};
    struct refresher refresher;
    /* Another pair's primary may have lifted a restriction that this one has too. */
    if (worker->accounts_version != worker->info->accounts_version) {
        worker->accounts_version = worker->info->accounts_version;
        archive_accounts_release(&worker->accounts);
    }
    refresher_start(&refresher, source, target, round, worker->info->state,
                    &worker->peer_bytes_per_s);
    bool is_done = archive_replicate(source, target, round, &worker->accounts);
    refresher_stop(&refresher);
    return is_done;
}

static bool apply(struct worker *worker, const Gfs__ReplicationPullReply *reply, bool visits_all)
{
    Gfs__PairOffer *offer = reply->offer;
    struct archive_round round = {
        .pair = worker->pair,
        .snapshot = reply->snapshot_inode,
        .common = {reply->common_inode},
        .visits_all = visits_all || reply->state->locked_names > 0,
        .allows_unencrypted =
            reply->state->allows_unencrypted || worker->info->state->allows_unencrypted,
        .checks_ids = reply->state->checks_ids || worker->info->state->checks_ids,
        .was_switched = reply->state->term != 0,
        .paired_ms = worker->info->state->is_complete ? 0 : worker->info->state->synced_ms,
        .keys_version = reply->keys_version,
        .known_failures = visits_all ? worker->info->state->failed_names : 0,
    };
    if ((offer->snapshot == 0) != (round.snapshot == 0) ||
        (offer->common == 0) != (round.common[0] == 0)) {
        (void)ctl_fail(&worker->ctl, "the primary lacks a snapshot that it has offered");
        return false;
    }
    bool is_done = discard_own_changes(worker, offer) && begin(worker, offer, &round) &&
                   copy(worker, reply->path, &round);
    if (round.failed_names > 0) {
        (void)snprintf(worker->first_failure, sizeof worker->first_failure, "%.200s (%.300s)",
                       round.first_failed, worker->failure.first);
    }
    /* A newer snapshot may be without the file that has stopped the round. */
    if (round.failed_names > 0 && !is_done && !worker->given_up) {
        worker->rejects = worker->failed;
        worker->failed = offer->snapshot;
    }
    Gfs__ReplicationStepRequest msg = EMPTY;
    msg.offer = offer;
    msg.failed_names = round.failed_names;
    msg.locked_names = round.locked_names + round.failed_names;
    msg.missing_names = round.missing_names + round.failed_names;
    if (!round.visits_all && offer->common != 0) { /* it has not seen the earlier ones */
        msg.failed_names = MAX(msg.failed_names, worker->info->state->failed_names);
        msg.locked_names = MAX(msg.locked_names, worker->info->state->locked_names);
        msg.missing_names = MAX(msg.missing_names, worker->info->state->missing_names);
    }
    if (round.missing_names > 0) {
        COPY_TEXT(worker->first_missing, round.first_missing);
    }
    return is_done && (offer->snapshot == 0 || take_step(worker, GFS__PAIR_STEP__STEP_COMMIT, msg));
}

static bool catch_up(struct worker *worker)
{
    uint64_t began_us = clock_now_us();
    bool is_retry = worker->info->state->failed_names > 0;
    Gfs__ReplicationPullRequest msg = GFS__REPLICATION_PULL_REQUEST__INIT;
    msg.state = worker->info->state;
    msg.wants_offer = true;
    msg.rejects = worker->rejects;
    msg.even_if_unchanged = (msg.state->locked_names > 0 || worker->info->has_lost_chunks) &&
                            began_us >= (is_retry ? worker->retry_us : worker->visit_all_us);
    gfs__replication_pull_reply__free_unpacked(worker->pulled, NULL);
    const Gfs__ReplicationPullReply *reply = worker->pulled = peer_call(&worker->peer, &msg);
    if (reply == NULL) {
        return false;
    }
    worker->peer_bytes_per_s = reply->bytes_per_s;
    bwlimit_lower(reply->bytes_per_s);
    bool is_done = apply(worker, reply, msg.even_if_unchanged);
    if (msg.even_if_unchanged) {
        uint64_t took_us = clock_now_us() - began_us;
        worker->visit_all_us = began_us + (is_done ? VISIT_ALL_PAUSE : VISIT_ALL_RETRY) * took_us;
        worker->retry_pause_us = worker->info->state->failed_names > 0
                                     ? MIN(worker->retry_pause_us + RETRY_STEP_US, RETRY_MAX_US)
                                     : 0;
        worker->retry_us = began_us + MAX(VISIT_ALL_RETRY * took_us, worker->retry_pause_us);
    }
    return is_done;
}

Gfs__ReplicationPullReply *worker_greet(struct worker *worker)
{
    Gfs__ReplicationPullRequest msg = GFS__REPLICATION_PULL_REQUEST__INIT;
    msg.state = worker->info->state;
    msg.error = worker->failure.first;
    char *address = peer_own_address(&worker->ctl, worker->info->path);
    msg.peer = address;
    Gfs__ReplicationPullReply *reply = peer_call(&worker->peer, &msg);
    free(address);
    return reply;
}

static void report_missing(struct worker *worker)
{
    const Gfs__PairState *state = worker->info->state;
    if (state->failed_names > 0) {
        (void)ctl_fail(&worker->ctl, "%s could not be copied, such as %s",
                       OUT_COUNT(state->failed_names, "file"), worker->first_failure);
    } else if (state->missing_names > 0) {
        (void)
            ctl_fail(&worker->ctl,
                     "locked files on the standby take %s, such as %s; rename those on the primary",
                     OUT_COUNT(state->missing_names, "name"), worker->first_missing);
    }
}

void worker_warn_of_failures(const struct worker *worker)
{
    if (worker->info->state->failed_names > 0) {
        (void)ctl_fail(&worker->ctl,
                       "warning: %s could not be copied, and %s missing or older here",
                       OUT_COUNT(worker->info->state->failed_names, "file"),
                       worker->info->state->failed_names == 1 ? "is" : "are");
    }
}

static void start_afresh(struct worker *worker)
{
    COPY_TEXT(worker->failure.known, worker->failure.first);
    worker->failure.first[0] = '\0';
    worker->given_up = false;
}

bool worker_report(struct worker *worker, bool greets)
{
    Gfs__ReplicationPullReply *reply = greets ? worker_greet(worker) : NULL;
    char *credential = peer_credential(&worker->peer);
    Gfs__ReplicationStepRequest msg = EMPTY;
    msg.error = worker->failure.first;
    msg.peer = reply != NULL ? reply->state : NULL;
    msg.credential = strcmp(credential, worker->credential) != 0 ? credential : msg.credential;
    bool is_stored = take_step(worker, GFS__PAIR_STEP__STEP_REPORT, msg);
    if (is_stored) {
        free(worker->credential);
        worker->credential = ctl_escape(credential, false);
    }
    if (*credential == '\0') { /* a new worker writes the file again */
        worker->is_over = true;
    }
    free(credential);
    gfs__replication_pull_reply__free_unpacked(reply, NULL);
    return is_stored;
}

bool worker_round(struct worker *worker)
{
    start_afresh(worker);
    if (!worker_refresh(worker)) {
        return false;
    }
    peer_follow(&worker->peer, worker->info->peer);
    bool is_done = worker->info->state->is_primary || catch_up(worker);
    if (worker->is_over || interrupt_pending()) {
        return false;
    }
    if (is_done) {
        worker->failure.first[0] = '\0';
    }
    if (is_done && !worker->info->state->is_primary) {
        report_missing(worker);
    }
    (void)worker_report(worker, is_done || worker->peer.ctl.fs != NULL);
    return is_done;
}

bool worker_compare(struct worker *worker, struct archive_comparison *comparison)
{
    if (comparison->after == NULL) {
        (void)worker_round(worker); /* an unfinished one has an older snapshot */
    }
    (void)worker_round(worker); /* what it fails to copy is then listed */
    start_afresh(worker);
    const Gfs__ReplicationPullReply *pulled = worker->pulled;
    const Gfs__PairState *state = worker->info->state;
    if (pulled == NULL || worker->peer.ctl.fs == NULL || worker->accounts.keys == NULL ||
        worker->is_over || interrupt_pending()) {
        return false;
    }
    comparison->snapshots[0] =
        pulled->snapshot_inode ? pulled->snapshot_inode : pulled->common_inode;
    return find_snapshot(worker, state->own != 0 ? state->own : state->common,
                         &comparison->snapshots[1]) &&
           archive_compare((struct archive_operand){.ctl = &worker->peer.ctl, .path = pulled->path},
                           (struct archive_operand){.ctl = &worker->ctl,
                                                    .path = worker->info->path},
                           worker->accounts.keys, comparison);
}

bool worker_roll_back(struct worker *worker)
{
    const Gfs__PairState *state = worker->info->state;
    uint64_t snapshot = state->own != 0 ? state->own : state->common;
    start_afresh(worker);
    return state->applying == 0 || !state->is_complete || snapshot == 0 ||
           roll_back(worker, snapshot, state->applying != snapshot ? "unfinished" : NULL);
}
