#include "service_lineage.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <uthash.h>

#include "lineage_state.h"
#include "master/cluster/servers/servers_module.h"

#define WAYS_OUT                                                                               \
    "stop the master and start it on the right directory, or run 'gfsctl rollback accept' to " \
    "continue with this metadata"

bool service_may_delete(const struct service *service)
{
    return module_lineage(service)->confirmed && !service_is_outdated(service);
}

bool service_may_export(const struct service *service)
{
    return module_lineage(service)->exports && !service_is_outdated(service);
}

uint64_t service_unfinished_recovery(const struct service *service)
{
    const struct ns_origin *origin = ns_origin(service_ns(service));
    if (service_is_outdated(service)) {
        return UINT64_MAX;
    }
    return origin->is_unfinished ? origin->recovery : 0;
}

bool service_may_be_outdated(const struct service *service)
{
    return !module_lineage(service)->confirmed && service_is_starting(service) &&
           service_registry(service)->up_count == 0;
}

static bool is_missing(const struct service *service, const struct registry_server *server)
{
    return !server->forgotten && !server->only_heard &&
           (!server->known || module_servers(service)->unheard[server->slot]);
}

/* It has reported to this master while that followed, with a mark that the metadata has. */
static bool knows_nothing_newer(const struct service *service, const struct registry_server *server)
{
    struct lineage *lineage = service_parts(service)->lineage;
    const struct registry_mark *mark = &server->mark;
    return server->known && mark->is_known && !mark->has_later_term && lineage != NULL &&
           (mark->run == 0 || lineage_has_point(lineage, mark->run, mark->position));
}

bool service_lineage_awaits_servers(const struct service *service)
{
    const struct registry *registry = service_registry(service);
    const struct master_options *options = service_options(service);
    uint64_t since_ms = module_lineage(service)->since_ms;
    uint64_t wait_ms = options->rollback_wait_s * 1000;
    uint64_t until_ms = 0;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (!is_missing(service, server)) {
            continue;
        }
        until_ms =
            max_u64(until_ms, service_late_until_ms(service, server, options->startup_wait_ms));
        /* An old copy has old times of departure too, so only this process's time counts. */
        if (!knows_nothing_newer(service, server)) {
            bool is_unseen = !server->mark.is_known;
            uint64_t from_ms =
                is_unseen ? min_u64(registry->first_registered_ms, since_ms) : since_ms;
            until_ms = max_u64(until_ms, from_ms + wait_ms);
        }
    }
    return loop_now_ms() < min_u64(until_ms, since_ms + wait_ms);
}

uint32_t service_lineage_missing(const struct service *service, uint32_t *ret_known)
{
    uint32_t missing = 0;
    *ret_known = 0;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        *ret_known += !server->forgotten && !server->only_heard;
        missing += is_missing(service, server);
    }
    return missing;
}

const struct lineage_run *service_lineage_origin(const struct service *service)
{
    return service_parts(service)->lineage != NULL
               ? lineage_origin_run(service_parts(service)->lineage)
               : NULL;
}

bool service_lineage_is_restore(const struct service *service)
{
    const struct lineage_run *origin = service_lineage_origin(service);
    return origin != NULL && !origin->accepted &&
           lineage_is_first_run(service_parts(service)->lineage) &&
           ns_origin(service_ns(service))->keeps_unknown;
}

/* ---- status -------------------------------------------------------------------------------- */

static void outdated_text(const struct service *service, char ret_text[SERVICE_LINEAGE_TEXT_BYTES])
{
    const struct lineage *lineage = service_parts(service)->lineage;
    time_t as_of = lineage != NULL ? (time_t)(lineage_as_of_ms(lineage) / 1000) : 0;
    char when[64] = "";
    struct tm parts;
    if (as_of != 0 && gmtime_r(&as_of, &parts) != NULL &&
        strftime(when, sizeof(when), " (last changed %Y-%m-%d %H:%M:%S UTC)", &parts) == 0) {
        when[0] = '\0';
    }
    (void)snprintf(
        ret_text, SERVICE_LINEAGE_TEXT_BYTES,
        "the master's metadata%s is outdated: chunkserver %.63s has seen changes that it "
        "lacks. The master's directory is an old copy%s. The cluster is read-only and "
        "nothing is deleted: " WAYS_OUT,
        when, module_lineage(service)->witness,
        module_lineage(service)->forked ? ", or a master has run on an old copy meanwhile" : "");
}

