#include "delegations.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "open_table.h"
#include "reclaim.h"
#include "releases.h"
#include "save.h"

#define IDLE_MAX                20000U
#define IDLE_MAX_MS             600000U
#define RUN_GAP_MS              50U
#define RUN_MIN                 3U
#define AHEAD_MIN               8U
#define RETURN_TRY_MS           1000U
#define LOCKS_BEFORE_DELEGATION 16U /* a file that is locked only now and then gains nothing */

static void end_idling(struct handle *handle)
{
    struct delegations *all = &handle->session->delegations;
    assert(handle->idle_ms != 0 && all->idle_count > 0);
    DL_DELETE2(all->idle, handle, prev_idle, next_idle);
    all->idle_count--;
    handle->idle_ms = 0;
}

/* It may free the handle, and with the last one its inode. */
static void give_up(struct handle *handle)
{
    handle->delegated_change = 0;
    if (handle->idle_ms != 0) {
        end_idling(handle);
        handle_unref_locked(handle);
    }
}

static struct handle *handles_of(const struct client_session *session, uint64_t number)
{
    struct open_inode *inode;
    HASH_FIND(hh, session->inodes, &number, sizeof(number), inode);
    return inode != NULL ? inode->handles : NULL;
}

/* ---- granting and using ---- */

uint64_t delegations_returns(struct client_session *session)
{
    pthread_mutex_lock(&session->client->lock);
    uint64_t returns = session->delegations.returns;
    pthread_mutex_unlock(&session->client->lock);
    return returns;
}

/* Lock held. */
static bool accepts(struct client_session *session, uint64_t epoch, uint64_t returns)
{
    bool is_current =
        session->delegations.returns == returns && epoch >= session->delegations.epoch;
    if (is_current) {
        delegations_note_epoch(session, epoch);
    }
    return is_current;
}

void delegations_accept(struct handle *handle, uint64_t epoch, uint64_t change, uint64_t returns)
{
    struct client_session *session = handle->session;
    pthread_mutex_lock(&session->client->lock);
    if (accepts(session, epoch, returns)) {
        handle->delegated_change = change;
    }
    pthread_mutex_unlock(&session->client->lock);
}

uint64_t delegations_accept_listing(struct client_session *session, uint64_t epoch,
                                    uint64_t returns)
{
    pthread_mutex_lock(&session->client->lock);
    bool is_accepted = !session->has_ended && accepts(session, epoch, returns);
    uint64_t grant = is_accepted ? session->client->total_returns + 1 : 0;
    pthread_mutex_unlock(&session->client->lock);
    return grant;
}

bool delegations_is_leased(const struct client_session *session)
{
    return session->delegations.is_leased && loop_now_ms() < session->name_lease.until_ms;
}

static bool is_of(const struct handle *handle, const struct gfs_caller *caller)
{
    const Gfs__Caller *own = handle->context.msg.caller;
    if (own == NULL || caller == NULL) {
        return own == NULL && caller == NULL;
    }
    return own->uid == caller->uid && own->gid == caller->gid &&
           own->n_groups == caller->group_count &&
           (own->n_groups == 0 ||
            memcmp(own->groups, caller->groups, own->n_groups * sizeof(*own->groups)) == 0);
}

void delegations_close(struct handle *take_handle)
{
    struct client_session *session = take_handle->session;
    struct inode_client *client = session->client;
    struct delegations *all = &session->delegations;
    pthread_mutex_lock(&client->lock);
    if (take_handle->delegated_change == 0 || session->has_ended) {
        handle_unref_locked(take_handle);
    } else {
        all->ahead_granted += take_handle->is_ahead;
        take_handle->idle_ms = loop_now_ms();
        DL_APPEND2(all->idle, take_handle, prev_idle, next_idle);
        if (++all->idle_count > IDLE_MAX) {
            give_up(all->idle);
        }
    }
    pthread_mutex_unlock(&client->lock);
}

