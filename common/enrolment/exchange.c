#include "exchange.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/masters/masters.h"
#include "common/process/process.h"
#include "common/rpc/rpc.h"

#define CALLS_MAX ((size_t)(EXCHANGE_LISTS + 1) * MASTERS_MAX)
#define CALL_MS   4000U
#define POLL_MS   5U
#define PAUSE_MS  250U

struct guest_call {
    char addr[ADDR_TEXT_MAX_BYTES];
    bool is_seen;
    atomic_bool is_done; /* until then the rest belongs to the loop */
    enum gfs_err err;
    char detail[AUTH_DETAIL_BYTES], leader[ADDR_TEXT_MAX_BYTES];
    ProtobufCMessage *reply;
};

struct guest {
    const struct exchange *exchange;
    struct auth *auth;
    struct loop *loop;
    struct rpc_client *rpc;
    size_t count;
    struct guest_call calls[CALLS_MAX];
};

static enum gfs_err fail(enum gfs_err err, const char *why, char *ret_detail)
{
    snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s", why[0] != '\0' ? why : gfs_err_text(err));
    return err;
}

static void sleep_ms(uint32_t ms)
{
    nanosleep(&(struct timespec){.tv_nsec = ms * 1000000L}, NULL);
}

/* ---- calls ---- */

static enum gfs_err guest_init(struct guest *guest, struct auth *take_auth)
{
    struct rpc_identity identity = {.role = GFS_ROLE_CLIENT, .auth = take_auth};
    guest->auth = take_auth;
    uuid_make(identity.peer_id);
    enum gfs_err err = take_auth != NULL ? loop_new("gfs-enrol", &guest->loop) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        err = rpc_client_new(guest->loop, &identity, &(struct rpc_limits){0},
                             &(struct rpc_events){0}, &guest->rpc);
    }
    return err == GFS_OK ? loop_start(guest->loop) : err;
}

static void guest_release(struct guest *guest)
{
    if (guest->rpc != NULL) {
        rpc_client_free(guest->rpc);
    }
    loop_free(guest->loop);
    auth_free(guest->auth);
    for (size_t i = 0; i < guest->count; i++) {
        protobuf_c_message_free_unpacked(guest->calls[i].reply, NULL);
    }
}

static ProtobufCMessage *copy_message(const ProtobufCMessage *msg)
{
    uint8_t *packed = malloc(protobuf_c_message_get_packed_size(msg) + 1);
    if (packed == NULL) {
        return NULL;
    }
    size_t bytes = protobuf_c_message_pack(msg, packed);
    ProtobufCMessage *copy = protobuf_c_message_unpack(msg->descriptor, NULL, bytes, packed);
    explicit_bzero(packed, bytes);
    free(packed);
    return copy;
}

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    struct guest_call *call = arg;
    call->err = answer->err;
    if (call->err == GFS_OK) {
        call->reply = copy_message(answer->msg);
        call->err = call->reply != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    fail(call->err, answer->detail, call->detail);
    for (char *at = call->detail; *at != '\0'; at++) { /* it goes to logs and terminals */
        if (*at < ' ' || *at > '~' || *at == '"') {
            *at = '?';
        }
    }
    snprintf(call->leader, sizeof(call->leader), "%s", answer->leader ? answer->leader : "");
    atomic_store(&call->is_done, true);
}

/* Asks each address once. */
static void guest_send(struct guest *guest, const char *addr, enum gfs_msg type,
                       const ProtobufCMessage *msg)
{
    for (size_t i = 0; i < guest->count; i++) {
        if (strcmp(guest->calls[i].addr, addr) == 0) {
            return;
        }
    }
    if (addr[0] == '\0' || guest->count == CALLS_MAX) {
        return;
    }
    struct guest_call *call = &guest->calls[guest->count++];
    const struct rpc_call_args args = {
        .type = type, .msg = msg, .timeout_ms = CALL_MS, .done = on_answer, .arg = call};
    memmove(call->addr, addr, strnlen(addr, sizeof(call->addr) - 1));
    rpc_client_call(guest->rpc, call->addr, &args);
}

