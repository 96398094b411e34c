#include "master_link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/pack/pack.h"
#include "common/process/process.h"

#define CALL_MS   5000U
#define POLL_MS   5U
#define REPEAT_MS 250U

void master_link_close(struct master_link *link)
{
    if (link->rpc != NULL) {
        rpc_client_free(link->rpc);
    }
    loop_free(link->loop);
    for (size_t i = 0; i < MASTER_LINK_CALLS; i++) {
        protobuf_c_message_free_unpacked(link->calls[i].reply, NULL);
    }
    *link = (struct master_link){.auth = link->auth};
}

static bool start(struct master_link *link)
{
    struct rpc_identity identity = {.role = GFS_ROLE_CLIENT, .auth = link->auth};
    struct auth_subject subject;
    if (link->auth == NULL) { /* nothing may go out without TLS */
        return false;
    }
    auth_get_subject(link->auth, &subject);
    if (subject.role == AUTH_ROLE_CHUNKSERVER) {
        identity.role = GFS_ROLE_CHUNKSERVER;
    }
    uuid_make(identity.peer_id);
    return loop_new("gfs-enrol", &link->loop) == GFS_OK &&
           rpc_client_new(link->loop, &identity, &(struct rpc_limits){0}, &(struct rpc_events){0},
                          &link->rpc) == GFS_OK &&
           loop_start(link->loop) == GFS_OK;
}

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    struct master_call *call = arg;
    /* A revoked master counts as absent, so that the call waits for the leader. */
    call->err = strstr(answer->detail, AUTH_SELF_REVOKED) != NULL ? GFS_ERR_CONN : answer->err;
    if (call->err == GFS_OK) {
        call->reply = pack_copy(answer->msg);
        call->err = call->reply != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    COPY_TEXT(call->detail, answer->detail[0] != '\0' ? answer->detail : gfs_err_text(call->err));
    for (char *at = call->detail; *at != '\0'; at++) { /* it goes to logs and terminals */
        if (*at < ' ' || *at > '~' || *at == '"') {
            *at = '?';
        }
    }
    snprintf(call->leader, sizeof(call->leader), "%s", answer->leader ? answer->leader : "");
    atomic_store(&call->is_pending, false);
}

static void begin_call(struct master_link *link, struct master_call *call)
{
    const struct rpc_call_args args = {.type = link->type,
                                       .msg = link->msg,
                                       .timeout_ms = CALL_MS,
                                       .done = on_answer,
                                       .arg = call};
    protobuf_c_message_free_unpacked(call->reply, NULL);
    call->reply = NULL;
    call->sent_ms = loop_now_ms();
    atomic_store(&call->is_pending, true);
    rpc_client_call(link->rpc, call->addr, &args);
}

/* False: it has been asked already, or there is no room. */
static bool add_master(struct master_link *link, const char *addr)
{
    struct master_call *unused = NULL;
    for (struct master_call *call = link->calls; call < link->calls + MASTER_LINK_CALLS; call++) {
        if (addr[0] == '\0' || strcmp(call->addr, addr) == 0) {
            return false;
        }
        if (call->addr[0] == '\0' && !atomic_load(&call->is_pending)) {
            unused = call;
        }
    }
    if (unused != NULL) {
        COPY_TEXT(unused->addr, addr);
        begin_call(link, unused);
    }
    return unused != NULL;
}

void master_link_send(struct master_link *link, const char *const lists[MASTER_LINK_LISTS],
                      enum gfs_msg type, const ProtobufCMessage *msg)
{
    if (link->rpc == NULL && !start(link)) {
        master_link_close(link);
        return;
    }
    link->type = type;
    link->msg = msg;
    link->until_ms = loop_now_ms() + CALL_MS;
    for (size_t i = 0; i < MASTER_LINK_CALLS; i++) {
        link->calls[i].addr[0] = '\0';
    }
    for (size_t i = 0; i < MASTER_LINK_LISTS; i++) {
        char bad[MASTERS_TEXT_BYTES];
        struct masters masters;
        if (lists[i] == NULL || lists[i][0] == '\0' ||
            masters_parse(lists[i], &masters, bad) != GFS_OK) {
            continue;
        }
        for (uint32_t j = 0; j < masters.count; j++) {
            add_master(link, masters.list[j].addr);
        }
    }
}

struct master_call *master_link_next(struct master_link *link, const atomic_bool *stops)
{
    for (bool waits = true; waits && (stops == NULL || !atomic_load(stops));) {
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        uint64_t now_ms = loop_now_ms();
        waits = false;
        for (size_t i = 0; i < MASTER_LINK_CALLS; i++) {
            struct master_call *call = &link->calls[i];
            if (call->addr[0] == '\0') {
                continue;
            }
            if (atomic_load(&call->is_pending) || add_master(link, call->leader)) {
                waits = true;
            } else if (call->err == GFS_OK) {
                return call;
            } else if ((call->err == GFS_ERR_NOT_LEADER || call->err == GFS_ERR_STARTING) &&
                       now_ms >= call->sent_ms + REPEAT_MS && now_ms < link->until_ms) {
                begin_call(link, call); /* it may have replaced the master that is silent */
                waits = true;
            }
        }
    }
    return NULL;
}

/* An election is worth waiting for, and a refusal says more than silence. */
static int rank_of(const struct master_call *call)
{
    if (call->leader[0] != '\0') {
        return 0;
    }
    if (call->err == GFS_ERR_CONN || call->err == GFS_ERR_TIMEOUT) {
        return 1;
    }
    return gfs_err_class(call->err) == GFS_ERR_CLASS_RETRY ? 3 : 2;
}

enum gfs_err master_link_failure(const struct master_link *link, char ret_detail[AUTH_DETAIL_BYTES])
{
    const struct master_call *worst = NULL;
    for (size_t i = 0; i < MASTER_LINK_CALLS; i++) {
        const struct master_call *call = &link->calls[i];
        if (call->addr[0] != '\0' && !atomic_load(&call->is_pending) && call->err != GFS_OK &&
            (worst == NULL || rank_of(call) > rank_of(worst))) {
            worst = call;
        }
    }
    if (worst == NULL) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s",
                 link->rpc != NULL ? "the masters' names cannot be resolved"
                                   : "out of memory or threads");
        return GFS_ERR_CONN;
    }
    memcpy(ret_detail, worst->detail, AUTH_DETAIL_BYTES);
    return worst->err;
}