struct handle *delegations_take(struct inode_client *client, uint64_t inode, uint64_t change,
                                const struct gfs_caller *caller, uint64_t *ret_data_changes)
{
    pthread_mutex_lock(&client->lock);
    struct client_session *session = client->session;
    struct handle *handle = session != NULL ? handles_of(session, inode) : NULL;
    while (handle != NULL && (handle->idle_ms == 0 || !is_of(handle, caller))) {
        handle = handle->next;
    }
    if (handle != NULL) {
        client_session_want_name_lease(session, inode);
        if (handle->delegated_change == change && delegations_is_leased(session)) {
            end_idling(handle);
            session->delegations.ahead_used += handle->is_ahead;
            session->delegations.opened_ms = loop_now_ms();
            handle->is_ahead = false;
            *ret_data_changes = session->data_changes;
        } else {
            give_up(handle);
            handle = NULL;
        }
    }
    pthread_mutex_unlock(&client->lock);
    return handle;
}

/* ---- opening ahead ---- */

static uint32_t count_ahead(struct delegations *all, uint64_t now_ms)
{
    bool goes_on =
        now_ms < all->opened_ms + RUN_GAP_MS && 2 * all->ahead_used >= all->ahead_granted;
    all->run = goes_on ? all->run + 1 : 0;
    if (all->run < RUN_MIN) {
        all->ahead_asked = 0;
    } else if (all->ahead_asked == 0 || all->ahead_granted == 0) {
        /* After a request that has got none, as many must pass as at the beginning. */
        all->ahead_asked = all->ahead_asked == 0 ? AHEAD_MIN : 0;
        all->run = all->ahead_asked != 0 ? all->run : 0;
    } else {
        all->ahead_asked = MIN(2 * all->ahead_asked, GFS_OPEN_AHEAD_MAX);
    }
    all->opened_ms = now_ms;
    all->ahead_granted = all->ahead_used = 0;
    return all->ahead_asked;
}

void delegations_ask_ahead(struct opens_ahead *ahead, struct client_session *session,
                           const Gfs__Caller *caller, Gfs__OpenRequest *inout_msg)
{
    delegations_end_ahead(ahead);
    pthread_mutex_lock(&session->client->lock);
    uint32_t count = count_ahead(&session->delegations, loop_now_ms());
    ahead->reclaims = session->reclaims;
    ahead->returns = session->delegations.returns;
    if (session->delegations.run > 0) {
        client_session_want_name_lease(session, inout_msg->inode);
    }
    count = delegations_is_leased(session) ? count : 0;
    pthread_mutex_unlock(&session->client->lock);
    for (; ahead->count < count; ahead->count++) {
        struct handle *handle = handle_new(session, caller, GFS_OPEN_READ);
        if (handle == NULL) {
            break;
        }
        ahead->handles[ahead->count] = handle;
        ahead->numbers[ahead->count] = handle->context.msg.handle;
    }
    inout_msg->ahead = ahead->numbers;
    inout_msg->n_ahead = ahead->count;
}

static void keep_ahead(struct opens_ahead *ahead, struct handle *take_handle,
                       const Gfs__OpenReply *reply)
{
    struct handle *handle = take_handle;
    struct locations_reply locations = {.fs = handle->session->client->fs};
    struct gfs_inode_attr attr;
    if (reply->delegation_epoch == 0 || attr_take_inode(reply->attr, &attr) != GFS_OK) {
        handle_unref(handle);
        return;
    }
    handle->proof.len = reply->proof.len;
    handle->proof.data =
        memcpy(need_memory(reply->proof.len + 1), reply->proof.data, reply->proof.len);
    if (reply->chunks != NULL && locations_take(&locations, &reply->chunks->base) == GFS_OK &&
        locations.count > 0) {
        handle->location = location_ref(locations.locations[0]);
        ahead->locations[ahead->location_count++] = location_ref(handle->location);
    }
    locations_drop(&locations);
    if (handle_attach(handle, attr.inode, ahead->reclaims) == GFS_OK) {
        handle->is_ahead = true;
        save_handle_opened(handle, attr.chunk_size_bytes);
        delegations_accept(handle, reply->delegation_epoch, attr.change, ahead->returns);
    }
    delegations_close(handle);
}

