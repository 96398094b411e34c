#include "status.h"

#include <semaphore.h>
#include <sys/param.h>

#include "ca.pb-c.h"
#include "client/lib/reply/reply_module.h"
#include "common/pack/pack.h"
#include "rebuild.pb-c.h"

#define FEATURE   "list of gateways and mounts"
#define RECORD_MS 5000U
#define SURVEY_MS 1500U /* a master waits 700 ms for the others */

static const Gfs__MastersRequest MASTERS = GFS__MASTERS_REQUEST__INIT;

/* With a context, a call fails with UNSUPPORTED instead of reaching a master of the first release,
 * which would close the connection. */
static const struct context NOT_TO_FIRST_RELEASE;

/* NULL: it failed with *ret_err. */
static const void *fetch(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                         enum gfs_err *ret_err)
{
    ProtobufCMessage *reply = NULL;
    *ret_err = newer_request(fs, type, msg, "status", NULL, FEATURE, &reply);
    return reply;
}

/* It knows only STATFS and SERVERS, and names no states. */
static bool may_be_first_release(struct gfs *fs, const struct health_input *input)
{
    const Gfs__ServersReply *servers = input->servers;
    return !leader_is_list(&fs->leader) && input->statfs->status == NULL &&
           (servers->n_servers == 0 || servers->servers[0]->state[0] == '\0');
}

struct survey {
    sem_t answered;
    ProtobufCMessage *reply; /* the first; set on the loop's thread */
};

static void survey_answered(void *arg, const struct rpc_answer *answer)
{
    struct survey *survey = arg;
    if (answer->err == GFS_OK && survey->reply == NULL) {
        survey->reply = pack_copy(answer->msg);
    }
    sem_post(&survey->answered);
}

/* Asks all masters at once, so that a silent one does not use up the time. NULL: none answers. */
static const Gfs__MastersReply *survey_masters(struct gfs *fs)
{
    struct survey survey = {.reply = NULL};
    const struct rpc_call_args args = {.type = GFS_MSG_MASTERS,
                                       .msg = &MASTERS.base,
                                       .timeout_ms = SURVEY_MS,
                                       .done = survey_answered,
                                       .arg = &survey};
    pthread_mutex_lock(&fs->leader.lock);
    const struct masters masters = fs->leader.masters;
    pthread_mutex_unlock(&fs->leader.lock);
    sem_init(&survey.answered, 0, 0);
    for (uint32_t i = 0; i < masters.count; i++) {
        rpc_client_call(fs->rpc, masters.list[i].addr, &args);
    }
    for (uint32_t left = masters.count; left > 0;) {
        left -= sem_wait(&survey.answered) == 0;
    }
    sem_destroy(&survey.answered);
    return (const Gfs__MastersReply *)survey.reply;
}

/* Every user may list the names, and even an empty page has the phase. */
static bool is_rotating(struct gfs *fs)
{
    Gfs__CaListRequest request = GFS__CA_LIST_REQUEST__INIT;
    enum gfs_err err = GFS_OK;
    request.after = (char *)"~";
    const Gfs__CaStatus *ca = fetch(fs, GFS_MSG_CA_NAMES, &request.base, &err);
    bool rotates = ca != NULL && ca->phase != GFS__CA_PHASE__CA_STEADY;
    gfs__ca_status__free_unpacked((Gfs__CaStatus *)ca, NULL);
    return rotates;
}

static enum gfs_err fetch_from_leader(struct gfs *fs, struct status *status)
{
    const Gfs__StatfsRequest statfs = GFS__STATFS_REQUEST__INIT;
    const Gfs__StatusRequest rest = GFS__STATUS_REQUEST__INIT;
    const Gfs__RepairRequest repair = GFS__REPAIR_REQUEST__INIT;
    struct health_input *input = &status->input;
    enum gfs_err err = GFS_OK;
    input->statfs = fetch(fs, GFS_MSG_STATFS, &statfs.base, &err);
    if (err != GFS_OK) {
        return err;
    }
    ProtobufCMessage *servers = NULL;
    err = servers_fetch(fs, "status", &servers);
    input->servers = (const Gfs__ServersReply *)servers;
    if (err != GFS_OK || may_be_first_release(fs, input)) {
        return err;
    }
    input->status = fetch(fs, GFS_MSG_STATUS, &rest.base, &err);
    if (err != GFS_OK && err != GFS_ERR_UNSUPPORTED) {
        return err;
    }
    if (input->status != NULL && fs->auth != NULL) {
        status->is_rotating = is_rotating(fs);
    }
    /* A user's attempt would be logged as a denial. */
    struct gfs_identity identity;
    if (gfs_whoami(fs, &identity) == GFS_OK && identity.may_all) {
        status->repair = fetch(fs, GFS_MSG_REPAIR, &repair.base, &err);
    }
    input->masters = fetch(fs, GFS_MSG_MASTERS, &MASTERS.base, &err);
    return err;
}