/* The next call to end. NULL: none is left, or the program stops. */
static struct guest_call *guest_next(struct guest *guest)
{
    const atomic_bool *stops = guest->exchange->stops;
    while (stops == NULL || !atomic_load(stops)) {
        bool waits = false;
        for (size_t i = 0; i < guest->count; i++) {
            struct guest_call *call = &guest->calls[i];
            if (!call->is_seen && atomic_load(&call->is_done)) {
                call->is_seen = true;
                return call;
            }
            waits = waits || !call->is_seen;
        }
        if (!waits) {
            break;
        }
        sleep_ms(POLL_MS);
    }
    return NULL;
}

/* ---- the two steps ---- */

static bool is_passing(enum gfs_err err)
{
    return gfs_err_class(err) == GFS_ERR_CLASS_RETRY;
}

static enum gfs_err check_chain(const struct exchange *exchange, struct guest_call *call,
                                size_t *ret_first)
{
    const Gfs__CaChain *chain = (const Gfs__CaChain *)call->reply;
    if (exchange->pin != NULL ? !auth_chain_find(chain, exchange->pin, ret_first)
                              : !auth_file_find(exchange->files[0], chain, ret_first)) {
        snprintf(call->detail, sizeof(call->detail),
                 "the %s is for another cluster: %.63s has a different CA",
                 exchange->pin != NULL ? "token" : "credential", call->addr);
        return GFS_ERR_OTHER_CLUSTER;
    }
    for (size_t i = 0, unused = 0; i < exchange->count; i++) {
        const struct auth_file *file = exchange->existing[i];
        if (file != NULL && !auth_file_find(file, chain, &unused)) {
            snprintf(call->detail, sizeof(call->detail),
                     "%.200s is a credential of another cluster; move it away first",
                     auth_file_path(file));
            return GFS_ERR_OTHER_CLUSTER;
        }
    }
    return GFS_OK;
}

/* Of several failures: an election is worth waiting for, and a refusal says more than silence. */
static int rank_of(const struct guest_call *call)
{
    if (call->err == GFS_ERR_CONN || call->err == GFS_ERR_TIMEOUT || call->leader[0] != '\0') {
        return call->leader[0] != '\0' ? 0 : 1;
    }
    return is_passing(call->err) ? 3 : 2;
}

/* The leader's answer, or else the most telling failure. NULL: nobody could be asked. */
static const struct guest_call *find_leader(struct guest *guest, size_t *ret_first)
{
    const Gfs__CaChainRequest request = GFS__CA_CHAIN_REQUEST__INIT;
    const struct guest_call *failed = NULL;
    for (size_t i = 0; i < EXCHANGE_LISTS; i++) {
        const char *list = guest->exchange->masters[i];
        char bad[MASTERS_TEXT_BYTES];
        struct masters masters;
        if (list == NULL || list[0] == '\0' || masters_parse(list, &masters, bad) != GFS_OK) {
            continue;
        }
        for (uint32_t j = 0; j < masters.count; j++) {
            guest_send(guest, masters.list[j].addr, GFS_MSG_CA_CHAIN, &request.base);
        }
    }
    for (struct guest_call *call; (call = guest_next(guest)) != NULL;) {
        if (call->err == GFS_OK) {
            call->err = check_chain(guest->exchange, call, ret_first);
        }
        if (call->err == GFS_OK) {
            return call;
        }
        guest_send(guest, call->leader, GFS_MSG_CA_CHAIN, &request.base);
        if (failed == NULL || rank_of(call) > rank_of(failed)) {
            failed = call;
        }
    }
    return failed;
}