void delegations_take_ahead(struct opens_ahead *ahead, const Gfs__OpenReply *reply)
{
    for (size_t i = 0; i < MIN(ahead->count, reply->n_ahead); i++) {
        if (ahead->handles[i] != NULL) {
            keep_ahead(ahead, ahead->handles[i], reply->ahead[i]);
            ahead->handles[i] = NULL;
        }
    }
}

void delegations_end_ahead(struct opens_ahead *ahead)
{
    while (ahead->count > 0) {
        handle_unref(ahead->handles[--ahead->count]);
    }
    while (ahead->location_count > 0) {
        location_unref(ahead->locations[--ahead->location_count]);
    }
}

/* ---- locks ---- */

bool delegations_wants_locks(const struct handle *handle)
{
    const struct open_inode *inode = handle->inode;
    return inode_has_watcher(handle->session->client) && inode->lock_waits == 0 &&
           inode->locks_taken >= LOCKS_BEFORE_DELEGATION &&
           inode->locks.count < GFS_DELEGATED_LOCKS_MAX / 4;
}

bool delegations_covers_lock(const struct open_inode *inode, const struct lock_range *range)
{
    /* Other clients' opens wait for the close lock, so the master must know of it. */
    return inode->lock_state == LOCKS_DELEGATED && !lock_owner_is_close(&range->owner) &&
           inode->locks.count < GFS_DELEGATED_LOCKS_MAX / 2;
}

uint64_t inode_sole_use(struct gfs_file *file)
{
    const struct handle *handle = descriptor_of(file)->handle;
    struct client_session *session = handle->session;
    uint64_t grant = 0;
    pthread_mutex_lock(&session->client->lock);
    if (handle->inode->lock_state == LOCKS_DELEGATED) {
        client_session_want_name_lease(session, handle->inode->number);
        grant = delegations_is_leased(session) ? handle->inode->lock_grant : 0;
    }
    pthread_mutex_unlock(&session->client->lock);
    return grant;
}

static void send_return(struct handle *handle, const Gfs__LockRequest *msg)
{
    struct inode_client *client = handle->session->client;
    const struct call call = {.type = GFS_MSG_LOCK,
                              .msg = &msg->base,
                              .what = "return locks",
                              .budget_ms = RETURN_TRY_MS,
                              .context = &handle->context};
    for (bool goes_on = true; goes_on;) {
        enum gfs_err err = call_master(client->fs, &call);
        bool is_final = gfs_err_class(err) != GFS_ERR_CLASS_RETRY && !masters_is_fault(err);
        if (is_final && err == GFS_ERR_NO_LOCKS) {
            session_lease_expire(&handle->session->lease); /* as when a reclaim is refused */
        }
        pthread_mutex_lock(&client->lock);
        goes_on = !is_final && !client->is_stopping;
        pthread_mutex_unlock(&client->lock);
        if (goes_on) {
            call_sleep_ms(RETRY_WAIT_MIN_MS);
        }
    }
}

void delegations_return_locks(struct handle *handle)
{
    struct open_inode *inode = handle->inode;
    Gfs__Lock locks[GFS_DELEGATED_LOCKS_MAX + 1], *held[GFS_DELEGATED_LOCKS_MAX];
    Gfs__LockRequest msg = GFS__LOCK_REQUEST__INIT;
    pthread_mutex_lock(&handle->session->client->lock);
    bool has_any = inode->lock_state != LOCKS_AT_MASTER;
    inode->lock_state = LOCKS_AT_MASTER;
    for (; has_any && msg.n_held < MIN(inode->locks.count, GFS_DELEGATED_LOCKS_MAX); msg.n_held++) {
        held[msg.n_held] = &locks[msg.n_held + 1];
        reclaim_describe_lock(inode->number, &inode->locks.ranges[msg.n_held], held[msg.n_held]);
    }
    msg.sequence = ++handle->session->last_number;
    pthread_mutex_unlock(&handle->session->client->lock);
    if (has_any) {
        reclaim_describe_lock(inode->number, &(struct lock_range){0}, &locks[0]);
        msg.lock = &locks[0];
        msg.action = GFS__LOCK_ACTION__LOCK_ACTION_RETURN;
        msg.held = held;
        msg.context = context_msg(&handle->context);
        send_return(handle, &msg);
    }
}