static void held_text(const struct service *service, char ret_text[SERVICE_LINEAGE_TEXT_BYTES])
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        size_t count = collect_unconfirmed(service_collect(service), server->slot);
        if (count > 0 && !server->forgotten) {
            (void)snprintf(ret_text, SERVICE_LINEAGE_TEXT_BYTES,
                           "%zu of the %llu chunks on %.63s belong to no file, too many to delete "
                           "automatically: if no files are missing, run 'gfsctl orphans give-up'",
                           count, (unsigned long long)server->load.chunk_count, server->addr);
            return;
        }
    }
}

void service_lineage_text(const struct service *service, char ret_text[SERVICE_LINEAGE_TEXT_BYTES])
{
    uint32_t known = 0;
    uint32_t missing = service_lineage_missing(service, &known);
    ret_text[0] = '\0';
    if (module_lineage(service)->accepting) {
        return;
    }
    if (service_is_outdated(service)) {
        outdated_text(service, ret_text);
    } else if (module_lineage(service)->confirmed) {
        held_text(service, ret_text);
    } else if (module_lineage(service)->told_wait) {
        (void)snprintf(ret_text, SERVICE_LINEAGE_TEXT_BYTES,
                       "nothing is deleted %s: %u of %u chunkservers have not reported since the "
                       "master started, and may know of newer metadata; start them, or run 'gfsctl "
                       "forget' for those that are lost",
                       missing * 2 > known ? "yet" : "for rollback_wait_s", missing, known);
    }
}

void service_lineage_fill(struct op *op, Gfs__StatfsReply *reply)
{
    const struct service *service = op->service;
    char *text = op_alloc(op, SERVICE_LINEAGE_TEXT_BYTES, 1);
    if (text != NULL) {
        service_lineage_text(service, text);
        reply->metadata_warning = text;
    }
    if (service_is_outdated(service)) {
        reply->metadata_state = GFS__METADATA_STATE__METADATA_OUTDATED;
    } else if (module_lineage(service)->confirmed) {
        reply->metadata_state = GFS__METADATA_STATE__METADATA_CURRENT;
    } else {
        reply->metadata_state = GFS__METADATA_STATE__METADATA_UNCONFIRMED;
    }
}

/* ---- marks --------------------------------------------------------------------------------- */

Gfs__HistoryMark *service_lineage_order_mark(struct service *service, struct lineage_mark *ret_mark)
{
    if (service_parts(service)->lineage == NULL || service_is_outdated(service)) {
        return NULL;
    }
    return lineage_mark(service_parts(service)->lineage, ret_mark);
}

Gfs__HistoryMark *service_lineage_mark(struct service *service, struct lineage_mark *ret_mark)
{
    Gfs__HistoryMark *mark = service_lineage_order_mark(service, ret_mark);
    return mark != NULL && (mark->points[0]->position > 0 || module_lineage(service)->partial)
               ? mark
               : NULL;
}

Gfs__HistoryMark *service_lineage_heartbeat_mark(struct service *service,
                                                 struct lineage_mark *ret_mark)
{
    const struct lineage_run *origin = service_lineage_origin(service);
    bool is_chosen = origin != NULL && origin->epoch >= module_lineage(service)->first_epoch;
    bool awaits_proof = !module_lineage(service)->confirmed && service_is_starting(service);
    return awaits_proof && !is_chosen ? NULL : service_lineage_mark(service, ret_mark);
}

/* ---- proof --------------------------------------------------------------------------------- */

/* No master gets near the last epoch, and accepting such a number would use up all others. */
static void see_epoch(struct service *service, uint32_t epoch)
{
    if (epoch > module_lineage(service)->seen_epoch &&
        epoch < service_parts(service)->epoch + EPOCH_MAX / 8) {
        module_lineage(service)->seen_epoch = epoch;
    }
}

static void become_outdated(struct service *service, const char *addr)
{
    struct service_lineage *state = module_lineage(service);
    if (service_is_outdated(service)) {
        return;
    }
    service_set_outdated(service, true);
    collect_hold(service_collect(service), true);
    (void)snprintf(state->witness, sizeof(state->witness), "%s", addr);
    /* A restore is an acceptance already. It meets such proof if the same backup was restored
     * before, because both restores then begin at the same epoch. */
    state->accepting = service_lineage_is_restore(service);
    if (!state->accepting) {
        service_event(service, EVENT_METADATA_OUTDATED, "addr=%s hint=\"read-only: " WAYS_OUT "\"",
                      addr);
    }
}

static void on_leadership(void *arg, bool leads)
{
    struct service *service = arg;
    module_lineage(service)->confirming = false;
    if (leads && !service_is_stopping(service)) {
        become_outdated(service, module_lineage(service)->asked_for);
    }
}

