#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "common/loop/loop.h"
#include "common/process/process.h"
#include "raft_heap.h"
#include "raft_node_impl.h"

#define RAFT_NODE_ELECTION_MS  300
#define RAFT_NODE_HEARTBEAT_MS 60
/* Between tries of a write that lacks something. */
#define RAFT_NODE_LACK_S 1

/* ---- disk thread --------------------------------------------------------------------------- */
static bool is_lack(enum gfs_err err)
{
    return err == GFS_ERR_NO_SPACE || err == GFS_ERR_NO_FILES || err == GFS_ERR_NO_MEMORY ||
           err == GFS_ERR_BUSY;
}

/* Under the lock. */
void raft_node_post(struct raft_node *node)
{
    if (!node->wake_posted) {
        node->wake_posted = true;
        loop_post(node->loop, &node->wake->task);
    }
}

/* Under the lock, which it gives up meanwhile. */
static void node_pause(struct raft_node *node)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += RAFT_NODE_LACK_S;
    int timed_out = 0;
    while (!node->stopping && timed_out == 0) {
        timed_out = pthread_cond_timedwait(&node->work, &node->lock, &until);
    }
}

/* Called with the lock, which it drops meanwhile. Retries until a shortage is over. */
static void node_write(struct raft_node *node, const struct raft_ops *ops)
{
    enum gfs_err lacks = GFS_OK;
    enum gfs_err err;
    for (;;) {
        pthread_mutex_unlock(&node->lock);
        err = raft_store_write(node->store, ops);
        pthread_mutex_lock(&node->lock);
        if (!is_lack(err) || node->stopping) {
            break;
        }
        if (lacks != err) {
            log_event(LOG_WARN, "raft_waits", "error=%s", gfs_err_name(err));
        }
        node->lacks = lacks = err;
        node_pause(node);
    }
    if (lacks != GFS_OK && err == GFS_OK) {
        log_event(LOG_WARN, "raft_goes_on", "error=%s", gfs_err_name(err));
    }
    node->lacks = GFS_OK;
    node->error = err;
    node->ops = NULL;
    node->ops_done = true;
    raft_node_post(node);
}

static void node_enter(struct raft_node *node, struct raft_node_entering *entering)
{
    pthread_mutex_unlock(&node->lock);
    entering->err =
        raft_store_enter(node->store, entering->group_id, entering->first, entering->first_bytes);
    if (entering->err == GFS_OK) {
        entering->err = raft_store_load(node->store, &entering->loaded);
    }
    pthread_mutex_lock(&node->lock);
    node->entering_done = true;
    raft_node_post(node);
}

static void *node_run(void *arg)
{
    struct raft_node *node = arg;
    pthread_mutex_lock(&node->lock);
    while (!node->stopping && node->error == GFS_OK) {
        if (node->ops != NULL) {
            node_write(node, node->ops);
        } else if (node->entering != NULL && !node->entering_done) {
            node_enter(node, node->entering);
        } else {
            pthread_cond_wait(&node->work, &node->lock);
        }
    }
    pthread_mutex_unlock(&node->lock);
    return NULL;
}

/* ---- effects of the core ------------------------------------------------------------------- */
static void node_fail(struct raft_node *node, enum gfs_err err, const char *text)
{
    if (!node->failed) {
        char line[RAFT_NODE_ADDRESS_MAX_BYTES + 256];
        snprintf(line, sizeof(line), "%s: %s", node->dir, text);
        node->failed = true;
        node->leads_until_ms = 0;
        loop_timer_disarm(&node->timer);
        node->io.on_failed(node->io.arg, err, line);
    }
}

static void core_send(void *arg, uint64_t peer, const char *address, const void *bytes,
                      size_t len_bytes)
{
    struct raft_node *node = arg;
    node->io.send(node->io.arg, peer, address, bytes, len_bytes);
}