static enum gfs_err ask(struct guest *guest, const struct guest_call *leader, size_t first,
                        Gfs__CaGrant **ret_grant, char *ret_detail)
{
    const struct exchange *exchange = guest->exchange;
    enum gfs_err err = guest_init(guest, auth_guest_new((Gfs__CaChain *)leader->reply, first));
    if (err != GFS_OK) {
        return fail(err, "", ret_detail);
    }
    for (size_t i = 0; i < exchange->count; i++) {
        if (!auth_file_prove(exchange->files[i], guest->auth, exchange->proofs[i])) {
            return fail(GFS_ERR_CREDENTIAL, "cannot sign with the credential's key", ret_detail);
        }
    }
    guest_send(guest, leader->addr, exchange->type, exchange->msg);
    struct guest_call *call = guest_next(guest);
    if (call == NULL) {
        return fail(GFS_ERR_CANCELLED, "", ret_detail);
    }
    if (call->err != GFS_OK) {
        return fail(call->err, call->detail, ret_detail);
    }
    Gfs__CaGrant *grant = (Gfs__CaGrant *)call->reply;
    bool is_current = grant->n_certificates == 0 && exchange->type == GFS_MSG_CA_RENEW;
    if (!is_current && (grant->n_certificates != exchange->count || grant->renewal == NULL)) {
        return fail(GFS_ERR_PROTO, "", ret_detail);
    }
    call->reply = NULL;
    *ret_grant = grant;
    return GFS_OK;
}

static enum gfs_err attempt(const struct exchange *exchange, Gfs__CaGrant **ret_grant,
                            char *ret_detail)
{
    struct guest untrusted = {.exchange = exchange}, trusted = {.exchange = exchange};
    size_t first = 0;
    enum gfs_err err = guest_init(&untrusted, auth_guest_new(NULL, 0));
    const struct guest_call *leader = err == GFS_OK ? find_leader(&untrusted, &first) : NULL;
    if (err != GFS_OK) {
        fail(err, "", ret_detail);
    } else if (leader == NULL) {
        err = fail(GFS_ERR_CONN, "the masters' names cannot be resolved", ret_detail);
    } else if (leader->err != GFS_OK) {
        err = fail(leader->err, leader->detail, ret_detail);
    } else {
        err = ask(&trusted, leader, first, ret_grant, ret_detail);
    }
    guest_release(&trusted);
    guest_release(&untrusted);
    return err;
}

enum gfs_err exchange_run(const struct exchange *exchange, Gfs__CaGrant **ret_grant,
                          char ret_detail[AUTH_DETAIL_BYTES])
{
    uint64_t until_ms = loop_now_ms() + exchange->timeout_ms;
    for (;;) {
        enum gfs_err err = attempt(exchange, ret_grant, ret_detail);
        if (!is_passing(err) || loop_now_ms() >= until_ms) {
            return err;
        }
        sleep_ms(PAUSE_MS);
    }
}

/* Host names outlast addresses, so they stay, but there may be masters that they do not cover. */
static void merge_masters(const char *known, const char *group, char ret_list[AUTH_MASTERS_BYTES])
{
    char items[AUTH_MASTERS_BYTES], *rest = items, *end = ret_list;
    size_t names = 0, members = 1;
    snprintf(items, sizeof(items), "%s", known);
    *end = '\0';
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        if (group[0] == '\0' || masters_has_names(item)) {
            end = stpcpy(stpcpy(end, names++ > 0 ? "," : ""), item);
        }
    }
    for (const char *at = group; *at != '\0'; at++) {
        members += *at == ',';
    }
    if (names < members && names + members <= MASTERS_MAX &&
        strlen(ret_list) + 1 + strlen(group) < AUTH_MASTERS_BYTES) {
        stpcpy(stpcpy(end, names > 0 ? "," : ""), group);
    }
}

enum gfs_err exchange_store(struct auth_file *file, const Gfs__CaGrant *grant, size_t index,
                            const char *known_masters, char ret_detail[AUTH_DETAIL_BYTES])
{
    char masters[AUTH_MASTERS_BYTES];
    Gfs__CaGrant stored = *grant;
    Gfs__CaRenewal renewal = *grant->renewal;
    stored.renewal = &renewal;
    merge_masters(known_masters, renewal.masters, masters);
    renewal.masters = masters;
    return auth_file_store(file, &stored, index, ret_detail);
}

void exchange_free_grant(Gfs__CaGrant *grant)
{
    if (grant != NULL && grant->masters_key.len > 0) {
        explicit_bzero(grant->masters_key.data, grant->masters_key.len);
    }
    gfs__ca_grant__free_unpacked(grant, NULL);
}
