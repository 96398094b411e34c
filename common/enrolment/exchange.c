#include "exchange.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/masters/masters.h"

#define PAUSE_MS 250U

static enum gfs_err fail(enum gfs_err err, const char *why, char *ret_detail)
{
    snprintf(ret_detail, AUTH_DETAIL_BYTES, "%s", why[0] != '\0' ? why : gfs_err_text(err));
    return err;
}

static enum gfs_err check_chain(const struct exchange *exchange, struct master_call *call,
                                size_t *ret_first)
{
    const Gfs__CaChain *chain = (const Gfs__CaChain *)call->reply;
    const struct auth_file *known =
        exchange->existing[0] != NULL ? exchange->existing[0] : exchange->files[0];
    if (exchange->pin != NULL ? !auth_chain_find(chain, exchange->pin, ret_first)
                              : !auth_file_find(known, chain, ret_first)) {
        snprintf(call->detail, sizeof(call->detail),
                 "the %s is for another cluster: %.63s has a different CA",
                 exchange->pin != NULL ? "token" : "credential", call->addr);
        return GFS_ERR_OTHER_CLUSTER;
    }
    for (size_t i = 0, unused = 0; i < exchange->count; i++) {
        const struct auth_file *file = exchange->existing[i];
        if (file != NULL && !auth_file_find(file, chain, &unused)) {
            snprintf(call->detail, sizeof(call->detail),
                     "%.200s is a credential of another cluster", auth_file_path(file));
            return GFS_ERR_OTHER_CLUSTER;
        }
    }
    return GFS_OK;
}

/* Masters that were restored from before a rotation would go back to an authority that nobody
 * trusts. A guest notices that by the chain. */
static bool follows_file(const struct auth_file *file, const Gfs__CaGrant *grant)
{
    Gfs__CaAuthority oldest = GFS__CA_AUTHORITY__INIT, *list = &oldest;
    size_t first = 0;
    if (grant->n_authorities == 0) {
        return true;
    }
    oldest.certificate = grant->authorities[0];
    return auth_file_find(file, &(Gfs__CaChain){.authorities = &list, .n_authorities = 1}, &first);
}

static enum gfs_err ask(const struct exchange *exchange, struct master_link *link,
                        const char *const lists[MASTER_LINK_LISTS], Gfs__CaGrant **ret_grant,
                        char *ret_detail)
{
    for (size_t i = 0; i < exchange->count; i++) {
        if (link->auth == NULL ||
            !auth_file_prove(exchange->files[i], link->auth, exchange->proofs[i])) {
            return fail(GFS_ERR_CREDENTIAL, "cannot sign with the credential's key", ret_detail);
        }
    }
    master_link_send(link, lists, exchange->type, exchange->msg);
    struct master_call *call = master_link_next(link, exchange->stops);
    if (call == NULL) {
        return master_link_failure(link, ret_detail);
    }
    Gfs__CaGrant *grant = (Gfs__CaGrant *)call->reply;
    bool is_current =
        grant->n_certificates == 0 && (exchange->type == GFS_MSG_CA_RENEW || exchange->only_asks);
    if (!is_current && (grant->n_certificates != exchange->count || grant->renewal == NULL)) {
        return fail(GFS_ERR_PROTO, "", ret_detail);
    }
    if (exchange->link != NULL && !follows_file(exchange->files[0], grant)) {
        return fail(GFS_ERR_CREDENTIAL, "the masters hold a different CA", ret_detail);
    }
    call->reply = NULL;
    *ret_grant = grant;
    return GFS_OK;
}

static enum gfs_err ask_as_guest(const struct exchange *exchange, Gfs__CaGrant **ret_grant,
                                 char *ret_detail)
{
    const Gfs__CaChainRequest request = GFS__CA_CHAIN_REQUEST__INIT;
    struct master_link untrusted = {.auth = auth_guest_new(NULL, 0)}, trusted = {0};
    struct master_call *leader = NULL;
    enum gfs_err err = GFS_OK;
    size_t first = 0;
    master_link_send(&untrusted, exchange->masters, GFS_MSG_CA_CHAIN, &request.base);
    while ((leader = master_link_next(&untrusted, exchange->stops)) != NULL) {
        leader->err = check_chain(exchange, leader, &first);
        if (leader->err == GFS_OK) {
            break;
        }
    }
    if (leader == NULL) {
        err = master_link_failure(&untrusted, ret_detail);
    } else {
        const char *const lists[MASTER_LINK_LISTS] = {leader->addr};
        trusted.auth = auth_guest_new((Gfs__CaChain *)leader->reply, first);
        err = ask(exchange, &trusted, lists, ret_grant, ret_detail);
    }
    master_link_close(&trusted);
    master_link_close(&untrusted);
    auth_free(trusted.auth);
    auth_free(untrusted.auth);
    return err;
}

enum gfs_err exchange_run(const struct exchange *exchange, Gfs__CaGrant **ret_grant,
                          char ret_detail[AUTH_DETAIL_BYTES])
{
    uint64_t until_ms = loop_now_ms() + exchange->timeout_ms;
    for (;;) {
        enum gfs_err err = exchange->link != NULL ? ask(exchange, exchange->link, exchange->masters,
                                                        ret_grant, ret_detail)
                                                  : ask_as_guest(exchange, ret_grant, ret_detail);
        if (gfs_err_class(err) != GFS_ERR_CLASS_RETRY || loop_now_ms() >= until_ms) {
            return err;
        }
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000L}, NULL);
    }
}

/* Host names outlast addresses, so they stay, but there may be masters that they do not cover. */
static void merge_masters(const char *known, const char *group, char ret_list[AUTH_MASTERS_BYTES])
{
    char items[AUTH_MASTERS_BYTES], *rest = items, *end = ret_list;
    size_t names = 0, members = masters_count(group);
    snprintf(items, sizeof(items), "%s", known);
    ret_list[0] = '\0';
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        if (group[0] == '\0' || masters_has_names(item)) {
            end = stpcpy(stpcpy(end, names++ > 0 ? "," : ""), item);
        }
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