static void core_persist(void *arg, const struct raft_ops *ops)
{
    struct raft_node *node = arg;
    pthread_mutex_lock(&node->lock);
    node->ops = ops;
    pthread_cond_signal(&node->work);
    pthread_mutex_unlock(&node->lock);
}

static void core_apply(void *arg, const struct raft_node_entry *list, size_t count)
{
    struct raft_node *node = arg;
    node->io.apply(node->io.arg, list, count);
}

static void core_on_role(void *arg, enum raft_node_role role, uint64_t term,
                         const struct raft_node_leader *leader)
{
    struct raft_node *node = arg;
    if (role != RAFT_NODE_LEADER) {
        node->leads_until_ms = 0;
    }
    node->io.on_role(node->io.arg, role, term, leader);
}

static void core_on_failed(void *arg, enum gfs_err err, const char *text)
{
    node_fail(arg, err, text);
}

static void core_on_behind(void *arg, const struct raft_node_leader *leader)
{
    struct raft_node *node = arg;
    node->io.on_behind(node->io.arg, leader);
}

static uint32_t core_random(void *arg, uint32_t below)
{
    uint32_t value = 0;
    if (getrandom(&value, sizeof(value), 0) != sizeof(value)) {
        value = (uint32_t)loop_now_ms() * 2654435761U;
    }
    return below == 0 ? 0 : value % below;
}

/* ---- loop thread --------------------------------------------------------------------------- */
bool raft_node_works(const struct raft_node *node)
{
    return node->core != NULL && !node->failed;
}

void raft_node_moved(struct raft_node *node)
{
    if (raft_node_works(node)) {
        node->leads_until_ms = raft_core_leads_until_ms(node->core);
    }
}

static enum gfs_err node_begin(struct raft_node *node, struct raft_loaded *take_loaded)
{
    struct raft_core_options options = {
        .self_id = node->member_id,
        .address = node->address,
        .group_id = raft_store_group(node->store),
        .applied = node->options.applied,
        .election_ms = node->options.election_ms,
        .heartbeat_ms = node->options.heartbeat_ms,
        .keep = node->options.keep,
    };
    struct raft_core_io io = {
        .arg = node,
        .send = core_send,
        .persist = core_persist,
        .apply = core_apply,
        .on_role = core_on_role,
        .on_failed = core_on_failed,
        .on_behind = core_on_behind,
        .random = core_random,
    };
    return raft_core_new(&options, take_loaded, &io, loop_now_ms(), &node->core);
}

static void node_on_timer(struct loop_timer *timer)
{
    struct raft_node *node = container_of(timer, struct raft_node, timer);
    if (node->failed) {
        return;
    }
    loop_timer_arm(&node->timer, node->options.heartbeat_ms / 3);
    if (node->core != NULL) {
        raft_core_tick(node->core, loop_now_ms());
        raft_node_moved(node);
    }
}

void raft_node_end_entering(struct raft_node_entering *entering, enum gfs_err err)
{
    if (entering != NULL) {
        entering->done(entering->arg, err);
        raft_free(entering->first);
        free(entering);
    }
}

static void node_entered(struct raft_node *node, struct raft_node_entering *entering)
{
    enum gfs_err err = entering->err;
    if (err == GFS_OK) {
        err = node_begin(node, &entering->loaded);
    }
    if (err != GFS_OK && !is_lack(err)) {
        node_fail(node, err, "the log cannot be created");
    }
    raft_node_end_entering(entering, err);
}

static void node_end_refused(struct raft_node *node)
{
    while (node->refused_first != NULL) {
        struct raft_node_proposal *proposal = node->refused_first;
        node->refused_first = proposal->next;
        if (node->refused_first == NULL) {
            node->refused_last = NULL;
        }
        proposal->done(proposal, (enum gfs_err)proposal->index);
    }
}