/* To a leader that was replaced, the marks of its successor look like proof of a rollback. They are
 * proof only if a majority still follows this master after the mark has arrived. */
static bool is_proof(struct service *service, const Gfs__RegisterRequest *msg)
{
    struct service_lineage *state = module_lineage(service);
    const struct service_group *group = &service_parts(service)->group;
    if (group->confirm == NULL || service_is_outdated(service)) {
        return true;
    }
    if (!state->confirming) {
        state->confirming = true;
        (void)snprintf(state->asked_for, sizeof(state->asked_for), "%s", msg->addr);
        group->confirm(group->arg, on_leadership, service);
    }
    return false;
}

bool service_lineage_resets_term(const struct service *service, const Gfs__RegisterRequest *msg,
                                 uint32_t term)
{
    const struct lineage_run *origin = service_lineage_origin(service);
    return origin != NULL && origin->accepted && msg->mark != NULL &&
           msg->mark->epoch < origin->epoch && msg->term > term;
}

bool service_lineage_check(struct service *service, const Gfs__RegisterRequest *msg, uint32_t term,
                           enum lineage_verdict *ret_verdict)
{
    struct lineage *lineage = service_parts(service)->lineage;
    enum lineage_verdict verdict =
        lineage != NULL ? lineage_judge(lineage, msg->mark) : LINEAGE_KNOWN;
    if (verdict == LINEAGE_KNOWN && service_parts(service)->group.confirm != NULL &&
        msg->mark != NULL && msg->term > term && !service_lineage_resets_term(service, msg, term)) {
        verdict = LINEAGE_FORKED; /* it took a term of another history, and no mark yet */
    }
    if (verdict == LINEAGE_BEHIND || verdict == LINEAGE_FORKED) {
        module_lineage(service)->forked =
            module_lineage(service)->forked || verdict == LINEAGE_FORKED;
        see_epoch(service, msg->mark->epoch);
        if (!is_proof(service, msg)) {
            return false;
        }
        become_outdated(service, msg->addr);
    }
    *ret_verdict = verdict;
    return true;
}

void service_lineage_impossible(struct service *service, struct registry_server *server,
                                const Gfs__ChunkState *state)
{
    if (state->handle > module_lineage(service)->seen_handle) {
        module_lineage(service)->seen_handle = state->handle;
    }
    module_lineage(service)->diverged[server->slot] = true;
    see_epoch(service, state->version >> LEASE_EPOCH_SHIFT);
    become_outdated(service, server->addr);
    if (server->impossible_handle == 0 && !module_lineage(service)->accepting) {
        server->impossible_handle = state->handle;
        server->impossible_version = state->version;
        service_event(
            service, EVENT_IMPOSSIBLE_CHUNK,
            "handle=%016llx version=%u epoch=%u addr=%s hint=\"the master's directory is an old "
            "copy, or the chunkserver's belongs to another cluster; nothing is deleted\"",
            (unsigned long long)state->handle, state->version, service_parts(service)->epoch,
            server->addr);
    }
}

/* ---- versions after a fork ----------------------------------------------------------------- */

/* At most one for each chunk from before the acceptance. */
struct own_version {
    uint64_t handle;
    uint32_t version;
    UT_hash_handle hh;
};

static struct own_version *find_own_version(const struct service *service, uint64_t handle)
{
    struct own_version *own = NULL;
    HASH_FIND(hh, module_lineage(service)->own_versions, &handle, sizeof(handle), own);
    return own;
}

bool service_lineage_has_own_version(const struct service *service, const struct chunk *chunk)
{
    const struct own_version *own = find_own_version(service, chunk->handle);
    return own == NULL || own->version == chunk->version;
}

bool service_lineage_save_own_version(struct service *service, const struct chunk *chunk)
{
    if (find_own_version(service, chunk->handle) != NULL) {
        return true;
    }
    struct own_version *own = calloc(1, sizeof(*own));
    if (own == NULL) {
        return false;
    }
    own->handle = chunk->handle;
    own->version = chunk->version;
    HASH_ADD(hh, module_lineage(service)->own_versions, handle, sizeof(own->handle), own);
    return true;
}

void service_lineage_free_own_versions(struct service *service)
{
    HASH_FREE_ALL(module_lineage(service)->own_versions);
}

static void start(struct service *service)
{
    module_lineage(service)->service = service;
    module_lineage(service)->first_epoch = service_parts(service)->epoch;
}

const struct master_module lineage_module = {
    .state_bytes = sizeof(struct service_lineage),
    .start = start,
    .release = service_lineage_free_own_versions,
};
