#include "web.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/health/health.h"
#include "common/pack/pack.h"
#include "web_json.h"

#define STEP_TIMEOUT_MS 5000U

/* Any master answers the first; the others need the leader. */
enum step { STEP_MASTERS, STEP_STATFS, STEP_SERVERS, STEP_STATUS, STEPS };

struct query {
    struct web *web;
    struct http_request *request;
    enum step step;
    uint32_t next_page;               /* of the servers, after the first */
    char leader[ADDR_TEXT_MAX_BYTES]; /* "": this master is asked */
    ProtobufCMessage *replies[STEPS];
};

static void write_member(FILE *out, const char *key, const char *text)
{
    fprintf(out, ",\"%s\":", key);
    web_json_text(out, text, strlen(text));
}

static void write_status(FILE *out, const struct health_input *input)
{
    struct health health;
    const char *comma = "";
    health_judge(input, &health);
    fputs("{\"findings\":[", out);
    for (size_t i = 0; i < HEALTH_CHECKS; i++) {
        const struct health_finding *finding = &health.findings[i];
        if (finding->count > 0) {
            fprintf(out, "%s{\"check\":\"%s\"", comma, finding->check);
            write_member(out, "level", health_level_name(finding->level));
            write_member(out, "summary", finding->summary);
            write_member(out, "detail", finding->detail);
            write_member(out, "next", finding->command);
            write_member(out, "cause", finding->cause != NULL ? finding->cause : "");
            fputs("}", out);
            comma = ",";
        }
    }
    fprintf(out, "],\"health\":\"%s\",\"writable_bytes\":%" PRIu64 ",\"masters\":",
            health_verdict(&health), input->statfs != NULL ? health_writable_bytes(input) : 0);
    web_json_write(out, (const ProtobufCMessage *)input->masters);
    fputs(",\"statfs\":", out);
    web_json_write(out, input->failure == NULL ? (const ProtobufCMessage *)input->statfs : NULL);
    fputs(",\"status\":", out);
    web_json_write(out, (const ProtobufCMessage *)input->status);
    fputs("}", out);
}

static void finish(struct query *take_query, const char *failure)
{
    const struct health_input input = {
        .masters = (const Gfs__MastersReply *)take_query->replies[STEP_MASTERS],
        .statfs = (const Gfs__StatfsReply *)take_query->replies[STEP_STATFS],
        .servers = (const Gfs__ServersReply *)take_query->replies[STEP_SERVERS],
        .status = (const Gfs__StatusReply *)take_query->replies[STEP_STATUS],
        .failure = failure,
    };
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (out != NULL) {
        write_status(out, &input);
    }
    bool ok = out != NULL && fclose(out) == 0;
    http_answer(take_query->request, ok ? HTTP_OK_STATUS : HTTP_UNAVAILABLE_STATUS, text,
                ok ? bytes : 0);
    for (enum step step = 0; step < STEPS; step++) {
        protobuf_c_message_free_unpacked(take_query->replies[step], NULL);
    }
    free(take_query);
}

static void send_step(struct query *query);

static void answered(void *arg, const struct rpc_answer *answer)
{
    struct query *query = arg;
    if (answer->err == GFS_ERR_NOT_LEADER && answer->leader[0] != '\0' &&
        query->leader[0] == '\0') {
        COPY_TEXT(query->leader, answer->leader);
        send_step(query);
        return;
    }
    if (answer->err == GFS_ERR_VERSION && query->step == STEP_STATUS) { /* an older leader */
        finish(query, NULL);
        return;
    }
    if (answer->err != GFS_OK) {
        finish(query, answer->detail[0] != '\0' ? answer->detail : gfs_err_text(answer->err));
        return;
    }
    bool is_kept = false;
    if (query->step == STEP_SERVERS) {
        is_kept = pack_add_servers(&query->replies[STEP_SERVERS], answer->msg);
        query->next_page = ((const Gfs__ServersReply *)answer->msg)->next_page;
    } else {
        query->replies[query->step] = pack_copy(answer->msg);
        is_kept = query->replies[query->step] != NULL;
    }
    if (!is_kept) {
        finish(query, gfs_err_text(GFS_ERR_NO_MEMORY));
    } else if (query->next_page == 0 && ++query->step == STEPS) {
        finish(query, NULL);
    } else {
        send_step(query);
    }
}

static void send_step(struct query *query)
{
    const Gfs__MastersRequest masters = GFS__MASTERS_REQUEST__INIT;
    const Gfs__StatfsRequest statfs = GFS__STATFS_REQUEST__INIT;
    Gfs__ServersRequest servers = GFS__SERVERS_REQUEST__INIT;
    servers.page = query->next_page != 0 ? query->next_page : 1;
    Gfs__StatusRequest status = GFS__STATUS_REQUEST__INIT;
    status.hide_paths = query->web->rights != NULL;
    const struct rpc_call_args steps[STEPS] = {
        [STEP_MASTERS] = {.type = GFS_MSG_MASTERS, .msg = &masters.base},
        [STEP_STATFS] = {.type = GFS_MSG_STATFS, .msg = &statfs.base},
        [STEP_SERVERS] = {.type = GFS_MSG_SERVERS, .msg = &servers.base},
        [STEP_STATUS] = {.type = GFS_MSG_STATUS, .msg = &status.base},
    };
    struct rpc_call_args args = steps[query->step];
    args.timeout_ms = STEP_TIMEOUT_MS;
    args.done = answered;
    args.arg = query;
    rpc_client_call(query->web->client, query->leader[0] != '\0' ? query->leader : query->web->addr,
                    &args);
}

void web_status_ask(struct web *web, struct http_request *take_request)
{
    struct query *query = malloc(sizeof(*query));
    if (query == NULL) {
        http_answer(take_request, HTTP_UNAVAILABLE_STATUS, NULL, 0);
        return;
    }
    *query = (struct query){.web = web, .request = take_request};
    send_step(query);
}