static void node_on_wake(struct loop_task *task)
{
    struct raft_node_wake *wake = (struct raft_node_wake *)task;
    struct raft_node *node = wake->node;
    if (node == NULL) {
        free(wake);
        return;
    }
    pthread_mutex_lock(&node->lock);
    node->wake_posted = false;
    bool written = node->ops_done;
    node->ops_done = false;
    enum gfs_err error = node->error;
    struct raft_node_entering *entering = node->entering_done ? node->entering : NULL;
    if (entering != NULL) {
        node->entering = NULL;
        node->entering_done = false;
    }
    pthread_mutex_unlock(&node->lock);
    if (entering != NULL) {
        node_entered(node, entering);
    }
    if (error != GFS_OK) {
        node_fail(node, error, gfs_err_text(error));
    } else if (written) {
        raft_core_persisted(node->core, loop_now_ms());
        raft_node_moved(node);
    }
    struct raft_node_entering *answered = node->answered;
    node->answered = NULL;
    while (answered != NULL) {
        struct raft_node_entering *next = answered->next;
        raft_node_end_entering(answered, answered->err);
        answered = next;
    }
    node_end_refused(node);
}

/* ---- life ---------------------------------------------------------------------------------- */
static enum gfs_err node_open(struct raft_node *node, char *text, size_t text_bytes)
{
    char words[256] = "out of memory";
    struct raft_loaded loaded;
    enum gfs_err err = raft_store_open(node->dir, &node->store, words, sizeof(words));
    if (err == GFS_OK) {
        node->member_id = raft_store_member(node->store);
        err = raft_store_load(node->store, &loaded);
        snprintf(words, sizeof(words), "%s", gfs_err_text(err));
    }
    if (err == GFS_OK) {
        if (raft_store_group(node->store) == 0) {
            raft_free(loaded.entries);
        } else {
            err = node_begin(node, &loaded);
            snprintf(words, sizeof(words), "%s",
                     err == GFS_ERR_CORRUPT ? "the log ends before what was applied, or is damaged"
                                            : gfs_err_text(err));
        }
    }
    if (err != GFS_OK && text != NULL) {
        snprintf(text, text_bytes, "%s: %s", node->dir, words);
    }
    return err;
}