struct return_job {
    struct job job;
    struct handle *handle;
};

static void run_return(struct job *job)
{
    struct handle *handle = container_of(job, struct return_job, job)->handle;
    struct inode_client *client = handle->session->client;
    free(job);
    pthread_mutex_lock(&handle->inode->turn);
    pthread_mutex_lock(&client->lock);
    handle->inode->is_returning_locks = false;
    pthread_mutex_unlock(&client->lock);
    delegations_return_locks(handle);
    pthread_mutex_unlock(&handle->inode->turn);
    pthread_mutex_lock(&client->lock);
    handle_unref_locked(handle);
    pthread_mutex_unlock(&client->lock);
}

/* If this fails, the master reminds the session. */
static void recall_locks(struct handle *handle)
{
    struct open_inode *inode = handle->inode;
    struct inode_client *client = handle->session->client;
    inode->lock_state = LOCKS_RECALLED;
    if (inode->is_returning_locks || client->is_stopping ||
        workers_start(&client->workers) != GFS_OK) {
        return;
    }
    struct return_job *job = malloc(sizeof(*job));
    if (job != NULL) {
        *job = (struct return_job){.job.run = run_return, .handle = handle};
        handle->refs++;
        inode->is_returning_locks = true;
        workers_post(&client->workers, &job->job);
    }
}

void delegations_recall_locks(struct client_session *session, uint64_t inode)
{
    struct handle *handle = handles_of(session, inode);
    if (handle != NULL) {
        recall_locks(handle);
    }
}

void delegations_note_lock(struct handle *handle, uint64_t sequence, bool is_delegated,
                           uint64_t returns)
{
    struct open_inode *inode = handle->inode;
    /* After a refusal too, it asks again only after as many further locks. */
    inode->locks_taken = inode->locks_taken < LOCKS_BEFORE_DELEGATION ? inode->locks_taken + 1 : 0;
    if (is_delegated && returns == handle->session->delegations.returns) {
        inode->lock_state = LOCKS_DELEGATED;
        inode->lock_grant = sequence;
    } else if (is_delegated) {
        recall_locks(handle);
    }
}

/* ---- ending ---- */

void delegations_note_change(struct client_session *session, uint64_t inode, uint64_t change)
{
    for (struct handle *handle = handles_of(session, inode), *next; handle != NULL; handle = next) {
        next = handle->next;
        if (handle->delegated_change != change) {
            give_up(handle);
        }
    }
}

static void return_file(struct client_session *session, uint64_t inode)
{
    struct handle *handle = handles_of(session, inode);
    if (handle != NULL && handle->inode->lock_state == LOCKS_DELEGATED) {
        recall_locks(handle);
    }
    delegations_note_change(session, inode, 0);
}

void delegations_return(struct client_session *session, uint64_t inode)
{
    session->delegations.returns++;
    if (inode != 0) {
        return_file(session, inode);
        return;
    }
    session->client->total_returns++;
    for (struct open_inode *open = session->inodes, *next; open != NULL; open = next) {
        next = open->hh.next;
        return_file(session, open->number);
    }
    assert(session->delegations.idle == NULL);
}

void delegations_note_epoch(struct client_session *session, uint64_t epoch)
{
    struct delegations *all = &session->delegations;
    if (all->epoch != 0 && epoch > all->epoch) {
        delegations_return(session, 0);
    }
    all->epoch = max_u64(all->epoch, epoch);
}

void delegations_expire(struct client_session *session, uint64_t now_ms)
{
    const struct delegations *all = &session->delegations;
    while (all->idle != NULL && now_ms >= all->idle->idle_ms + IDLE_MAX_MS) {
        give_up(all->idle);
    }
}
