#include "refresher.h"

#include <time.h>

#define PAUSE_S 3

static bool is_stopped(struct refresher *self)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += PAUSE_S;
    return sem_clockwait(&self->stop, CLOCK_MONOTONIC, &until) == 0;
}

/* A failure is repeated, and reported, by the next round. */
static void *run(void *arg)
{
    struct refresher *self = arg;
    struct archive_accounts copied = {0};
    while (!is_stopped(self)) {
        Gfs__ReplicationPullReply *reply = NULL;
        if (archive_call_pair(self->ctls[0].fs, GFS_MSG_REPLICATION_PULL, &self->greeting.base,
                              NULL, &reply) != GFS_OK) {
            continue;
        }
        *self->peer_bytes_per_s = reply->bytes_per_s;
        struct archive_round round = self->round;
        round.keys_version = reply->keys_version;
        if (round.keys_version != self->round.keys_version &&
            archive_replicate(
                (struct archive_operand){.ctl = &self->ctls[0], .path = self->paths[0]},
                (struct archive_operand){.ctl = &self->ctls[1], .path = self->paths[1]}, &round,
                &copied)) {
            self->round.keys_version = round.keys_version;
        }
        gfs__replication_pull_reply__free_unpacked(reply, NULL);
        COPY_TEXT(self->failure.known, self->failure.first);
        self->failure.first[0] = '\0';
    }
    archive_accounts_release(&copied);
    return NULL;
}

void refresher_start(struct refresher *ret_refresher, struct archive_operand source,
                     struct archive_operand target, const struct archive_round *round,
                     Gfs__PairState *state, atomic_uint_least64_t *peer_bytes_per_s)
{
    struct refresher *self = ret_refresher;
    self->ctls[0] = *source.ctl;
    self->ctls[1] = *target.ctl;
    self->paths[0] = source.path;
    self->paths[1] = target.path;
    self->failure = *target.ctl->failure;
    self->ctls[0].failure = self->ctls[1].failure = &self->failure;
    COPY_TEXT(self->error, self->failure.known);
    gfs__replication_pull_request__init(&self->greeting);
    self->greeting.state = state;
    self->greeting.error = self->error;
    self->peer_bytes_per_s = peer_bytes_per_s;
    self->round = *round;
    self->round.snapshot = 0;
    memory_check(sem_init(&self->stop, 0, 0) == 0 &&
                 pthread_create(&self->thread, NULL, run, self) == 0);
}

void refresher_stop(struct refresher *refresher)
{
    sem_post(&refresher->stop);
    pthread_join(refresher->thread, NULL);
    sem_destroy(&refresher->stop);
}