enum gfs_err status_fetch(struct gfs *fs, struct status *status)
{
    enum gfs_err err = fetch_from_leader(fs, status);
    if (err == GFS_OK) {
        return GFS_OK;
    }
    COPY_TEXT(status->failure, gfs_last_error());
    status->input.failure = status->failure;
    status->input.masters = survey_masters(fs);
    return err;
}

void status_release(struct status *status)
{
    const void *replies[] = {status->input.masters, status->input.statfs, status->input.servers,
                             status->input.status, status->repair};
    for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
        protobuf_c_message_free_unpacked((ProtobufCMessage *)replies[i], NULL);
    }
}

enum gfs_err status_master_time(struct gfs *fs, int64_t *ret_now_ms)
{
    const Gfs__StatusRequest msg = GFS__STATUS_REQUEST__INIT;
    enum gfs_err err = GFS_OK;
    const Gfs__StatusReply *reply = fetch(fs, GFS_MSG_STATUS, &msg.base, &err);
    if (err != GFS_OK && err != GFS_ERR_UNSUPPORTED) {
        return err;
    }
    *ret_now_ms = reply != NULL ? MAX(reply->now_ms, reply->now_s * 1000) - reply->clock_lead_ms
                                : clock_wall_ms();
    gfs__status_reply__free_unpacked((Gfs__StatusReply *)reply, NULL);
    return GFS_OK;
}

enum gfs_err status_clear(struct gfs *fs, uint64_t id, uint32_t *ret_cleared)
{
    Gfs__FrontendClearRequest msg = GFS__FRONTEND_CLEAR_REQUEST__INIT;
    msg.id = id;
    const struct call call = {.type = GFS_MSG_FRONTEND_CLEAR,
                              .msg = &msg.base,
                              .take = reply_cleared,
                              .arg = ret_cleared,
                              .what = "clear",
                              .context = &NOT_TO_FIRST_RELEASE};
    return newer_call(fs, &call, FEATURE);
}

static enum gfs_err record(struct gfs *fs, Gfs__BackupKind kind, const char *path, uint64_t next_s)
{
    Gfs__BackupInfo msg = GFS__BACKUP_INFO__INIT;
    msg.kind = kind;
    msg.path = (char *)path;
    msg.next_s = next_s;
    const struct call call = {.type = GFS_MSG_BACKUP_DONE,
                              .msg = &msg.base,
                              .what = "record the backup",
                              .budget_ms = MIN(RECORD_MS, fs->opts.timeout_ms),
                              .context = &NOT_TO_FIRST_RELEASE};
    enum gfs_err err = newer_call(fs, &call, "record of backups");
    return err == GFS_ERR_UNSUPPORTED ? GFS_OK : err;
}

enum gfs_err status_record_backup(struct gfs *fs, Gfs__BackupKind kind, const char *path)
{
    return record(fs, kind, path, 0);
}

enum gfs_err status_record_schedule(struct gfs *fs, uint64_t next_s)
{
    return record(fs, GFS__BACKUP_KIND__BACKUP_SCHEDULED_ARCHIVE, "/", next_s);
}

enum gfs_err status_ask_recovery(struct gfs *fs, Gfs__StatusReply **ret_reply)
{
    Gfs__StatusRequest msg = GFS__STATUS_REQUEST__INIT;
    Gfs__StatusReply *reply = NULL;
    msg.needs_recovery = true;
    const struct call call = {.type = GFS_MSG_STATUS,
                              .msg = &msg.base,
                              .what = "status",
                              .budget_ms = fs->opts.shadow_reads ? SURVEY_MS : 0,
                              .context = &NOT_TO_FIRST_RELEASE};
    enum gfs_err err = newer_call_copy(fs, &call, FEATURE, &reply);
    bool needs_no_leader = fs->opts.shadow_reads && gfs_err_class(err) == GFS_ERR_CLASS_RETRY;
    if (err != GFS_OK && err != GFS_ERR_UNSUPPORTED && !needs_no_leader) {
        return err;
    }
    *ret_reply = reply;
    return GFS_OK;
}

enum gfs_err status_recovery(struct gfs *fs, uint64_t *ret_id)
{
    Gfs__StatusReply *reply = NULL;
    enum gfs_err err = status_ask_recovery(fs, &reply);
    if (err == GFS_OK) {
        *ret_id = reply != NULL ? reply->recovery : 0;
    }
    gfs__status_reply__free_unpacked(reply, NULL);
    return err;
}

enum gfs_err status_finish_recovery(struct gfs *fs, uint64_t id)
{
    Gfs__RollbackRequest msg = GFS__ROLLBACK_REQUEST__INIT;
    msg.finish = id;
    return newer_ask(fs, GFS_MSG_ROLLBACK_ACCEPT, &msg.base, "rollback finish", NULL);
}