static enum gfs_err node_start_thread(struct raft_node *node)
{
    node->wake = calloc(1, sizeof(*node->wake));
    if (node->wake == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    node->wake->task.fn = node_on_wake;
    node->wake->node = node;
    enum gfs_err err = loop_timer_init(&node->timer, node->loop, node_on_timer);
    if (err != GFS_OK) {
        return err;
    }
    if (pthread_create(&node->thread, NULL, node_run, node) != 0) {
        return GFS_ERR_NO_MEMORY;
    }
    pthread_setname_np(node->thread, "raft-disk");
    node->has_thread = true;
    loop_timer_arm(&node->timer, node->options.heartbeat_ms / 3);
    return GFS_OK;
}

enum gfs_err raft_node_new(struct loop *loop, const struct raft_node_options *options,
                           const struct raft_node_io *io, struct raft_node **ret_node,
                           char *ret_text, size_t text_bytes)
{
    struct raft_node *node = calloc(1, sizeof(*node));
    if (node == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    raft_heap_use_zeroed();
    node->loop = loop;
    node->io = *io;
    node->options = *options;
    if (node->options.election_ms == 0) {
        node->options.election_ms = RAFT_NODE_ELECTION_MS;
    }
    if (node->options.heartbeat_ms == 0) {
        node->options.heartbeat_ms = RAFT_NODE_HEARTBEAT_MS;
    }
    node->dir = strdup(options->dir);
    node->address = strdup(options->address);
    pthread_mutex_init(&node->lock, NULL);
    clock_cond_init(&node->work);
    enum gfs_err err = GFS_ERR_NO_MEMORY;
    if (node->dir != NULL && node->address != NULL) {
        err = strlen(node->address) < RAFT_NODE_ADDRESS_MAX_BYTES &&
                      node->options.heartbeat_ms < node->options.election_ms
                  ? node_open(node, ret_text, text_bytes)
                  : GFS_ERR_INVAL;
    }
    if (err == GFS_OK) {
        err = node_start_thread(node);
    }
    if (err != GFS_OK) {
        raft_node_free(node);
        return err;
    }
    *ret_node = node;
    return GFS_OK;
}

void raft_node_free(struct raft_node *node)
{
    if (node == NULL) {
        return;
    }
    if (node->has_thread) {
        pthread_mutex_lock(&node->lock);
        node->stopping = true;
        pthread_cond_signal(&node->work);
        pthread_mutex_unlock(&node->lock);
        pthread_join(node->thread, NULL);
    }
    raft_core_free(node->core);
    node_end_refused(node);
    while (node->answered != NULL) {
        struct raft_node_entering *answered = node->answered;
        node->answered = answered->next;
        raft_node_end_entering(answered, answered->err);
    }
    if (node->entering != NULL) {
        for (size_t i = 0; i < node->entering->loaded.count; i++) {
            raft_free(node->entering->loaded.entries[i].buf.base);
        }
        raft_free(node->entering->loaded.entries);
        raft_node_end_entering(node->entering, GFS_ERR_CANCELLED);
    }
    loop_timer_release(&node->timer);
    if (node->wake_posted) {
        node->wake->node = NULL; /* its turn on the loop frees it */
    } else {
        free(node->wake);
    }
    raft_store_close(node->store);
    pthread_cond_destroy(&node->work);
    pthread_mutex_destroy(&node->lock);
    free(node->dir);
    free(node->address);
    free(node);
}

/* ---- messages, proposals ------------------------------------------------------------------- */
void raft_node_receive(struct raft_node *node, const void *bytes, size_t len_bytes)
{
    if (raft_node_works(node)) {
        raft_core_receive(node->core, loop_now_ms(), bytes, len_bytes);
        raft_node_moved(node);
    }
}

void raft_node_give_up(struct raft_node *node)
{
    if (node->core != NULL) {
        raft_core_end_proposals(node->core);
    }
}

void raft_node_propose(struct raft_node *node, const void *data, size_t size_bytes,
                       struct raft_node_proposal *proposal)
{
    enum gfs_err err = GFS_ERR_NOT_LEADER;
    if (raft_node_works(node)) {
        err = raft_core_propose(node->core, loop_now_ms(), data, size_bytes, proposal);
        raft_node_moved(node);
    }
    if (err == GFS_OK) {
        return;
    }
    proposal->index = (uint64_t)err;
    proposal->next = NULL;
    if (node->refused_last != NULL) {
        node->refused_last->next = proposal;
    } else {
        node->refused_first = proposal;
    }
    node->refused_last = proposal;
    pthread_mutex_lock(&node->lock);
    raft_node_post(node);
    pthread_mutex_unlock(&node->lock);
}

void raft_node_applied(struct raft_node *node, uint64_t index)
{
    assert(node->core != NULL);
    raft_core_applied(node->core, loop_now_ms(), index);
    raft_node_moved(node);
}

void raft_node_saved(struct raft_node *node, uint64_t index)
{
    if (raft_node_works(node)) {
        raft_core_saved(node->core, loop_now_ms(), index);
        raft_node_moved(node);
    }
}

uint64_t raft_node_leads_until_ms(const struct raft_node *node)
{
    return node->leads_until_ms;
}

enum gfs_err raft_node_lacks(struct raft_node *node)
{
    pthread_mutex_lock(&node->lock);
    enum gfs_err lacks = node->lacks;
    pthread_mutex_unlock(&node->lock);
    return lacks;
}

void raft_node_stat(const struct raft_node *node, struct raft_node_stat *ret_stat)
{
    if (node->core != NULL) {
        raft_core_stat(node->core, ret_stat);
        return;
    }
    memset(ret_stat, 0, sizeof(*ret_stat));
    ret_stat->self_id = node->member_id;
    ret_stat->role = RAFT_NODE_NEW;
}
